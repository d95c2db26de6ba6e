using System.IO.Hashing;
using KvNode.Storage;

namespace KvNode.Commands.Stats;

/// <summary>When or how often this node's clients have used keys, for the eviction policies. No reply and no value depends on it.</summary>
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

    private readonly ulong[] _slots = new ulong[slots];

    /// <summary>LFU; else LRU.</summary>
    public bool CountsFrequency => countsFrequency;

    /// <summary>Notes a use of a key in the view's selected database.</summary>
    public void Note(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var ways = WaysOf(view.Database, key, out var tag);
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

    /// <summary>The revision at the key's last use, or the logarithm of its frequency. It is 0 for a key that is not known.</summary>
    public long WorthOf(KeyspaceView view, int database, ReadOnlySpan<byte> key)
    {
        foreach (var slot in WaysOf(database, key, out var tag))
        {
            if (slot >> TagShift == tag)
            {
                return WorthOf(slot, view);
            }
        }

        return 0;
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

    private Span<ulong> WaysOf(int database, ReadOnlySpan<byte> key, out ulong tag)
    {
        var hash = XxHash3.HashToUInt64(key, database);
        tag = Math.Max(1, hash >> TagShift);
        return _slots.AsSpan((int)hash & (_slots.Length - Ways), Ways);
    }
}
