using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>A transaction of the node itself. Each of its commands answers with one line: a status, a number or an error.</summary>
internal static class OwnTransaction
{
    /// <param name="watch">Made by <see cref="TransactionHeader.WriteWatch"/>; empty: the transaction watches no key.</param>
    public static byte[] Encode(IReadOnlyList<byte[][]> commands, ReadOnlySpan<byte> watch = default)
    {
        using var writer = new RespWriter();
        var countAt = TransactionHeader.Write(writer, watchedKeys: watch.IsEmpty ? 0 : 1, watch);
        foreach (var command in commands)
        {
            writer.Raw(CommandArgs.Encode(command));
        }

        var transaction = writer.Written.ToArray();
        TransactionHeader.WriteCount(transaction.AsSpan(countAt), commands.Count);
        return transaction;
    }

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
