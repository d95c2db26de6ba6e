using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The meter hears of the work and the memory that the store does not see.</summary>
public sealed class HandlerChargeTests : IDisposable
{
    private const int Members = 2_000;

    private readonly CommandRunner _runner = new();

    public HandlerChargeTests()
    {
        var numbers = Enumerable.Range(0, Members).ToArray();
        _ = _runner.Run($"RPUSH list {string.Join(' ', numbers)}");
        _ = _runner.Run($"ZADD zset {string.Join(' ', numbers.Select(static i => $"{i} {i}"))}");
        _ = _runner.Run($"RPUSH names {string.Join(' ', Enumerable.Repeat("long", 100))}");
        _ = _runner.Run($"SET long {new string('a', 1 << 20)}");
        _ = _runner.Run($"SADD wide {new string('a', 1 << 20)}");
    }

    public void Dispose() => _runner.Dispose();

    /// <summary>Each passes the same members as its cheap form, and stores nothing.</summary>
    [Theory]
    [InlineData("SORT_RO list ALPHA LIMIT 0 0", "SORT_RO list BY nosort LIMIT 0 0")]
    [InlineData("ZUNION 1 zset", "ZRANGE zset 0 -1")]
    [InlineData("GEOSEARCH zset FROMMEMBER 0 BYRADIUS 900 km", "ZRANGE zset 0 -1")]
    public void SortingAndGeometryCostWork(string command, string cheap) =>
        Assert.InRange(Run(command).Work - Run(cheap).Work, Members * 150, Members * 1_500);

    /// <summary>Each would gather 100 MiB.</summary>
    [Theory]
    [InlineData("SORT names BY nosort GET * STORE target")]
    [InlineData("SORT_RO names BY * ALPHA LIMIT 0 0")]
    [InlineData("SRANDMEMBER wide -100")]
    public void GatheredMembersEndAtTheBudgetOfMemory(string command)
    {
        const int BytesMax = 4 << 20;
        var before = Testing.Allocations.OfThread;
        Assert.True(Run(command, BytesMax).IsOutOfMemory);
        Assert.InRange(Testing.Allocations.OfThread - before, 0, 8 * BytesMax);
    }

    /// <summary>A trim that keeps few elements copies them, unless they are long.</summary>
    [Fact]
    public void ATrimCopiesNoLongElements()
    {
        _ = _runner.Run($"LPUSH list {new string('a', 1 << 20)}");
        Assert.False(Run("LTRIM list 0 9", bytesMax: 1 << 19).IsOutOfMemory);
    }

    /// <summary>The entries of a node name their fields once. Deleted ones are unpacked too, and never stored.</summary>
    [Theory]
    [InlineData(ClusterLevel.First, false)]
    [InlineData(ClusterLevel.Second, true)]
    public void AStreamMayUnpackToMuchMoreThanItsPayload(int level, bool isStored)
    {
        const int Deleted = 140;
        const int NameBytes = 1 << 20;
        using var node = new RespWriter();
        Array.ForEach([0, Deleted, 1], number => ListPackWriter.Write(node, number));
        ListPackWriter.Write(node, new byte[NameBytes]);
        ListPackWriter.Write(node, 0);

        // Deleted and with the shared fields; the id, the value, and the number of these elements.
        Array.ForEach([.. Enumerable.Repeat<long[]>([3, 0, 0, 7, 4], Deleted).SelectMany(static entry => entry)], number => ListPackWriter.Write(node, number));
        using var payload = new RespWriter();
        payload.Raw([RdbTypes.FirstStream, 1]);
        RdbWriter.WriteString(payload, new byte[16]);
        RdbWriter.WriteString(payload, [.. BitConverter.GetBytes(node.Length + 7), 0xFF, 0xFF, .. node.Written, 0xFF]);
        payload.Raw([0, 0, 0, 0]);
        _runner.Store.Write(db =>
        {
            db.Meter.Start();
            Assert.Equal(isStored, ValueDump.TryStore(db, "stream"u8, payload.Written, 0, new RdbRules(level)));
            Assert.InRange(db.Meter.Work, 100 * NameBytes / WorkMeter.BytesPerUnit, long.MaxValue);
        });
    }

    /// <summary>Runs a command as a script of the log does.</summary>
    private (long Work, bool IsOutOfMemory) Run(string line, long bytesMax = long.MaxValue)
    {
        var (work, isOutOfMemory) = (0L, false);
        _runner.Store.Write(db =>
        {
            using var reply = new RespWriter();
            var args = CommandReader.Parse(Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]).Raw);
            var state = new ClusterState(CommandTable.Default);
            var writing = new WriteContext(args, db, reply) { Channels = new Channels(), State = state, Level = ClusterLevel.Second };
            var reading = new ReadContext(args, db, reply, new ScanCursors()) { State = state };
            _ = CommandTable.Default.TryFindRow(args, out var row);
            db.Meter.Start(bytesMax: bytesMax);
            try
            {
                (row as WriteCommand)?.Run(ref writing);
                (row as ReadCommand)?.Run(ref reading);
            }
            catch (OverBudgetException e)
            {
                isOutOfMemory = e.IsMemory;
            }

            db.Meter.Stop();
            work = db.Meter.Work;
        });
        return (work, isOutOfMemory);
    }
}
