using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Level1;

/// <summary>Entries of cluster level 1 have no meter. So their scripts cannot run a write with too many arguments.</summary>
internal static class EstimateLimits
{
    /// <summary>Most arguments of one write. PERSISTED: it decides what scripts of level 1 do.</summary>
    public const int WriteArgumentsMax = 256 * 1024;

    /// <summary>False after the error.</summary>
    public static bool ArgumentsFit(CommandSpec spec, CommandArgs args, int level, RespWriter reply) =>
        args.Count <= WriteArgumentsMax || level >= Since.MeteredWrites || !spec.Flags.HasFlag(CommandFlags.Write)
        || reply.Refuse(RespError.Compose("ERR a write has at most "u8, WriteArgumentsMax, " arguments"u8));
}
