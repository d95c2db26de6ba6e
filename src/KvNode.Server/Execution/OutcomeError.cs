using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The error replies to a command that the cluster has not executed, or whose fate is open.</summary>
internal static class OutcomeError
{
    private const string Down = "CLUSTERDOWN The cluster is down: ";

    // Redis's answer when its append-only file fails.
    private const string DiskFull = "MISCONF Errors writing to the AOF file: ";

    private static readonly byte[] NoLeaderInTime = Encoding.ASCII.GetBytes(Down + "no leader was found in time");

    /// <summary>The leader's verdict in the log has refused the write, or the write has exceeded its allowance.</summary>
    public static byte[] OnReserve { get; } = Encoding.ASCII.GetBytes(DiskFull + DiskReserve.Refusal);

    /// <summary>Why a command has no answer of its own.</summary>
    public static void NotExecuted(RespWriter reply, ProposalOutcome outcome)
    {
        switch (outcome.Status)
        {
            case ProposalStatus.NotLeader:
                TryLeader(reply, outcome.LeaderHint);
                break;
            case ProposalStatus.Dropped:
                RespError.Say(reply, $"{DiskFull}{outcome.Reason ?? "not accepted"}");
                break;
            case ProposalStatus.NoLeader:
                ClusterDown(reply, outcome.Reason);
                break;
            case ProposalStatus.Behind:
                reply.Error(RespError.Loading);
                break;
            case ProposalStatus.Superseded:
                reply.Error(TryAgain);
                break;
            case ProposalStatus.Unknown when outcome.Reason is { } reason:
                RespError.Say(reply, $"UNKNOWN {reason}, the write may or may not take effect");
                break;
            default:
                reply.Error(OutcomeUnknown);
                break;
        }
    }

    /// <summary>This node is not the leader: <c>TRY host:port</c>, the original's answer. Certainly not executed.</summary>
    /// <param name="leaderAddress">Null when no leader is known: then <see cref="LeaderUnknown"/>.</param>
    public static void TryLeader(RespWriter reply, string? leaderAddress)
    {
        if (leaderAddress is null)
        {
            reply.Error(LeaderUnknown);
        }
        else
        {
            RespError.Say(reply, $"TRY {leaderAddress}");
        }
    }

    /// <summary>As a Redis Cluster: <c>MOVED slot host:port</c>. Certainly not executed.</summary>
    public static void Moved(RespWriter reply, int slot, string leaderAddress) => RespError.Say(reply, $"MOVED {slot} {leaderAddress}");

    /// <summary>There is no leader to send the client to.</summary>
    public static ReadOnlySpan<byte> LeaderUnknown => "ERR leader not known"u8;

    /// <summary>No leader for as long as a command may wait for one, or ever, or none that can commit. Not executed.</summary>
    /// <param name="reason">For people; null: none was found in time.</param>
    public static void ClusterDown(RespWriter reply, string? reason)
    {
        if (reason is null)
        {
            reply.Error(NoLeaderInTime);
        }
        else
        {
            RespError.Say(reply, Down + reason);
        }
    }

    /// <summary>The reply says that the command was not executed, and that another leader may do it.</summary>
    public static bool IsPostponed(ReadOnlySpan<byte> reply) =>
        reply.StartsWith("-TRYAGAIN "u8) || RespError.Is(reply, NoLeaderInTime);

    /// <summary>The reply says that this node cannot serve the client now.</summary>
    public static bool IsUnavailable(ReadOnlySpan<byte> reply) =>
        reply.StartsWith("-CLUSTERDOWN "u8) || reply.StartsWith("-LOADING "u8) || reply.StartsWith("-UNKNOWN "u8);

    /// <summary>Not executed, and never will be; a later one of the same node took its place in the log.</summary>
    public static ReadOnlySpan<byte> TryAgain => "TRYAGAIN The leader changed before the command was executed"u8;

    /// <summary>
    /// The only answer to a write whose fate is open: it may have happened, or may happen yet. Its own code, so that a
    /// client can tell it from the errors that promise "not executed". (The original: <c>leadership lost while
    /// committing log</c>.)
    /// </summary>
    public static ReadOnlySpan<byte> OutcomeUnknown =>
        "UNKNOWN leadership lost while committing log, the write may or may not take effect"u8;
}
