using System.Collections.Immutable;

namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>What the test knows for certain about a volume or a snapshot. Times are ticks of the <see cref="Ledger"/>.</summary>
internal sealed record Volume
{
    /// <summary>The volume has all writes that were acknowledged before this tick. It may have later ones.</summary>
    public long CompleteUntil { get; init; }

    /// <summary>For other machines, by their letters: the volume has stored that they had entries from after this tick.</summary>
    public ImmutableDictionary<char, long> Knows { get; init; } = [];

    /// <summary>The tick of the snapshot from which the volume was restored; null: it was not restored.</summary>
    public long? RestoredTo { get; init; }

    public bool IsLost { get; init; }

    /// <summary>The log or the store has a flipped bit, so the volume does not count as a copy of any write.</summary>
    public bool HasDamagedData { get; init; }

    /// <summary>Any file has a flipped bit.</summary>
    public bool IsDamaged { get; init; }

    /// <summary>The damaged file may be one for which the product names a command.</summary>
    public bool MayNeedCommand { get; init; }

    public bool HasNewName { get; init; }

    public bool IsSound => RestoredTo is null && !IsLost && !IsDamaged;

    public bool IsRestoredToBefore(long tick) => RestoredTo < tick;

    /// <summary>The same volume after the cluster has recovered.</summary>
    public Volume Healed() => new() { CompleteUntil = CompleteUntil, Knows = Knows };
}

/// <summary>An atomic copy of a machine's volume.</summary>
internal sealed record Snapshot(int Number, Machine Machine, string Path, Volume Volume);
