using System.Buffers.Binary;
using KvNode.Commands.Clients;
using KvNode.Commands.Table.Features;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Knows whether this node's <see cref="ReplicaGuards"/> refuse commands now. Any thread.</summary>
/// <remarks>A Redis replica may follow any member, and only the leader has the link to a source. So the node asks the other members once a second, which is
/// as often as Redis counts. It asks nobody while each majority has enough replicas anyway: three voters keep <c>min-replicas-to-write 1</c> by themselves.</remarks>
/// <param name="ownReplicas">Gives null until the node has recovered.</param>
internal sealed class ReplicationWatch(IConsensusEngine engine, ClusterState state, Func<ReplicaList?> ownReplicas, Action<string> warn)
{
    // ON THE WIRE: 1 if the member follows its leader, 1 if it has a link to a source, and the number of its good Redis replicas in 4 bytes, little-endian.
    private const int AnswerBytes = 6;

    private readonly Lock _starting = new();

    // The last answer of each member. One round at a time uses it.
    private readonly Dictionary<ulong, (long AtMs, int Replicas)> _heard = [];
    private Task _round = Task.CompletedTask;
    private volatile ReplicaGuards _guards = new();
    private volatile Findings _findings = new(Guards: null, LacksReplicas: false, IsLeaderLinked: false);
    private volatile bool _hasLeader;

    /// <summary>Its argument is the greatest lag in seconds.</summary>
    public static MemberQuestion Question { get; } = new("good replicas", ArgumentShape.Numbers(1), firstRelease: "1.6.0");

    public ReplicaGuards Guards
    {
        get => _guards;
        set => _guards = value == _guards ? _guards : value;
    }

    /// <summary>False: no command is refused. Cheap.</summary>
    public bool MayRefuse => LacksReplicas || IsUncounted || (!_guards.ServesStaleData && (IsSourceLost || !_hasLeader));

    /// <summary><see cref="LacksReplicas"/> is true or false only after <see cref="RefreshAsync"/>.</summary>
    public bool IsUncounted => _guards.NeededReplicas > 0 && !ReferenceEquals(_findings.Guards, _guards);

    public bool LacksReplicas => _guards.NeededReplicas > 0 && _findings.LacksReplicas;

    private bool IsSourceLost => state.IsReadOnly && !(state.HasSourceKeys && (state.IsSourceLinked || _findings.IsLeaderLinked));

    /// <summary>A read could be stale, and the node must not serve such a one.</summary>
    /// <param name="level">The client's. Only a local read is served without a leader.</param>
    public bool RefusesReads(ReadLevel level) => !_guards.ServesStaleData && (IsSourceLost || (level == ReadLevel.Local && engine.Status.LeaderId == 0));

    /// <summary>Once a second.</summary>
    public void Poll(NodeStatus status)
    {
        _hasLeader = status.LeaderId != 0;
        if (_guards is not { NeededReplicas: 0, ServesStaleData: true })
        {
            _ = RefreshAsync();
        }
    }

    /// <summary>All callers share one round.</summary>
    public Task RefreshAsync()
    {
        lock (_starting)
        {
            return _round = _round.IsCompleted ? Task.Run(AskAsync) : _round;
        }
    }

    public byte[] Answer(ReadOnlySpan<byte> argument)
    {
        var answer = new byte[AnswerBytes];
        answer[0] = engine.Status is { LeaderId: not 0, IsLoading: false } ? (byte)1 : (byte)0;
        answer[1] = state.IsSourceLinked ? (byte)1 : (byte)0;
        BinaryPrimitives.WriteInt32LittleEndian(answer.AsSpan(2), CountOwnReplicas((long)MemberQuestion.NumberIn(argument)));
        return answer;
    }

    private async Task AskAsync()
    {
        var (guards, status) = (_guards, engine.Status);
        var mustCount = guards.NeededReplicas > status.Members.Count(static member => member.Voter) / 2;
        var asksLeader = !guards.ServesStaleData && state.IsReadOnly;
        var asked = status.Members.Select(static member => member.Id).Where(id => id != status.NodeId && (mustCount || (asksLeader && id == status.LeaderId))).ToList();
        var question = Question.EncodeNumbers((ulong)guards.LagSecondsMax);
        var answers = await Task.WhenAll(asked.Select(async id => (Id: id, Bytes: await engine.AskHostAsync(id, question))));

        // A member that repairs its store gives the empty answer. It counts, because it still stores each entry.
        foreach (var (id, bytes) in answers.Where(static answer => answer.Bytes is [] or [1, ..]))
        {
            _heard[id] = (Environment.TickCount64, bytes is { Length: >= AnswerBytes } ? BinaryPrimitives.ReadInt32LittleEndian(bytes.AsSpan(2)) : 0);
        }

        var good = mustCount ? CountGood(status, guards.LagSecondsMax) : guards.NeededReplicas;
        if (good < guards.NeededReplicas && !_findings.LacksReplicas)
        {
            warn($"Writes get NOREPLICAS, because min-replicas-to-write is {guards.ReplicasMin}, and the cluster has {good} good replicas. "
                + "Add a voter or a Redis replica, or run CONFIG SET min-replicas-to-write 0");
        }

        var isLeaderLinked = Array.Exists(answers, answer => answer.Id == status.LeaderId && answer.Bytes is [_, 1, ..]);
        _findings = new Findings(guards, good < guards.NeededReplicas, isLeaderLinked);
    }

    /// <summary>The voters beside the leader, and the Redis replicas of all members.</summary>
    private int CountGood(NodeStatus status, long lagSecondsMax)
    {
        var (voters, replicas) = (0, CountOwnReplicas(lagSecondsMax));
        foreach (var member in status.Members)
        {
            var isGood = _heard.TryGetValue(member.Id, out var heard) && (Environment.TickCount64 - heard.AtMs) / 1000 <= lagSecondsMax;
            voters += member.Voter && (isGood || member.Id == status.NodeId) ? 1 : 0;
            replicas += isGood ? heard.Replicas : 0;
        }

        return Math.Max(0, voters - 1) + replicas;
    }

    private int CountOwnReplicas(long lagSecondsMax) => ownReplicas()?.All.Count(replica => replica.IsOnline && replica.LagSeconds <= lagSecondsMax) ?? 0;

    /// <param name="Guards">The settings of the round; null: there has been none.</param>
    /// <param name="IsLeaderLinked">Another member leads, and has a link to the source.</param>
    private sealed record Findings(ReplicaGuards? Guards, bool LacksReplicas, bool IsLeaderLinked);
}
