using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Tool;

/// <summary>Sends single commands to nodes, which it knows by their <c>--advertise</c> addresses.</summary>
/// <remarks>Each call has its own connection, because nodes restart and get other users while the tool works.</remarks>
/// <param name="cluster">Its login and certificates serve for each node that the command line does not name.</param>
internal sealed class NodeCalls(ServerAddress cluster)
{
    // CLUSTER MEET asks the other cluster several times.
    private const int ChangeMilliseconds = 3 * ShardLimits.ShardChangeMilliseconds;

    // ON THE WIRE. CLUSTER MEET and its relatives reply with the code ERR, so only these words of the reply mark a refusal that passes.
    private static readonly string[] TemporaryErrors = ["TRYAGAIN", "LOADING", "CLUSTERDOWN", "UNKNOWN", "try again", "takes part in a move"];

    private readonly Dictionary<string, ServerAddress> _named = new(StringComparer.Ordinal);

    // The member that has last led the shard of each name.
    private readonly Dictionary<string, string> _leaders = new(StringComparer.Ordinal);

    /// <summary>The time for a reply that changes nothing. CLUSTER OVERVIEW waits for a silent shard.</summary>
    public int QuestionMilliseconds { get; init; } = 2 * ShardLimits.ShardSilenceMilliseconds;

    /// <summary>False: a node of the command line may still lack that flag.</summary>
    public bool NeedsClusterMode { get; init; } = true;

    /// <summary>Asks a node of the command line. Later calls to its advertised address go the same way.</summary>
    /// <inheritdoc cref="Ask"/>
    public NodeFacts Introduce(ServerAddress node)
    {
        var facts = NodeFacts.Parse(Call(node, QuestionMilliseconds, NodeFacts.Command), $"{node}", NeedsClusterMode);
        _named[facts.Self.Address] = node;
        return facts;
    }

    /// <inheritdoc cref="Ask"/>
    public NodeFacts FactsOf(string address) => NodeFacts.Parse(Ask(address, NodeFacts.Command), address);

    /// <param name="id">Of the shard; empty for a standalone cluster.</param>
    /// <exception cref="IOException">No member leads that shard.</exception>
    public NodeFacts FindLeader(Shard shard, string id)
    {
        var likely = _leaders.GetValueOrDefault(shard.Name) ?? shard.Leader?.Address;
        IOException? failure = null;
        foreach (var member in shard.Members.OrderBy(member => member.Address != likely))
        {
            try
            {
                if (FactsOf(member.Address) is { IsLeader: true } facts && (id.Length == 0 || facts.ShardId == id))
                {
                    _leaders[shard.Name] = member.Address;
                    return facts;
                }
            }
            catch (IOException e)
            {
                failure ??= e;
            }
        }

        throw new IOException($"no leader of shard {shard.Name} answers{(failure is null ? "" : $" ({failure.Message})")}", failure);
    }

    /// <exception cref="IOException">There is no reply, or it is an error (<see cref="RefusedException"/>).</exception>
    public ServerReply Ask(string address, params string[] words) => Call(Resolve(address), QuestionMilliseconds, words);

    /// <summary>Sends a command that may take long. It may have had its effect although this fails.</summary>
    /// <inheritdoc cref="Ask"/>
    public void Change(string address, params string[] words) => Call(Resolve(address), ChangeMilliseconds, words);

    /// <summary>Connects and logs in, for a caller that has many questions.</summary>
    /// <exception cref="IOException">The node does not answer, or takes no login.</exception>
    public RespClient Open(string address) => OpenWithAnyLogin(Resolve(address), QuestionMilliseconds);

    private static string NameOf(string[] words) => words is ["CLUSTER", ..] ? string.Join(' ', words[..2]) : words[0];

    private ServerReply CallOnce(ServerAddress node, int timeoutMs, string[] words)
    {
        using var client = OpenWithAnyLogin(node, timeoutMs);
        try
        {
            return client.Ask(words);
        }
        catch (IOException e)
        {
            throw new IOException($"{node}: no reply to {NameOf(words)}: {e.Message}", e);
        }
    }

    private ServerAddress Resolve(string address)
    {
        if (_named.TryGetValue(address, out var named))
        {
            return named;
        }

        var parsed = ServerAddress.Require(address);
        return cluster.IsUnixSocket ? parsed with { User = cluster.User, Password = cluster.Password } : cluster with { Host = parsed.Host, Port = parsed.Port };
    }

    private ServerReply Call(ServerAddress node, int timeoutMs, string[] words)
    {
        var reply = CallOnce(node, timeoutMs, words);
        if (!reply.IsError)
        {
            return reply;
        }

        if (reply.Text.AsSpan().SequenceEqual(RespError.ClusterDisabled))
        {
            throw new UnfinishedException(ShardAdvice.ForNoClusterMode($"{node}"));
        }

        var message = $"{node} refuses {NameOf(words)}: {reply}";
        var isTemporary = Array.Exists(TemporaryErrors, text => reply.ToString().Contains(text, StringComparison.Ordinal));
        throw isTemporary ? new IOException(message) : new RefusedException(message);
    }

    /// <summary>A new node has its own password, or none, until MEET gives it the users of the cluster. A password that was given for TLS
    /// goes over no plain connection.</summary>
    private RespClient OpenWithAnyLogin(ServerAddress node, int timeoutMs)
    {
        var ofCluster = cluster.HasTls && !node.HasTls ? node : node with { User = cluster.User, Password = cluster.Password };
        ServerAddress[] logins = [node, ofCluster, node with { User = "", Password = "" }];
        IOException? refusal = null;
        foreach (var login in logins.Distinct())
        {
            try
            {
                return RespClient.Open(login, timeoutMs);
            }
            catch (ServerException e) when (e.IsOfLogin)
            {
                refusal ??= e;
            }
        }

        throw new RefusedException($"{refusal!.Message.TrimEnd('.')}. REDISCLI_AUTH is the password");
    }
}
