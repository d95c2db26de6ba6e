using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A node that is told of a limit keeps within it, though nothing would stop it.</summary>
public sealed class BoundedMemoryTests
{
    private const int MiB = 1 << 20;

    [Fact]
    public async Task PipelinesOfLongValuesStayWithinTheLimit()
    {
        using var directory = new TempDirectory("memory");
        using var node = NodeProcess.Start(new NodeOptions
        {
            DataDirectory = directory.Sub("data"),
            Arguments = ["--durability", "low"],
            Environment = new Dictionary<string, string>(StringComparer.Ordinal) { ["KVNODE_MEMORY"] = "384mb" },
        });
        var load = Task.Run(() =>
        {
            Write(node, clients: 30, values: 12, bytes: 300_000);
            Write(node, clients: 8, values: 3, bytes: 5 * MiB);
            Write(node, clients: 1, values: 8, bytes: 20 * MiB);
        });
        var peak = 0L;
        while (await Task.WhenAny(load, Task.Delay(5)) != load)
        {
            peak = Math.Max(peak, node.Process.PrivateMemoryBytes);
        }

        await load;
        Assert.InRange(peak / MiB, 20, 384);
        using var client = node.Connect();
        var info = client.Text("INFO", "memory");
        foreach (var field in (string[])[$"memory_limit:{384 * MiB}", "memory_limit_source:flag", $"memory_bound:{320 * MiB}"])
        {
            Assert.Contains(field, info, StringComparison.Ordinal);
        }

        Assert.Contains("The memory limit is 384 MiB (flag). With a write buffer of 32 MiB the node takes up to 320 MiB", node.LogWith("memory limit"), StringComparison.Ordinal);
    }

    /// <summary>Far below its limit, a node has no other reason to give its garbage back.</summary>
    [Fact]
    public void APurgeGivesGarbageBack()
    {
        using var directory = new TempDirectory("purge");
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = directory.Sub("data"), Arguments = ["--memory", "16gb"] });
        using var client = node.Connect();
        Assert.Equal(":1", client.Text("EVAL_RO", "local kept = {} for i = 1, 20 do kept[i] = string.rep('x', 1000000) .. i end return 1", 0));
        var before = node.Process.PrivateMemoryBytes;
        Assert.Equal("+OK", client.Text("MEMORY", "PURGE"));
        Assert.True(SpinWait.SpinUntil(() => client.Text("MEMORY", "MALLOC-STATS").Contains("purges: 1", StringComparison.Ordinal), TimeSpan.FromMinutes(2)));
        Console.WriteLine($"{before / MiB} MiB before the purge, {node.Process.PrivateMemoryBytes / MiB} after it");
        Assert.InRange(node.Process.PrivateMemoryBytes, 1, before - (10 * MiB));
    }

    private static void Write(NodeProcess node, int clients, int values, int bytes)
    {
        var value = new byte[bytes];
        Task.WaitAll(Enumerable.Range(0, clients).Select(_ => Task.Factory.StartNew(Pipeline, default, TaskCreationOptions.LongRunning, TaskScheduler.Default)));

        void Pipeline()
        {
            using var client = node.Connect(TimeSpan.FromMinutes(3));
            for (var i = 0; i < values; i++)
            {
                client.Send("SET", "key", value);
                client.Flush();
            }

            for (var i = 0; i < values; i++)
            {
                Assert.Equal("+OK", client.Read().ToString());
            }
        }
    }
}
