using System.Buffers.Binary;
using System.IO.Hashing;
using KvNode.Storage;

namespace KvNode.Commands.Stats;

/// <summary>When or how often clients have used keys, for the eviction policies. No reply and no value depends on it.</summary>
/// <remarks>The table has a fixed size and no lock. A new key takes the slot of the least used one among four, and a race loses one use. Any
/// thread.</remarks>
/// <param name="slots">A power of two.</param>
internal sealed class KeyUses(bool countsFrequency, int slots = CommandLimits.KeyUsesMax)
{
    private const int Ways = 4;

    // A slot: 16 bits of the key's hash | counter 8 | stamp 40. The stamp is a revision; with frequencies, a minute of the state's clock.
    private const int TagShift = 48;
    private const int CounterShift = 40;
    private const long StampMask = (1L << CounterShift) - 1;

    // Redis's defaults of lfu-log-factor and lfu-decay-time.
    private const int LogFactor = 10;
    private const int DecayMs = 60_000;

    // ON THE WIRE: a report is this byte, and reads of 8 bytes each, little-endian. No question about a cursor has such a length.
    private const byte ReportKind = (byte)'u';

    // A read is the key's hash, with the number of reads in bits that neither a tag nor a slot's number uses.
    private const int ReadsShift = 32;
    private const ulong ReadsMask = 0xFFUL << ReadsShift;

    private readonly ulong[] _slots = new ulong[slots];

    // A sample of the reads since the last report. A key takes the place of another, so one that is read often is likely to be there.
    private readonly ulong[] _reads = new ulong[CommandLimits.ReportedReadsMax];

    /// <summary>LFU; else LRU.</summary>
    public bool CountsFrequency => countsFrequency;

    /// <summary>Notes a use of a key in the view's selected database.</summary>
    public void Note(KeyspaceView view, ReadOnlySpan<byte> key) => Note(view, HashOf(view.Database, key));

    /// <summary>Forgets all uses. A stamp has too few bits to tell its age after a jump of the revision.</summary>
    public void Clear() => Array.Clear(_slots);

    /// <summary>Notes a use that only this node sees.</summary>
    public void NoteLocal(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var hash = HashOf(view.Database, key);
        Note(view, hash);
        ref var read = ref _reads[hash % CommandLimits.ReportedReadsMax];
        var before = read;
        var reads = ((before ^ hash) & ~ReadsMask) == 0 ? before & ReadsMask : 0;
        read = (hash & ~ReadsMask) | Math.Min(reads + (1UL << ReadsShift), ReadsMask);
    }

    /// <summary>Empties the sample of reads into messages for the leader's <see cref="TryAddReport"/>.</summary>
    public List<byte[]> TakeReports(int bytesMax)
    {
        var reports = new List<byte[]>();
        var (report, length) = (new byte[bytesMax], 1);
        report[0] = ReportKind;
        for (var i = 0; i < _reads.Length; i++)
        {
            if (_reads[i] != 0)
            {
                BinaryPrimitives.WriteUInt64LittleEndian(report.AsSpan(length), Interlocked.Exchange(ref _reads[i], 0));
                length += sizeof(ulong);
            }

            if (length + sizeof(ulong) > bytesMax || (i == _reads.Length - 1 && length > 1))
            {
                reports.Add(report[..length]);
                length = 1;
            }
        }

        return reports;
    }

    /// <summary>Counts another node's reads as uses at this moment.</summary>
    /// <returns>False when the message is no report.</returns>
    public bool TryAddReport(Store store, ReadOnlySpan<byte> message)
    {
        if (message.Length % sizeof(ulong) != 1 || message[0] != ReportKind)
        {
            return false;
        }

        using var view = store.OpenView();
        for (var rest = message[1..]; !rest.IsEmpty; rest = rest[sizeof(ulong)..])
        {
            var read = BinaryPrimitives.ReadUInt64LittleEndian(rest);
            for (var left = countsFrequency ? (read & ReadsMask) >> ReadsShift : 1; left > 0; left--)
            {
                Note(view, read);
            }
        }

        return true;
    }

    /// <summary>The revision at the key's last use, or the logarithm of its frequency. It is 0 for a key that is not known.</summary>
    public long WorthOf(KeyspaceView view, int database, ReadOnlySpan<byte> key)
    {
        foreach (var slot in WaysOf(HashOf(database, key), out var tag))
        {
            if (slot >> TagShift == tag)
            {
                return WorthOf(slot, view);
            }
        }

        return 0;
    }

    private static ulong HashOf(int database, ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key, database);

    private void Note(KeyspaceView view, ulong hash)
    {
        var ways = WaysOf(hash, out var tag);
        var (at, least) = (0, long.MaxValue);
        for (var i = 0; i < Ways; i++)
        {
            var worth = ways[i] >> TagShift == tag ? long.MinValue : ways[i] == 0 ? long.MinValue + 1 : WorthOf(ways[i], view);
            (at, least) = worth < least ? (i, worth) : (at, least);
        }

        var counter = 0L;
        if (countsFrequency)
        {
            counter = least == long.MinValue ? WorthOf(ways[at], view) : 0;
            counter += counter < byte.MaxValue && (counter <= 1 || Random.Shared.NextInt64(((counter - 1) * LogFactor) + 1) == 0) ? 1 : 0;
        }

        ways[at] = (tag << TagShift) | ((ulong)counter << CounterShift) | (ulong)(NowOf(view) & StampMask);
    }

    private long WorthOf(ulong slot, KeyspaceView view)
    {
        // The age is negative where a later view has noted the use.
        const int Unused = 64 - CounterShift;
        var now = NowOf(view);
        var age = (now - (long)slot) << Unused >> Unused;
        return countsFrequency ? Math.Max(0, (byte)(slot >> CounterShift) - Math.Max(0, age)) : now - age;
    }

    private long NowOf(KeyspaceView view) => countsFrequency ? view.ClockMs / DecayMs : view.Revision;

    private Span<ulong> WaysOf(ulong hash, out ulong tag)
    {
        tag = Math.Max(1, hash >> TagShift);
        return _slots.AsSpan((int)hash & (_slots.Length - Ways), Ways);
    }
}
