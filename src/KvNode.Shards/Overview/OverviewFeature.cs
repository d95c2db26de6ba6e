using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Shards.Moves;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;

namespace KvNode.Shards.Overview;

/// <summary>CLUSTER OVERVIEW: any node asks the leaders of all shards for their status. The web page and <c>kvnode shards</c> only print its reply.</summary>
/// <remarks>ON THE WIRE: <c>STATUS</c>, and <c>OWNSTATUS</c> from a member, return a <see cref="ShardStatus"/> without slots. The asked node's table
/// has those of all shards at one moment.</remarks>
internal sealed class OverviewFeature : IFeature, IShardService
{
    public const string Status = "STATUS";

    private const string OwnStatus = "OWNSTATUS";

    // A shard whose leader has not answered after five seconds is shown as down.
    private static readonly TimeSpan CountPatience = TimeSpan.FromSeconds(1);

    private IFeatureHost? _host;
    private KeyTally? _keys;

    public static CommandSpec[] Commands { get; } =
    [
        new AsyncCommand("CLUSTER|OVERVIEW", 2, KeySpec.None, CommandFlags.Stale | CommandFlags.NoScript, "cluster",
            "Returns each shard's slots, members, keys, bytes, free disk, lag, age of backup and moves.", AnswerAsync)
        {
            Complexity = "O(N) where N is the number of members.",
            Acl = AclCategories.Dangerous,
            Tips = ["nondeterministic_output"],
            Level = Since.ShardAdministration,
        },
        Forecast.Row,
    ];

    public ShardCommand[] LinkCommands =>
    [
        new(Status, 1, DescribeAsync) { Caller = ShardCaller.AnyNode },
        new(OwnStatus, 1, DescribeAsync) { Caller = ShardCaller.OwnMember },
    ];

    public void Start(IFeatureHost host, TimeProvider time) => (_host, _keys) = (host, new KeyTally(() => CountKeys(host)));

    public byte[] AnswerProgress() => _host is { } host ? MemberProgress.Answer(host) : [];

    public void Stop() => _keys?.Stop();

    private static long CountKeys(IFeatureHost host)
    {
        using var view = host.OpenView();
        view.HideExpired(host.TimeMs);
        return view.Count;
    }

    private static async ValueTask AnswerAsync(AsyncContext cx)
    {
        if (!cx.Node.IsClusterMode)
        {
            cx.Reply.Error(RespError.ClusterDisabled);
            return;
        }

        var shards = await GatherAsync(cx.Node, cx.Gone);
        cx.Reply.ArrayHeader(shards.Count);
        shards.ForEach(shard => shard.Write(cx.Reply));
    }

    /// <returns>In the order of their first slots.</returns>
    private static async Task<List<ShardStatus>> GatherAsync(IFeatureHost host, CancellationToken gone)
    {
        await Task.Yield();
        var map = host.State.Shards.Shown;
        var own = ShardRecord.Draft(host, map.Own?.Id ?? host.ClusterId, digest: "");
        var found = await Task.WhenAll(
            map.Others.Values.Prepend(own).Select(async record => (record.Id, Status: await AskAsync(host, record, ReferenceEquals(record, own), gone))));
        var table = SlotTable.Of(host.Store) ?? SlotTable.AllServed;
        var slotCount = table.Rule.HasAnchor ? ClusterSlots.CountWithAnchor : ClusterSlots.Count;
        var slots = Enumerable.Range(0, slotCount).ToLookup(slot => table[slot] == SlotState.Served ? own.Id : table.OwnerOf(slot));
        if (slots[0].Contains(ClusterSlots.Anchor))
        {
            found[0].Status = found[0].Status with { Problem = $"{found[0].Status.Problem}; {ShardStatus.NoAnchor}".TrimStart(';', ' ') };
        }

        return
        [
            .. found.OrderBy(shard => slots[shard.Id].FirstOrDefault(ClusterSlots.Count)).ThenBy(static shard => shard.Id)
                .Select(shard => shard.Status with { Slots = SlotSet.Of(slots[shard.Id].Select(static slot => new SlotRange(slot, slot))) }),
        ];
    }

    private static async Task<ShardStatus> AskAsync(IFeatureHost host, ShardRecord record, bool isOwn, CancellationToken gone)
    {
        MemberStatus[] members = Array.ConvertAll(record.Members, static member => new MemberStatus(member.Address, MemberStatus.Unknown));
        try
        {
            var reply = await ShardConnection.WithinAsync(ShardLimits.ShardSilenceMilliseconds, async token =>
            {
                if (isOwn)
                {
                    return ServerReply.Parse(await ShardConnection.AtLeaderAsync(host, [ShardWords.Of(OwnStatus)], token));
                }

                using var leader = await ShardConnection.OpenAsync(host, record.Id, token);
                return await leader.AskAsync([ShardWords.Of(Status)], token);
            }, gone);
            return ShardStatus.Parse(ShardWords.Require(reply)) with { Id = record.Name };
        }
        catch (IOException e)
        {
            return new ShardStatus(record.Name, ShardStatus.Failed, members) { Problem = e is ShardErrorException error ? error.Detail : e.Message };
        }
    }

    /// <summary>The barrier shows that the leader still has a majority.</summary>
    private async Task<byte[]> DescribeAsync(ShardRequest request)
    {
        var host = request.Host;
        await host.CatchUpAsync().WaitAsync(request.Gone);
        var (raft, figures, progress) = (host.RaftStatus, ((IMeasuredNode)host).Measure(), host.State.Moves.Progress);
        var keys = _keys!.CountAsync(CountPatience);
        var members = await Task.WhenAll(raft.Members.OrderBy(member => member.Id != raft.NodeId).ThenBy(static member => member.Address, StringComparer.Ordinal)
            .Select(member => StatusOfAsync(host, member, raft, figures)));
        var count = await keys;
        var waiting = host.State.NewShard?.Waiting ?? host.State.StartCheck?.Waiting;
        var state = SlotTable.Of(host.Store) is { IsSuspended: true } || waiting is not null ? ShardStatus.Suspended : ShardStatus.Ok;
        using var reply = new RespWriter();
        new ShardStatus(Id: "", state, members)
        {
            Problem = waiting ?? string.Join("; ", ProblemsOf(host, figures)),
            Keys = count,
            Bytes = figures.Bytes,
            BackupAgeMs = figures.BackupAgeMs,
            Moves = [.. host.State.Moves.State.Jobs.Where(static job => !job.IsOver).Select(job => StatusOf(job, progress?.Job == job.Id ? progress : null))],
        }.Write(reply);
        return reply.Written.ToArray();
    }

    private static IEnumerable<string> ProblemsOf(IFeatureHost host, NodeFigures figures)
    {
        if (host.State.Shards.HeldBy is { } address)
        {
            yield return $"it is {ShardServer.OnHold}. The original had a running member at {address}";
        }

        if (figures.Problem.Length > 0)
        {
            yield return figures.Problem;
        }

        if (host.State.Moves.State.Jobs.FindLast(static job => job.IsOver) is { Phase: JobPhase.Failed } failed)
        {
            yield return $"{ShardStatus.LastMove} of {failed.Slots.Count} slots to shard {ShardRecord.NameOf(failed.Target)}, has failed: {failed.Message}";
        }
    }

    private static async Task<MemberStatus> StatusOfAsync(IFeatureHost host, RaftMember member, NodeStatus raft, NodeFigures figures)
    {
        // A match of 0 is unknown: the leader resets it at an election and at each change of the connection, until the member answers.
        // A member's death often causes such a change, because the link falls back to its second connection before that ends too.
        var lag = member.Match is { } match and > 0 ? Behind(raft.LastLog.Index, match) : -1;
        return !figures.FreeDiskBytes.TryGetValue(member.Id, out var free) ? new MemberStatus(member.Address, "unreachable", lag)
            : member.Id == raft.NodeId ? new MemberStatus(member.Address, MemberStatus.Leads, Lag: 0, free)
            : new MemberStatus(
                member.Address, member.Voter ? "follower" : "learner",
                await MemberProgress.AskAsync(host, member.Id) is { } applied ? Behind(raft.AppliedIndex, applied) : lag, free);

        static long Behind(ulong leader, ulong other) => (long)(leader - Math.Min(other, leader));
    }

    private static MoveStatus StatusOf(MoveJob job, MoveProgress? progress) =>
        new(job.Slots, ShardRecord.NameOf(job.Target), job.Phase.ToString().ToLowerInvariant(), progress is { Obstacle.Length: > 0 } ? progress.Obstacle : job.Message)
        {
            Percent = progress?.Percent ?? -1,
            KeysSent = progress?.KeysSent ?? -1,
            SecondsLeft = progress?.SecondsLeft ?? -1,
        };
}
