using System.Collections.Immutable;
using KvNode.Commands.Table.Features;

namespace KvNode.Transfer.Replicas;

/// <summary>The readers of the stream within this node. Any thread.</summary>
internal sealed class StreamTaps
{
    private ImmutableArray<StreamTap> _taps = [];

    public bool IsEmpty => _taps.IsEmpty;

    /// <returns>Null: the backlog does not have this place.</returns>
    public StreamTap? Open(ReplicaBacklog? backlog, StreamPlace place)
    {
        if (backlog?.History != place.History || backlog.Open(place.Offset) is not { } cursor)
        {
            return null;
        }

        var tap = new StreamTap(this, cursor);
        _ = ImmutableInterlocked.Update(ref _taps, static (taps, added) => taps.Add(added), tap);
        return tap;
    }

    public void Remove(StreamTap tap) => ImmutableInterlocked.Update(ref _taps, static (taps, removed) => taps.Remove(removed), tap);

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
}

/// <summary>Reads the stream for Redis replicas within the node, and keeps it from ending. One thread at a time.</summary>
internal sealed class StreamTap(StreamTaps owner, ReplicaCursor cursor) : IDisposable
{
    /// <summary>The place of the next byte.</summary>
    public StreamPlace Place => new(cursor.Backlog.History, cursor.Offset);

    /// <summary>The bytes that have not been read. They are whole commands. -1: the stream has ended, or they are gone.</summary>
    public long WaitingBytes => HasEnded ? -1 : cursor.Backlog.CountBehind(cursor);

    /// <summary>Runs on the apply thread after each batch of entries, before clients get their replies, between the pieces of long changes, and when the stream ends.</summary>
    public Action? Moved { get; set; }

    public bool HasEnded { get; set; }

    /// <returns>The count of bytes; -1: they are gone.</returns>
    public int Read(Span<byte> target) => cursor.Backlog.Read(cursor, target);

    public void Dispose()
    {
        owner.Remove(this);
        cursor.Dispose();
    }
}

/// <inheritdoc cref="BacklogStatus"/>
internal readonly record struct StreamPlace(uint History, long Offset);
