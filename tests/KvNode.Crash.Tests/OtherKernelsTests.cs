using System.Globalization;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>File systems and sandboxes that answer otherwise than Linux with ext4 does.</summary>
public sealed class OtherKernelsTests : IDisposable
{
    private const int Keys = 400;
    private const int ValueBytes = 70_000;

    private readonly TempDirectory _directory = new("kernels");

    private string Data => _directory.Sub("data");

    public void Dispose() => _directory.Dispose();

    /// <summary>Each value has pages of its own. A page that stays cold after its read is asked for ten times.</summary>
    [Theory]
    [InlineData("own", 1, 2 * Keys)]
    [InlineData("refused", 0, 0)]
    [InlineData("full", 0, 0)]
    [InlineData("empty", 0, 0)]
    public void AFirstReadAsksTheDiskAtMostOnce(string cache, int readsMin, int readsMax)
    {
        using (var first = NodeProcess.Start(Data, "--wal-segment-size", "1mb"))
        {
            using var writer = first.Connect();
            Assert.Equal("+OK", writer.Text(["MSET", .. Enumerable.Range(0, Keys).SelectMany(static i => (RespArgument[])[$"k{i}", Value(i)])]));
            Assert.Equal(ExitCodes.Success, first.Terminate());
        }

        var reads = _directory.Sub("reads");
        File.WriteAllText(reads, "");
        using var node = StartOn(("KVMACHINE_CACHE", cache), ("KVMACHINE_READS", reads));
        using var client = node.Connect();
        for (var i = 0; i < Keys; i++)
        {
            Assert.Equal(Value(i), client.Call("GET", $"k{i}").Bytes);
        }

        Assert.InRange(new FileInfo(reads).Length, readsMin, readsMax);
    }

    /// <summary>gVisor tells one sum, here with 4 GiB of the mapped store. The node would evict its clients and collect its heap for nothing.</summary>
    [Fact]
    public void TheMappedStoreIsNoHeapWhereTheKernelTellsOneSum()
    {
        const long ResidentBytes = 4L << 30;
        var proc = Directory.CreateDirectory(_directory.Sub("proc")).FullName;
        File.WriteAllText(Path.Combine(proc, "statm"), $"{1L << 28} {ResidentBytes / Environment.SystemPageSize} 0 0 0 0 0\n");
        File.WriteAllText(Path.Combine(proc, "status"), $"Name:\tkvnode\nVmSize:\t{1L << 30} kB\nVmRSS:\t{ResidentBytes >> 10} kB\n");
        using var node = StartOn(("KVMACHINE_PROC", proc));
        using var client = node.Connect();
        var info = client.Call("INFO", "memory").Text.Split("\r\n").Select(static line => line.Split(':')).ToLookup(static pair => pair[0], StringComparer.Ordinal);
        long Field(string name) => long.Parse(info[name].Single()[1], CultureInfo.InvariantCulture);
        Assert.InRange(Field("used_memory_rss_anonymous"), 1 << 20, 512 << 20);
        Assert.Equal(ResidentBytes, Field("used_memory_rss_anonymous") + Field("used_memory_rss_mapped_files"));
    }

    /// <summary>On a copy-on-write file system the last free block can go between a commit's pages and its meta page.</summary>
    [Fact]
    public void AMetaPageWithoutSpaceIsAFullDisk()
    {
        var faults = new FaultControl(_directory, Path.Combine(Data, "lmdb"));
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = Data, Arguments = ["--write-buffer", "1mb"], Environment = faults.Environment });
        using var client = node.Connect();
        faults.Set("meta=ENOSPC");
        var stored = 0;
        Waiting.Until(
            () =>
            {
                var reply = client.Text("SET", $"k{stored}", Value(stored));
                Assert.True(reply == "+OK" || reply.StartsWith("-MISCONF ", StringComparison.Ordinal), reply);
                stored += reply == "+OK" ? 1 : 0;
                Assert.Equal(Value(0), client.Call("GET", "k0").Bytes);
                return reply != "+OK" && faults.Failures.Length > 2;
            },
            "no write is refused");
        faults.Set("");
        Waiting.Until(() => client.Text("SET", "resumed", "1") == "+OK", "writes do not resume");
        Assert.Equal(ExitCodes.Success, node.Terminate());
        _ = Tool.RunOk(Repository.NodeBinary, ["check", Data]);
        using var again = NodeProcess.Start(Data);
        using var reader = again.Connect();
        Assert.All(Enumerable.Range(0, stored), i => Assert.Equal(Value(i), reader.Call("GET", $"k{i}").Bytes));
    }

    /// <summary>A full copy-on-write file system refuses overwrites too, and LMDB stores into its lock file while it opens.</summary>
    [Theory]
    [InlineData("lmdb/lock.mdb")]
    [InlineData("LOCK")]
    public void ANodeStartsWithoutRoomForItsLockFiles(string file)
    {
        using (var first = NodeProcess.Start(Data))
        {
            using var writer = first.Connect();
            Assert.Equal("+OK", writer.Text("SET", "k", "v"));
            Assert.Equal(ExitCodes.Success, first.Terminate());
        }

        var path = Path.Combine(Data, file);
        var before = File.ReadAllBytes(path);
        var faults = new FaultControl(_directory, path);
        faults.Set("write=ENOSPC");
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = Data, Environment = faults.Environment });
        using var client = node.Connect();
        Assert.Equal("\"v\"", client.Text("GET", "k"));
        Assert.Equal(ExitCodes.Success, node.Terminate());
        Assert.NotEmpty(faults.Failures);
        Assert.Equal(before, File.ReadAllBytes(path));
    }

    private static byte[] Value(int number)
    {
        var value = new byte[ValueBytes];
        new Random(number).NextBytes(value);
        return value;
    }

    private NodeProcess StartOn(params (string Name, string Value)[] machine) => NodeProcess.Start(new NodeOptions
    {
        DataDirectory = Data,
        Environment = machine.Append(("LD_PRELOAD", Shim.Machine)).ToDictionary(StringComparer.Ordinal),
    });
}
