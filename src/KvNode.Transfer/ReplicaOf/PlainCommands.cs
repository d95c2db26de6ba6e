using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Commands that a server writes to its stream or its append-only file, and that a target may only know in another form.</summary>
internal static class PlainCommands
{
    /// <param name="hasFieldTimes">The target has TTLs of hash fields, which HSET would remove.</param>
    /// <returns>The command that has the same effect at the target. Most are their own.</returns>
    public static CommandArgs Of(CommandArgs args, bool hasFieldTimes)
    {
        // It has brought a key from another node of the source's cluster. The sync of that node may have brought it already.
        if (Ascii.EqualsIgnoreCase(args[0], "RESTORE-ASKING"u8))
        {
            return CommandReader.Parse(CommandArgs.Encode(["RESTORE"u8.ToArray(), .. args.CopyFrom(1), "REPLACE"u8.ToArray()]));
        }

        // Redis writes an approximate trim as an exact one with what has stayed. It keeps the LIMIT, which only its replicas ignore there.
        if (FindExactLimit(args) is > 0 and var limitAt)
        {
            var words = args.CopyFrom(0);
            return CommandReader.Parse(CommandArgs.Encode([.. words[..limitAt], .. words[(limitAt + 2)..]]));
        }

        // Redis 8 writes each HINCRBYFLOAT so.
        var isHashSet = !hasFieldTimes && args.Count == 7 && Ascii.EqualsIgnoreCase(args[0], "HSETEX"u8)
            && Ascii.EqualsIgnoreCase(args[2], "KEEPTTL"u8) && Ascii.EqualsIgnoreCase(args[3], "FIELDS"u8);
        return isHashSet ? CommandReader.Parse(CommandArgs.Encode(["HSET"u8.ToArray(), args[1].ToArray(), .. args.CopyFrom(5)])) : args;
    }

    /// <returns>The position of LIMIT in an XADD or XTRIM that trims with <c>=</c>; else 0.</returns>
    private static int FindExactLimit(CommandArgs args)
    {
        if (!Ascii.EqualsIgnoreCase(args[0], "XADD"u8) && !Ascii.EqualsIgnoreCase(args[0], "XTRIM"u8))
        {
            return 0;
        }

        // The options end at XADD's id, which begins with no letter.
        var (limitAt, isExact) = (0, false);
        for (var i = 2; i + 1 < args.Count && args[i] is [var first, ..] && char.IsAsciiLetter((char)first); i++)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "LIMIT"u8))
            {
                limitAt = i++;
            }
            else if (args[i + 1] is [(byte)'='])
            {
                (isExact, i) = (true, i + 2);
            }
        }

        return isExact ? limitAt : 0;
    }
}
