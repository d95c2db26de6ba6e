using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Copies of live members' directories, which start at other addresses with the same secret. No client talks to them.</summary>
/// <remarks>Nobody can tell a current copy of a silent member from a move. So a copy meets other faults only when it is old, and the members know that.</remarks>
internal sealed class MemberCopies(Cluster cluster, Random random)
{
    private const int KeptMax = 3;

    private readonly List<MemberCopy> _old = [];

    /// <summary>Freezes the member meanwhile, as the snapshot of a volume does.</summary>
    public MemberCopy Take(ClusterNode original)
    {
        var copy = cluster.AddOutsider(original);
        original.Pause();
        Volumes.Copy(original.Data, copy.Data);
        original.Resume();
        copy.Faults.Lasting = random.Next(2) == 0 ? original.Faults.Lasting : "";
        copy.Faults.Set("");
        var info = InfoOf(original);
        return new MemberCopy(copy, original, info.NodeId, info.LastLog);
    }

    /// <summary>Waits, under load, until the other members have stored that the original has later entries than the copy.</summary>
    public MemberCopy TakeOld(ClusterNode original)
    {
        var copy = Take(original);
        cluster.WaitUntil(() => InfoOf(original).Applied > copy.LastIndex, $"{original} applies nothing");

        // Each member writes its file every two seconds, and the first two writes may be older than the original's next ping.
        for (var write = 0; write < 3; write++)
        {
            var before = cluster.Nodes.Where(node => node != original).ToDictionary(static node => node, ReadHeld);
            cluster.WaitUntil(() => before.All(static pair => !ReadHeld(pair.Key).SequenceEqual(pair.Value)), "a member does not store the entries of the others");
        }

        return copy;
    }

    public void KeepForLater(MemberCopy copy)
    {
        _old.Add(copy);
        if (_old.Count > KeptMax)
        {
            cluster.DropOutsider(_old[0].Node);
            _old.RemoveAt(0);
        }
    }

    /// <summary>Now and then starts a copy that was kept, and does not wait for it.</summary>
    public MemberCopy? MaybeSpawnOld()
    {
        if (_old.Count == 0 || random.Next(3) != 0)
        {
            return null;
        }

        var copy = _old[random.Next(_old.Count)];
        _ = _old.Remove(copy);
        copy.Node.Spawn();
        return copy;
    }

    /// <summary>The cluster is healed. The copy must end by itself, unless its member has been replaced since.</summary>
    public void RequireRefused(MemberCopy copy)
    {
        if (cluster.Nodes.Contains(copy.Original) && InfoOf(copy.Original).NodeId == copy.NodeId)
        {
            cluster.WaitUntil(() => !copy.Node.IsRunning, $"the copy of {copy.Original} does not end");
            var code = copy.Node.WaitForExit();
            cluster.Require(
                code == ExitCodes.JoinRefused && copy.Node.Process.ErrorText.Contains("is a copy", StringComparison.Ordinal), $"the copy of {copy.Original} ends with {code}");
        }

        cluster.DropOutsider(copy.Node);
    }

    private static byte[] ReadHeld(ClusterNode node) => Path.Combine(node.Data, "held") is var path && File.Exists(path) ? File.ReadAllBytes(path) : [];

    private RaftInfo InfoOf(ClusterNode node)
    {
        RaftInfo? info = null;
        cluster.WaitUntil(() => (info = node.TryInfo()) is not null, $"{node} does not answer");
        return info!;
    }
}

/// <param name="LastIndex">The copy's log ends here or earlier.</param>
internal sealed record MemberCopy(ClusterNode Node, ClusterNode Original, string NodeId, ulong LastIndex);
