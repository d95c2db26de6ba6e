using System.Diagnostics;
using KvNode.Commands.Table;

namespace KvNode.Transfer.Shards.Records;

/// <summary>The leader's link to one other shard. It exchanges records, marks a silent shard, and carries the messages of PUBLISH.</summary>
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
        try
        {
            while (true)
            {
                try
                {
                    await ExchangeAsync(stop);
                }
                catch (IOException e)
                {
                    await Task.WhenAny(TakeFailureAsync(e, stop));
                }

                await Task.Delay(_retries.Next(), stop);
            }
        }
        finally
        {
            host.State.Records.Relay.Drop(shard);
        }
    }

    private async Task ExchangeAsync(CancellationToken stop)
    {
        if (host.State.Shards.Find(shard) is not { } record)
        {
            return;
        }

        using var other = await ShardConnection.OpenAsync(host, record, stop);
        var digest = await RecordExchange.ExchangeAsync(host, other, seen: "", stop);
        TransferLog.ShardLinked(host.Logger, _name, other.Address);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var messages = host.State.Records.Relay.SendAsync(host, shard, end.Token);
        try
        {
            while (!messages.IsCompleted)
            {
                (_heardAt, _problem) = (Stopwatch.GetTimestamp(), null);
                _retries.Reset();
                await MarkAsync(isSilent: false, stop);
                digest = await RecordExchange.ExchangeAsync(host, other, digest, stop);
            }
        }
        finally
        {
            await end.CancelAsync();
            await messages;
        }
    }

    /// <remarks>The own log may refuse too. The next failure then tries again.</remarks>
    private async Task TakeFailureAsync(IOException failure, CancellationToken stop)
    {
        var (own, error) = (host.State.Shards.Own, failure as ShardErrorException);
        switch (error?.Code)
        {
            case ShardServer.CalledForgotten:
                await RecordExchange.LearnAsync(host, [shard], [], stop);
                break;
            case ShardServer.CallerForgotten when own is not null:
                await LeaveAsync(own, LeaveReason.Forgotten, error.Detail, stop);
                break;
            case RecordExchange.Replaced when own is { IsSuspended: true }:
                var life = ShardWords.NumberOf(ShardWords.Of(error.Detail)) + 1;
                _ = await host.LogAsync([ShardWords.Of("SHARD.LIFE"), ShardWords.Of(life)], stop);
                break;
            case RecordExchange.Replaced when own is not null:
                await LeaveAsync(own, LeaveReason.Replaced, "a recovered or restored cluster has taken its place", stop);
                break;
            default:
                await NoteSilenceAsync(error?.Detail ?? failure.Message, stop);
                break;
        }
    }

    private async Task NoteSilenceAsync(string problem, CancellationToken stop)
    {
        if (Stopwatch.GetElapsedTime(_heardAt).TotalMilliseconds < TransferLimits.ShardSilenceMilliseconds)
        {
            return;
        }

        if (problem != _problem)
        {
            _problem = problem;
            TransferLog.ShardSilent(host.Logger, _name, problem);
        }

        host.State.Records.Relay.Drop(shard);
        await MarkAsync(isSilent: true, stop);
    }

    private async Task LeaveAsync(ShardRecord own, LeaveReason reason, string text, CancellationToken stop)
    {
        TransferLog.ShardLeft(host.Logger, text);
        _ = await host.LogAsync([ShardWords.Of("SHARD.LEAVE"), ShardWords.Of(own.Id), ShardWords.Of((ulong)reason)], stop);
    }

    private async Task MarkAsync(bool isSilent, CancellationToken stop)
    {
        if (host.State.Shards.Silent.Contains(shard) != isSilent)
        {
            _ = await host.LogAsync([ShardWords.Of("SHARD.SILENT"), ShardWords.Of(shard), ShardWords.Of(isSilent ? 1UL : 0)], stop);
        }
    }
}
