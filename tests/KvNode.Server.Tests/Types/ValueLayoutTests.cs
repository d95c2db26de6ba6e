using System.Text;
using KvNode.Commands.Types;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Types.Sets;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Storage.Tests;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The layouts are in every store and snapshot that users have.</summary>
public sealed class ValueLayoutTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    /// <summary>A new type adds a line. No line ever changes or goes.</summary>
    [Fact]
    public void TheLayoutsStayAsTheyArePersisted() => Assert.Equal(
        [
            (0, "string", 0, "", false, ItemPacking.None),
            (1, "hash", 0, "m", false, ItemPacking.ByName),
            (2, "list", 8, "l", false, ItemPacking.Numbered),
            (3, "set", 0, "m", false, ItemPacking.ByName),
            (4, "zset", 0, "ms", false, ItemPacking.ByValue),
            (5, "stream", 80, "egipqu", true, ItemPacking.None),
            (6, "hash", 40, "mntx", false, ItemPacking.Timed),
            (7, "ReJSON-RL", 0, "m", false, ItemPacking.ByName),
            (8, "MBbloom--", 73, "ab", true, ItemPacking.None),
            (9, "TSDB-TYPE", 80, "ab", true, ItemPacking.None),
        ],
        DataTypes.All.OrderBy(static type => type.Layout.Tag).Select(static type =>
            ((int)type.Layout.Tag, Encoding.ASCII.GetString(type.Name), type.Layout.MetadataBytes, type.Layout.ItemKinds, type.Layout.MayBeEmpty,
                type.Layout.Packing)));

    [Theory]
    [InlineData(0, 0, "m", "the tag 0 is taken")]
    [InlineData(1, 0, "m", "the tag 1 is taken")]
    [InlineData(16, 0, "m", "the tag 16 is over 15")]
    [InlineData(15, 81, "m", "the tag 15 needs 0 to 80 bytes of metadata")]
    [InlineData(15, 0, "", "the tag 15 needs lower-case letters")]
    public void ALayoutThatAHeadCannotHoldIsRefused(int tag, int metadataBytes, string itemKinds, string error)
    {
        var layout = new ValueLayout((ValueKind)tag) { MetadataBytes = metadataBytes, ItemKinds = itemKinds };
        Assert.StartsWith(error, Assert.Throws<ArgumentException>(() => new ValueLayouts(TestLayouts.OfMaps, layout)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void AValueWhoseTagNoLayoutHasIsNamedAsSuch()
    {
        byte[] snapshot;
        using (var store = Open(DataTypes.Layouts))
        {
            store.Write(static view =>
            {
                using var set = view.Set("key"u8);
                _ = set.Add("member"u8);
            });
            using var view = store.OpenView();
            using var stream = new SnapshotStream(SnapshotSupport.HeaderFor(1), new StoreRecordSource(view));
            snapshot = SnapshotSupport.ReadAll(stream, 1000);
        }

        const string Unknown = "has a value with the tag 0x03 that this program does not know";
        Assert.Contains(Store.Verify(_directory.Path, ValueLayouts.OnlyStrings).Findings, static finding => finding.EndsWith(Unknown, StringComparison.Ordinal));
        using var reader = new SnapshotReader(new MemoryStream(snapshot), ValueLayouts.OnlyStrings);
        Assert.EndsWith("no type of value has the tag 3", Assert.Throws<SnapshotFormatException>(() => reader.MoveNext()).Message, StringComparison.Ordinal);
        using var older = Open(ValueLayouts.OnlyStrings);
        using var read = older.OpenView();
        Assert.EndsWith(Unknown, Assert.Throws<DiskFormatException>(() => read.SampleItems("key"u8, 1)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void ACheckFindsASortedSetWhoseItemsDisagree()
    {
        using (var store = Open(DataTypes.Layouts))
        {
            store.Write(static view =>
            {
                using (var set = view.SortedSet("key"u8))
                {
                    set.Add("member"u8, 1);
                }

                var items = new Collection(view, "key"u8, SortedSetType.Tag);
                _ = items.Put(Collection.Member, "member"u8, new byte[sizeof(double)]);
                items.Save();
            });
        }

        Assert.EndsWith(
            "has members whose scores do not agree with its order", Assert.Single(Store.Verify(_directory.Path, DataTypes.Layouts).Findings), StringComparison.Ordinal);
    }

    private Store Open(ValueLayouts layouts) =>
        Store.Open(_directory.Path, new StoreOptions { Layouts = layouts, Fatal = static e => Assert.Fail(e.ToString()) });
}
