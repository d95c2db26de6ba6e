using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>The way in which a node asks the other shards in its own name. One member of each shard answers, and may get a command twice. Any thread.</summary>
internal interface IShardCalls
{
    IEnumerable<KnownShard> Others { get; }

    /// <summary>So long a request waits for a shard: <c>--leader-wait</c>.</summary>
    TimeSpan Patience { get; }

    /// <summary>Sends the command to all these shards at once. It never fails: each shard gets a result, in their order.</summary>
    /// <param name="triesFailed">False: a shard with the mark <c>fail</c> counts as silent at once. True is for an order that must not miss a shard
    /// whose mark is stale.</param>
    Task<ShardReply[]> AskEachAsync(IEnumerable<KnownShard> shards, byte[] command, TimeSpan timeout, bool triesFailed = false);
}

/// <param name="Bytes">Null: the shard is down, or has not answered in time, or has answered with an error.</param>
internal sealed record ShardReply(KnownShard Shard, byte[]? Bytes)
{
    public string Name => $"{Shard.Id:x16}";

    /// <summary>The strings of a reply that is an array; else null.</summary>
    public byte[][]? Words => Bytes is null ? null : ReplyReader.StringsIn(Bytes);

    /// <summary>Says why the shard's part of a result is missing.</summary>
    public string Silence => $"shard {Name} does not answer";
}
