using System.Collections.Immutable;
using KvNode.Commands.Table.Features;

namespace KvNode.Transfer.Replicas;

/// <summary>The readers of the stream within this node. Any thread.</summary>
internal sealed class StreamTaps
{
    private ImmutableArray<Tap> _taps = [];

    public bool IsEmpty => _taps.IsEmpty;

    /// <returns>Null: the backlog does not have this place.</returns>
    public IStreamTap? Open(ReplicaBacklog? backlog, StreamPlace place)
    {
        if (backlog?.History != place.History || backlog.Open(place.Offset) is not { } cursor)
        {
            return null;
        }

        var tap = new Tap(this, cursor);
        _ = ImmutableInterlocked.Update(ref _taps, static (taps, added) => taps.Add(added), tap);
        return tap;
    }

    public void Notify()
    {
        foreach (var tap in _taps)
        {
            tap.Moved?.Invoke();
        }
    }

    /// <summary>The stream goes on, but the present readers need a new copy of the data.</summary>
    public void End()
    {
        foreach (var tap in _taps)
        {
            tap.HasEnded = true;
        }

        Notify();
    }

    private sealed class Tap(StreamTaps owner, ReplicaCursor cursor) : IStreamTap
    {
        public StreamPlace Place => new(cursor.Backlog.History, cursor.Offset);

        public long WaitingBytes => HasEnded ? -1 : cursor.Backlog.CountBehind(cursor);

        public Action? Moved { get; set; }

        public bool HasEnded { get; set; }

        public int Read(Span<byte> target) => cursor.Backlog.Read(cursor, target);

        public void Dispose()
        {
            _ = ImmutableInterlocked.Update(ref owner._taps, static (taps, removed) => taps.Remove(removed), this);
            cursor.Dispose();
        }
    }
}
