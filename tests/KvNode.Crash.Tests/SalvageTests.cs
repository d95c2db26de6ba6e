using System.Security.Cryptography;
using System.Text;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary><c>kvnode salvage</c>, and the restore of its backup.</summary>
public sealed class SalvageTests : IDisposable
{
    private readonly RottenData _data = new();

    private string Backup => _data.Sub("backup");

    public void Dispose() => _data.Dispose();

    [Fact]
    public void ASoundNodeLosesNothing()
    {
        _data.Fill("ACL SETUSER ann on >secret +get ~*", "FT.CREATE index PREFIX 1 k:items SCHEMA f010 TAG", "SELECT 20", "SET further 1", "SELECT 0");
        WriteAndKill("INCR a");
        Assert.EndsWith("nothing is lost", Salvage(ExitCodes.Success)[0], StringComparison.Ordinal);

        using var node = Restore();
        using var client = node.Connect();
        Assert.Equal("\"2\"", client.Ask("GET a"));
        Assert.Equal(":13", client.Ask("DBSIZE"));
        Assert.Contains("k:items", client.Ask("FT.SEARCH index @f010:{v} NOCONTENT"), StringComparison.Ordinal);
        Assert.Equal("+OK", client.Ask("SELECT 20"));
        Assert.Equal("+OK", client.Ask("AUTH ann secret"));
        Assert.Equal("\"1\"", client.Ask("GET further"));
    }

    [Fact]
    public void DamagedKeysAndTheWritesThatNeedThemAreListed()
    {
        _data.Fill();
        WriteAndKill("INCR a", "SET k:head new", "DEL k:list", "APPEND k:string x", "EVAL redis.call('SET',KEYS[1],redis.call('HLEN','k:items')) 1 z", "SET new 1");
        _data.Rot();
        var lost = Salvage(ExitCodes.BadData).Where(static line => line.StartsWith("lost: ", StringComparison.Ordinal));
        Assert.Collection(
            lost,
            static line => Assert.Equal("lost: key \"k:string\" in database 0", line),
            static line => Assert.Equal("lost: key \"k:items\" in database 0, because some of its items are damaged", line),
            static line => Assert.StartsWith("lost: key \"k:long\"", line, StringComparison.Ordinal),
            static line => Assert.Matches("^lost: append of entry .*: \"k:string\"$", line),
            static line => Assert.Matches("^lost: eval of entry .*\"k:items\".*: \"z\"$", line));

        using var node = Restore();
        using var client = node.Connect();
        Assert.Equal(":0", client.Ask("EXISTS k:string k:items k:long k:list"));
        Assert.Equal(client.Ask("EVAL return({'2','new','1','1'}) 0"), client.Ask("MGET a k:head z new"));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void TheLogMakesUpForALostMetaPage(int page)
    {
        _data.Fill();
        using (var file = File.OpenWrite(_data.DataFile))
        {
            file.Position = page * Environment.SystemPageSize;
            file.Write(new byte[Environment.SystemPageSize]);
        }

        Assert.StartsWith("saved 13 keys", Salvage(ExitCodes.Success)[0], StringComparison.Ordinal);
    }

    [Fact]
    public void ACutFileWithoutALogIsALoss()
    {
        _data.Fill();
        using (var file = File.OpenWrite(_data.DataFile))
        {
            file.SetLength(file.Length / 2);
        }

        Directory.Delete(Path.Combine(_data.Data, "wal"), recursive: true);
        Assert.Contains(Salvage(ExitCodes.BadData), static line => line.StartsWith("lost: all writes after entry", StringComparison.Ordinal));
    }

    [Fact]
    public void TheReplayEndsBeforeAnEntryThatNeedsLostSettings()
    {
        _data.Fill("CONFIG SET work-budget 7654");
        WriteAndKill("INCR a");
        _data.Rot("7654");
        var lines = Salvage(ExitCodes.BadData);
        Assert.StartsWith("lost: system record", lines[0], StringComparison.Ordinal);
        Assert.StartsWith("lost: all writes after entry", lines[1], StringComparison.Ordinal);
        Assert.StartsWith("saved 13 keys", lines[2], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ALostPasswordIsReplacedAndPrinted(bool isInStore)
    {
        var hash = Convert.ToHexStringLower(SHA256.HashData("secret"u8));
        const string Command = "ACL SETUSER default >secret";
        _data.Fill(isInStore ? [Command] : []);
        if (isInStore)
        {
            _data.Rot(hash);
        }
        else
        {
            WriteAndKill(Command, "SET after 1");
            RotInLog(hash);
        }

        var password = Salvage(ExitCodes.BadData).Single(static line => line.StartsWith("the password of the user default", StringComparison.Ordinal)).Split(' ')[^1];
        using var node = Restore();
        using var client = node.Connect();
        Assert.StartsWith("-NOAUTH", client.Ask("GET a"), StringComparison.Ordinal);
        Assert.Equal(("+OK", "\"1\""), (client.Ask($"AUTH {password}"), client.Ask("GET a")));
        Assert.Equal("+OK", client.Ask("CONFIG SET requirepass secret"));
    }

    [Fact]
    public void SalvageEndsAtTheDamageOfALogAndTheListGoesOn()
    {
        _data.Fill();
        WriteAndKill("SET before 1", "SET damaged value-in-the-log", "SET after 1");
        RotInLog("value-in-the-log");
        var lines = Salvage(ExitCodes.BadData);
        Assert.Matches("^lost: all writes after entry [0-9]+: the log is damaged", lines[0]);
        Assert.StartsWith("saved 14 keys", lines[1], StringComparison.Ordinal);
        Assert.Matches("(?s)before.*after", ListDamagedLog());
    }

    [Fact]
    public void DamageInEntriesThatTheStoreHasLosesNothing()
    {
        string[] flags = ["--wal-segment-size", "1mb"];
        Dictionary<string, byte[]> segments;
        using (var node = _data.Start(flags))
        {
            using var client = node.Connect();
            Assert.Equal("+OK", client.Ask("SET damaged value-in-the-log"));
            Assert.All(Enumerable.Range(0, 4), i => Assert.Equal("+OK", client.Ask($"SET filler {new string('x', 600_000)}{i}")));
            segments = FileLoss.UsedSegments(Path.Combine(_data.Data, "wal")).ToDictionary(static path => path, File.ReadAllBytes, StringComparer.Ordinal);
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        WriteAndKill("SET after 1");

        // A leader keeps such segments for a member that lags.
        foreach (var (path, bytes) in segments.Where(static segment => !File.Exists(segment.Key)))
        {
            File.WriteAllBytes(path, bytes);
        }

        RotInLog("value-in-the-log");
        Assert.Matches("^saved 3 keys .*nothing is lost$", Salvage(ExitCodes.Success)[0]);
        Assert.Contains("after", ListDamagedLog(), StringComparison.Ordinal);
    }

    [Fact]
    public void ARunningNodeAndAUsedTargetAreRefused()
    {
        using (_data.Start())
        {
            Assert.Contains("in use", Tool.Run(Repository.NodeBinary, ["salvage", _data.Data, Backup]).Errors, StringComparison.Ordinal);
        }

        Assert.Contains("is not empty", Tool.Run(Repository.NodeBinary, ["salvage", _data.Data, _data.Data]).Errors, StringComparison.Ordinal);
    }

    /// <summary>Leaves these writes in the log only.</summary>
    private void WriteAndKill(params string[] commands)
    {
        using var node = _data.Start();
        using var client = node.Connect();
        Assert.All(commands, command => Assert.DoesNotMatch("^-", client.Ask(command)));
        node.Kill9();
    }

    private void RotInLog(string text)
    {
        var needle = Encoding.ASCII.GetBytes(text);
        var segment = FileLoss.UsedSegments(Path.Combine(_data.Data, "wal")).Single(file => File.ReadAllBytes(file).AsSpan().IndexOf(needle) >= 0);
        var bytes = File.ReadAllBytes(segment);
        bytes[bytes.AsSpan().IndexOf(needle)] ^= 1;
        File.WriteAllBytes(segment, bytes);
    }

    private string ListDamagedLog()
    {
        var result = Tool.Run(Repository.NodeBinary, ["log", _data.Data]);
        Assert.Equal(ExitCodes.BadData, result.ExitCode);
        Assert.Contains("the list is not whole, because the log is damaged", result.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("damaged", result.Text, StringComparison.Ordinal);
        return result.Text;
    }

    private string[] Salvage(int exitCode)
    {
        var before = HashFiles();
        var result = Tool.Run(Repository.NodeBinary, ["salvage", _data.Data, Backup]);
        Assert.True(exitCode == result.ExitCode, $"exit code {result.ExitCode}: {result.Text}{result.Errors}");
        Assert.Equal(before, HashFiles());
        return result.Text.Split('\n');
    }

    private string[] HashFiles() =>
    [
        .. Directory.GetFiles(_data.Data, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
            .Select(static path => $"{path} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))}"),
    ];

    private NodeProcess Restore()
    {
        Assert.Equal(["meta.json", "state.bin"], Directory.GetFileSystemEntries(Backup).Select(Path.GetFileName).Order(StringComparer.Ordinal), StringComparer.Ordinal);
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", Backup, "--data", _data.Sub("restored")]);

        // A node with a password does not answer the usual probe.
        var node = NodeProcess.Spawn(new NodeOptions { DataDirectory = _data.Sub("restored"), Arguments = ["--databases", "32"] }, Ports.Free());
        _ = node.LogWith("Listening on");
        return node;
    }
}
