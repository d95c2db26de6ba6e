using KvNode.Commands.Table;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Scripting.Level1;

/// <summary>The command table as a script of cluster level 1 sees it.</summary>
internal static class FirstCommands
{
    public static bool IsForbidden(CommandSpec spec) =>
        spec.Name is "BLPOP" or "BRPOP" or "BLMOVE" or "BRPOPLPUSH" or "BZPOPMIN" or "BZPOPMAX" or "WAIT" or "WAITAOF";

    /// <summary>The error for XREAD and XREADGROUP with BLOCK; empty for all others. With CLAIM the command itself answers a syntax error.</summary>
    public static ReadOnlySpan<byte> RefuseBlock(CommandSpec spec, CommandArgs args) =>
        spec.Wait?.TryReadTime(args, out _) == true && spec.KeyRules.StreamsWordFrom > 0 && !(spec.Name == "XREADGROUP" && StreamReadRequest.HasClaim(args))
        ? (byte[])[.. "ERR "u8, .. args[0], .. " command is not allowed with BLOCK option from scripts"u8]
        : default;
}
