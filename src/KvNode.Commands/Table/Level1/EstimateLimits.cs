using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Level1;

/// <summary>Entries of cluster level 1 have no meter. So a write or a transaction that may cost too much is refused before it enters the log.</summary>
internal static class EstimateLimits
{
    /// <summary>Most arguments of one write. PERSISTED: it decides what scripts of level 1 do.</summary>
    public const int WriteArgumentsMax = 256 * 1024;

    /// <summary>Most arguments of all commands of one transaction.</summary>
    public const int TransactionArgumentsMax = 1024 * 1024;

    /// <summary>A write may cost so much, beside its arguments.</summary>
    public static long CostMax(int valueBytesMax) => Math.Max(CommandLimits.WriteCostMax, valueBytesMax);

    /// <summary>False after the error.</summary>
    public static bool ArgumentsFit(CommandSpec spec, CommandArgs args, int level, RespWriter reply) =>
        args.Count <= WriteArgumentsMax || level >= ClusterLevel.Second || !spec.Flags.HasFlag(CommandFlags.Write)
        || reply.Refuse(RespError.Compose("ERR a write has at most "u8, WriteArgumentsMax, " arguments"u8));

    /// <summary>False after the error.</summary>
    /// <param name="cost">Without that of the arguments.</param>
    /// <param name="errorCode">The beginning of the error.</param>
    public static bool CostFits(long cost, int valueBytesMax, ReadOnlySpan<byte> errorCode, RespWriter reply) =>
        cost <= CostMax(valueBytesMax) || reply.Refuse(RespError.Compose(
            [.. errorCode, .. "the values of these keys are too long together: one write may go through "u8], CostMax(valueBytesMax), " bytes"u8));
}
