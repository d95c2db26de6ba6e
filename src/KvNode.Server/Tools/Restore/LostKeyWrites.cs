using System.Globalization;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Tools;

/// <summary>Tells what a write to a lost key would have done to the key's old value, as far as that does not depend on the value.</summary>
internal static class LostKeyWrites
{
    /// <param name="known">The effect of the key's earlier writes.</param>
    public static LaterKey Follow(LaterKey known, CommandSpec row, CommandArgs args, long wallMs)
    {
        if (known.Lifetime?.EndMs <= wallMs || (row.Name, args.Count) is ("GETEX", 2))
        {
            return known;
        }

        if (EndOf(row, args, wallMs) is { } endMs)
        {
            return known with { Lifetime = new Lifetime(known.Lifetime?.SetAtMs ?? wallMs, long.CreateSaturating(endMs)) };
        }

        // An EXPIRE with a condition may have renewed the TTL, so an earlier one must not keep the key away.
        return new LaterKey(row.Name is "EXPIRE" or "PEXPIRE" or "EXPIREAT" or "PEXPIREAT" ? null : known.Lifetime, HasOtherWrite: true);
    }

    /// <returns>The time at which the command ends any value that its keys have. Null: it sets no such time.</returns>
    private static double? EndOf(CommandSpec row, CommandArgs args, long wallMs) => (row.Name, args.Count) switch
    {
        ("DEL" or "UNLINK" or "GETDEL" or "SETEX" or "PSETEX" or "MSET", _) or ("DELEX", 2) => wallMs,
        ("SET", _) when HasNoCondition(args) => wallMs,
        ("PERSIST", _) => Lifetime.Never,
        ("GETEX", 3) when WordAt(args, 2) == "PERSIST" => Lifetime.Never,
        ("GETEX", 4) when NumberAt(args, 3) is > 0 and var time => Deadline(WordAt(args, 2), time, wallMs),
        (_, 3) when NumberAt(args, 2) is { } time => Deadline(row.Name, time, wallMs),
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

    private static bool HasNoCondition(CommandArgs args)
    {
        for (var at = 3; at < args.Count; at++)
        {
            if (WordAt(args, at) is "NX" or "XX" or ['I', 'F', ..])
            {
                return false;
            }
        }

        return true;
    }

    private static string WordAt(CommandArgs args, int at) => Encoding.Latin1.GetString(args[at]).ToUpperInvariant();

    private static long? NumberAt(CommandArgs args, int at) => long.TryParse(args[at], CultureInfo.InvariantCulture, out var number) ? number : null;
}
