using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Redis before 6.2 tells its replicas how long a key will live, and not until when. The time counts from its arrival.</summary>
internal static class RelativeTimes
{
    /// <summary>Writes the command with the moment instead of the time that is left.</summary>
    /// <returns>False: there is no such time in it.</returns>
    public static bool TryReplace(CommandArgs args, long nowMs, RespWriter target)
    {
        var name = args[0];
        if (args.Count == 3 && Is(name, "EXPIRE"u8, "PEXPIRE"u8, out var unit))
        {
            target.Command("PEXPIREAT"u8.ToArray(), args[1].ToArray(), Moment(args[2], unit, nowMs));
            return true;
        }

        if (args.Count == 4 && Is(name, "SETEX"u8, "PSETEX"u8, out unit))
        {
            WriteSet(target, args[1], args[3], Moment(args[2], unit, nowMs));
            return true;
        }

        for (var i = 3; i + 1 < args.Count && Ascii.EqualsIgnoreCase(name, "SET"u8); i++)
        {
            if (Is(args[i], "EX"u8, "PX"u8, out unit))
            {
                WriteSet(target, args[1], args[2], Moment(args[i + 1], unit, nowMs));
                return true;
            }
        }

        return false;
    }

    /// <summary>The same for RESTORE. Redis before 5 does not know a moment there, so only a KvNode gets it.</summary>
    public static bool TryReplaceInRestore(CommandArgs args, long nowMs, RespWriter target)
    {
        if (args.Count < 4 || !Ascii.EqualsIgnoreCase(args[0], "RESTORE"u8) || args[2].SequenceEqual("0"u8) || args.HasWord(4, "ABSTTL"u8))
        {
            return false;
        }

        target.ArrayHeader(args.Count + 1);
        for (var i = 0; i < args.Count; i++)
        {
            target.Bulk(i == 2 ? Moment(args[i], unit: 1, nowMs) : args[i]);
        }

        target.Bulk("ABSTTL"u8);
        return true;
    }

    private static bool Is(ReadOnlySpan<byte> word, ReadOnlySpan<byte> seconds, ReadOnlySpan<byte> milliseconds, out int unit)
    {
        unit = Ascii.EqualsIgnoreCase(word, seconds) ? 1000 : 1;
        return unit == 1000 || Ascii.EqualsIgnoreCase(word, milliseconds);
    }

    private static void WriteSet(RespWriter target, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ReadOnlySpan<byte> moment)
    {
        target.ArrayHeader(5);
        target.Bulk("SET"u8);
        target.Bulk(key);
        target.Bulk(value);
        target.Bulk("PXAT"u8);
        target.Bulk(moment);
    }

    private static byte[] Moment(ReadOnlySpan<byte> text, int unit, long nowMs) =>
        CommandNumbers.TryParse(text, out var time) ? CommandNumbers.Text(nowMs + (time * unit)) : throw new SourceException("it has sent a time that is no number");
}
