using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Records;

/// <summary>The rows of CLUSTER's subcommands that change shards. A node checks the arguments, and its leader does the work.</summary>
internal static class MembershipCommands
{
    public const CommandFlags Admin = CommandFlags.Admin | CommandFlags.Stale | CommandFlags.NoAsyncLoading;

    /// <param name="forLeader">Makes the <see cref="ShardCommand"/>, or throws an <see cref="IOException"/>.</param>
    public static AsyncCommand Row(
        string name, int arity, string syntax, string summary, Func<byte[][], byte[][]> forLeader, string since = "3.0.0", int level = ClusterLevel.First) =>
        new($"CLUSTER|{name}", arity, KeySpec.None, Admin, "cluster", summary, cx => InClusterModeAsync(cx, cx => AtLeaderAsync(cx, forLeader(cx.Args))))
        {
            Syntax = syntax,
            Since = since,
            Level = level,
        };

    /// <param name="run">Writes the reply, or throws an <see cref="IOException"/>.</param>
    public static async ValueTask InClusterModeAsync(AsyncContext cx, Func<AsyncContext, Task> run)
    {
        if (!cx.Node.IsClusterMode)
        {
            cx.Reply.Error(RespError.ClusterDisabled);
            return;
        }

        try
        {
            await run(cx);
        }
        catch (IOException e)
        {
            RespError.Because(cx.Reply, e is ShardErrorException error ? error.Detail : e.Message);
        }
    }

    public static int SlotOf(byte[] word) =>
        CommandNumbers.TryParse(word, out var slot) && slot is >= 0 and < ClusterSlots.Count ? (int)slot : throw new IOException("Invalid or out of range slot");

    public static async Task AtLeaderAsync(AsyncContext cx, byte[][] words) =>
        cx.Reply.Raw(cx.Node.Members.Any() ? await ShardConnection.AtLeaderAsync(cx.Node, words, cx.Gone) : throw new IOException("this node is in no cluster yet"));
}
