using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;
using KvNode.Server.Admin;

namespace KvNode.Server.Http;

/// <summary>Answers whether the node lives, and whether clients should be sent to it.</summary>
internal static class HealthCheck
{
    /// <summary>The reason why clients should go elsewhere; null when the node is ready.</summary>
    /// <remarks>The first cluster of <c>--meet</c> may be an empty one that gets the flag node by node. Nobody can meet it before that restart has ended.</remarks>
    public static string? Problem(INodeControl node) => node.AdmissionProblem ?? Problem(node.Status) ?? node.State.StartCheck?.Waiting
        ?? Problem(node.State.OtherShards?.Exit)
        ?? (node.State.NewShard is { IsFirst: false } cluster ? cluster.Waiting : null)
        ?? (node.AdmitsClients ? null : "the node does not admit clients yet");

    public static Task AnswerAsync(HttpResponse response, string? problem)
    {
        response.StatusCode = problem is null ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        return HttpBody.WriteAsync(response, "text/plain", Encoding.UTF8.GetBytes((problem ?? "ok") + "\n"));
    }

    private static string? Problem(ShardExit? exit) => exit switch
    {
        ShardExit.Removed => "its shard was removed, and serves no slot",
        ShardExit.Announced or ShardExit.Closing => "its shard is drained, and about to be removed",
        _ => null,
    };

    private static string? Problem(NodeStatus status) =>
        status.IsRemoved ? "the cluster has removed this node"
        : status.ClusterId == 0 ? "the node is in no cluster yet" + (status.Waiting is { } why ? $": {why}" : "")
        : status.Waiting is { } reason ? $"the node is on its way into its cluster: {reason}"
        : status.LeaderAddress is null ? "no leader is known"
        : status.IsLoading ? "the node is catching up with its cluster"
        : status.CommitIndex - Math.Min(status.CommitIndex, status.AppliedIndex) is > Limits.ReadyLagEntriesMax and var behind
            ? $"the node has {behind} entries to apply before it knows the present state"
        : status.Refusal is { } refusal ? "writes are refused: " + refusal
        : status.IsLagging ? "the node lags behind its leader"
        : null;
}
