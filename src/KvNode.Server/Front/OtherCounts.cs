using KvNode.Commands.Stats;
using KvNode.Commands.Table.Shards;

namespace KvNode.Server.Front;

/// <summary>Asks the other shards for the numbers of their keys and namespaces, which INFO adds to those of this one. Any thread.</summary>
/// <remarks>Client libraries send INFO when they connect. So it never fails for another shard: one that is down keeps its last counts.</remarks>
internal sealed class OtherCounts(Fronts fronts)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, DatabaseCounts[]> _byShard = [];
    private readonly Dictionary<ulong, NamespaceLine[]> _namespacesByShard = [];
    private Task _recent = Task.CompletedTask;
    private long _recentBeganMs = long.MinValue / 2;

    /// <param name="isExact">The client has named the section.</param>
    public Task RefreshAsync(bool isExact)
    {
        if (isExact)
        {
            return FetchAsync(isExact, fronts.Patience);
        }

        lock (_lock)
        {
            if (_recent.IsCompleted && Environment.TickCount64 - _recentBeganMs > FrontLimits.CountsAgeMillisecondsMax)
            {
                _recentBeganMs = Environment.TickCount64;
                _recent = FetchAsync(isExact, TimeSpan.FromMilliseconds(FrontLimits.CountsWaitMilliseconds));
            }

            return _recent;
        }
    }

    private async Task FetchAsync(bool isExact, TimeSpan timeout)
    {
        await Task.Yield();
        var others = fronts.Routes.Others.ToArray();
        var namespaces = fronts.Services.Stats.Settings.HasNamespaces ? FetchNamespacesAsync(others, timeout) : Task.CompletedTask;
        var replies = await fronts.Calls.AskEachAsync(others, ChannelWords.Encode(ChannelWords.Counts, ChannelWords.Of(isExact ? 1UL : 0)), timeout);
        lock (_lock)
        {
            foreach (var (shard, reply) in replies.Where(static reply => reply.Bytes is not null))
            {
                _byShard[shard.Id] = DatabaseCounts.Read(reply);
            }

            fronts.Services.Stats.Front.UncountedShards = replies.Count(static reply => reply.Bytes is null);
            fronts.Services.Stats.Front.KeysElsewhere = others.SelectMany(shard => _byShard.GetValueOrDefault(shard.Id) ?? [])
                .AggregateBy(static line => line.Database, new KeyspaceCounts(0, 0, 0, 0), static (sum, line) => sum.Add(line.Counts)).ToDictionary();
        }

        await namespaces;
    }

    private async Task FetchNamespacesAsync(KnownShard[] others, TimeSpan timeout)
    {
        var replies = await fronts.Calls.AskEachAsync(others, ChannelWords.Encode(ChannelWords.Namespaces), timeout);
        lock (_lock)
        {
            foreach (var (shard, reply) in replies.Where(static reply => reply.Bytes is not null))
            {
                _namespacesByShard[shard.Id] = NamespacesReply.Read(reply);
            }

            fronts.Services.Stats.Front.NamespacesElsewhere = [.. fronts.Routes.Others.SelectMany(shard => _namespacesByShard.GetValueOrDefault(shard.Id) ?? [])];
        }
    }
}
