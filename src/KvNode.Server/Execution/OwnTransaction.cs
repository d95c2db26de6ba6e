using System.Text;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>A transaction of the node itself. Each of its commands answers with one line: a status, a number or an error.</summary>
internal static class OwnTransaction
{
    /// <param name="watch">Made by <see cref="TransactionHeader.WriteWatch"/>; empty: the transaction watches no key.</param>
    /// <param name="watchedKeys">How many keys a watch has that is not empty.</param>
    public static byte[] Encode(IReadOnlyList<byte[][]> commands, ReadOnlySpan<byte> watch = default, int watchedKeys = 1)
    {
        using var writer = new RespWriter();
        var countAt = TransactionHeader.Write(writer, watch.IsEmpty ? 0 : watchedKeys, watch);
        foreach (var command in commands)
        {
            writer.Raw(CommandArgs.Encode(command));
        }

        var transaction = writer.Written.ToArray();
        TransactionHeader.WriteCount(transaction.AsSpan(countAt), commands.Count);
        return transaction;
    }

    /// <param name="words">One character for each byte.</param>
    public static byte[][] Words(params string[] words) => Array.ConvertAll(words, Encoding.Latin1.GetBytes);

    /// <summary>A watched key had changed, so the transaction had no effect.</summary>
    public static bool IsAborted(ReadOnlySpan<byte> reply) => reply.StartsWith("*-1"u8);

    /// <summary>The error reply of the transaction, or that of its first command that failed. Null when there is none.</summary>
    public static byte[]? FailureIn(ReadOnlySpan<byte> reply)
    {
        foreach (var range in reply.Split("\r\n"u8))
        {
            if (reply[range] is [(byte)'-', ..] error)
            {
                return [.. error, .. "\r\n"u8];
            }
        }

        return null;
    }
}
