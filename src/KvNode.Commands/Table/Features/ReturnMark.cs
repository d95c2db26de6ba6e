using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Features;

/// <summary>Marks the writes by which <c>kvnode restore --into</c> gives a lost key its old value under its own name.</summary>
/// <remarks>The tool corrects such a key if the log shows that a client had deleted it just before. It must not do that to a client's own RESTORE,
/// and a second run must finish the work of an interrupted one. So the mark has to be in the log. A server ignores the letter case of a word, and
/// the log keeps it, so the mark is a spelling that no client library uses. PERSISTED.</remarks>
internal static class ReturnMark
{
    /// <summary>The option of RESTORE.</summary>
    public static ReadOnlySpan<byte> AbsoluteTtl => "aBsTtL"u8;

    /// <summary>The command that publishes a large value.</summary>
    public static ReadOnlySpan<byte> Rename => "rEnAmEnX"u8;

    public static bool IsIn(CommandArgs args) => args[0].SequenceEqual(Rename) || (args.Count == 5 && args[4].SequenceEqual(AbsoluteTtl));
}
