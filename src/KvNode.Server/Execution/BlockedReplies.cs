namespace KvNode.Server.Execution;

/// <summary>Reads the reply to one run of a command that can block.</summary>
internal static class BlockedReplies
{
    /// <summary>The reply is a null, so the command has found nothing.</summary>
    public static bool IsNothing(ReadOnlySpan<byte> reply) =>
        reply.SequenceEqual("*-1\r\n"u8) || reply.SequenceEqual("$-1\r\n"u8) || reply.SequenceEqual("_\r\n"u8);

    /// <summary>The reply is neither a null nor an error.</summary>
    public static bool IsFound(ReadOnlySpan<byte> reply) => reply is [not (byte)'-', ..] && !IsNothing(reply);
}
