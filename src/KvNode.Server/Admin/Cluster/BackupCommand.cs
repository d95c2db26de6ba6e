using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>RAFTBACKUP sends a <c>state.bin</c> as a series of strings. Then <c>+OK</c> or an error follows, and the connection ends.
/// <c>+STALE</c> stands for <c>+OK</c> when the node could not confirm that it has all acknowledged writes.</summary>
internal static class BackupCommand
{
    private const int PieceBytes = 256 * 1024;

    private static readonly PerNode<StrongBox<int>> Running = new();

    public static CommandSpec Row { get; } = new LocalCommand(
        "RAFTBACKUP", 1, CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.NoMulti | CommandFlags.Stale, "raft",
        "Sends a backup of this node's state to the client, for kvnode backup.", HandOver)
    {
        Reach = new() { HasAllDatabases = true },
        Complexity = "O(N) where N is the number of keys.",
        Routing = new() { CatchesUp = static _ => true, ReportsLag = true, Crossing = Crossing.DataPort },
        Level = Since.Maintenance,
    };

    private static void HandOver(ref LocalContext cx)
    {
        var node = cx.Control;
        cx.Client.HandOver(connection => ServeAsync(connection, node));
    }

    private static async Task ServeAsync(IHandedConnection connection, INodeControl node)
    {
        using var reply = new RespWriter();
        try
        {
            if (Interlocked.Increment(ref Running.Value.Value) > Limits.SentBackupsMax)
            {
                reply.Error(Encoding.ASCII.GetBytes($"BUSY this node is sending {Limits.SentBackupsMax} backups already"));
            }
            else
            {
                // The level of the client's reads may promise less than a backup does.
                var isCurrent = node.Engine is { } engine && await engine.TryCatchUpAsync(ReadLevel.Linearizable);

                // Reading the store may wait for the disk.
                await Task.Factory.StartNew(
                    () => Send(connection, node, isCurrent, reply), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            }
        }
        finally
        {
            _ = Interlocked.Decrement(ref Running.Value.Value);
        }

        await connection.SendAsync(reply.Written);
    }

    /// <param name="reply">Holds the last reply afterwards.</param>
    private static void Send(IHandedConnection connection, INodeControl node, bool isCurrent, RespWriter reply)
    {
        try
        {
            using var backup = node.OpenBackup();
            var piece = new byte[PieceBytes];
            int count;
            while (!connection.IsClosed && (count = backup.ReadAtLeast(piece, piece.Length, throwOnEndOfStream: false)) > 0)
            {
                reply.Bulk(piece.AsSpan(0, count));
                var sent = connection.SendAsync(reply.Written);
                reply.Reset();
                if (!sent.Wait(Limits.SentBackupIdleMax))
                {
                    connection.CutOff("it takes nothing of its backup");
                }
            }

            reply.Raw(isCurrent ? "+OK\r\n"u8 : "+STALE\r\n"u8);
        }
        catch (IOException e)
        {
            reply.Error(Encoding.UTF8.GetBytes($"ERR the backup has failed: {e.Message.ReplaceLineEndings(" ")}"));
        }
    }
}
