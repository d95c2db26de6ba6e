using KvNode.Archive.Format;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Server.Tools;
using KvNode.Testing;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Server.Tests;

/// <summary>An archive that a test writes object by object, for the tools that read one.</summary>
/// <remarks>Entry N is of second N, and appends the Nth letter to the key <c>k</c>. So the value tells exactly which entries have run.</remarks>
public abstract class LetterArchive : IDisposable
{
    protected const long FirstMs = 1_800_000_000_000;
    protected const string Letters = "abcdefghijklmnopqrstuvwxyz";

    private protected static readonly HistoryId Own = new(0xA1, 1);

    private readonly TempDirectory _directory = new("restore");
    private int _directories;

    protected LetterArchive() => Store = new DirectoryStore(_directory.Sub("archive"));

    /// <summary>The output of the last tool.</summary>
    protected string Said { get; set; } = "";

    protected string LastDirectory => _directory.Sub($"{_directories}");

    private protected IObjectStore Store { get; private set; }

    private protected RestoreOptions ToEnd => new(Store.Location, _directory.Sub($"{++_directories}"), LastDirectory, "127.0.0.1:1");

    public void Dispose()
    {
        Store.Dispose();
        _directory.Dispose();
        GC.SuppressFinalize(this);
    }

    /// <param name="digits">Each one makes a key.</param>
    protected string KeyFile(string digits)
    {
        File.WriteAllLines(_directory.Sub($"key-{digits}"), digits.Select(static digit => new string(digit, 64)));
        return _directory.Sub($"key-{digits}");
    }

    /// <summary>Later objects are encrypted.</summary>
    protected void UseKey(string digit) => Store = new KeyedStore(new DirectoryStore(Store.Location), BackupKeyFile.Read(KeyFile(digit)));

    protected void End(int last) => new LogEnd(new EntryId(1, (ulong)last), 0, TimeOf(last) + 500).Write(Store, Own);

    protected static long TimeOf(int index) => FirstMs + (1000L * index);

    private static byte[] WriteOf(int index)
    {
        byte[] write = [.. new byte[EntryHeader.Bytes], .. Wire.Encode(Wire.Bytes("APPEND"), Wire.Bytes("k"), Wire.Bytes(Letters[(index - 1)..index])).Raw];
        new EntryHeader(Count: 1, IsLong: false).Write(write);
        return write;
    }

    protected static LoggedEntry Entry(int index) => EntryOf(index, WriteOf(index), ClusterLevel.First);

    /// <param name="writes">With semicolons between them.</param>
    protected static LoggedEntry Paced(int index, string writes, bool repeats = false)
    {
        var commands = writes.Split(';');
        byte[] batch = [.. new byte[EntryHeader.Bytes], .. commands.SelectMany(static command => Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]).Raw)];
        new EntryHeader(commands.Length, IsLong: true) { IsPaced = true, RepeatsWrites = repeats }.Write(batch);
        return EntryOf(index, batch, ClusterLevel.Fourth);
    }

    private static LoggedEntry EntryOf(int index, byte[] batch, int level)
    {
        var part = new EntryPart(Origin: 7, Incarnation: 1, (ulong)index, batch);
        var payload = new byte[EntryStamp.Bytes + part.EncodedBytes];
        new EntryStamp(level, TimeOf(index)).Encode(payload);
        _ = part.Encode(payload.AsSpan(EntryStamp.Bytes));
        return new LoggedEntry(new EntryId(1, (ulong)index), EntryKind.Normal, payload);
    }

    private protected static void Refuse(int exitCode, string message, RestoreOptions options)
    {
        var failure = Failure.Of(Assert.ThrowsAny<Exception>(() => new RestoreTool(options, TextWriter.Null).Run()));
        Assert.Contains(message, failure.Message, StringComparison.Ordinal);
        Assert.Equal(exitCode, failure.ExitCode);
        Assert.False(Directory.Exists(options.DataDirectory));
    }

    private protected Segment Log(int first, int last, HistoryId? history = null) =>
        Segment.Write(Store, history ?? Own, 1, [.. Enumerable.Range(first, last - first + 1).Select(Entry)], TimeOf(last) + 500);

    private protected FullBackup Backup(int last, HistoryId? history = null, long? clockMs = null)
    {
        using var node = new MachineNode(_directory.Sub($"{++_directories}"));
        for (var index = 1; index <= last; index++)
        {
            node.Machine.Apply(
                [new CommittedEntry(new EntryId(1, (ulong)index), EntryKind.Normal, WriteOf(index), null, new EntryStamp(ClusterLevel.First, TimeOf(index)))], default);
        }

        return new FullBackup(history ?? Own, new EntryId(1, (ulong)last), clockMs ?? TimeOf(last), TimeOf(last) + 1).Write(Store, new MemoryStream(node.Backup()));
    }

    protected void Flip(string name, Index at)
    {
        var bytes = File.ReadAllBytes(Path.Join(Store.Location, name));
        bytes[at] ^= 0x04;
        File.WriteAllBytes(Path.Join(Store.Location, name), bytes);
    }

    /// <returns>The value of <c>k</c>.</returns>
    private protected string Restore(RestoreOptions options)
    {
        using var output = new StringWriter();
        Assert.Equal(ExitCodes.Ok, new RestoreTool(options, output).Run());
        Said = output.ToString();
        using var node = new MachineNode(options.DataDirectory);
        return node.Text()["k=".Length..];
    }
}
