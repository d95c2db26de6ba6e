using KvNode.Commands.Clients;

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
    /// <param name="client">The session that the front feeds. Null: it is at another member, and this one only keeps the reply.</param>
    public static byte[] Add(byte[] reply, ClientInfo? client)
    {
        // A front of release 1.5.0 passes the mark on to its client. That is better only than running the script again.
        var needsMark = client is { HasEarlierFront: true } ? MisleadsEarlierFront(reply) : reply is [(byte)'-', ..] && !reply.AsSpan().StartsWith("-ERR "u8);
        return needsMark ? [.. Mark, .. reply.AsSpan(1)] : reply;
    }

    public static bool IsOn(ReadOnlySpan<byte> reply) => reply.StartsWith(Mark);

    /// <param name="marked">The mark <see cref="IsOn"/> it.</param>
    public static byte[] Remove(ReadOnlySpan<byte> marked) => [(byte)'-', .. marked[Mark.Length..]];

    /// <summary>Gives a kept reply the form for the front that asks for it.</summary>
    public static byte[] Renew(byte[] kept, ClientInfo client) => IsOn(kept) ? Add(Remove(kept), client) : kept;

    /// <summary>The errors after which release 1.5.0 sends a command again.</summary>
    private static bool MisleadsEarlierFront(ReadOnlySpan<byte> reply) =>
        reply.StartsWith("-MOVED "u8) || reply.StartsWith("-ANCHORED "u8) || reply.StartsWith("-NOSCRIPT "u8) || reply.SequenceEqual("-AGAIN\r\n"u8);
}
