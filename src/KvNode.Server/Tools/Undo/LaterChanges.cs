using System.Text;
using KvNode.Commands.Table.Features;

namespace KvNode.Server.Tools;

/// <summary>The keys that clients have written or deleted after a <see cref="Wipe"/>.</summary>
/// <param name="Deletion">The wipe, for people.</param>
/// <param name="Keys">A name has one character for each byte.</param>
/// <param name="Wipes">The later wipes of a part of these keys, such as the sessions of one user.</param>
internal sealed record LaterChanges(string Deletion, IReadOnlyDictionary<(int Database, string Key), LaterKey> Keys, WipeSet Wipes)
{
    /// <summary>Clients have created keys just as the wipe ran. No earlier state has them.</summary>
    public bool LacksNewKeys { get; init; }

    /// <summary>The ids of the shards that have run these writes. Empty: their logs have a gap, or end too early.</summary>
    public IReadOnlyList<ulong> Clusters { get; init; } = [];

    /// <returns>The writes that count if the key is put back now. Null: no client has touched the key.</returns>
    public LaterKey? Of(int database, ReadOnlySpan<byte> key)
    {
        if (Wipes.Deletes(database, key))
        {
            return new LaterKey(Lifetime.Deleted, LostWrite.None);
        }

        if (Keys.Count == 0 || !Keys.TryGetValue((database, Encoding.Latin1.GetString(key)), out var known))
        {
            return null;
        }

        if (known.IsUsedUp)
        {
            known = known with { Lifetime = Lifetime.Deleted };
        }

        return known.IsUsedAgain ? known with { Lost = LostWrite.Command } : known;
    }
}

/// <summary>A write that found a lost key missing, and that a restore does not repeat. A higher value is more certain to matter.</summary>
internal enum LostWrite : byte
{
    None,

    /// <summary>A script that can delete keys has read the key. With the old value, it may have gone on to delete it.</summary>
    SkippedByScript,

    /// <summary>A command such as HDEL would have changed the old value.</summary>
    Command,
}

/// <summary>The writes to one key after a wipe. All times are wall times.</summary>
/// <param name="Lifetime">Null: they leave the old value's TTL as it was.</param>
internal readonly record struct LaterKey(Lifetime? Lifetime, LostWrite Lost)
{
    /// <summary>The time of the latest write in <see cref="Lifetime"/>.</summary>
    public long TimedAtMs { get; init; }

    /// <summary>The time of the latest write that is no change of only the TTL.</summary>
    public long WrittenAtMs { get; init; }

    /// <summary>The time at which a RESTORE or a rename has last put the key back; 0: never.</summary>
    public long ReturnedAtMs { get; init; }

    /// <summary>The revision of the tool's own write, or of a later change of only the TTL. 0: the tool has not written the key, or a client has replaced it.</summary>
    public long OwnRevision { get; init; }

    /// <summary>The key has returned with the TTL of <see cref="Lifetime"/>, or a write without a condition has set its TTL since.</summary>
    public bool HasRightTtl { get; init; }

    /// <summary>A client has written the key since its return.</summary>
    public bool IsUsedAgain { get; init; }

    /// <summary>No wipe has come after that write. So if the key is missing, clients have emptied it.</summary>
    public bool IsUsedUp { get; init; }

    /// <summary>An earlier run has put the key back with the right TTL, and no wipe has come since. So if it is missing, a client has just deleted it.</summary>
    public bool IsBack { get; init; }

    /// <summary>A write such as HSET or INCR has made the key anew. Without the accident, it would have added to the old value.</summary>
    public bool IsBegunAgain => Lost == LostWrite.Command && ReturnedAtMs == 0 && WrittenAtMs > 0 && Lifetime?.HasEndedBy(WrittenAtMs) != true;
}

/// <summary>A key that the tool has put back, as the cluster had it at the end of the archive.</summary>
/// <param name="Lifetime">The effect of all writes after the wipe.</param>
/// <param name="Revision">The key's revision.</param>
/// <param name="EndMs">The key's expiry time, or <see cref="Lifetime.Never"/>.</param>
internal sealed record ReturnedKey(int Database, byte[] Key, Lifetime Lifetime, long Revision, long EndMs)
{
    /// <summary>The write that the key has missed before its return.</summary>
    public LostWrite Lost { get; init; }

    /// <summary>A client had deleted the key before the tool wrote it.</summary>
    public bool IsRevived { get; init; }

    /// <summary>A client has written more than the key's TTL since, so the value is not only the tool's.</summary>
    public bool IsChanged { get; init; }
}
