using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A write pays only for the keyspace events that a client of its node can hear.</summary>
public sealed class EventCostTests : IDisposable
{
    private const int Keys = 5000;

    private readonly TestKeyspace _store = new();
    private readonly Channels _channels = new();
    private readonly ClusterState _state = new(CommandTable.Default);

    public void Dispose() => _store.Dispose();

    /// <param name="topic">A pattern if it has a star.</param>
    [Theory]
    [InlineData("Ex", "__keyevent@0__:expired", "x")]
    [InlineData("KEA", "__keyevent@0__:expired", "x")]
    [InlineData("KEA", "__keyevent@*__:expired", "x")]
    [InlineData("KEA", "__keyevent@*:evicted", "e")]
    [InlineData("EA", "__key*:expired", "x")]
    [InlineData("KEA", "__key*:expired", "A")]
    [InlineData("KEA", "__keyevent@0__:de[l:expired*", "A")]
    [InlineData("KEA", "__keyevent@0__:del", "A")]
    [InlineData("KEA", "__keyspace@0__:expired", "A")]
    [InlineData("Kg$", "*", "g$")]
    [InlineData("KA", "__keyevent@0__:del", "")]
    [InlineData("EA", "__keyspace@*", "")]
    [InlineData("KEA", "news", "")]
    [InlineData("KEA", "news.*", "")]
    public void ASubscriptionHearsTheClassesThatItCanMatch(string setting, string topic, string heard)
    {
        Subscribe(setting, topic, 1);
        Assert.Equal(heard, KeyEventText.Write(_channels.Events.Listeners.Hear(_channels.Events.Kinds)));
        Subscribe(setting, topic, -1);
        Assert.Equal(KeyEventKinds.None, _channels.Events.Listeners.Hear(_channels.Events.Kinds));
    }

    /// <summary>An event's preparation looks its key up and copies it.</summary>
    [Theory]
    [InlineData("Ex", "__keyevent@0__:expired", "PDEL k*")]
    [InlineData("KEA", "__keyspace@0__:other", "PDEL k*")]
    [InlineData("Exe", "*", "DEL {keys}")]
    [InlineData("KEA", "__keyevent@*__:expired", "MSET {keys}")]
    [InlineData("KEA", "news", "UNLINK {keys}")]
    public void KeysOfWhichNobodyHearsTakeNoMemory(string setting, string topic, string command)
    {
        var keys = Enumerable.Range(0, Keys).Select(static i => $"k{i}").ToArray();
        _store.PutMany(keys.Select(static key => (key, "v")));
        var line = command.Replace("{keys}", string.Join(' ', keys), StringComparison.Ordinal);
        var alone = Allocated(line);
        Subscribe(setting, topic, 1);
        Assert.InRange(Allocated(line), 0, alone + (8 * Keys));
        Assert.Empty(_channels.Events.Changed);
    }

    private void Subscribe(string setting, string topic, int change)
    {
        _channels.Events.Kinds = KeyEventText.Parse(setting)!.Value;
        _channels.Events.Listeners.Count(new Topic(topic.Contains('*', StringComparison.Ordinal) ? TopicKind.Pattern : TopicKind.Channel, Wire.Bytes(topic)), change);
    }

    private long Allocated(string line)
    {
        using var reply = new RespWriter();
        var (raw, ranges) = Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]);
        var bytes = 0L;
        _store.Write(db => bytes = Testing.Allocations.WhenWarm(() =>
        {
            var mark = db.Mark();
            var cx = new WriteContext(new CommandArgs(raw, ranges), db, reply) { Channels = _channels, State = _state, Level = ClusterLevel.OfThisProgram };
            _ = CommandTable.Default.TryFindRow(cx.Args, out var row);
            _state.Indexes.Watch(db, _channels.Events);
            ((WriteCommand)row!).RunAndNotify(ref cx);
            db.UndoTo(mark);
        }));
        Assert.Equal(0, reply.Errors);
        return bytes;
    }
}
