using System.Globalization;
using System.Text;
using KvNode.Commands.Keys;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Tools;

/// <summary>Tells what a successful write to a lost key would have done to the key's old value, as far as that does not depend on the value's content.</summary>
internal static class LostKeyWrites
{
    /// <param name="known">The effect of the key's earlier writes.</param>
    /// <param name="keyAt">The key's position in the command.</param>
    /// <param name="revision">See <see cref="WriteEffect.RevisionOf"/>.</param>
    /// <param name="isOfTool">The write has the <see cref="ReturnMark"/>.</param>
    public static LaterKey Follow(LaterKey known, CommandSpec row, CommandArgs args, int keyAt, long wallMs, long revision, bool isOfTool)
    {
        if (revision == WriteEffect.Missing && wallMs >= known.ReturnedAtMs)
        {
            // The tool's value is gone, so the next write begins a key of the client's own.
            known = known with { OwnRevision = 0 };
        }

        if ((row.Name, args.Count) is ("GETEX", 2))
        {
            return known;
        }

        if (EndOf(row, args, keyAt, wallMs) is { } end)
        {
            var endMs = double.IsPositiveInfinity(end) ? Lifetime.Never : Math.Min(long.CreateSaturating(end), Lifetime.Last);
            return FollowEnd(known, row, args, wallMs, endMs, revision);
        }

        if (revision == 0)
        {
            return known;
        }

        if ((row.Name, keyAt) is not (("RESTORE", _) or ("RENAME" or "RENAMENX", 2)) || wallMs < known.ReturnedAtMs)
        {
            return FollowOther(known, wallMs);
        }

        // The logs of shards are read one by one, so a later write is known already if the key's slot has moved.
        var isWrittenSince = known.WrittenAtMs > wallMs;
        return known with
        {
            Lost = isOfTool ? known.Lost : LostWrite.Command,
            ReturnedAtMs = wallMs,
            OwnRevision = isOfTool && !isWrittenSince ? Math.Max(revision, 0) : 0,
            HasRightTtl = row.Name == "RESTORE" && known.Lifetime?.AlwaysEndsAt(NumberAt(args, 2)) == true,
            IsUsedAgain = isWrittenSince,
        };
    }

    /// <summary>Adds a write whose effect on the old value is not known.</summary>
    public static LaterKey FollowOther(LaterKey known, long wallMs)
    {
        known = known with { WrittenAtMs = Math.Max(known.WrittenAtMs, wallMs) };
        return known.ReturnedAtMs > 0 && wallMs >= known.ReturnedAtMs ? known with { IsUsedAgain = true } : known with { Lost = LostWrite.Command };
    }

    public static bool DeletesOrSetsTtl(CommandSpec row) => IsExpire(row) || row.Name is "DEL" or "UNLINK" or "GETDEL" or "DELEX" or "GETEX" or "PERSIST";

    /// <summary>Adds a write that deletes or replaces the value, or sets its TTL.</summary>
    private static LaterKey FollowEnd(LaterKey known, CommandSpec row, CommandArgs args, long wallMs, long endMs, long revision)
    {
        var lifetime = known.Lifetime ?? Lifetime.Unchanged;
        known = known with
        {
            Lifetime = wallMs >= known.TimedAtMs ? Then(lifetime, row, args, wallMs, endMs) : lifetime.After(wallMs, endMs),
            TimedAtMs = Math.Max(known.TimedAtMs, wallMs),
        };
        if (endMs <= wallMs)
        {
            return known with { WrittenAtMs = Math.Max(known.WrittenAtMs, wallMs), OwnRevision = wallMs < known.ReturnedAtMs ? known.OwnRevision : 0 };
        }

        if (known.OwnRevision == 0 || wallMs < known.ReturnedAtMs)
        {
            return known with { HasRightTtl = false };
        }

        // The value is still the tool's. A request with the old cookie renews a revived session, and must not save it.
        var hasCondition = IsExpire(row) && args.Count > 3;
        return known with { OwnRevision = Math.Max(known.OwnRevision, revision), HasRightTtl = known.HasRightTtl || !hasCondition };
    }

    /// <returns>The time at which the command ends any value that the key has. Null: it sets no such time.</returns>
    private static double? EndOf(CommandSpec row, CommandArgs args, int keyAt, long wallMs) => (row.Name, args.Count) switch
    {
        ("DEL" or "UNLINK" or "GETDEL" or "GETSET" or "SETEX" or "PSETEX" or "MSET", _) or ("DELEX", 2) => wallMs,
        ("SET", _) when HasNoCondition(args, optionsAt: 3) => wallMs,
        ("MSETEX", _) when HasNoCondition(args, optionsAt: 2 + (2 * NumberAt(args, 1))) => wallMs,
        ("SDIFFSTORE" or "SINTERSTORE" or "SUNIONSTORE" or "ZDIFFSTORE" or "ZINTERSTORE" or "ZUNIONSTORE" or "ZRANGESTORE" or "GEOSEARCHSTORE", _) when keyAt == 1 => wallMs,
        ("PERSIST", _) or ("GETEX", 3) => double.PositiveInfinity,
        ("GETEX", 4) when NumberAt(args, 3) is > 0 and var time => Deadline(WordAt(args, 2), time, wallMs),
        _ when IsExpire(row) => Deadline(row.Name, NumberAt(args, 2), wallMs),
        _ => null,
    };

    /// <param name="word">A command, or an option of GETEX.</param>
    private static double? Deadline(string word, double time, long wallMs) => word switch
    {
        "EXPIRE" or "EX" => wallMs + (time * 1000),
        "PEXPIRE" or "PX" => wallMs + time,
        "EXPIREAT" or "EXAT" => time * 1000,
        "PEXPIREAT" or "PXAT" => time,
        _ => null,
    };

    private static bool IsExpire(CommandSpec row) => row.Name is "EXPIRE" or "PEXPIRE" or "EXPIREAT" or "PEXPIREAT";

    /// <summary>Adds a write that sets the end, if the value is still there and meets the write's conditions.</summary>
    private static Lifetime Then(Lifetime lifetime, CommandSpec row, CommandArgs args, long wallMs, long endMs)
    {
        var alive = lifetime.At(wallMs);
        return new Lifetime(alive.AliveAtMs, Next(alive.EarliestMs, args), Next(alive.LatestMs, args), Next(alive.WithoutTtlMs, args));

        long Next(long currentMs, CommandArgs write)
        {
            var storedMs = currentMs == Lifetime.Never ? 0 : currentMs;
            return currentMs > wallMs && (!IsExpire(row) || ExpiryCommands.IsWanted(write, storedMs, endMs)) ? endMs : currentMs;
        }
    }

    private static bool HasNoCondition(CommandArgs args, long optionsAt)
    {
        for (var at = (int)optionsAt; at < args.Count; at++)
        {
            if (WordAt(args, at) is "NX" or "XX" or ['I', 'F', ..])
            {
                return false;
            }
        }

        return true;
    }

    private static string WordAt(CommandArgs args, int at) => Encoding.Latin1.GetString(args[at]).ToUpperInvariant();

    /// <returns>0: it is no number. GETEX does not check its time if the key is missing.</returns>
    private static long NumberAt(CommandArgs args, int at) => long.TryParse(args[at], CultureInfo.InvariantCulture, out var number) ? number : 0;
}
