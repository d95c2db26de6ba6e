using System.Collections.Concurrent;
using System.Text;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The moments between a read, its reply and a write, which no client can choose.</summary>
public sealed class KeyTrackingTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly TestKeyspace _keyspace = new();
    private readonly Output _output = new();

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void AWriteBetweenAReadAndItsReplyIsToldAfterTheReply(int modes)
    {
        var tracking = new KeyTracking();
        var client = Begin(tracking, (TrackingModes)modes);
        using (var view = _keyspace.Store.OpenView())
        {
            client.Note(view, "k"u8);
            client.Note(view, "same"u8);
        }

        Write(tracking, "k");
        client.RememberReads(_keyspace.Store.OpenView);
        _output.Expect((TrackingModes)modes == TrackingModes.None ? ["k"] : ["k", "k"]);
    }

    [Fact]
    public void ASlotThatLeavesBetweenAReadAndItsReplyIsToldAfterTheReply()
    {
        var client = Begin(new KeyTracking(), TrackingModes.None);
        using (var view = _keyspace.Store.OpenView())
        {
            client.Note(view, "same"u8);
            client.Note(view, "h"u8);
        }

        _keyspace.Write(SlotNode.TableWith(SlotState.Sealed).Save);
        client.RememberReads(_keyspace.Store.OpenView, HiddenKeys.Hides);
        _output.Expect("h");
    }

    [Fact]
    public void AChangeThatIsTakenBackIsNotTold()
    {
        var tracking = new KeyTracking();
        _ = Begin(tracking, TrackingModes.Broadcast);
        tracking.BeginBatch();
        tracking.Change(0, "kept"u8);
        var mark = tracking.Mark();
        tracking.Change(0, "undone"u8);
        tracking.ChangeAll();
        tracking.UndoTo(mark);
        tracking.Release(hasWritten: true);
        Write(tracking, "next");
        _output.Expect(["kept", "next"]);
    }

    [Fact]
    public void AClientThatSkipsItsOwnWritesHearsOfALaterOneInTheSameBatch()
    {
        var tracking = new KeyTracking();
        var client = Begin(tracking, TrackingModes.Broadcast | TrackingModes.NoLoop);
        tracking.BeginBatch();
        tracking.Writer = client;
        tracking.Change(0, "own"u8);
        tracking.Change(0, "shared"u8);
        tracking.Writer = null;
        tracking.Change(0, "shared"u8);
        tracking.Release(hasWritten: true);
        Write(tracking, "next");
        _output.Expect(["shared", "next"]);
    }

    [Fact]
    public void TheFirstClientForgetsWhatWasAppliedWhileItCame()
    {
        var tracking = new KeyTracking();
        tracking.BeginBatch();
        var client = Begin(tracking, TrackingModes.None);
        using (var view = _keyspace.Store.OpenView())
        {
            client.Note(view, "k"u8);
        }

        client.RememberReads(_keyspace.Store.OpenView);
        _keyspace.Put("k", "new");
        tracking.Change(0, "k"u8);
        tracking.Release(hasWritten: true);
        _output.Expect("");
        Assert.Equal(0, tracking.Counts.Keys);
    }

    [Fact]
    public void TheOldestKeyGoesWhenThereAreTooMany()
    {
        var tracking = new KeyTracking(keysMax: 3);
        var client = Begin(tracking, TrackingModes.None);
        foreach (var key in (string[])["a", "b", "c", "a", "d", "e"])
        {
            using (var view = _keyspace.Store.OpenView())
            {
                client.Note(view, Encoding.ASCII.GetBytes(key));
            }

            client.RememberReads(_keyspace.Store.OpenView);
        }

        _output.Expect("a", "b");
        Assert.Equal((3, 3, 0), tracking.Counts);
        client.End();
        Assert.Equal((0, 0, 0), tracking.Counts);
    }

    [Fact]
    public void LongKeysTakeTheMemoryOfMany()
    {
        var tracking = new KeyTracking(bytesMax: 100_000);
        var client = Begin(tracking, TrackingModes.None);
        tracking.Remember(client, [.. Enumerable.Range(0, 50).Select(static i => new NotedRead(new byte[5000 + i], 0, 0))]);
        Assert.InRange(tracking.Counts.Keys, 10, 19);
    }

    /// <summary>A busy node may bring a message late. It must not look like one about what the client has read since.</summary>
    [Fact]
    public void AClientThatBeginsAgainHearsNothingFromBefore()
    {
        var tracking = new KeyTracking();
        var info = new FakeClient().Info;
        var before = info.Tracking = Begin(tracking, TrackingModes.None);
        info.EndTracking();
        Assert.Null(info.Tracking);
        var after = Begin(tracking, TrackingModes.None);
        before.Send([CommandArgs.Encode("late"u8.ToArray())]);
        tracking.Remember(after, [new NotedRead("a"u8.ToArray(), 0, 0)]);
        Write(tracking, "a");
        _output.Expect("a");
    }

    public void Dispose() => _keyspace.Dispose();

    private TrackingClient Begin(KeyTracking tracking, TrackingModes modes)
    {
        var client = new TrackingClient(tracking, _output);
        client.TurnOn(new TrackingOptions(modes, 0, modes == TrackingModes.None ? [] : [[]]));
        return client;
    }

    private void Write(KeyTracking tracking, string key)
    {
        tracking.BeginBatch();
        tracking.Change(0, Encoding.ASCII.GetBytes(key));
        _keyspace.Put(key, "new");
        tracking.Release(hasWritten: true);
    }

    /// <summary>Takes the messages. All keys together have an empty name.</summary>
    private sealed class Output : ITrackingOutput
    {
        private readonly ConcurrentQueue<string> _keys = new();

        public int Protocol => 3;

        public bool IsSubscriber => false;

        public void Push(ReadOnlySpan<byte> message)
        {
            foreach (var part in Encoding.ASCII.GetString(message).Split("invalidate\r\n").Skip(1))
            {
                _keys.Enqueue(part[0] == '_' ? "" : part.Split("\r\n")[2]);
            }
        }

        public void Dismiss(string reason) => throw new NotSupportedException(reason);

        public void Expect(params string[] keys)
        {
            _ = SpinWait.SpinUntil(() => _keys.Count >= keys.Length, Patience);
            Assert.Equal(keys, _keys);
        }
    }
}
