namespace KvNode.Commands.Scripting;

/// <summary>Tells a script's own error from the errors of its shard, on the way to a front. ON THE WIRE.</summary>
/// <remarks>
/// <para>A front acts on errors: after MOVED, for example, it sends the command again. But a script can write, and then return any error. So the
/// shard puts a word before the script's error, and the front removes it as the reply leaves for the client. A script that returns this word gets it
/// twice. An error without the mark is therefore the shard's, or begins with ERR, on which no front acts.</para>
/// <code>
/// -MOVED to the archive    travels as    -FROMSCRIPT MOVED to the archive
/// </code>
/// <para>The errors of a transaction's scripts are elements of its reply, and need no mark.</para>
/// </remarks>
internal static class ScriptErrorMark
{
    private static ReadOnlySpan<byte> Mark => "-FROMSCRIPT "u8;

    /// <param name="reply">The whole reply of a script.</param>
    public static byte[] Add(byte[] reply) => reply is [(byte)'-', ..] && !reply.AsSpan().StartsWith("-ERR "u8) ? [.. Mark, .. reply.AsSpan(1)] : reply;

    public static bool IsOn(ReadOnlySpan<byte> reply) => reply.StartsWith(Mark);

    /// <param name="marked">The mark <see cref="IsOn"/> it.</param>
    public static byte[] Remove(ReadOnlySpan<byte> marked) => [(byte)'-', .. marked[Mark.Length..]];
}
