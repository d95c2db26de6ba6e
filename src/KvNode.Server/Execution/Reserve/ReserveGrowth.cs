using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The part of the disk reserve that the writes of workers have used up. Each step refuses more.</summary>
internal enum ReserveUse
{
    Little,

    /// <summary>No further worker may register.</summary>
    Some,

    /// <summary>Waiting workers get no further job, so that the jobs in progress still find room.</summary>
    Much,

    /// <summary>The rest is for deletions.</summary>
    Most,
}

/// <summary>Measures how much the store has grown while this leader has been on its reserve. Workers may store more than they take, as when
/// every job fails and goes into a sorted set. The free space alone cannot show that, because another program may have taken it.</summary>
/// <remarks>One thread at a time.</remarks>
internal sealed class ReserveGrowth
{
    // Entries that were admitted before the reserve began may still be uncommitted.
    private const int EarlierEntriesMax = 16;

    // The first taken job lets its producer add so much, because all its jobs share some IDs. That must not keep the other workers from starting.
    private const int GrowthOfProducersBytes = 4 * Limits.JobIdCreditBytes;

    private (long Period, ulong Term)? _stay;
    private ulong _lastEarlierIndex;
    private long? _firstLiveBytes;

    public ReserveUse Measure(ReserveSample sample, ulong term, ulong appliedIndex)
    {
        if (_stay != (sample.Period, term))
        {
            _stay = (sample.Period, term);
            _lastEarlierIndex = appliedIndex + EarlierEntriesMax;
            _firstLiveBytes = null;
        }

        if (sample.DurableIndex < _lastEarlierIndex)
        {
            return ReserveUse.Little;
        }

        _firstLiveBytes ??= sample.LiveBytes;
        var grownBytes = Math.Max(0, sample.LiveBytes - _firstLiveBytes.Value);
        return ((double)grownBytes / (grownBytes + sample.RoomBytes + 1)) switch
        {
            < 1.0 / 16 => ReserveUse.Little,
            < 1.0 / 4 => grownBytes < GrowthOfProducersBytes ? ReserveUse.Little : ReserveUse.Some,
            < 2.0 / 3 => ReserveUse.Much,
            _ => ReserveUse.Most,
        };
    }
}
