using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Each kind of write, and what the four observers hear of it.</summary>
public sealed class KeyObserversTests : IDisposable, IKeyWatcher, IWrittenKeys
{
    private static readonly string[] Keys = ["string", "map", "new"];

    private static readonly Dictionary<string, Action<WriteView>> Writes = new()
    {
        ["set"] = static view => view.SetString("string"u8, "other"u8),
        ["set in place"] = static view => Assert.True(view.TrySetPart("string"u8, 1, "x"u8)),
        ["expire"] = static view => view.SetExpiry("map"u8, 1000),
        ["put a member"] = PutMember,
        ["remove"] = static view => view.Remove("string"u8),
        ["remove by pattern"] = static view => view.RemoveMatching("s*"u8),
        ["discard"] = static view => view.Discard("string"u8),
        ["move"] = static view => view.Move("map"u8, 0, "new"u8),
        ["copy"] = static view => view.Copy("string"u8, 0, "new"u8),
        ["clear"] = static view => view.Clear(),
        ["swap"] = static view => view.SwapDatabases(0, 1),
        ["import"] = Import,
    };

    private readonly DiskTestDirectory _directory = new();
    private readonly Store _store;
    private readonly List<string> _heard = [];

    public KeyObserversTests() => _store = Store.Open(_directory.Path, new StoreOptions { Layouts = TestLayouts.All, Fatal = static e => throw e });

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("set", "changing string, loss string", "string", 1)]
    [InlineData("set in place", "changing string, loss string", "string", 1)]
    [InlineData("expire", "amending map, loss map, stored map", "map", 1)]
    [InlineData("put a member", "member of map, amending map, loss map, stored map", "map", 1)]
    [InlineData("remove", "changing string, loss string", "", 1)]
    [InlineData("remove by pattern", "removing string, loss string", "", 1)]
    [InlineData("discard", "", "", 1)]
    [InlineData("move", "changing map, changing new, loss new, stored new, loss map", "new", 2)]
    [InlineData("copy", "changing new, loss new, stored new", "new", 1)]
    [InlineData("clear", "clearing 0, all", "", 3)]
    [InlineData("swap", "swapping 0 1, all", "swap", 1)]
    [InlineData("import", "", "", 1)]
    public void AWriteTellsItsObservers(string write, string heard, string journaled, long changes)
    {
        using var batch = new TestBatch(_store, index: 1);
        var view = batch.View;
        view.BeginCommand();
        view.SetString("string"u8, "value"u8);
        PutMember(view);
        view.KeyWatcher = this;
        view.WrittenKeys = this;
        view.Journal.IsOn = true;
        var changesBefore = _store.Status.KeyChanges;

        view.BeginCommand();
        Writes[write](view);
        view.TallyChanges();

        Assert.Equal(1, view.TakeChanges());
        Assert.Equal(changes, _store.Status.KeyChanges - changesBefore);
        Assert.Equal(heard, string.Join(", ", _heard));
        Assert.Equal(journaled, string.Join(", ", view.Journal.Hashes.ToArray().Select(KeyOf)) + (view.Journal.HasSwapped ? "swap" : ""));
        Assert.Equal((this, this, true), (view.KeyWatcher, view.WrittenKeys, view.Journal.IsOn));
    }

    void IKeyWatcher.Changing(int database, ReadOnlySpan<byte> key) => Hear("changing", key);

    void IKeyWatcher.Removing(int database, ReadOnlySpan<byte> key) => Hear("removing", key);

    void IKeyWatcher.Amending(int database, ReadOnlySpan<byte> key) => Hear("amending", key);

    void IKeyWatcher.ChangingMember(in MemberChange change) => Hear("member of", change.Key);

    void IKeyWatcher.Clearing(int database) => _heard.Add($"clearing {database}");

    void IKeyWatcher.Replacing(int database) => _heard.Add($"replacing {database}");

    void IKeyWatcher.Swapping(int first, int second) => _heard.Add($"swapping {first} {second}");

    void IWrittenKeys.Note(int database, ReadOnlySpan<byte> key) => Hear("stored", key);

    void IWrittenKeys.NoteLoss(int database, ReadOnlySpan<byte> key) => Hear("loss", key);

    void IWrittenKeys.NoteAll() => _heard.Add("all");

    private static string KeyOf(ulong hash) => Keys.Single(key => KeyJournal.HashOf(0, Encoding.ASCII.GetBytes(key)) == hash);

    private static void PutMember(WriteView view)
    {
        using var map = view.Map("map"u8);
        _ = map.Set("name"u8, "value"u8);
    }

    private static void Import(WriteView view)
    {
        using var imported = new ImportedWrites(view);
        view.SetString("new"u8, "value"u8);
    }

    private void Hear(string what, ReadOnlySpan<byte> key) => _heard.Add($"{what} {Encoding.ASCII.GetString(key)}");
}
