using KvNode.Commands.Table.Costs;
using KvNode.Commands.Types.Streams.Level1;

namespace KvNode.Commands.Types.Streams;

/// <summary>The room in the reply of a write that delivers entries. The next command delivers what does not fit.</summary>
/// <remarks>A reply beyond the client's output buffer is lost, but its entries would count as delivered. All nodes must deliver the same ones,
/// so it takes their lengths in the store, and not the reply's.</remarks>
internal struct DeliveryRoom(int level, MemoryBound memory = default)
{
    // An id with the headers around it, and what a field or a value takes more than in the store.
    private const int EntryBytes = 64;
    private const int WordBytes = 8;
    private const int NumbersBytes = 48;

    // The records of the deliveries need a part of the write's memory too.
    private readonly long _bytesMax = Math.Min(CommandLimits.DeliveredBytesMax, memory.Bytes / 2);
    private long _entries;
    private long _bytes;
    private long _words;

    public readonly bool IsFull => level < Since.MeteredWrites
        ? _entries >= StreamCaps.DeliveredMax || _bytes >= StreamCaps.DeliveredBytesMax
        : (_entries * EntryBytes) + (_words * WordBytes) + _bytes >= _bytesMax;

    /// <param name="entry">Empty: the reply has only its id.</param>
    public void Take(ReadOnlySpan<byte> entry)
    {
        _entries++;
        _bytes += entry.Length;
        _words += entry.IsEmpty ? 0 : StreamFields.ReadNumber(entry);
    }

    /// <summary>The entry has its idle time and its deliveries behind it.</summary>
    public void TakeNumbers() => _bytes += NumbersBytes;
}
