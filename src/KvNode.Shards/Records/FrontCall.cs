using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Raft.Transport;

namespace KvNode.Shards.Records;

/// <summary>Both ends of the call that makes a connection between two shards the link of a front. The server speaks on it from then on.</summary>
/// <remarks>A link runs commands in any user's name. So the called node admits only the cluster that its record of the caller's shard names, and
/// the caller trusts only the cluster of its own record. Any member admits a link, and its sessions then act as they do for every client.</remarks>
internal static class FrontCall
{
    private const string Name = "FRONT";
    private const int AnswerBytesMax = 1024;

    /// <param name="address">Of a member of that shard.</param>
    /// <exception cref="IOException">It does not answer, or refuses.</exception>
    public static async Task<PeerChannel> OpenAsync(IFeatureHost host, ulong shard, string address, CancellationToken cancellation)
    {
        if (ShardConnection.HoldOf(host) is { } reason)
        {
            throw new IOException(reason);
        }

        var (channel, peer) = await ShardConnection.WithinAsync(
            ShardLimits.ShardAnswerMilliseconds, token => host.ShardTransport!.CallForeignAsync(address, token).OnPoolAsync(), cancellation);
        try
        {
            if (peer.ClusterId != host.State.Shards.Find(shard)?.Cluster)
            {
                throw new IOException("another cluster answers there");
            }

            var call = CommandArgs.Encode(ShardWords.Of(Name), ShardWords.Of(host.State.Shards.Own?.Id ?? 0), ShardWords.Of(shard));
            var answer = await ShardConnection.WithinAsync(ShardLimits.ShardAnswerMilliseconds, token => AskAsync(channel, call, token), cancellation);
            if (answer[0] == '+')
            {
                return channel;
            }

            throw new IOException(ReplyReader.TextOf(answer).Split(' ', 2)[^1]);
        }
        catch
        {
            channel.Close();
            throw;
        }
    }

    public static bool IsCall(byte[][] words) => words.Length == 3 && words[0].AsSpan().SequenceEqual("FRONT"u8);

    /// <summary>Ends with the link.</summary>
    public static async Task AnswerAsync(IFeatureHost host, PeerChannel channel, PeerIdentity peer, byte[][] words, CancellationToken stopping)
    {
        var serve = host.State.Records.ServeFront;
        var refusal = serve is null ? "it starts or stops" : Refusal(host, ShardWords.NumberOf(words[1]), ShardWords.NumberOf(words[2]), peer.ClusterId);
        await channel.SendAsync(refusal is null ? ShardWords.Ok : ShardWords.ErrorOf(new IOException(refusal)), stopping);
        if (refusal is null)
        {
            await serve!(channel, stopping);
        }
    }

    private static string? Refusal(IFeatureHost host, ulong caller, ulong called, ulong cluster)
    {
        var map = host.State.Shards;
        return map switch
        {
            _ when called != map.Own?.Id => "the cluster there is not that shard",
            { HeldBy: not null } => $"it is {ShardServer.OnHold}",
            _ when ShardConnection.HoldOf(host) is { } reason => reason,
            _ when map.Find(caller)?.Cluster != cluster => $"it does not know this cluster as shard {ShardRecord.NameOf(caller)}",
            _ => null,
        };
    }

    /// <summary>Reads one line, byte by byte, because the link's first frame may follow it.</summary>
    private static async Task<byte[]> AskAsync(PeerChannel channel, byte[] call, CancellationToken cancellation)
    {
        await channel.SendAsync(call, cancellation);
        var line = new byte[AnswerBytesMax];
        for (var length = 0; length < line.Length && await channel.ReceiveAsync(line.AsMemory(length, 1), cancellation) > 0; length++)
        {
            if (length >= 2 && line[length] == '\n')
            {
                return line[..(length + 1)];
            }
        }

        throw new IOException("it has hung up");
    }
}
