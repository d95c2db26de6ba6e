using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>The end that clients have given a lost key's old value, by deleting it, replacing it, or setting its TTL. All times are wall times.</summary>
/// <remarks>The reader of the log does not know the old TTL, on which <c>EXPIRE … GT</c> depends. But each such write only raises an expiry time, lowers it,
/// or sets it. So two bounds describe any number of them.</remarks>
/// <param name="AliveAtMs">A value whose own TTL had run out by this time has expired before a write could renew it.</param>
/// <param name="EarliestMs">The lower bound for the end of a value that had a TTL.</param>
/// <param name="LatestMs">The upper bound.</param>
/// <param name="WithoutTtlMs">The end of a value that had no TTL.</param>
internal readonly record struct Lifetime(long AliveAtMs, long EarliestMs, long LatestMs, long WithoutTtlMs)
{
    /// <summary>The end of a value without a TTL.</summary>
    public const long Never = long.MaxValue;

    /// <summary>The last end of a value with a TTL.</summary>
    public const long Last = Never - 1;

    public static Lifetime Unchanged => new(AliveAtMs: 0, EarliestMs: 0, Last, Never);

    public static Lifetime Deleted => default;

    /// <summary>The end of a key that the view has.</summary>
    public static long EndIn(KeyspaceView view, in KeyInfo info) => info.ExpireAtMs == 0 ? Never : view.ClockOffset.ToWall(info.ExpireAtMs);

    /// <summary>Whether the value ends at this time, whatever its own TTL was.</summary>
    public bool AlwaysEndsAt(long wallMs) => EarliestMs == wallMs && LatestMs == wallMs && WithoutTtlMs == wallMs;

    /// <summary>Whether the value is gone by this time, whatever its own TTL was.</summary>
    public bool HasEndedBy(long wallMs) => Math.Max(LatestMs, WithoutTtlMs) <= wallMs;

    /// <param name="ownEndMs">The value's end in the restored state. It is later than <see cref="AliveAtMs"/>.</param>
    public long EndOf(long ownEndMs) => ownEndMs == Never ? WithoutTtlMs : Math.Clamp(ownEndMs, EarliestMs, LatestMs);

    /// <summary>Leaves out the values whose own TTL has run out by this time, so that no write can renew them.</summary>
    public Lifetime At(long wallMs) => EarliestMs <= wallMs && wallMs < LatestMs ? this with { AliveAtMs = wallMs, EarliestMs = wallMs + 1 } : this;

    /// <summary>Adds a write that is older than the known ones. The logs of shards are read one by one, and the key's slot may have moved between them.</summary>
    /// <remarks>A deletion still counts. A renewal has only kept the value alive until the known writes.</remarks>
    public Lifetime After(long wallMs, long endMs) => endMs <= wallMs ? Deleted : this with { AliveAtMs = Math.Min(AliveAtMs, wallMs) };
}
