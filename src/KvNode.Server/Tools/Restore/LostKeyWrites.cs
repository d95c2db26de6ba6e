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
    public static LaterKey Follow(LaterKey known, CommandSpec row, CommandArgs args, int keyAt, long wallMs, long revision)
    {
        if ((row.Name, args.Count) is ("GETEX", 2))
        {
            return known;
        }

        if (EndOf(row, args, keyAt, wallMs) is { } end)
        {
            var endMs = double.IsPositiveInfinity(end) ? Lifetime.Never : Math.Min(long.CreateSaturating(end), Lifetime.Last);
            var lifetime = known.Lifetime ?? Lifetime.Unchanged;

            // A request with the old cookie renews a revived session, and must not save it.
            var revivedRevision = known is { RevivedRevision: not 0, IsUsedAgain: false } ? Math.Max(known.RevivedRevision, revision) : known.RevivedRevision;
            return known with
            {
                Lifetime = wallMs >= known.TimedAtMs ? Then(lifetime, row, args, wallMs, endMs) : lifetime.After(wallMs, endMs),
                TimedAtMs = Math.Max(known.TimedAtMs, wallMs),
                RevivedRevision = endMs <= wallMs ? 0 : revivedRevision,
            };
        }

        // The tool puts keys back with these commands.
        return (row.Name, keyAt) is ("RESTORE", _) or ("RENAME" or "RENAMENX", 2)
            ? known with { HasOtherWrite = true, Returns = known.Returns + 1, ReturnedAtMs = wallMs, IsUsedAgain = false }
            : known with { HasOtherWrite = true, IsUsedAgain = known.Returns > 0 };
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
