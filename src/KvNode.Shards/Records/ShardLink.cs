using System.Diagnostics;
using KvNode.Commands.Table.Features;

namespace KvNode.Shards.Records;

/// <summary>The leader's link to one other shard. It exchanges records, and marks the shard while it is silent.</summary>
internal sealed class ShardLink(IFeatureHost host, ulong shard)
{
    private const int RetryMillisecondsMin = 20;
    private const int RetryMillisecondsMax = 500;

    private readonly string _name = ShardRecord.NameOf(shard);
    private Backoff _retries = new(RetryMillisecondsMin, RetryMillisecondsMax);
    private long _heardAt = Stopwatch.GetTimestamp();

    // The last problem that the node's log has.
    private string? _problem;

    public async Task KeepAsync(CancellationToken stop)
    {
        while (true)
        {
            try
            {
                await RunAsync(stop);
            }
            catch (IOException)
            {
                // The own log has refused. The next failure of the link tries again.
            }

            await Task.Delay(_retries.Next(), stop);
        }
    }

    private async Task RunAsync(CancellationToken stop)
    {
        var caller = host.State.Shards.Own?.Id;
        try
        {
            using var other = await ShardConnection.OpenAsync(host, host.State.Shards.Find(shard) ?? throw new IOException("it is forgotten"), stop);
            var digest = await RecordExchange.ExchangeAsync(host, other, seen: "", stop);
            ShardLog.ShardLinked(host.Logger, _name, other.Address);
            while (true)
            {
                (_heardAt, _problem) = (Stopwatch.GetTimestamp(), null);
                _retries.Reset();
                await MarkAsync(isSilent: false, stop);
                digest = await RecordExchange.ExchangeAsync(host, other, digest, stop);
            }
        }
        catch (IOException e)
        {
            // An answer to the id that this shard had before it came back says nothing of the new one.
            await (host.State.Shards.Own?.Id == caller ? TakeFailureAsync(e, stop) : Task.CompletedTask);
        }
    }

    private async Task TakeFailureAsync(IOException failure, CancellationToken stop)
    {
        var (own, error) = (host.State.Shards.Own, failure as ShardErrorException);
        switch (error?.Code)
        {
            case ShardServer.CalledGone:
                await RecordExchange.LearnAsync(host, [shard], [], stop);
                break;
            case ShardServer.CallerForgotten when own is not null:
                await ForgottenShard.ComeBackAsync(host, own, error.Detail, stop);
                break;
            case RecordExchange.Replaced when own is { IsSuspended: true }:
                var life = ShardWords.NumberOf(ShardWords.Of(error.Detail)) + 1;
                _ = await host.LogAsync([ShardWords.Of("SHARD.LIFE"), ShardWords.Of(life)], stop);
                break;
            case RecordExchange.Replaced when own is not null:
                await OwnRecord.LeaveAsync(host, own, LeaveReason.Replaced, "a recovered or restored cluster has taken its place", stop);
                break;
            default:
                await NoteSilenceAsync(error?.Detail ?? failure.Message, stop);
                break;
        }
    }

    private async Task NoteSilenceAsync(string problem, CancellationToken stop)
    {
        if (Stopwatch.GetElapsedTime(_heardAt).TotalMilliseconds < ShardLimits.ShardSilenceMilliseconds)
        {
            return;
        }

        if (problem != _problem)
        {
            _problem = problem;
            ShardLog.ShardSilent(host.Logger, _name, problem);
        }

        await MarkAsync(isSilent: true, stop);
    }

    private async Task MarkAsync(bool isSilent, CancellationToken stop)
    {
        if (host.State.Shards.Silent.Contains(shard) != isSilent)
        {
            _ = await host.LogAsync([ShardWords.Of("SHARD.SILENT"), ShardWords.Of(shard), ShardWords.Of(isSilent ? 1UL : 0)], stop);
        }
    }
}
