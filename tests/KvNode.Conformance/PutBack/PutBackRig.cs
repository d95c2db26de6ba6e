using KvNode.Conformance.Front;
using KvNode.Testing;

namespace KvNode.Conformance.PutBack;

/// <summary>The directories of a test of <c>kvnode restore --into</c>, and the tool's runs.</summary>
internal sealed class PutBackRig : IDisposable
{
    public TempDirectory Folder { get; } = new("put-back");

    public string Archive => Folder.Sub("archive");

    /// <summary>It is missing, so each run must make it and delete it.</summary>
    public string Scratch => Folder.Sub("scratch");

    public void Dispose() => Folder.Dispose();

    /// <summary>A time that is after all earlier writes of these nodes, and before all later ones. They share the machine's clock.</summary>
    public static string Now(RespClient client)
    {
        var timeMs = MillisecondsOf(client.Call("TIME")) + 1;
        RedisServers.Until(() => MillisecondsOf(client.Call("TIME")) > timeMs);
        return $"{timeMs}";

        static long MillisecondsOf(RespValue time) => (time[0].Integer * 1000) + (time[1].Integer / 1000);
    }

    /// <summary>Waits until the archive has a full backup and all writes of each node.</summary>
    public static void AwaitArchive(params RespClient[] nodes)
    {
        foreach (var (node, index) in nodes.Zip(Array.ConvertAll(nodes, static node => node.Count("raft_applied_index"))))
        {
            RedisServers.Until(() => node.Count("archive_index") >= index && node.Count("archive_last_backup_time") > 0);
        }
    }

    /// <summary>Sends a command for a key that gets lost, and for its twin, which does not.</summary>
    /// <param name="command">An @ stands for the key.</param>
    public static void SendToTwins(RespClient client, int key, string command) =>
        client.ExpectMatch($"{command.Replace("@", $"shop:{key}", StringComparison.Ordinal)}; {command.Replace("@", $"twin:{key}", StringComparison.Ordinal)}", "^[+:]");

    /// <returns>The file.</returns>
    public string BackUp(int port)
    {
        _ = SampleKeys.Program(0, "backup", $"127.0.0.1:{port}", Folder.Sub("state.bin"));
        return Folder.Sub("state.bin");
    }

    /// <returns>The tool's output.</returns>
    public string Run(int exitCode, string from, int port, params string[] flags) => Run(exitCode, from, $"127.0.0.1:{port}", flags);

    /// <inheritdoc cref="Run(int, string, int, string[])"/>
    public string Run(int exitCode, string from, string address, params string[] flags)
    {
        var output = SampleKeys.Program(exitCode, ["restore", from, "--into", address, "--data", Scratch, .. flags]);
        Assert.False(Directory.Exists(Scratch), output);
        return output;
    }

    public ChildProcess Start(string from, int port, params string[] flags) =>
        new(new ChildStart { Program = Repository.NodeBinary, Arguments = ["restore", from, "--into", $"127.0.0.1:{port}", "--data", Scratch, .. flags] });
}
