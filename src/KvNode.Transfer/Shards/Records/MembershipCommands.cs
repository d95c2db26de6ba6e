using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Shards.Records;

/// <summary>CLUSTER's subcommands that add and remove shards. A node checks the arguments, and its leader does the work.</summary>
internal static class MembershipCommands
{
    public const CommandFlags Admin = CommandFlags.Admin | CommandFlags.Stale | CommandFlags.NoAsyncLoading;

    private const int HostBytesMax = 253;
    private const int IdBytesMax = 64;

    public static CommandSpec[] Table { get; } =
    [
        Row("MEET", -4, "ip port [cluster-bus-port]", "Makes this empty cluster a new shard of the Redis Cluster to which that node belongs.", Meet),
        Row("FORGET", 3, "node-id", "Removes the whole shard of that node, if it is lost or has no slots.",
            static args => [ShardWords.Of("FORGET"), args[2][..Math.Min(args[2].Length, IdBytesMax)]]),
        Row("ADDSLOTS", -3, "slot [slot ...]", "Lets this shard serve slots that have no owner.", static args => AddSlots(args, words: 1)),
        Row("ADDSLOTSRANGE", -4, "start-slot end-slot [start-slot end-slot ...]", "Lets this shard serve ranges of slots that have no owner.",
            static args => AddSlots(args, words: 2), since: "7.0.0"),
    ];

    /// <param name="forLeader">Makes the <see cref="ShardCommand"/>, or throws an <see cref="IOException"/>.</param>
    public static AsyncCommand Row(
        string name, int arity, string syntax, string summary, Func<byte[][], byte[][]> forLeader, string since = "3.0.0", int level = ClusterLevel.First) =>
        new($"CLUSTER|{name}", arity, KeySpec.None, Admin, "cluster", summary, cx => RunAsync(cx, forLeader)) { Syntax = syntax, Since = since, Level = level };

    private static async ValueTask RunAsync(AsyncContext cx, Func<byte[][], byte[][]> forLeader)
    {
        if (!cx.Node.IsClusterMode)
        {
            cx.Reply.Error(RespError.ClusterDisabled);
            return;
        }

        try
        {
            var words = forLeader(cx.Args);
            cx.Reply.Raw(cx.Node.Level >= ClusterLevel.Second ? await ShardConnection.AtLeaderAsync(cx.Node, words, cx.Gone)
                : throw new IOException($"shards need cluster level {ClusterLevel.Second}, and this cluster is at {cx.Node.Level}: upgrade all its nodes"));
        }
        catch (IOException e)
        {
            RespError.Because(cx.Reply, e.Message);
        }
    }

    /// <summary>There is no bus, so its port means nothing.</summary>
    private static byte[][] Meet(byte[][] args)
    {
        var (host, port) = (Encoding.UTF8.GetString(args[2]), Encoding.UTF8.GetString(args[3]));
        if (args.Length > 5)
        {
            throw new IOException("wrong number of arguments for 'cluster|meet' command");
        }

        if (!CommandNumbers.TryParse(args[3], out var number))
        {
            throw new IOException($"Invalid base port specified: {port}");
        }

        return number is > 0 and <= ushort.MaxValue && args[2].Length <= HostBytesMax && Uri.CheckHostName(host) != UriHostNameType.Unknown
            ? [ShardWords.Of("MEET"), ShardWords.Of(host.Contains(':', StringComparison.Ordinal) && host[0] != '[' ? $"[{host}]:{port}" : $"{host}:{port}")]
            : throw new IOException($"Invalid node address specified: {host}:{port}");
    }

    /// <param name="words">The arguments for each range.</param>
    private static byte[][] AddSlots(byte[][] args, int words)
    {
        if (args.Length % words != 0)
        {
            throw new IOException("wrong number of arguments for 'cluster|addslotsrange' command");
        }

        var isNamed = new bool[ClusterSlots.Count];
        foreach (var range in args.Skip(2).Select(SlotOf).Chunk(words))
        {
            var (first, last) = range[0] <= range[^1] ? (range[0], range[^1])
                : throw new IOException($"start slot number {range[0]} is greater than end slot number {range[^1]}");
            var slots = isNamed.AsSpan(first..(last + 1));
            slots.Fill(slots.IndexOf(value: true) is >= 0 and var twice ? throw new IOException($"Slot {first + twice} specified multiple times") : true);
        }

        return [ShardWords.Of("ADDSLOTS"), ShardWords.Of(SlotSet.Where(slot => isNamed[slot]).ToString())];
    }

    public static int SlotOf(byte[] word) =>
        CommandNumbers.TryParse(word, out var slot) && slot is >= 0 and < ClusterSlots.Count ? (int)slot : throw new IOException("Invalid or out of range slot");
}
