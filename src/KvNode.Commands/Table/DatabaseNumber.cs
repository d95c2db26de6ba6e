using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>The argument of SELECT.</summary>
internal static class DatabaseNumber
{
    /// <summary>Whether SELECT would select a database for this argument, and which.</summary>
    public static bool TryParse(ReadOnlySpan<byte> argument, bool isClusterMode, out int database)
    {
        var isNumber = CommandNumbers.TryParse(argument, out var index);
        database = (int)index;
        return isNumber && index is >= 0 and < StoreLimits.Databases && (index == 0 || !isClusterMode);
    }

    /// <summary>The same; false after the error has been written.</summary>
    public static bool TryRead(ReadOnlySpan<byte> argument, bool isClusterMode, RespWriter reply, out int database) =>
        TryParse(argument, isClusterMode, out database) || reply.Refuse(
            !CommandNumbers.TryParse(argument, out _) ? RespError.NotInteger
            : isClusterMode ? "ERR SELECT is not allowed in cluster mode"u8
            : RespError.DbIndexOutOfRange);
}
