using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using KvNode.Raft.Engine;
using KvNode.Server.Options;
using KvNode.Sockets;

namespace KvNode.Server.Network;

/// <summary>Finds this node among the addresses of <c>--join</c>. So all nodes can have the same flags.</summary>
internal static class OwnEntry
{
    private static readonly TimeSpan SlowLookup = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan NamesTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    /// <summary>A node that listens on all addresses advertises its entry, unless it was told another address. Its own address alone is a list of one.</summary>
    public static async Task<NodeOptions> ApplyAsync(NodeOptions options, ILogger log)
    {
        var needsName = options.Listen.IsEveryAddress && options.Advertise == options.Listen.Reachable();
        if (options.Join is { } member and not RaftOptions.WaitToBeAdded)
        {
            var isOwn = options.IsOwnAddress(member) || (needsName && (await FindAsync([member], options.Listen.Port, log)).Entry is not null);
            return isOwn ? options with { Join = null, JoinList = [member], Advertise = needsName ? member : options.Advertise } : options;
        }

        // A container's own name may come into the name service after its start.
        for (var clock = Stopwatch.StartNew(); needsName && options.JoinList.Length > 0; await Task.Delay(Pause))
        {
            var isFirst = clock.Elapsed < Pause;
            var (entry, unknown) = await FindAsync(options.JoinList, options.Listen.Port, log);
            if (entry is not null || unknown.Length == 0 || clock.Elapsed > NamesTimeout)
            {
                Log.OwnEntry(log, entry ?? options.Advertise, entry is null ? "no address of --join is its own" : "its address in --join");
                return options with { Advertise = entry ?? options.Advertise };
            }

            if (isFirst)
            {
                Log.WaitingForNames(log, string.Join(", ", unknown), (int)NamesTimeout.TotalSeconds);
            }
        }

        return options;
    }

    /// <returns>The entry, or else those whose names do not resolve.</returns>
    private static async Task<(string? Entry, string[] Unknown)> FindAsync(string[] entries, int port, ILogger log)
    {
        var candidates = entries.Select(static entry => (Entry: entry, Address: ListenAddress.TryParse(entry, out var address) is null ? address : null))
            .Where(one => one.Address?.Port == port).Select(static one => (one.Entry, one.Address!.Host)).ToList();

        // A pod's name begins with its host name. Names that differ only after the first dot do not tell which one it is.
        var machine = Dns.GetHostName() + ".";
        if (candidates.FindAll(one => (one.Host + ".").StartsWith(machine, StringComparison.OrdinalIgnoreCase)) is [var named] && entries.Length > 1)
        {
            return (named.Entry, []);
        }

        var areOwn = await AreOwnAsync(candidates.ConvertAll(static one => one.Host), log);
        return (candidates.Where((_, i) => areOwn[i] is true).Select(static one => one.Entry).FirstOrDefault(),
            [.. candidates.Where((_, i) => areOwn[i] is null).Select(static one => one.Host)]);
    }

    /// <summary>Waits for a slow lookup, unless another name has turned out to be this machine's.</summary>
    private static async Task<bool?[]> AreOwnAsync(List<string> hosts, ILogger log)
    {
        var lookups = hosts.ConvertAll(IsOwnAsync);
        var all = Task.WhenAll(lookups);
        await ((Task)all).WaitAsync(SlowLookup).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var early = await Task.WhenAll(lookups.Select(static async lookup => lookup.IsCompleted ? await lookup : null));
        if (Array.Exists(early, static isOwn => isOwn is true))
        {
            return early;
        }

        foreach (var host in hosts.Where((_, i) => !lookups[i].IsCompleted))
        {
            Log.SlowLookup(log, host);
        }

        return await all;
    }

    /// <returns>Null: the name does not resolve.</returns>
    private static async Task<bool?> IsOwnAsync(string host)
    {
        using var timeout = new CancellationTokenSource(NamesTimeout);
        try
        {
            return Array.Exists(await Resolver.FindAsync(host, timeout.Token), IsOwn);
        }
        catch (Exception e) when (e is SocketException or ArgumentException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>The route to one of the machine's own addresses begins at that address. Connecting a UDP socket sends nothing.</summary>
    private static bool IsOwn(IPAddress address)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(address, port: 9);
            return IPAddress.IsLoopback(address) || (socket.LocalEndPoint is IPEndPoint near && near.Address.Equals(address));
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
