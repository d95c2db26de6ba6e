using System.Collections.Concurrent;
using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>The parts of the engine that <see cref="SeatKeeper"/> and <see cref="SeatWitness"/> need.</summary>
internal sealed record SeatHost : IWitnessHost
{
    // The nodes that have refused the last question to their addresses, because they are of another cluster.
    private readonly ConcurrentDictionary<string, ulong> _outsiders = new(StringComparer.Ordinal);

    // The addresses whose handshake for the last question has ended in a refusal.
    private readonly ConcurrentDictionary<string, PeerRefusedException> _refusals = new(StringComparer.Ordinal);

    public required NodeIdentity Identity { get; init; }

    public required IPeerTransport Links { get; init; }

    public required CoreMailbox Core { get; init; }

    public required HeldEntries Held { get; init; }

    public required Func<Membership> Members { get; init; }

    /// <summary>The node is a member of a cluster that has begun, and knows no leader.</summary>
    public Func<bool> LacksLeader { get; init; } = static () => false;

    public required Action<bool, string> Note { get; init; }

    public required Action<Exception> Fail { get; init; }

    public required CancellationToken End { get; init; }

    public string? HeardAt(ulong member) => Links.HeardAt(member);

    public void MovePeer(ulong member, string address) => Links.MovePeer(member, address);

    /// <summary>Calls the members at their granted seats, in place of the addresses in the configuration.</summary>
    public void MovePeers(SeatState state)
    {
        foreach (var (member, seat) in state.Granted)
        {
            MovePeer(member, seat.Address);
        }
    }

    /// <summary>Adds what the refusals of the last questions have shown.</summary>
    public Claimant AddRefusals(Claimant me) => me with
    {
        RecoveredAt = _outsiders.Where(node => node.Value != Identity.NodeId && me.Members.Contains(node.Value)).Select(static node => node.Key).Min(StringComparer.Ordinal),
        TooOldAt = _refusals.Where(static node => node.Value.IsTooOld).Select(static node => node.Key).Min(StringComparer.Ordinal),
    };

    /// <summary>The node at this address has answered the last question with a refusal, because it still loads its data.</summary>
    public bool IsLoading(string address) => _refusals.GetValueOrDefault(address) is { IsLoading: true };

    public Task WaitAsync(TimeSpan time) => Task.Delay(time, RunningTime.Shared, End);

    public void PostToCore(Action<RaftCore> use) => Core.Post(use);

    public Task<T> AskCoreAsync<T>(Func<RaftCore, T> question) => Core.AskAsync(question, End);

    public Task<(SeatReport? Report, bool IsStalled)> AskAsync(string address, ulong expected, SeatClaim claim, TimeSpan patience) =>
        AskAsync(address, expected, claim, patience, failed: null);

    /// <param name="failed">Hears why there is no report.</param>
    public async Task<(SeatReport? Report, bool IsStalled)> AskAsync(string address, ulong expected, SeatClaim claim, TimeSpan patience, Action<string>? failed)
    {
        try
        {
            var request = new ControlRequest((byte)AskKind.Claim, claim.Encode(), Identity.NodeId, IsMember: true) { Timeout = patience };
            var reply = await Links.AskAsync(address, request, End, expected);
            _ = _outsiders.TryRemove(address, out _);
            _ = _refusals.TryRemove(address, out _);
            var isAnswer = reply.ClusterId == Identity.ClusterId && (AskReply)reply.Status == AskReply.Done;
            var report = isAnswer ? SeatReport.Decode(address, reply.From, reply.Body.Span) : null;
            if (report is null)
            {
                failed?.Invoke(reply.ClusterId == Identity.ClusterId ? "it does not take the question yet" : "it is of another cluster");
            }

            return (report, false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or FormatException)
        {
            End.ThrowIfCancellationRequested();
            if (e.InnerException is PeerRefusedException { Refusal: PeerRefusal.Cluster, Node: var outsider })
            {
                _outsiders[address] = outsider;
            }

            if (e.InnerException is PeerRefusedException refusal)
            {
                _refusals[address] = refusal;
            }
            else
            {
                _ = _refusals.TryRemove(address, out _);
            }

            failed?.Invoke(e is OperationCanceledException ? "it does not answer in time" : e.Message);
            return (null, e is PeerStalledException || e.InnerException is PeerStalledException);
        }
    }
}
