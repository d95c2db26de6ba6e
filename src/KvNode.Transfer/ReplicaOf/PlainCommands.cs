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

        // Redis 8 writes each HINCRBYFLOAT so.
        var isHashSet = !hasFieldTimes && args.Count == 7 && Ascii.EqualsIgnoreCase(args[0], "HSETEX"u8)
            && Ascii.EqualsIgnoreCase(args[2], "KEEPTTL"u8) && Ascii.EqualsIgnoreCase(args[3], "FIELDS"u8);
        return isHashSet ? CommandReader.Parse(CommandArgs.Encode(["HSET"u8.ToArray(), args[1].ToArray(), .. args.CopyFrom(5)])) : args;
    }
}
