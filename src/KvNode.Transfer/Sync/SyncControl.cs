using System.IO.Hashing;
using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>Finds out when the jobs of the cluster follow the setting <c>sync-orders</c>. Any thread.</summary>
/// <remarks>An order is committed before it has any effect: the leader notices it at its next poll, and a job needs time to end. Any node takes
/// orders, so it asks the other members. A former leader may still have a job too. The leader must answer, but no other member has to,
/// because a node that is down would otherwise fail each order.</remarks>
internal sealed class SyncControl(IFeatureHost host, LeaderJobs<WantedSync, SyncRun> runs, SemaphoreSlim changing)
{
    // The answers. ON THE WIRE.
    private const byte HasNoJob = 0;
    private const byte IsPending = 1;
    private const byte LeadsAndFollows = 2;

    private static readonly TimeSpan AskPause = TimeSpan.FromMilliseconds(50);

    /// <summary>The numbers are a log index that includes the order, and the hash of a source's address.</summary>
    public static MemberQuestion Question { get; } = new("sync job", ArgumentShape.Numbers(2), firstRelease: "1.5.0");

    /// <summary>A request holds it from reading the orders until it has stored them. All sources share one setting.</summary>
    public SemaphoreSlim Changing => changing;

    /// <param name="control">Null until the node has started.</param>
    public static byte[] Answer(SyncControl? control, ReadOnlySpan<byte> argument) =>
        [control?.StateOf(MemberQuestion.NumberIn(argument), MemberQuestion.NumberIn(argument, 1)) ?? HasNoJob];

    /// <returns>Null: this node does not copy that source.</returns>
    public SyncRun? Find(string source) => runs.Find(source);

    /// <summary>Waits until the jobs of these sources follow all committed orders, for <see cref="TransferLimits.SyncOrderMilliseconds"/> at most.</summary>
    /// <returns>False: a job may still run by an earlier order.</returns>
    public async Task<bool> WaitAsync(IEnumerable<string> sources)
    {
        var deadlineMs = Environment.TickCount64 + TransferLimits.SyncOrderMilliseconds;
        for (; Environment.TickCount64 < deadlineMs; await Task.Delay(AskPause))
        {
            if (!await host.ReadBarrierAsync())
            {
                continue;
            }

            var index = host.Store.AppliedIndex;
            var outcomes = await Task.WhenAll(sources.Select(source => Task.Run(() => AskAllAsync(index, HashOf(source)))));
            if (!outcomes.Contains(value: false))
            {
                return true;
            }
        }

        return false;
    }

    private static ulong HashOf(string source) => XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(source));

    private async Task<bool> AskAllAsync(ulong index, ulong source)
    {
        var question = Question.EncodeNumbers(index, source);
        var answers = await Task.WhenAll(host.Members.Select(async member => await host.AskMemberAsync(member.Id, question)));
        byte[] states = [StateOf(index, source), .. answers.SelectMany(static answer => answer ?? [])];
        return !states.Contains(IsPending) && states.Contains(LeadsAndFollows);
    }

    private byte StateOf(ulong index, ulong source)
    {
        // The look at the jobs comes second, so that it sees the settings of this index.
        var hasOrder = host.IsLeader && host.Store.AppliedIndex >= index;
        var isOwnSource = host.State.Primary is { } primary && HashOf(primary) == source;
        if (runs.Pending().Exists(name => HashOf(name) == source) || (isOwnSource && host.State.Feature<ReplicaOfFeature>().IsLinkPending))
        {
            return IsPending;
        }

        return hasOrder ? LeadsAndFollows : HasNoJob;
    }
}
