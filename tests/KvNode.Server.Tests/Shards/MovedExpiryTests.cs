using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Shards;
using KvNode.Shards.Copy;
using KvNode.Shards.Moves;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;
using Xunit;
using static KvNode.Server.Tests.SlotNode;

namespace KvNode.Server.Tests.Shards;

/// <summary>Each side of a move whose SEAL has the source's time 2000. The key <c>{h}N</c> expires at the time N.</summary>
public sealed class MovedExpiryTests : IDisposable
{
    private const string Channel = "__keyevent@0__:expired";

    private readonly SlotNode _shard = new();
    private readonly LoneNode.LoneClient _client;
    private long _offset;

    public MovedExpiryTests()
    {
        Assert.Equal("+OK\r\n", _shard.Run(CommandArgs.Encode(Wire.Bytes("SHARD.ADMIT"), RecordOf(5), RecordOf(6))));
        _client = _shard.Node.Connect();
        _ = _client.Ask(Lines("HELLO 3", "CONFIG SET notify-keyspace-events Ex", $"SUBSCRIBE {Channel}"));
        _shard.Node.Store.Checkpoint();
        _ = _shard.Write($"MOVE.ADD {ShardMember.TextOf(6, isShard: true)} {Slot}");
        _ = _shard.Write("MOVE.BEGIN 1 0");
    }

    private long Attempt => _shard.Node.Services.Executor.State.Moves.State.Jobs[0].Attempt;

    public void Dispose()
    {
        _client.Dispose();
        _shard.Dispose();
    }

    [Theory]
    [InlineData((int)Decision.Taken, "{h}1500 {h}2000")]
    [InlineData((int)Decision.Dropped, "{h}1500 {h}2000 {h}2001 {h}2500")]
    public void TheSourceTellsOfLaterKeysOnlyIfItKeepsTheSlots(int decision, string expected)
    {
        Array.ForEach([1500, 2000, 2001, 2500], time => _shard.Write($"SET {{h}}{time} 1 PXAT {time}"));
        At(2000, $"MOVE.SEAL 1 {Attempt}");
        At(2100, $"MOVE.END 1 {Attempt} {decision} 0 ended");
        Assert.Equal(expected, string.Join(' ', Events()));
    }

    [Theory]
    [InlineData((int)Decision.Taken, 0)]
    [InlineData((int)Decision.Dropped, 1)]
    public void SubscribersAreDisconnectedIfTheirEventsHadNoRoom(int decision, int disconnects)
    {
        var (reasons, name) = (new List<string>(), new string('k', 60_000));
        _shard.Node.Services.Executor.Channels.Skipped = reasons.Add;
        for (var key = 0; key <= ShardLimits.MoveHeldEventsBytesMax / name.Length; key++)
        {
            _ = _shard.Write($"SET {{h}}{key}{name} 1 PXAT 2001");
        }

        At(2000, $"MOVE.SEAL 1 {Attempt}");
        At(2100, $"MOVE.END 1 {Attempt} {decision} 0 ended");
        Assert.Equal(disconnects, reasons.Count);
    }

    [Fact]
    public void TheSourceTellsOfEarlierKeysThatItFindsAfterTheSeal()
    {
        _ = _client.Ask(Lines([.. Enumerable.Range(0, 1_100).Select(static key => $"SET {{h}}{key} 1 PXAT 1999")]));
        At(2000, $"MOVE.SEAL 1 {Attempt}");
        At(2000, $"MOVE.END 1 {Attempt} {(int)Decision.Taken} 0 ended");

        // An entry finds 1,000 keys, in byte order.
        Assert.Equal("{h}999", Events()[^1]);
    }

    [Theory]
    [InlineData(1600)]
    [InlineData(2400)]
    public void TheTargetTellsOfTheKeysBehindTheSealWhateverItsClock(long clockMs)
    {
        At(1000, $"MOVE.SEAL 1 {Attempt}");
        At(1000, $"MOVE.END 1 {Attempt} {(int)Decision.Taken} 0 ended");
        At(1000, "MOVE.TRIMMED 1");
        At(1000, $"MOVE.OPEN 6 9 1 {Slot} 0");
        Import(pieces =>
        {
            Array.ForEach([1500, 2000, 2001, 2500], time => pieces.Put(Wire.Bytes($"{{h}}{time}"), "1"u8, revision: 1, time));
            pieces.Put("{h}deleted"u8, "1"u8, revision: 1, expireAtMs: 2200);
            pieces.Put("{h}2600"u8, "1"u8, revision: 1, expireAtMs: 2200);
        });
        At(clockMs, "MOVE.CLOSING 6 9");
        Import(static pieces =>
        {
            pieces.Delete("{h}deleted"u8);
            pieces.Put("{h}2001"u8, "2"u8, revision: 2, expireAtMs: 2001);
            pieces.Put("{h}2600"u8, "2"u8, revision: 2, expireAtMs: 2600);
        });
        At(clockMs, $"MOVE.TAKE 6 9 {_offset} 2 2000 1");
        Assert.Equal(["{h}2001", "{h}2500", "{h}2600"], Events());
    }

    /// <summary>The target's flush obeys the clock of the pieces.</summary>
    [Fact]
    public void TheCopySendsTheKeysAndTheClockOfTheSeal()
    {
        var (store, state, pieces) = (_shard.Node.Store, _shard.Node.Services.Executor.State, new List<byte[]>());
        _ = _shard.Write("SET {h}2001 1 PXAT 2001");
        At(2000, $"MOVE.SEAL 1 {Attempt}");
        At(2100, "DEL none");
        store.Checkpoint();
        using var queue = state.Feature<CopyFeature>().Follow(SlotSet.All, static () => { });
        using var walk = new CopyWalk(queue, pieces.Add);
        using var view = store.OpenView();
        walk.Step(view);
        Assert.Contains("{h}2001", Wire.Text(Assert.Single(pieces)), StringComparison.Ordinal);
        Assert.Equal(2000, Piece.ClockOf(pieces[0]));
    }

    private static byte[] RecordOf(ulong shard) =>
        new ShardRecord(shard, Cluster: shard) { Leader = shard, Members = [new ShardMember(shard, $"h:{shard}", IsReachable: true)] }.Encode();

    private void At(long timeMs, string line)
    {
        (_shard.Node.TimeMs, _shard.Node.PresentMs) = (timeMs, timeMs);
        Assert.NotEqual('-', _shard.Write(line)[0]);
    }

    private void Import(Action<PieceWriter> write)
    {
        using var pieces = new PieceWriter(piece =>
        {
            _ = _shard.Run(MoveWords.Encode(new TargetStep.Piece(6, 9, _offset, piece)));
            _offset += piece.Length;
        });
        write(pieces);
        pieces.Flush();
    }

    /// <summary>The keys of all events, when all have expired.</summary>
    private string[] Events()
    {
        At(3000, "SET last 1 PXAT 3001");
        At(4000, "DEL none");
        return [.. _client.AskUntil("last\r\n").Split("\r\n").Where(static line => line.StartsWith('{'))];
    }
}
