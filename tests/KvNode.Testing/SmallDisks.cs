namespace KvNode.Testing;

/// <summary>A cluster whose members each have a <see cref="Tmpfs"/> of 64 MB. About 800 jobs of 60 KB bring them to their reserve.</summary>
public sealed class SmallDisks : IDisposable
{
    private readonly TempDirectory _directory = new("small-disks");
    private readonly List<string> _mounts = [];
    private readonly List<NodeProcess> _nodes = [];

    public IReadOnlyList<NodeProcess> Nodes => _nodes;

    public int LeaderWaitMilliseconds { get; set; } = 60_000;

    /// <summary>Returns when all members vote.</summary>
    public void Start(int members, params string[] arguments)
    {
        for (var i = 0; i < members; i++)
        {
            var mount = Directory.CreateDirectory(_directory.Sub($"{i}")).FullName;
            Tmpfs.Mount(mount, "64m");
            _mounts.Add(mount);
            string[] join = i == 0 ? [] : ["--join", $"127.0.0.1:{_nodes[0].Port}"];
            _nodes.Add(NodeProcess.Start(Path.Combine(mount, "data"), ["--wal-segment-size", "64mb", "--leader-wait", $"{LeaderWaitMilliseconds}", .. arguments, .. join]));
        }

        foreach (var node in _nodes)
        {
            if (!SpinWait.SpinUntil(() => IsReady(node, members), TimeSpan.FromMinutes(3)))
            {
                throw new TimeoutException($"a member does not vote: {node.ErrorText}");
            }
        }
    }

    public void Dispose()
    {
        _nodes.ForEach(static node => node.Dispose());
        _mounts.ForEach(static mount => Tool.Run("umount", ["-l", mount]));
        _directory.Dispose();
    }

    private static bool IsReady(NodeProcess node, int members)
    {
        using var client = node.Connect();
        return client.Call("INFO", "raft").Text.Split("voter=1").Length > members && !client.Call("DEL", "none").IsError;
    }
}
