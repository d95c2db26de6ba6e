using System.Globalization;
using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Records;

/// <summary>The nodes that may send a <see cref="ShardCommand"/>. All of them have proven the nodes' secret or certificate.</summary>
internal enum ShardCaller
{
    /// <summary>A member of the cluster that the record of another shard names.</summary>
    OtherShard,

    OwnMember,

    AnyNode,
}

/// <summary>A command that only a shard link carries. It is in no table that a client, a script or the log can reach. Only a leader runs it.</summary>
/// <param name="Arity">Words with the name; negative: at least so many.</param>
/// <param name="Run">Returns the reply in RESP2, or throws an <see cref="IOException"/>, which becomes an error. The commands of a connection begin in their
/// order, each on a thread of the pool and without waiting for the reply to the last one.</param>
internal sealed record ShardCommand(string Name, int Arity, Func<ShardRequest, Task<byte[]>> Run)
{
    public ShardCaller Caller { get; init; }
}

/// <param name="Shard">The shard that the caller belongs to; 0: none.</param>
/// <param name="Gone">Cancelled when the connection has ended, or the node stops.</param>
internal sealed record ShardRequest(byte[][] Args, ulong Shard, IFeatureHost Host, CancellationToken Gone)
{
    public string Text(int at) => Encoding.UTF8.GetString(Args[at]);

    public ulong Number(int at) => ShardWords.NumberOf(Args[at]);
}

/// <summary>An error reply of a shard or of the own log. The message begins with its code, such as <c>ERR</c>.</summary>
internal sealed class ShardErrorException(string reply) : IOException(reply)
{
    public string Code => Message.Split(' ', 2)[0];

    /// <summary>The message without its code.</summary>
    public string Detail => Message.Split(' ', 2)[^1];
}

/// <summary>The words of commands and replies between shards.</summary>
internal static class ShardWords
{
    public static byte[] Ok => "+OK\r\n"u8.ToArray();

    public static byte[] Of(string text) => Encoding.UTF8.GetBytes(text);

    public static byte[] Of(ulong number) => Of(number.ToString(CultureInfo.InvariantCulture));

    /// <exception cref="IOException">It is no number.</exception>
    public static ulong NumberOf(ReadOnlySpan<byte> word) =>
        ulong.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : throw new IOException("a number between shards is malformed");

    /// <summary>The reply for a failure.</summary>
    public static byte[] ErrorOf(IOException cause) => Of($"-{(cause is ShardErrorException ? "" : "ERR ")}{cause.Message.ReplaceLineEndings(" ")}\r\n");

    /// <exception cref="ShardErrorException">The reply is an error.</exception>
    public static ServerReply Require(ServerReply reply) => reply.IsError ? throw new ShardErrorException(Encoding.UTF8.GetString(reply.Text!)) : reply;

    /// <summary>The strings of a reply that is an array.</summary>
    public static byte[][] In(ServerReply reply) => Array.ConvertAll(reply.Items, static item => item.Text ?? []);

    /// <summary>Gives a command of nodes to the own log, and waits until it is applied. It is urgent: a full shard must meet the one that takes its slots.</summary>
    /// <exception cref="ShardErrorException">It is refused, or its outcome is unknown.</exception>
    public static async Task<ServerReply> LogAsync(this IFeatureHost host, byte[][] words, CancellationToken cancellation) =>
        Require(ServerReply.Parse(await host.ProposeUrgentAsync(CommandArgs.Encode(words)).WaitAsync(cancellation)));

    /// <summary>Waits until this node has applied all that is committed.</summary>
    /// <exception cref="ShardErrorException">It cannot know that.</exception>
    public static async Task CatchUpAsync(this IFeatureHost host)
    {
        var isCurrent = await host.ReadBarrierAsync();

        // The barrier may end on a thread of Raft.
        await Task.Yield();
        if (!isCurrent)
        {
            throw new ShardErrorException("TRYAGAIN the leader has changed");
        }
    }
}
