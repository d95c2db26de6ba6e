using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class SlotTableTests
{
    private static readonly SlotTable Mixed = SlotTable.AllServed
        .With(SlotSet.Of(0, 99), SlotState.Foreign, owner: 7).With(SlotSet.Of(100, 100), SlotState.Sealed, owner: 8)
        .With(SlotSet.Of(16_000, 16_383), SlotState.Closing, owner: 7).WithAddress(7, "b1:4920").WithEpoch(3);

    [Theory]
    [InlineData("", "", 0)]
    [InlineData("0-16383", "0-16383", 16_384)]
    [InlineData("7,3-5 6,63-64,128-191,16383", "3-7 63-64 128-191 16383", 72)]
    public void ASetIsPrintedAsItsLongestRanges(string text, string printed, int count) =>
        Assert.Equal((printed, count), (SlotSet.Parse(text).ToString(), SlotSet.Parse(text).Count));

    [Theory]
    [InlineData("16385")]
    [InlineData("5-4")]
    [InlineData("-1")]
    [InlineData("1-")]
    [InlineData("1-2-3")]
    [InlineData("a")]
    public void AMalformedRangeIsRefused(string text) => Assert.False(SlotSet.TryParse(text, out _));

    [Fact]
    public void SetsCombine()
    {
        var (left, right) = (SlotSet.Of(0, 100), SlotSet.Of(50, 200));
        Assert.Equal(["0-200", "50-100", "0-49"], new[] { left.Union(right), left.Intersect(right), left.Except(right) }.Select(static slots => $"{slots}"));
        Assert.True(left.Overlaps(right) && !left.IsSubsetOf(right) && left.IsSubsetOf(SlotSet.All));
    }

    [Fact]
    public void TheSlotOfAKeyOfAnyLengthIsItsCrc()
    {
        var key = new byte[40];
        new Random(1).NextBytes(key);
        key.AsSpan().Replace((byte)'{', (byte)0);
        for (int length = 0, crc = 0; length < key.Length; length++)
        {
            Assert.Equal(crc % ClusterSlots.Count, ClusterSlots.Of(key.AsSpan(0, length)));
            crc ^= key[length] << 8;
            for (var bit = 0; bit < 8; bit++)
            {
                crc = ((crc << 1) ^ ((crc & 0x8000) != 0 ? 0x1021 : 0)) & 0xFFFF;
            }
        }
    }

    [Fact]
    public void ATagIsFoundAtAnyPosition()
    {
        for (var length = 0; length < 40; length++)
        {
            Assert.All(Enumerable.Range(0, length + 1), at => Assert.Equal(SlotNode.Slot, ClusterSlots.Of(Wire.Bytes(new string('x', length).Insert(at, "{h}")))));
        }
    }

    [Fact]
    public void AViewKeepsTheTableOfItsMoment()
    {
        using var keys = new TestKeyspace();
        using var before = keys.Store.OpenView();
        keys.Write(Mixed.Save);
        using var between = keys.Store.OpenView();
        keys.Write(SlotTable.Remove);
        Assert.Null(SlotTable.In(before));
        Assert.Same(Mixed, SlotTable.In(between));
        Assert.Null(SlotTable.Of(keys.Store));
    }

    [Fact]
    public void AnUndoTakesTheTableBack()
    {
        using var keys = new TestKeyspace();
        keys.Write(view =>
        {
            var mark = view.Mark();
            Mixed.Save(view);
            view.UndoTo(mark);
        });
        Assert.Null(SlotTable.Of(keys.Store));
    }

    [Fact]
    public void ARestartFindsTheTable()
    {
        var directory = Directory.CreateTempSubdirectory("kvnode-slots-");
        var options = new StoreOptions { Layouts = DataTypes.Layouts, Fatal = static e => throw e };
        using (var store = Store.Open(directory.FullName, options))
        {
            Mixed.Save(store.BeginBatch());
            store.Publish(1, 1, 0);
        }

        using (var store = Store.Open(directory.FullName, options))
        {
            var table = SlotTable.Of(store)!;
            Assert.Equal(("101-15999", "100", "0-99 16000-16383"), ($"{table.Served}", $"{table.SlotsIn(SlotState.Sealed)}", $"{table.SlotsOf(7)}"));
            Assert.Equal((3UL, "b1:4920", true), (table.Epoch, table.AddressOf(7), table.HasClosing));
        }

        directory.Delete(recursive: true);
    }
}
