using KvNode.Raft.Core;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

/// <summary>A pooled payload goes back when its last holder has released it, and not before.</summary>
public sealed class PayloadHoldTests
{
    private const int Bytes = 1 << 20;

    private readonly PoisoningPool _pool = new();

    [Fact]
    public void ASlowLinkSendsAPayloadThatItsOwnerHasReleased()
    {
        var pair = ConnectionPair.Greeted();
        var payload = _pool.NewPayload(1, Bytes);
        var body = payload.Body.ToArray();
        pair.One.Connection.SendAhead(payload, oldest: 1);
        payload.Release();
        Assert.Equal(0, _pool.Returned);

        _ = pair.Carry();
        Assert.Equal(1, _pool.Returned);
        Assert.True(pair.Two.Shelf.Find(PayloadShelf.ReferenceTo(payload)).Memory.Span.SequenceEqual(body));
    }

    [Fact]
    public void ALinkReleasesThePayloadsThatItSkipsAndThoseThatItHasAtItsEnd()
    {
        var connection = ConnectionPair.Greeted().One.Connection;
        for (var number = 1UL; number <= 5; number++)
        {
            var payload = _pool.NewPayload(number, Bytes);
            connection.SendAhead(payload, oldest: number);
            payload.Release();
        }

        // The first is leaving, and the last is in use.
        Assert.Equal(3, _pool.Returned);
        connection.Close("the test ends");
        Assert.Equal(5, _pool.Returned);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void TheShelfAndThenTheFrameHoldAPayloadOnItsWayIntoTheLog(bool isIdle)
    {
        var shelf = new PayloadShelf();
        var payload = _pool.NewPayload(1, Bytes);
        var body = payload.Body.ToArray();
        shelf.Add(payload, oldest: 1);
        payload.Release();
        Idle(shelf);

        LogEntry[] entries = [new(new EntryId(1, 1), PayloadShelf.Reference, PayloadShelf.ReferenceTo(payload, new byte[LargePayload.HeadBytes]))];
        FrameBuffer? frame = null;
        Assert.True(shelf.TryRestore(entries, ref frame, out _));
        if (isIdle)
        {
            Idle(shelf);
        }
        else
        {
            shelf.Add(_pool.NewPayload(2, Bytes), oldest: 2);
        }

        Assert.True(entries[0].Payload.Span.EndsWith(body));
        frame!.Release();
        Assert.Equal(1, _pool.Returned);
        _ = Assert.Throws<PeerProtocolException>(() => shelf.Find(PayloadShelf.ReferenceTo(payload)));
    }

    /// <summary>The next leader may have applied the entry before the owner has.</summary>
    [Fact]
    public void AnOwnerCanForwardAPayloadAgainThatTheLogHasReleased()
    {
        var shelf = new PayloadShelf();
        var payload = _pool.NewPayload(1, Bytes).WithHead(new byte[LargePayload.HeadBytes]);
        shelf.Add(payload, oldest: 1);
        shelf.NoteHolder(2, payload.Id);
        _ = shelf.Shorten(PeerTransportTests.Append(1, 2, 1, payload.Memory));
        payload.Release();
        shelf.Tick();
        Assert.Same(payload, shelf.Find(PayloadShelf.ReferenceTo(payload)).Payload);
    }

    [Fact]
    public void AUseAfterTheLastReleaseStopsTheNode()
    {
        var payload = _pool.NewPayload(1, Bytes);
        var body = payload.Body;
        payload.Release();
        _ = Assert.Throws<InvariantException>(() => body.ToArray());
        _ = Assert.Throws<InvariantException>(payload.Hold);
        _ = Assert.Throws<InvariantException>(payload.Release);
    }

    private static void Idle(PayloadShelf shelf)
    {
        for (var i = 0; i <= PayloadShelf.LoggedTicksMax; i++)
        {
            shelf.Tick();
        }
    }
}
