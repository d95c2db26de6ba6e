using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;

namespace KvNode.Shards.Records;

/// <summary>Keeps clients from a shard's node until it has heard that the shard was not replaced. Another shard, a member that has passed, or the operator says so.</summary>
/// <remarks>Only the gate waits for it, so waiting shards answer each other. ON THE WIRE: a member answers the question <c>confirmed</c> with one byte, 1 if it has passed.
/// </remarks>
internal sealed class StartCheck(IFeatureHost host) : IStartCheck
{
    private const int RetryMillisecondsMin = 20;
    private const int RetryMillisecondsMax = 250;
    private const string Replaced = "the other shards have replaced or forgotten this one";

    private readonly TaskCompletionSource _passed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Confirmation? _confirmation;
    private volatile string _problem = "none has answered yet";

    // A forgotten shard comes back under another id.
    private ulong _deniedId;

    public static MemberQuestion Question { get; } = new("confirmed", ArgumentShape.None, firstRelease: "1.3.0");

    public Task Passed => _passed.Task;

    public string? Waiting
    {
        get
        {
            if (Passed.IsCompleted || Claim is null)
            {
                return null;
            }

            return Denial ?? $"this shard serves no keys until another one confirms that it was not replaced, or until CLUSTER TAKEOVER: {_problem}";
        }
    }

    /// <summary>The record that needs the confirmation. A suspended shard needs none, because it asks all others before it resumes.</summary>
    private ShardRecord? Claim => host.State.Shards is { HasOthers: true, Own: { IsSuspended: false } own } ? own : null;

    private bool IsDenied => Claim?.Id == Volatile.Read(ref _deniedId);

    private string? Denial => IsDenied ? Replaced : HoldAsCopy;

    private string? HoldAsCopy => host.State.CopyCheck is { IsCopy: true } ? ShardConnection.HoldOf(host) : null;

    public byte[] Answer() => [Convert.ToByte(Passed.IsCompleted)];

    /// <summary>The operator's word.</summary>
    /// <exception cref="IOException">Another shard has said the opposite, or this cluster is a copy.</exception>
    public void TakeOver() => Pass(Denial is { } denial ? throw new IOException(denial) : "CLUSTER TAKEOVER");

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(
        RepeatAsync(_ => LookAtOwnLogAsync(stop), stop),
        RepeatAsync(_ => Task.WhenAll(host.Members.Select(member => AskMemberAsync(member.Id, member.Address, stop))), stop),
        AskShardsAsync(stop));

    private async Task RepeatAsync(Func<int, Task> attempt, CancellationToken stop)
    {
        var retries = new Backoff(RetryMillisecondsMin, RetryMillisecondsMax);
        for (var round = 0; !Passed.IsCompleted; round++)
        {
            await attempt(round);
            await Task.Delay(retries.Next(), stop);
        }
    }

    /// <summary>The node may not have applied the entries yet that have made its cluster a serving shard.</summary>
    private async Task LookAtOwnLogAsync(CancellationToken stop)
    {
        if (Claim is null && await host.ReadBarrierAsync().AsTask().WaitAsync(stop).OnPoolAsync() && Claim is null)
        {
            Pass(witness: null);
        }
    }

    private async Task AskMemberAsync(ulong member, string address, CancellationToken stop)
    {
        if (Claim is not null && member != host.RaftStatus.NodeId
            && await host.Part<IConsensusEngine>()!.AskHostAsync(member, Question.Encode()).AsTask().WaitAsync(stop).OnPoolAsync() is [1])
        {
            Pass($"its member {address}");
        }
    }

    /// <summary>Two replaced shards that start together would confirm each other. So the first answer leaves the others some time to deny it.</summary>
    private Task AskShardsAsync(CancellationToken stop)
    {
        var first = Enumerable.Range(0, ShardLimits.ShardsAskedAtStart).Select(lane => AskShardAsync(lane, round: 0, stop)).ToArray();
        var lanes = first.Select((opening, lane) => RepeatAsync(round => round == 0 ? opening : AskShardAsync(lane, round, stop), stop));
        return Task.WhenAll(lanes.Append(DecideAsync(Task.WhenAll(first), stop)));
    }

    private async Task DecideAsync(Task firstRound, CancellationToken stop)
    {
        var patience = Task.Delay(TimeSpan.FromMilliseconds(ShardLimits.StartDenialMilliseconds), RunningTime.Shared, stop);
        _ = await Task.WhenAny(firstRound, patience);
        for (var hasWarned = false; !Passed.IsCompleted; await Task.Delay(RetryMillisecondsMin, stop))
        {
            if (_confirmation is { } confirmation && confirmation.Id == Claim?.Id)
            {
                Pass(confirmation.Witness);
            }

            if (!hasWarned && patience.IsCompletedSuccessfully && Waiting is { } reason)
            {
                hasWarned = true;
                ShardLog.ShardUnconfirmed(host.Logger, reason);
            }
        }
    }

    private async Task AskShardAsync(int lane, int round, CancellationToken stop)
    {
        var others = host.State.Shards.Others;
        if (Claim is not { } own || lane >= others.Count)
        {
            return;
        }

        var shard = others.Keys.ElementAt((lane + (round * ShardLimits.ShardsAskedAtStart)) % others.Count);
        try
        {
            if (await KnowsAsync(shard, own, stop))
            {
                _confirmation = new Confirmation(own.Id, $"shard {ShardRecord.NameOf(shard)}");
            }
            else
            {
                Volatile.Write(ref _deniedId, own.Id);
            }
        }
        catch (IOException e)
        {
            _problem = e is ShardErrorException error ? $"shard {ShardRecord.NameOf(shard)}: {error.Detail}" : e.Message;
        }
    }

    /// <returns>False: that shard has forgotten this one, or knows another cluster in its place.</returns>
    /// <exception cref="IOException">It gives no answer that counts.</exception>
    private async Task<bool> KnowsAsync(ulong shard, ShardRecord own, CancellationToken stop)
    {
        try
        {
            using var other = await ShardConnection.OpenAsync(host, shard, stop);

            // MET passes the read barrier, so that shard has a quorum.
            _ = await other.RequireAsync([ShardWords.Of("MET")], stop);
            var (_, records) = await RecordExchange.ListAsync(other, stop);

            // The records of a restored shard may be of long ago.
            return records is [{ IsSuspended: false }, ..] && Array.Find(records, record => record.Id == own.Id && record.Life >= own.Life) is { } known
                ? known.Cluster == host.ClusterId
                : throw new IOException($"shard {ShardRecord.NameOf(shard)} is suspended, or does not know this one yet");
        }
        catch (ShardErrorException e) when (e.Code == ShardServer.CallerForgotten)
        {
            return false;
        }
    }

    /// <param name="witness">Null: the node needs none.</param>
    private void Pass(string? witness)
    {
        if (IsDenied || !_passed.TrySetResult())
        {
            return;
        }

        host.State.StartCheck = null;
        if (witness is not null)
        {
            ShardLog.ShardConfirmed(host.Logger, witness);
        }
    }

    private sealed record Confirmation(ulong Id, string Witness);
}
