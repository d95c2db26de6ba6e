using System.Buffers.Binary;
using KvNode.Raft.Core;

namespace KvNode.Raft.Transport;

/// <summary>Leaves a peer's own proposals out of the Appends to it, if it has said that they are among its <see cref="KeptForwards"/>. Any thread.</summary>
/// <remarks>
/// A proposal is left out once, so an Append that is sent again is whole. An entry with gaps is, ON THE WIRE and little-endian:
/// <code>
/// u32 length of the whole payload, then runs:   u64 sequence of the proposal behind the bytes, or 0   u32 length   bytes
/// </code>
/// </remarks>
internal sealed class ForwardGaps(ulong peer)
{
    /// <summary>An entry of kind Normal with gaps. ON THE WIRE.</summary>
    public const EntryKind Kind = (EntryKind)0x82;

    public const int RunHeaderBytes = sizeof(ulong) + sizeof(int);

    /// <summary>A gap of this size saves more than it costs, so no entry grows.</summary>
    public const int ProposalBytesMin = 32;

    /// <summary>A larger Append has no gaps, because both ends would copy it. ON THE WIRE.</summary>
    public const int AppendBytesMax = 4 << 20;

    /// <summary>A proposal that is in no Append after so many ping intervals goes back whole.</summary>
    public const int TicksMax = 20;

    private readonly Lock _lock = new();
    private readonly Queue<(ulong Sequence, int Bytes, long Tick)> _kept = new();
    private ulong _incarnation;
    private long _ticks;

    /// <summary>A hint, without the lock.</summary>
    public bool IsEmpty => _kept.Count == 0;

    public void NoteKept(ulong incarnation, ulong sequence, int bytes)
    {
        lock (_lock)
        {
            if (incarnation != _incarnation)
            {
                _incarnation = incarnation;
                _kept.Clear();
            }

            _kept.Enqueue((sequence, bytes, _ticks));
        }
    }

    /// <summary>Replaces the entries that have kept proposals.</summary>
    /// <param name="incarnation">The start of the peer that gets the entries. Each start numbers its proposals from 1.</param>
    /// <param name="room">For the new payloads; as long as the old ones together.</param>
    public void Shorten(Span<LogEntry> entries, ulong incarnation, Memory<byte> room)
    {
        lock (_lock)
        {
            foreach (ref var entry in entries)
            {
                var length = entry.Kind == EntryKind.Normal && incarnation == _incarnation ? WriteRuns(entry.Payload, room.Span) : 0;
                if (length > 0)
                {
                    entry = new LogEntry(entry.Id, Kind, room[..length]);
                    room = room[length..];
                }
            }
        }
    }

    /// <summary>Once in each ping interval.</summary>
    public void Tick()
    {
        lock (_lock)
        {
            _ticks++;
            while (_kept.TryPeek(out var first) && _ticks - first.Tick > TicksMax)
            {
                _ = _kept.Dequeue();
            }
        }
    }

    private static int WriteRun(ReadOnlySpan<byte> bytes, ulong sequence, Span<byte> target)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target, sequence);
        BinaryPrimitives.WriteInt32LittleEndian(target[sizeof(ulong)..], bytes.Length);
        bytes.CopyTo(target[RunHeaderBytes..]);
        return RunHeaderBytes + bytes.Length;
    }

    /// <returns>The bytes written; 0 when the entry has no kept proposal.</returns>
    private int WriteRuns(ReadOnlyMemory<byte> payload, Span<byte> target)
    {
        var written = sizeof(int);
        var start = 0;
        var rest = payload;
        _ = EntryStamp.Read(ref rest);
        while (!IsEmpty && EntryPart.TryRead(ref rest, out var part))
        {
            if (part.Origin == peer && part.Incarnation == _incarnation && part.Payload.Length >= ProposalBytesMin && TryTake(part.Sequence, part.Payload.Length))
            {
                var end = payload.Length - rest.Length;
                written += WriteRun(payload.Span[start..(end - part.Payload.Length)], part.Sequence, target[written..]);
                start = end;
            }
        }

        if (start == 0)
        {
            return 0;
        }

        BinaryPrimitives.WriteInt32LittleEndian(target, payload.Length);
        return start == payload.Length ? written : written + WriteRun(payload.Span[start..], sequence: 0, target[written..]);
    }

    /// <param name="bytes">The length in the entry. A proposal to which a leader has added its verdict is longer than the peer's copy.</param>
    private bool TryTake(ulong sequence, int bytes)
    {
        while (_kept.TryPeek(out var first) && first.Sequence <= sequence)
        {
            if (_kept.Dequeue().Sequence == sequence)
            {
                return first.Bytes == bytes;
            }
        }

        return false;
    }
}
