using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using Microsoft.Extensions.Logging;

namespace KvNode.Shards.Records;

/// <summary>Both ends of the commands that carry records.</summary>
/// <remarks>ON THE WIRE:
/// <code>
/// EXCHANGE record life version digest  -> record digest          when one differs from what the caller knows, or after a second
/// LIST                                 -> forgotten record ...   the own record is the first
/// CLAIMS                               -> record digest          behind the read barrier
/// </code></remarks>
internal static class RecordExchange
{
    /// <summary>The code of an error that has the life in which another cluster is the caller's shard.</summary>
    public const string Replaced = "REPLACED";

    // ON THE WIRE: the refusal of a restored cluster has the address of the old one's member between these words.
    private const string BeforeRunning = " still has a member at ";
    private const string AfterRunning = ": stop all its nodes";

    public static ShardCommand[] Table { get; } =
    [
        new("EXCHANGE", 5, ExchangeAsync) { Caller = ShardCaller.AnyNode },
        new("LIST", 1, static request => Task.FromResult(CommandArgs.Encode(ListOf(request.Host.State.Shards)))) { Caller = ShardCaller.AnyNode },
        new("CLAIMS", 1, AnswerClaimsAsync),
    ];

    public static byte[][] ListOf(ShardMap map) => [RecordSteps.Encode(map.Forgotten), .. map.All.Select(static record => record.Encode())];

    /// <returns>The called shard's own record is the first. A cluster that is no shard has none.</returns>
    public static async Task<(ulong[] Forgotten, ShardRecord[] Records)> ListAsync(ShardConnection other, CancellationToken cancellation)
    {
        var list = ShardWords.In(await other.RequireAsync([ShardWords.Of("LIST")], cancellation));
        return (RecordSteps.Decode(list[0]), [.. list.Skip(1).Select(static record => ShardRecord.Parse(record))]);
    }

    /// <summary>Sends the own record, and takes the other shard's.</summary>
    /// <param name="seen">The digest of the last exchange. Empty: the other shard answers at once.</param>
    /// <returns>The other shard's digest.</returns>
    public static async Task<string> ExchangeAsync(IFeatureHost host, ShardConnection other, string seen, CancellationToken cancellation)
    {
        var (record, digest) = await ShowOwnAsync(host, other, seen, cancellation);
        try
        {
            await AcceptAsync(host, record, cancellation);
        }
        catch (ShardErrorException e)
        {
            // Its codes speak of the other shard, and not of this one.
            throw new IOException(e.Code == Replaced ? "a replaced cluster of that shard answers" : e.Detail, e);
        }

        if (digest != seen && digest != host.State.Shards.Digest())
        {
            var (forgotten, records) = await ListAsync(other, cancellation);
            await LearnAsync(host, forgotten, records, cancellation);
        }

        return digest;
    }

    /// <summary>Takes a record from its own shard. A restored cluster replaces the old one only when no member of that runs.</summary>
    /// <exception cref="ShardErrorException">Another cluster is that shard.</exception>
    public static async Task AcceptAsync(IFeatureHost host, ShardRecord record, CancellationToken cancellation)
    {
        if (host.State.Shards.Find(record.Id) is { } known && known.Cluster != record.Cluster)
        {
            if (record.Life <= known.Life)
            {
                throw new ShardErrorException($"{Replaced} {known.Life}");
            }

            if (await ShardConnection.FindRunningAsync(host, known, cancellation) is { } address)
            {
                throw new ShardErrorException($"ERR the old cluster of shard {known.Name}{BeforeRunning}{address}{AfterRunning}");
            }
        }

        await LearnAsync(host, [], [record], cancellation);
    }

    /// <summary>Logs what is new.</summary>
    /// <exception cref="ShardErrorException">This shard is among the forgotten ones. Its link decides what follows.</exception>
    public static async Task LearnAsync(IFeatureHost host, ulong[] forgotten, ShardRecord[] records, CancellationToken cancellation)
    {
        var map = host.State.Shards;
        (forgotten, records) = (Array.FindAll(forgotten, shard => !map.IsForgotten(shard)), Array.FindAll(records, map.IsNews));
        if (map.Own is { } own && forgotten.Contains(own.Id))
        {
            throw new ShardErrorException(ShardServer.ForgottenError);
        }

        if (forgotten.Length + records.Length > 0)
        {
            _ = await host.LogAsync([ShardWords.Of("SHARD.LEARN"), RecordSteps.Encode(forgotten), .. records.Select(static record => record.Encode())], cancellation);
        }

        foreach (var shard in forgotten.Select(map.Find).OfType<ShardRecord>())
        {
            // Each new replica is first a shard without slots, which is then forgotten.
            ShardLog.ShardForgotten(host.Logger, shard.Slots.IsEmpty ? LogLevel.Information : LogLevel.Warning, shard.Name);
        }
    }

    /// <summary>The called shard's record as it is now.</summary>
    public static async Task<(ShardRecord Record, string Digest)> ClaimsAsync(ShardConnection other, CancellationToken cancellation) =>
        Parse(await other.RequireAsync([ShardWords.Of("CLAIMS")], cancellation));

    /// <summary>The records of all other shards, as they all were at one moment during the call.</summary>
    /// <remarks>A slot can move from a shard that is asked later to one that was asked before. So all are asked twice, and no version may differ.</remarks>
    /// <returns>Null: a record has changed, or a shard knows other shards than the map.</returns>
    /// <exception cref="IOException">A shard does not answer.</exception>
    public static async Task<ShardRecord[]?> TryCollectAsync(IFeatureHost host, ShardMap map, CancellationToken cancellation)
    {
        var digest = map.Digest();
        var first = await Task.WhenAll(map.Others.Keys.Select(AskAsync));
        var second = await Task.WhenAll(map.Others.Keys.Select(AskAsync));
        var isStable = first.Zip(second).All(pair => pair.First.Digest == digest && pair.Second.Digest == digest && pair.First.Record.Version == pair.Second.Record.Version);
        return isStable ? Array.ConvertAll(second, static answer => answer.Record) : null;

        async Task<(ShardRecord Record, string Digest)> AskAsync(ulong shard)
        {
            try
            {
                using var other = await ShardConnection.OpenAsync(host, shard, cancellation);
                return await ClaimsAsync(other, cancellation);
            }
            catch (ShardErrorException e)
            {
                throw new IOException($"shard {ShardRecord.NameOf(shard)} refuses: {e.Detail}", e);
            }
        }
    }

    /// <summary>This is the only place where a record leaves its shard unasked, so a suspended shard makes its checks here.</summary>
    private static async Task<(ShardRecord Record, string Digest)> ShowOwnAsync(IFeatureHost host, ShardConnection other, string seen, CancellationToken cancellation)
    {
        var (map, watch) = (host.State.Shards, host.State.Records.Watch);
        if (map.Own is not { } own || map.Find(other.Shard) is not { } known)
        {
            throw new IOException("one of the two shards is forgotten");
        }

        if (own.IsSuspended)
        {
            await watch.RequireGoneAsync(cancellation);
            await watch.RequireNoneSilentAsync(other, cancellation);
            await ForgottenShard.RequireUnclaimedAsync(host, other, cancellation);

            // Another link may have made it leave meanwhile.
            if (host.State.Shards.Own?.Id != own.Id)
            {
                throw new IOException("this cluster is not that shard any more");
            }
        }

        try
        {
            var answer = Parse(await other.RequireAsync(
                [ShardWords.Of("EXCHANGE"), own.Encode(), ShardWords.Of(known.Life), ShardWords.Of(known.Version), ShardWords.Of(seen)],
                cancellation, ShardLimits.ShardPollMilliseconds + ShardLimits.ShardAnswerMilliseconds));
            watch.IsAccepted |= !answer.Record.IsSuspended;
            return answer;
        }
        catch (ShardErrorException e) when (own.IsSuspended && e.Detail.Split([BeforeRunning, AfterRunning], StringSplitOptions.None) is [_, var address, ""])
        {
            await watch.HearAsync(address, cancellation);
            throw;
        }
    }

    private static (ShardRecord Record, string Digest) Parse(Protocol.Client.ServerReply reply) =>
        reply.Items is [{ Text: { } record }, var digest] ? (ShardRecord.Parse(record), digest.ToString()) : throw new IOException("the answer of a shard is malformed");

    private static async Task<byte[]> ExchangeAsync(ShardRequest request)
    {
        // The caller may give up before the old members' silence is certain.
        await AcceptAsync(request.Host, ShardRecord.Parse(request.Args[1]), CancellationToken.None);
        await request.Host.State.Records.Watch.RequireNoneSilentAsync(other: null, request.Gone);
        var second = Task.Delay(ShardLimits.ShardPollMilliseconds, request.Gone);
        while (true)
        {
            var changed = request.Host.State.Records.Changed;
            var map = request.Host.State.Shards;
            var (own, digest) = (map.Own ?? throw new IOException("this cluster is no shard"), map.Digest());
            if (own.Cluster != request.Host.ClusterId)
            {
                throw new ShardErrorException("TRYAGAIN its record is not ready");
            }

            if (second.IsCompleted || own.Life != request.Number(2) || own.Version > request.Number(3) || digest != request.Text(4))
            {
                return CommandArgs.Encode([own.Encode(), ShardWords.Of(digest)]);
            }

            _ = await Task.WhenAny(changed, second);
        }
    }

    private static async Task<byte[]> AnswerClaimsAsync(ShardRequest request)
    {
        await request.Host.CatchUpAsync();
        var own = await OwnRecord.UpdateAsync(request.Host, digest: null, request.Gone);
        return CommandArgs.Encode([own.Encode(), ShardWords.Of(request.Host.State.Shards.Digest())]);
    }
}
