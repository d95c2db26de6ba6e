using System.Net;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A private copy of the directories that an earlier release wrote. tests/releases/README.md lists them.</summary>
internal sealed class RecordedRelease : IDisposable
{
    public const string First = "0.1.0";
    public const string Second = "1.0.0";
    public const string Third = "1.1.0";
    public const string Fourth = "1.2.0";
    public const string Fifth = "1.3.0";
    public const string Sixth = "1.4.0";
    public const string Seventh = "1.5.0";
    public const string Eighth = "1.6.0";

    /// <summary>The only release whose nodes can run beside today's.</summary>
    public const string Last = Eighth;

    // The recorded cluster names its members by this port and the addresses 127.27.0.1 to 3. The shards have 1 to 4.
    private const int MemberPort = 14927;

    private readonly TempDirectory _directory = new("release");
    private FileStream? _addresses;

    public RecordedRelease(string version) =>
        _ = Tool.RunOk("tar", ["-xzf", Path.Combine(Repository.Root, "tests", "releases", $"{version}.tar.gz"), "-C", _directory.Path]);

    public string this[string name] => _directory.Sub(name);

    /// <summary>The program of a release. The test is skipped without it.</summary>
    public static string ProgramOf(string version)
    {
        var variable = $"KVNODE_RELEASE_{version.Replace('.', '_')}";
        var program = Environment.GetEnvironmentVariable(variable);
        if (string.IsNullOrEmpty(program))
        {
            TestSkip.Because($"release {version} is missing: set {variable}=$(tests/releases/build.sh {version})");
        }

        return program;
    }

    public void Dispose()
    {
        _addresses?.Dispose();
        _directory.Dispose();
    }

    /// <summary>The flag for the log of this data directory, if it stands apart.</summary>
    public string[] LogFlags(string name) => Directory.Exists(this[$"{name}-log"]) ? ["--log-dir", this[$"{name}-log"]] : [];

    public NodeOptions Options(string name, params string[] flags) =>
        new() { DataDirectory = this[name], Arguments = ["--wal-segment-size", "1mb", .. LogFlags(name), .. flags] };

    public NodeProcess Start(string name, params string[] flags) => NodeProcess.Start(Options(name, flags));

    /// <summary>Starts a member of the recorded cluster at its address.</summary>
    /// <param name="program">Null: today's.</param>
    public NodeProcess StartMember(int number, string? program = null, params string[] flags) => StartAtAddress(number, Options($"node{number}", flags), program);

    /// <inheritdoc cref="StartMember"/>
    public NodeProcess StartShard(int number, string? program = null, params string[] flags) =>
        StartAtAddress(number, Options($"shard{number}", ["--cluster-mode", .. flags]), program);

    /// <summary>Flips a bit in an entry that this member has not flushed.</summary>
    /// <remarks>The defaults fit 1.5.0, whose third member has joined after that entry. In 1.6.0, the store has all but the fourth segment and the end of the third.</remarks>
    public void DamageLogOfSecondMember(int number = 2, int offset = 512 << 10)
    {
        var segment = Path.Combine(this["node2"], "wal", $"{number:x16}.wal");
        var bytes = File.ReadAllBytes(segment);
        bytes[offset] ^= 1;
        File.WriteAllBytes(segment, bytes);
    }

    public ToolResult Check(string name) => Tool.Run(Repository.NodeBinary, ["check", this[name], .. LogFlags(name)]);

    public void AssertSound(string name)
    {
        var check = Check(name);
        Assert.True(check.ExitCode == ExitCodes.Success && check.Text.EndsWith("\nsound\n", StringComparison.Ordinal), check.Text + check.Errors);
    }

    /// <summary>The node answers the recorded reads as the release did.</summary>
    /// <param name="isExport">The node has loaded the output of --parse-snapshot, which has no settings and users.</param>
    public void AssertHasAll(NodeProcess node, bool isExport = false)
    {
        // A node without a leader closes the connection after its error, so each try has its own.
        Waiting.Until(() => !UpgradeSteps.Ask(node, "DBSIZE").IsError, "the node finds no leader");
        string[] address = ["-h", node.Options.Address.ToString(), "-p", node.Port.ToString()];
        var expected = File.ReadAllText(this["expected"]);
        if (node.Options.Program == Repository.NodeBinary)
        {
            // Release 1.2.0 counted the forms of a word as one word. These two scores are among the corrected results.
            expected = expected.Replace("0.21110917102457905", "0.802591474516213", StringComparison.Ordinal)
                .Replace("0.16044296997868007", "0.6099695175706785", StringComparison.Ordinal);
        }

        Assert.Equal(expected, Tool.RunOk("redis-cli", [.. address, "--csv"], File.ReadAllBytes(this["reads"])).Text);
        if (!isExport && File.Exists(this["state-reads"]))
        {
            Assert.Equal(File.ReadAllText(this["state-expected"]), Tool.RunOk("redis-cli", [.. address, "--csv"], File.ReadAllBytes(this["state-reads"])).Text);
        }
    }

    /// <summary>The shards answer the recorded reads as the release did, to a client that follows them from this one.</summary>
    public void AssertShardsHaveAll(NodeProcess shard) =>
        Assert.Equal(File.ReadAllLines(this["shard-expected"]), AskAllShards(shard, File.ReadAllBytes(this["shard-reads"])), StringComparer.Ordinal);

    /// <returns>A line of CSV for each command.</returns>
    public static IEnumerable<string> AskAllShards(NodeProcess shard, byte[] commands) =>
        Tool.RunOk("redis-cli", ["-c", "-h", shard.Options.Address.ToString(), "-p", shard.Port.ToString(), "--csv"], commands).Text
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(static line => !line.StartsWith("-> Redirected", StringComparison.Ordinal));

    /// <summary>Names and contents of all files but the locks.</summary>
    public string[] Listing(string name) =>
    [
        .. Directory.EnumerateFiles(this[name], "*", SearchOption.AllDirectories)
            .Where(static path => Path.GetFileName(path) is not ("LOCK" or "lock.mdb"))
            .Order(StringComparer.Ordinal)
            .Select(static path => $"{path} {Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(File.ReadAllBytes(path)))}"),
    ];

    private NodeProcess StartAtAddress(int number, NodeOptions options, string? program)
    {
        // Other runs of the tests on this machine need the same addresses.
        Waiting.Until(() => (_addresses ??= TryLockAddresses()) is not null, "the addresses of the recorded cluster stay in use", seconds: 600);
        var node = NodeProcess.Spawn(options with { Address = IPAddress.Parse($"127.27.0.{number}"), Program = program ?? Repository.NodeBinary }, MemberPort);
        try
        {
            node.WaitUntilReady(options.StartTimeout);
            return node;
        }
        catch
        {
            node.Dispose();
            throw;
        }
    }

    private static FileStream? TryLockAddresses()
    {
        try
        {
            return File.Open(Path.Combine(Path.GetTempPath(), "kvnode-recorded-cluster.lock"), FileMode.OpenOrCreate, FileAccess.Read, FileShare.None);
        }
        catch (IOException)
        {
            return null;
        }
    }
}
