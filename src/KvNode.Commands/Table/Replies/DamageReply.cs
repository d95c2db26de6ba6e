using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Replies;

/// <summary>The error of a command that has met damage in the store.</summary>
/// <remarks>The damaged record may be any key's: a walk passes keys, and a miss verifies its neighbors. The user may have no right to know of that key.
/// So the error names it only if the command does, and otherwise points to the node's log.</remarks>
internal static class DamageReply
{
    /// <summary>The text that names no key.</summary>
    public static ReadOnlySpan<byte> Unnamed => "CORRUPT the store is damaged: this command needs a record or a page that fails its check. "u8
        + "Try another member. On a single node, the log says what to do"u8;

    public static bool Is(ReadOnlySpan<byte> reply) => reply.StartsWith("-CORRUPT "u8);

    /// <summary>Writes the error in place of a part of a reply.</summary>
    /// <param name="replyAt">The start of that part.</param>
    public static void Write(RespWriter reply, int replyAt, Exception damage, CommandSpec command, CommandArgs args)
    {
        reply.Truncate(replyAt);
        reply.Error(TextOf(damage, command, args));
    }

    public static byte[] TextOf(Exception damage, CommandSpec command, CommandArgs args)
    {
        if (damage is DiskFormatException { Key: { } key })
        {
            foreach (var at in new KeyPositions(command, args))
            {
                if (args[at].SequenceEqual(key))
                {
                    return Encoding.ASCII.GetBytes(
                        $"CORRUPT the store is damaged: key {KeyText.Show(key)} does not match its checksum. Try another member. On a single node, overwrite or delete the key");
                }
            }
        }

        return Unnamed.ToArray();
    }
}
