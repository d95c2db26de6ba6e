using KvNode.Testing;

namespace KvNode.Conformance.Processors;

/// <summary>A program, and the size of the pages that it sees.</summary>
internal sealed record Machine(string Name, string Program, int PageBytes);

/// <summary>A data directory with its address, and the machine that runs it at the moment.</summary>
internal sealed class Member(Machine machine, string data) : IDisposable
{
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);

    // The leader must stay, however slow the emulator is. Small buffers make each machine write its store.
    private static readonly string[] Flags =
        ["--election-timeout", "20000", "--leader-wait", "100000", "--write-buffer", "2mb", "--cluster-secret", "a secret of two processors"];

    private readonly int _port = Ports.Free();
    private NodeProcess? _node;
    private string _earlierLog = "";

    /// <summary>From its next start on.</summary>
    public Machine Machine { get; set; } = machine;

    public string Data => data;

    public string Address => $"127.0.0.1:{_port}";

    public NodeProcess Node => _node ?? throw new InvalidOperationException($"{this} has never started");

    /// <summary>The log of all its starts.</summary>
    public string Log => _earlierLog + _node?.ErrorText;

    public bool IsLeader => Field("raft_role") == "leader";

    /// <summary>The first meta page of the store names the size.</summary>
    public int StorePageBytes => BitConverter.ToInt32(File.ReadAllBytes(Path.Combine(data, "lmdb", "data.mdb")), 40);

    public void Start(params string[] flags)
    {
        _earlierLog = Log;
        _node?.Dispose();
        _node = NodeProcess.Spawn(new NodeOptions { Program = Machine.Program, DataDirectory = data, Arguments = [.. Flags, .. flags] }, _port);
        _node.WaitUntilReady(Patience);
    }

    public void Stop(bool isKilled)
    {
        if (isKilled)
        {
            Node.Kill9();
        }
        else
        {
            Assert.Equal(ExitCodes.Success, Node.Terminate());
        }
    }

    public RespValue Ask(params ReadOnlySpan<RespArgument> words)
    {
        using var client = Node.Connect(Patience);
        return client.Call(words);
    }

    /// <summary>A field of <c>INFO raft</c> or <c>INFO persistence</c>; null if the node does not show it.</summary>
    public string? Field(string name) =>
        Array.Find(Ask("INFO", "raft", "persistence").Text.Split("\r\n"), line => line.StartsWith($"{name}:", StringComparison.Ordinal))?[(name.Length + 1)..];

    public override string ToString() => Machine.Name;

    public void Dispose() => _node?.Dispose();
}
