using System.Net;
using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>Real nodes give disk space back without an operator. The stores are just beyond the size that is left alone.</summary>
public sealed class AutoCompactionTests : IDisposable
{
    private const int ValueBytes = 100_000;
    private const int Keys = 800;
    private const long MiB = 1 << 20;

    private readonly TempDirectory _directory = new("autocompact");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AfterFlushAllTheStoreAndTheLogShrinkAndLaterWritesSurviveAKill()
    {
        using var node = new NodeSlot(Start("data"));
        using var client = node.Current.Connect();
        Fill(client, Keys);
        Waiting.Until(() => FileBytes(client) > Keys * ValueBytes, "the quiet store is not flushed", pauseMs: 50);
        Assert.Equal("+OK", client.Text("FLUSHALL"));
        Assert.Equal("+OK", client.Text("SET", "before", "1"));
        AwaitShrinking(client, storeBytesMax: MiB);
        Assert.Contains("and the store is quiet after it has lost most of its data", node.Current.LogWith("Automatic compaction"), StringComparison.Ordinal);
        Waiting.Until(() => BytesIn("data") < 5 * MiB, "the log's files stay", pauseMs: 50);

        Assert.Equal("+OK", client.Text("SET", "after", "2"));
        node.Current.Kill9();
        node.Replace(node.Current.Restart());
        using var second = node.Current.Connect();
        Assert.Equal(("1", "2"), (second.Call("GET", "before").Text, second.Call("GET", "after").Text));
    }

    [Fact]
    public void MembersWaitForEachOtherAndOneWithTheFlagOffKeepsItsFile()
    {
        using var off = Start("off", "--auto-compact", "false");
        using var first = Start("first", "--join", $"127.0.0.1:{off.Port}");
        using var second = Start("second", "--join", $"127.0.0.1:{off.Port}");
        using var atOff = off.Connect();
        using var atFirst = first.Connect();
        using var atSecond = second.Connect();
        RespClient[] clients = [atOff, atFirst, atSecond];
        Fill(atOff, Keys);

        // The files have all the data for less than the second between two looks of a node.
        Array.ForEach(clients, Flush);
        Assert.Equal($":{Keys - (Keys / 10)}", atOff.Text(["DEL", .. Enumerable.Range(0, Keys).Where(static i => i % 10 != 0).Select(static i => (RespArgument)$"key:{i}")]));
        Array.ForEach(clients, Flush);

        // A member that compacts both before and after a look at the other one has compacted during that look.
        Waiting.Until(
            () =>
            {
                Assert.False(IsCompacting(atFirst) && IsCompacting(atSecond) && IsCompacting(atFirst), "two members compact at once");
                return FileBytes(atFirst) < 20 * MiB && FileBytes(atSecond) < 20 * MiB;
            },
            "the members do not compact",
            seconds: 180);
        AwaitShrinking(atFirst, storeBytesMax: 20 * MiB);
        AwaitShrinking(atSecond, storeBytesMax: 20 * MiB);
        Assert.Equal("none", CompactionTests.Info(atOff, "store_compact_last_status"));
        Assert.Equal("+OK", atFirst.Text("SET", "after", "compaction"));
        Assert.All(clients, static client => Assert.Equal($":{(Keys / 10) + 1}", client.Text("DBSIZE")));
    }

    [Fact]
    public void TheSpaceThatASlowBackupHasPinnedComesBack()
    {
        const int FewKeys = 120;
        using var node = Start("data");
        using var client = node.Connect();
        Fill(client, FewKeys);
        using (var backup = new Socket(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 4096 })
        {
            backup.Connect(IPAddress.Loopback, node.Port);
            _ = backup.Send("RAFTBACKUP\r\n"u8);
            _ = backup.Receive(new byte[1]);
            for (var round = 0; FileBytes(client) < 10 * FewKeys * ValueBytes; round++)
            {
                Assert.True(round < 20, "the backup pins no pages");
                Fill(client, FewKeys);
                Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
            }
        }

        AwaitShrinking(client, storeBytesMax: 2 * FewKeys * ValueBytes);
    }

    private static void Fill(RespClient client, int keys)
    {
        var value = new byte[ValueBytes];
        new Random(keys).NextBytes(value);
        for (var i = 0; i < keys; i++)
        {
            Assert.Equal("+OK", client.Text("SET", $"key:{i}", value));
        }
    }

    /// <summary>The read lets a follower catch up first.</summary>
    private static void Flush(RespClient client)
    {
        Assert.Equal(":1", client.Text("EXISTS", "key:0"));
        Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
    }

    private static void AwaitShrinking(RespClient client, long storeBytesMax)
    {
        Waiting.Until(() => FileBytes(client) < storeBytesMax, "the store does not shrink", seconds: 180, pauseMs: 50);
        Waiting.Until(() => long.Parse(CompactionTests.Info(client, "aof_current_size")) < 4 * MiB, "the log does not shrink", seconds: 180, pauseMs: 50);
    }

    private static long FileBytes(RespClient client) => long.Parse(CompactionTests.Info(client, "store_file_bytes"));

    private static bool IsCompacting(RespClient client) => CompactionTests.Info(client, "store_compact_in_progress") == "1";

    // A file may be deleted between the listing and the look at its length.
    private long BytesIn(string name) =>
        Directory.GetFiles(_directory.Sub(name), "*", SearchOption.AllDirectories).Sum(static path => new FileInfo(path) is { Exists: true } file ? file.Length : 0);

    private NodeProcess Start(string name, params string[] arguments) =>
        NodeProcess.Start(_directory.Sub(name), ["--wal-segment-size", "16mb", .. arguments]);
}
