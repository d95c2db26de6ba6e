using System.Collections.Concurrent;
using KvNode.Raft.Transport;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>Connects to a member of another shard, for a <see cref="Link"/>.</summary>
/// <exception cref="IOException">It does not answer, or refuses.</exception>
internal delegate Task<PeerChannel> CallShard(ulong shard, string address, CancellationToken cancellation);

/// <summary>The links that this node has opened: one for each other shard and socket loop, from the first request on. Any thread.</summary>
/// <remarks>A link goes to the shard's leader if that answers, and else to any member, which forwards. It is retired when another member leads.</remarks>
internal sealed class ShardLinks(ShardRoutes routes, CallShard call, int silentBeatsMax, CancellationToken stopping)
{
    private readonly ConcurrentDictionary<(ulong Shard, int Loop), Line> _lines = new();

    /// <returns>Null: <see cref="ConnectAsync"/> must make one.</returns>
    public Link? Find(ulong shard, SocketLoop loop) => _lines.TryGetValue((shard, loop.Index), out var line) && line.Link is { IsRetired: false } link ? link : null;

    /// <summary>Calls each member once. All callers share an attempt.</summary>
    /// <returns>Null: there is a link now. Else the reason why there is none.</returns>
    public Task<string?> ConnectAsync(ulong shard, SocketLoop loop)
    {
        var line = _lines.GetOrAdd((shard, loop.Index), static _ => new Line());
        lock (line)
        {
            if (line.Attempt.IsCompleted && line.Link is not { IsRetired: false })
            {
                line.Attempt = CallMembersAsync(shard, loop, line);
            }

            return line.Attempt;
        }
    }

    /// <summary>A follower that forwards nothing has named its leader.</summary>
    public void Prefer(ulong shard, string address)
    {
        foreach (var (key, line) in _lines)
        {
            if (key.Shard == shard && line.Address != address)
            {
                line.Preferred = address;
                line.Link?.Retire();
            }
        }
    }

    /// <summary>Once a second.</summary>
    public void Poll()
    {
        var leaders = routes.Others.ToDictionary(static shard => shard.Id, static shard => shard.Members[0].Address);
        foreach (var (key, line) in _lines)
        {
            if (!leaders.TryGetValue(key.Shard, out var leader) || (leader != line.Leader && leader != line.Address))
            {
                line.Link?.Retire();
            }
        }
    }

    private async Task<string?> CallMembersAsync(ulong shard, SocketLoop loop, Line line)
    {
        // A shard that refuses at once would get a call for each request.
        await Task.Delay(line.Attempt is { IsCompletedSuccessfully: true, Result: not null } ? FrontLimits.CallPauseMilliseconds : 0, CancellationToken.None);
        await Task.Yield();
        if (routes.Others.FirstOrDefault(other => other.Id == shard) is not { } known)
        {
            return "it has left the cluster";
        }

        // A member that has gone silent would cost seconds, so it comes last.
        var silent = line.Link is { HasGoneSilent: true } ? line.Address : null;
        string? problem = null;
        foreach (var member in known.Members.OrderBy(member => member.Address == silent).ThenBy(member => member.Address != line.Preferred))
        {
            try
            {
                var link = new Link(await call(shard, member.Address, stopping), loop, accept: null) { SilentBeatsMax = silentBeatsMax };
                line.Address = member.Address;
                line.Leader = known.Members[0].Address;
                line.Preferred = null;
                line.Link = link;
                _ = link.RunAsync(stopping);
                return null;
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                problem ??= $"{member.Address}: {e.Message}";
            }
        }

        return problem;
    }

    private sealed class Line
    {
        public volatile Link? Link;

        public Task<string?> Attempt { get; set; } = Task.FromResult<string?>(null);

        /// <summary>Of the link's member.</summary>
        public string? Address { get; set; }

        /// <summary>The shard's leader when the link was opened.</summary>
        public string? Leader { get; set; }

        public string? Preferred { get; set; }
    }
}
