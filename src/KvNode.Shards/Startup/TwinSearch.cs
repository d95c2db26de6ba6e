using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Raft.Transport;
using KvNode.Shards.Records;

namespace KvNode.Shards.Startup;

/// <summary>Looks for a running node of the original: at the addresses that the members had at home, and through the other shards.</summary>
/// <remarks>An old address may lead to a member of this very cluster, because members have swapped addresses or have got new names. So a node with this cluster's id
/// counts only if the own member with its node id answers from another address.</remarks>
internal static class TwinSearch
{
    /// <summary>An address that is out of reach is no obstacle, because the machines of a cluster that has moved are gone.</summary>
    /// <exception cref="IOException">A node is there, and it is not clear whose it is.</exception>
    public static Task<TieFinding> CallHomeAsync(IFeatureHost host, HomeNote home, CancellationToken cancellation) => AnyAsync(home.Members.Select(async address =>
    {
        using var node = await TryCallAsync(host, address, cancellation);
        if (node is null || node.Peer.ClusterId != home.Cluster
            || (home.Cluster == host.ClusterId && !await IsTwinAsync(host, node.Peer.NodeId, await AddressOfAsync(node, cancellation), cancellation)))
        {
            return TieFinding.Unused;
        }

        await ReportAsync(node, cancellation);
        return new TieFinding($"the original runs at {address}");
    }));

    /// <summary>One shard that accepts a copy's record tells all others, so all that answer are asked first.</summary>
    /// <exception cref="IOException">None answers, or one reaches a node of which it is not clear whose it is.</exception>
    public static async Task<TieFinding> AskShardsAsync(IFeatureHost host, CancellationToken cancellation)
    {
        var (map, answers, problem) = (host.State.Shards, 0, "none knows this shard");
        var own = map.Own?.Id ?? 0;
        var finding = await AnyAsync(map.Others.Values.Select(async record =>
        {
            ShardConnection? witness = null;
            try
            {
                witness = await ShardConnection.OpenUncheckedAsync(host, record, cancellation);
                var sighting = await Witnesses.AskAsync(witness, own, cancellation);
                _ = Interlocked.Add(ref answers, sighting is { Cluster: not 0 } ? 1 : 0);

                // The start check deals with a shard that another cluster has replaced.
                return sighting is { Address: { } address } && sighting.Cluster == host.ClusterId ? await JudgeAsync(host, witness, address, cancellation) : TieFinding.Unused;
            }
            catch (ShardErrorException e) when (e.Code is ShardServer.CallerForgotten or ShardServer.CalledGone)
            {
                _ = Interlocked.Increment(ref answers);
                return TieFinding.Unused;
            }
            catch (IOException e) when (witness is null)
            {
                problem = e.Message;
                return TieFinding.Unused;
            }
            finally
            {
                witness?.Dispose();
            }
        }));
        return answers > 0 ? finding : throw new IOException($"no other shard answers: {problem}. If all have new addresses, send CLUSTER MEET");
    }

    /// <summary>Evidence counts also if another question has failed.</summary>
    private static async Task<TieFinding> AnyAsync(IEnumerable<Task<TieFinding>> questions)
    {
        var tasks = questions.ToArray();
        Task all = Task.WhenAll(tasks);
        await all.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var task in tasks.Where(static task => task.IsCompletedSuccessfully))
        {
            if (await task is { Evidence: not null } finding)
            {
                return finding;
            }
        }

        await all;
        return TieFinding.Unused;
    }

    /// <param name="address">The witness has reached a node with this cluster's id there.</param>
    private static async Task<TieFinding> JudgeAsync(IFeatureHost host, ShardConnection witness, string address, CancellationToken cancellation)
    {
        var (_, records) = await RecordExchange.ListAsync(witness, cancellation);
        var listed = records.Where(record => record.Cluster == host.ClusterId).SelectMany(static record => record.Members).FirstOrDefault(member => member.Address == address);
        using var node = await TryCallAsync(host, address, cancellation);
        var (id, advertised) = node?.Peer.ClusterId == host.ClusterId ? (node.Peer.NodeId, await AddressOfAsync(node, cancellation)) : (listed.Id, address);
        if (!await IsTwinAsync(host, id, advertised, cancellation))
        {
            return TieFinding.Unused;
        }

        await ReportAsync(witness, cancellation);
        return new TieFinding($"shard {ShardRecord.NameOf(witness.Shard)} reaches the original at {address}");
    }

    /// <returns>Null: nothing that speaks the nodes' protocol answers.</returns>
    /// <exception cref="IOException">The address accepts the connection and is silent, as a frozen original does.</exception>
    private static async Task<ShardConnection?> TryCallAsync(IFeatureHost host, string address, CancellationToken cancellation)
    {
        try
        {
            return await ShardConnection.CallAsync(host, address, cancellation);
        }
        catch (IOException e)
        {
            var isMember = host.Members.Any(member => member.Address == address);
            return PeerSilence.IsStalled(e) && !isMember ? throw new IOException($"{address} accepts connections and does not answer, so the original may be frozen", e) : null;
        }
    }

    /// <returns>The address that the node advertises.</returns>
    private static async Task<string> AddressOfAsync(ShardConnection node, CancellationToken cancellation) =>
        (await node.RequireAsync([ShardWords.Of(ShardServer.OwnAddress)], cancellation)).Items is [{ Text: { } text }] ? Encoding.UTF8.GetString(text) : node.Address;

    /// <exception cref="IOException">The own member with that id does not answer.</exception>
    private static async Task<bool> IsTwinAsync(IFeatureHost host, ulong node, string address, CancellationToken cancellation)
    {
        var members = await MemberStanding.AskAllAsync(host, cancellation);
        members[host.RaftStatus.NodeId] = new MemberStanding(host.Setting("advertise") ?? "");
        if (members.Values.Any(member => member.Address == address))
        {
            return false;
        }

        return members.GetValueOrDefault(node) is { Address.Length: > 0 } ? true
            : throw new IOException($"a node with this cluster's id runs at {address}, and does not answer as a member");
    }

    /// <summary>The other end logs this node's address.</summary>
    private static async Task ReportAsync(ShardConnection other, CancellationToken cancellation)
    {
        try
        {
            _ = await other.RequireAsync([ShardWords.Of(ShardServer.CopyFound)], cancellation, ShardLimits.ShardAnswerMilliseconds);
        }
        catch (IOException)
        {
            // The report only serves the log of the other end.
        }
    }
}
