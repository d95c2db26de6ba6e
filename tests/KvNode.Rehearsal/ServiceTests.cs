using System.Text;
using KvNode.Rehearsal.Harness;
using KvNode.Testing;

namespace KvNode.Rehearsal;

/// <summary>The lines of the unit, against what a node does seldom.</summary>
public sealed class ServiceTests : IDisposable
{
    private const int SignalAbort = 6;
    private const int Keys = 500;

    private readonly Stage _stage = new();

    public void Dispose() => _stage.Dispose();

    /// <summary>The native compiler leaves out code that a library reaches by reflection.</summary>
    [Fact]
    public void ThePackagedProgramHasTheStemmerOfEachLanguage()
    {
        using var client = _stage.AddMachine().Start().Connect();
        foreach (var (language, text, query) in LanguageSamples.All)
        {
            Assert.Equal("+OK", client.Text("FT.CREATE", language, "PREFIX", 1, language, "LANGUAGE", language, "SCHEMA", "t", "TEXT"));
            Assert.Equal(":1", client.Text("HSET", language, "t", Encoding.UTF8.GetBytes(text)));
            Assert.Equal(language, client.Call("FT.SEARCH", language, Encoding.UTF8.GetBytes(query), "NOCONTENT").Items![^1].Text);
        }
    }

    [Fact]
    public void AReloadACompactionASnapshotAndACrashNeedNoOtherCall()
    {
        var machine = _stage.AddMachine();
        machine.Settings["KVNODE_UNIX_SOCKET"] = "/run/kvnode/kvnode.sock";
        var sentinelPort = Ports.Free();
        machine.Settings["KVNODE_SENTINEL_ADDR"] = $"127.0.0.1:{sentinelPort}";
        var balancerPort = Ports.Free();
        machine.Settings["KVNODE_BALANCER_ADDR"] = $"127.0.0.1:{balancerPort}";
        machine.Settings["KVNODE_SLOWLOG_MAX_LEN"] = "77";
        FillAndRestartCold(machine.Start());
        Assert.Equal("sentinel\nmymaster\n", Tool.RunOk("redis-cli", ["-p", $"{sentinelPort}", "--tls", "--insecure", "ROLE"]).Text);
        Assert.Equal($"{Keys}\n", Tool.RunOk("redis-cli", ["-p", $"{balancerPort}", "--tls", "--insecure", "-a", Stage.Password, "DBSIZE"]).Text);
        Assert.Contains("77", machine.Ask("CONFIG", "GET", "slowlog-max-len"), StringComparison.Ordinal);
        Assert.Equal($"{Keys}\n", Tool.RunOk("redis-cli", ["-s", machine.PathOf("run/kvnode.sock"), "-a", Stage.Password, "DBSIZE"]).Text);

        _stage.Variables["REDISCLI_AUTH"] = Stage.Password;
        Assert.Equal($"{Keys}", machine.Run("kvnode", "cli", "/run/kvnode/kvnode.sock", "DBSIZE").Trim());
        Assert.Equal($"{Keys}", machine.Run("kvnode", "cli", machine.Url, "DBSIZE").Trim());

        _stage.Variables["MAINPID"] = $"{machine.Process.Pid}";
        _ = machine.Run("--run", "ExecReload");
        _ = machine.Process.LogWith("SIGHUP");
        Assert.Equal("+OK", machine.Ask("RAFT", "COMPACT"));
        _stage.Until("the store is compact", () => machine.Info("persistence", "store_compact_last_status") == "ok");
        Assert.Equal("+OK", machine.Ask("RAFTSNAPSHOT"));
        Assert.True(File.Exists(machine.PathOf("data/dump.kvnode")));
        Assert.Contains("used_cpu_sys", machine.Ask("INFO", "everything"), StringComparison.Ordinal);

        machine.Process.Signal(SignalAbort);
        Assert.Equal(128 + SignalAbort, machine.WaitForExit());
        _ = machine.Run("kvnode", "check", Machine.Data);
        _ = machine.Run("kvnode", "log", Machine.Data);
        _ = machine.Run("kvnode", "recover", "--force-new-cluster", "--data", Machine.Data);
        Assert.Equal($":{Keys}", machine.Start().Ask("DBSIZE"));
    }

    [Fact]
    public void ANodeThatLosesItsStoreWritesARescueBackup()
    {
        var machine = _stage.AddMachine();
        Assert.Equal("+OK", machine.Start().Ask("SET", "key", "value"));
        File.Delete(machine.PathOf("data/lmdb/data.mdb"));
        Assert.Equal(ExitCodes.NoInput, machine.WaitForExit());
        var backup = Path.GetFileName(Assert.Single(Directory.GetDirectories(machine.PathOf("data/rescue"))));
        Directory.Delete(machine.PathOf("data/wal"), recursive: true);
        Directory.Delete(machine.PathOf("data/lmdb"), recursive: true);
        File.Delete(machine.PathOf("data/identity"));
        _ = machine.Run("kvnode", "restore", $"{Machine.Data}/rescue/{backup}", "--data", Machine.Data);
        Assert.Equal(":1", machine.Start().Ask("EXISTS", "key"));
    }

    /// <summary>The program executes itself again for that, and hands its settings over in a file in memory.</summary>
    [Fact]
    public void AMemberWhoseStoreDoesNotOpenRepairsItselfAndScrubs()
    {
        var (first, second) = (_stage.AddMachine().Start(), _stage.AddMachine());
        second.Settings["KVNODE_JOIN"] = first.Address;
        _ = second.Start();
        _stage.Until("both nodes vote", () => first.Ask("INFO", "raft").Split("voter=1").Length == 3 && File.Exists(second.PathOf("data/position")));
        Assert.Equal("+OK", first.Ask("SET", "key", "value"));
        second.Stop();
        Assert.True(File.Exists(second.PathOf("data/seats")), "a member that stops right after its join has not stored its seat");
        using (var file = File.OpenHandle(second.PathOf("data/lmdb/data.mdb"), FileMode.Open, FileAccess.Write))
        {
            RandomAccess.Write(file, new byte[8192], 0);
        }

        Assert.Equal("\"value\"", second.Start().Ask("GET", "key"));
        _stage.Until("the scrub has compared both", () => second.Info("persistence", "scrub_last_pass_members") == "2");
        Assert.Contains("The store is repaired", second.Log, StringComparison.Ordinal);
    }

    [Fact]
    public void ACacheOnAColdDiskEvictsAndRefusesNothing()
    {
        var machine = _stage.AddMachine();
        Assert.Equal("+OK", machine.Start().Ask("CONFIG", "SET", "maxmemory", "12mb", "maxmemory-policy", "allkeys-lfu"));
        FillAndRestartCold(machine);
        using var client = machine.Connect();
        Assert.All(Enumerable.Range(0, Keys), i => Assert.Equal("+OK", client.Text("SET", $"new:{i}", new string('x', 20_000))));
        Assert.Contains("new:", client.Call("MEMORY", "PREFIXES").Items!.Select(static row => row[1].Text), StringComparer.Ordinal);
        _stage.Until("the cache is at its limit", () => long.Parse(machine.Info("memory", "used_memory") ?? "0") is > 11 << 20 and <= 12 << 20);
    }

    [Fact]
    public void TheLogAndTheArchiveMayLieInDirectoriesThatTheUnitNames()
    {
        var machine = _stage.AddMachine();
        var (log, archive) = (Directory.CreateDirectory(machine.PathOf("log")).FullName, Directory.CreateDirectory(machine.PathOf("archive")).FullName);
        _ = Tool.RunOk("chmod", ["777", log, archive]);
        machine.Settings["KVNODE_LOG_DIR"] = log;
        machine.Settings["KVNODE_BACKUP_TO"] = archive;
        machine.Edits.Add($"ReadWritePaths={log} {archive}");
        FillAndRestartCold(machine.Start());
        _stage.Until("there is a full backup", () => Directory.EnumerateFiles(archive, "*.bin", SearchOption.AllDirectories).Any());
        Assert.NotEmpty(Directory.EnumerateFiles(log, "*", SearchOption.AllDirectories));
    }

    /// <summary>A restart cannot help, so the exit code must be one of RestartPreventExitStatus.</summary>
    [Theory]
    [InlineData("KVNODE_LOG_DIR", "/mnt/kvnode", ExitCodes.CannotCreate)]
    [InlineData("KVNODE_LOG_DIR", "/mnt", ExitCodes.NoPermission)]
    [InlineData("KVNODE_DATA", "/mnt", ExitCodes.NoPermission)]
    public void ADirectoryThatTheUnitDoesNotNameEndsTheNodeWithTheRemedy(string variable, string directory, int exitCode)
    {
        var machine = _stage.AddMachine();
        machine.Settings[variable] = directory;
        machine.Spawn();
        Assert.Equal(exitCode, machine.WaitForExit());
        Assert.Contains(directory, machine.Log, StringComparison.Ordinal);
        Assert.Contains("ReadWritePaths=", machine.Log, StringComparison.Ordinal);
    }

    /// <summary>Docker's default profile refuses the calls for memory policies. Other sandboxes lack those that only steer the page cache.</summary>
    [Theory]
    [InlineData("EPERM")]
    [InlineData("ENOSYS")]
    public void ANodeWorksWithoutItsOptionalCalls(string error)
    {
        var machine = _stage.AddMachine();
        string[] calls = ["get_mempolicy", "set_mempolicy", "mbind", "membarrier", "mincore", "fadvise64", "sync_file_range"];
        machine.Edits.Add($"SystemCallFilter=~{string.Join(' ', calls)}");
        machine.Edits.Add($"SystemCallErrorNumber={error}");
        _stage.Expect(calls);
        FillAndRestartCold(machine.Start());
        Assert.Equal("+OK", machine.Ask("RAFTSNAPSHOT"));
        Assert.Equal("+OK", machine.Ask("RAFT", "COMPACT"));
        _stage.Until("the store is compact", () => machine.Info("persistence", "store_compact_last_status") is "ok" or "err");
        Assert.Equal("", machine.Info("persistence", "store_compact_last_error"));
        Assert.Contains("mincore", _stage.Refusals, StringComparer.Ordinal);
    }

    /// <summary>The filter of Debian's redis-server.service, which ends a process at a call that it does not allow.</summary>
    [Fact]
    public void ANodeWorksUnderAFilterThatKills()
    {
        var machine = _stage.AddMachine();
        machine.Edits.Add("SystemCallFilter=~mincore @privileged @resources");
        machine.Edits.Add("SystemCallErrorNumber=kill");
        _stage.Expect("mincore");
        FillAndRestartCold(machine.Start());
        Assert.Contains("SystemCallFilter=mincore", machine.Log, StringComparison.Ordinal);
    }

    private static void FillAndRestartCold(Machine machine)
    {
        var values = Enumerable.Range(0, Keys).Select(static _ => Convert.ToHexString(System.Security.Cryptography.RandomNumberGenerator.GetBytes(10_000))).ToArray();
        using (var writer = machine.Connect())
        {
            Assert.All(values, (value, i) => Assert.Equal("+OK", writer.Text("SET", $"key:{i}", value)));
        }

        machine.Stop();
        machine.DropPageCache();
        using var reader = machine.Start().Connect();
        Assert.All(values, (value, i) => Assert.Equal(value, reader.Call("GET", $"key:{i}").Text));
    }
}
