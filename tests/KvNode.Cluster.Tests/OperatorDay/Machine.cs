using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>A host name, an IP address, a volume, and the process of the moment. All machines of a day have one port, as pods have.</summary>
internal sealed class Machine(char letter, int port) : IDisposable
{
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(5);

    private volatile NodeProcess? _process;
    private string _earlierLog = "";

    public char Letter => letter;

    public required string Host { get; set; }

    public required IPAddress Address { get; set; }

    public required string Data { get; set; }

    public Volume Volume { get; set; } = new();

    public string Advertised => $"{Host}:{port}";

    /// <summary>Null: the operator has stopped it, or has seen its exit.</summary>
    public NodeProcess? Process => _process;

    public bool IsStarted => _process is not null;

    public bool HasExited => _process is { Process.HasExited: true };

    public string AllLog => _earlierLog + _process?.ErrorText;

    public void Start(string[] arguments, Dictionary<string, string> variables)
    {
        _earlierLog += $"--- {this} starts as {Advertised}, at {Address}, on {Data}\n";
        var options = new NodeOptions { DataDirectory = Data, Address = Address, Arguments = arguments, Environment = variables, Threads = letter % 3 == 1 ? 1 : 2 };
        _process = NodeProcess.Spawn(options, port);
    }

    public void Stop(bool isClean)
    {
        var process = _process!;
        if (!isClean)
        {
            process.Kill9();
        }

        var code = process.Terminate();
        _earlierLog += $"{process.ErrorText}--- {this} ends with {code}\n";
        _process = null;
        process.Dispose();
    }

    /// <returns>Null: the node does not answer.</returns>
    public T? TryTalk<T>(TimeSpan timeout, Func<RespClient, T?> talk)
        where T : class
    {
        try
        {
            using var client = _process?.Connect(timeout);
            return client is null ? null : talk(client);
        }
        catch (Exception e) when (e is IOException or SocketException or TimeoutException)
        {
            return null;
        }
    }

    public RespValue? TryAsk(params RespArgument[] words) => TryTalk(AskTimeout, client => client.Call(words));

    public RaftInfo? TryInfo(string section = "raft") =>
        TryAsk("INFO", section) is { IsError: false, Text: var text } && (section != "raft" || text.Contains("raft_term:", StringComparison.Ordinal)) ? RaftInfo.Parse(text) : null;

    /// <summary>The node knows a leader, and answers a linearizable read.</summary>
    public bool Serves() => TryInfo() is { Leader.Length: > 0 } && TryAsk("EXISTS", "no-write") is { IsError: false };

    /// <summary>The last entry that the other member has had, by this volume's file <c>held</c>. That file ends with the members' ids, and then their indices.</summary>
    public ulong HeldOf(string nodeId, int others)
    {
        var path = Path.Combine(Data, "held");
        var bytes = File.Exists(path) ? File.ReadAllBytes(path) : [];
        var id = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(id, Convert.ToUInt64(nodeId, 16));
        var at = bytes.AsSpan().IndexOf(id);
        var indexAt = at + (others * sizeof(ulong));
        return at < 0 || indexAt + sizeof(ulong) > bytes.Length ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(indexAt));
    }

    public override string ToString() => $"{letter}";

    public void Dispose() => _process?.Dispose();
}
