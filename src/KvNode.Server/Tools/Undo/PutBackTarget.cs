using System.Globalization;
using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Transfer.Sync;

namespace KvNode.Server.Tools;

/// <summary>One command for a key, or one transaction.</summary>
/// <param name="Key">Its name at the target.</param>
/// <param name="Count">Of the commands, with MULTI and EXEC.</param>
internal sealed record Request(byte[] Key, byte[] Commands, int Count = 1)
{
    public int Slot { get; } = ClusterSlots.Of(Key);

    /// <summary>False: a second run would do harm. If nobody knows whether the request has run, it gets <see cref="PutBackTarget.Unknown"/>.</summary>
    public bool IsRepeatable { get; init; } = true;

    /// <summary>The key's outcome if the target lacks it.</summary>
    public KeyOutcome IfMissing { get; init; } = KeyOutcome.Written;

    /// <summary>The first error, or else the reply to the last command. Null: there is none yet.</summary>
    public ServerReply? Reply { get; set; }

    /// <summary>The server that the last reply has named.</summary>
    public ServerAddress? Node { get; set; }
}

/// <summary>The running cluster that gets the keys: a node, a balancer port, or any data port of a shard. One thread.</summary>
/// <remarks>It learns the owners of slots from the redirections, so it needs no right to CLUSTER. It waits out an election, a restart and a hand-over.</remarks>
internal sealed class PutBackTarget(ServerAddress address) : IDisposable
{
    private const int RedirectionsWithoutPause = 3;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private readonly Dictionary<ServerAddress, (RespClient Client, int Database)> _connections = [];
    private readonly ServerAddress?[] _owners = new ServerAddress?[ClusterSlots.Count];
    private long _clockLeadMs;

    // The last reason for another attempt.
    private string _problem = "";

    public static ServerReply Unknown { get; } = new('-', "UNKNOWN the outcome of a write is not known"u8.ToArray(), []);

    /// <summary>The target's time, in milliseconds since 1970. It decides which keys have expired.</summary>
    public long NowMs => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() + _clockLeadMs;

    /// <summary>A longer payload goes as commands.</summary>
    public int PayloadBytesMax { get; private set; } = Limits.PutBackPayloadBytesMax;

    /// <summary>The error of MULTI; null: the user may send it.</summary>
    public string? TransactionRefusal { get; private set; }

    /// <summary>Of the shard at the address. 0: it is no KvNode, or the user may not ask.</summary>
    public ulong ClusterId { get; private set; }

    public void Dispose() => Disconnect();

    /// <summary>Logs in, and asks for what the user may know. It changes nothing, and its connection does not stay open during the replay.</summary>
    /// <exception cref="IOException">There is no server, or it refuses the login.</exception>
    /// <exception cref="UnauthorizedAccessException">The user may not send RESTORE.</exception>
    public void Probe()
    {
        using var client = RespClient.OpenWithAdvice(address);
        if (client.Ask("TIME").Items is [var seconds, var microseconds] && NumberIn(seconds) is { } whole && NumberIn(microseconds) is { } part)
        {
            _clockLeadMs = (whole * 1000) + (part / 1000) - DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        }

        if (client.Ask("CONFIG", "GET", "proto-max-bulk-len").Items is [_, var limit] && NumberIn(limit) is { } bytes)
        {
            PayloadBytesMax = (int)Math.Min(PayloadBytesMax, bytes);
        }

        if (ulong.TryParse(client.Ask("INFO", "raft").Field("raft_cluster_id"), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var clusterId))
        {
            ClusterId = clusterId;
        }

        // A transaction checks the rights to a command that it queues, and the end of the connection discards it.
        if (client.Ask("MULTI") is { IsError: true } refusal)
        {
            TransactionRefusal = refusal.ToString();
        }
        else if (client.Ask("RESTORE", "key", "0", "") is { IsForbidden: true } denial && denial.ToString().Contains("'restore'", StringComparison.Ordinal))
        {
            throw new UnauthorizedAccessException($"{address}: {denial}. RESTORE is in @dangerous, so add +restore to the user's rules, or take another user");
        }
    }

    /// <summary>Gives each request its reply. The requests must not depend on each other's order.</summary>
    /// <exception cref="IOException">The target has failed for too long, or refuses the database. Some requests may have their replies.</exception>
    public void Run(int database, IEnumerable<Request> requests)
    {
        // A balancer port waits for one shard before it sends to the next, so it should get each shard's keys together.
        var pending = requests.OrderBy(static request => request.Slot).ToList();
        var deadline = Environment.TickCount64 + Limits.PutBackPatienceMilliseconds;
        for (var attempt = 0; pending.Count > 0; attempt++)
        {
            if (Environment.TickCount64 > deadline && attempt > RedirectionsWithoutPause)
            {
                throw new IOException($"{address} has not served for {Limits.PutBackPatienceMilliseconds / 1000} s: {_problem}");
            }

            Thread.Sleep(attempt > RedirectionsWithoutPause ? Pause : TimeSpan.Zero);
            foreach (var ofNode in pending.GroupBy(request => request.Node ?? _owners[request.Slot] ?? address).ToList())
            {
                Exchange(ofNode.Key, database, [.. ofNode]);
            }

            _ = pending.RemoveAll(static request => request.Reply is not null);
        }
    }

    private static long? NumberIn(ServerReply reply) => long.TryParse(reply.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;

    private static ServerReply ReadReply(RespClient client, int commands)
    {
        var reply = client.Read();
        for (var left = commands - 1; left > 0; left--)
        {
            var next = client.Read();
            reply = reply.IsError ? reply : next;
        }

        return reply;
    }

    /// <summary>Sends the requests once. A request that needs another attempt stays without a reply.</summary>
    private void Exchange(ServerAddress node, int database, List<Request> requests)
    {
        var (isSent, answered) = (false, 0);
        string? refusal;
        try
        {
            refusal = Select(node, database);
            if (refusal is null)
            {
                var client = _connections[node].Client;
                isSent = true;
                requests.ForEach(request => client.Send(request.Commands.AsSpan()));
                for (; answered < requests.Count; answered++)
                {
                    Take(requests[answered], ReadReply(client, requests[answered].Count), node);
                }
            }
        }
        catch (IOException e) when (e is not ServerException { IsOfLogin: true })
        {
            // The node may be gone for good, and the given one then names its successor.
            (_problem, refusal) = (e.Message, null);
            Disconnect();
            Array.Clear(_owners);
            foreach (var request in requests.Skip(answered))
            {
                request.Node = null;
                request.Reply = isSent && !request.IsRepeatable ? Unknown : null;
            }
        }

        if (refusal is not null)
        {
            throw new IOException($"{node} refuses database {database}: {refusal}");
        }
    }

    /// <summary>Connects if need be.</summary>
    /// <returns>The error of a SELECT that another attempt would get too; null: the database is selected.</returns>
    private string? Select(ServerAddress node, int database)
    {
        if (!_connections.TryGetValue(node, out var connection))
        {
            connection = (RespClient.Open(node), 0);
            _connections.Add(node, connection);
        }

        if (connection.Database != database && connection.Client.Ask("SELECT", $"{database}") is { IsError: true } error)
        {
            return TargetError.KindOf(error.ToString()) == TargetErrorKind.Later ? throw new IOException(error.ToString()) : error.ToString();
        }

        _connections[node] = (connection.Client, database);
        return null;
    }

    private void Take(Request request, ServerReply reply, ServerAddress sender)
    {
        if (!reply.IsError)
        {
            request.Reply = reply;
            return;
        }

        _problem = TargetError.CauseOf(reply.ToString());
        if (Redirection.Of(reply, sender) is { } redirection)
        {
            // After ASK a Redis is still moving the slot, and its MOVED will follow.
            request.Node = redirection.IsOnce ? null : redirection.Node;
            _owners[redirection.Slot] = request.Node ?? sender;
        }
        else if (NodeNamedIn(_problem) is { } named)
        {
            request.Node = sender with { Host = named.Host, Port = named.Port };
        }
        else if (!request.IsRepeatable && _problem.StartsWith("UNKNOWN", StringComparison.Ordinal))
        {
            request.Reply = Unknown;
        }
        else if (TargetError.KindOf(_problem) != TargetErrorKind.Later)
        {
            request.Reply = reply with { Text = Encoding.UTF8.GetBytes(_problem) };
        }
    }

    /// <summary>The address of the anchor shard, or of the leader.</summary>
    private static ServerAddress? NodeNamedIn(string error)
    {
        var start = Array.Find([ShardCheck.AnchoredStart, "TRY "], start => error.StartsWith(start, StringComparison.Ordinal));
        return start is null ? null : ServerAddress.Parse(error[start.Length..].Split(' ')[0]);
    }

    private void Disconnect()
    {
        foreach (var (client, _) in _connections.Values)
        {
            client.Dispose();
        }

        _connections.Clear();
    }
}
