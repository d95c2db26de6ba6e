using System.Globalization;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage.Tests;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A command whose own pages are cached, in a store that has cold ones.</summary>
public sealed class CachedCommandTests
{
    private static readonly string[] Lines = File.ReadAllLines(Path.Combine(AppContext.BaseDirectory, "reads.txt"));

    private static readonly string[] Reads = [.. Lines.Where(static line => char.IsAsciiLetter(line[0])).SelectMany(static line => line.Split(" | "))];

    [Fact]
    public void EachReadOfKeysHasACase()
    {
        // These need a loaded script, another eviction policy or Codis.
        string[] leftOut = ["EVALSHA_RO", "FCALL_RO", "OBJECT|FREQ", "SLOTSMGRT-EXEC-WRAPPER_RO"];
        var table = CommandTable.Default;
        var tried = Reads.Select(read => table.TryFindRow(CommandReader.Parse(Encode(read)), out var row) ? row.Name : read);
        var missing = table.All.Where(static row => row is ReadCommand { HasKeys: true }).Select(static row => row.Name).Except(tried.Concat(leftOut), StringComparer.Ordinal);
        Assert.Equal("", string.Join(' ', missing));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void NoReadIsCheckedAheadOrGetsAThreadForTheColdPagesOfOthers(bool readsLocally)
    {
        using var node = NewNode(readsLocally);
        var disk = new ColdDisk(node.Store);
        disk.CacheAllButFirst(node.Store.Status.FileBytes);
        using var client = node.ConnectOnLoop();
        List<string> deferred = [];
        foreach (var read in Reads)
        {
            disk.ShowColdPage();
            var before = client.Session.Deferred;
            Assert.False(client.Ask(Encode(read), Encode(read)).StartsWith('-'), read);
            Assert.Equal((read, 0L), (read, client.Session.ColdGate.Checks));
            if (client.Session.Deferred > before)
            {
                deferred.Add(read.Split(' ')[0]);
            }
        }

        // These have a thread of their own in any store. DBSIZE needs none if it needs no barrier.
        var count = readsLocally ? "" : "DBSIZE ";
        Assert.Equal($"KEYS {count}FEED EVAL_RO TS.QUERYINDEX TS.MGET TS.MRANGE TS.MREVRANGE TS.QUERYLABELS", string.Join(' ', deferred));
    }

    [Fact]
    public void AClientIsCheckedAheadOnlyForSomeCommandsAfterAColdPage()
    {
        using var node = NewNode(readsLocally: true);
        var disk = new ColdDisk(node.Store);
        using var client = node.Connect();
        _ = client.Ask([.. Enumerable.Repeat(Encode("SCAN 0"), 200)]);
        Assert.InRange(client.Session.ColdGate.Checks, 1, 50);
        Assert.Equal((0L, 0), (client.Session.Deferred, disk.Faults));
    }

    private static byte[] Encode(string command) => Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]).Raw;

    private static LoneNode NewNode(bool readsLocally)
    {
        var node = new LoneNode(readsLocally);
        using var client = node.Connect();
        foreach (var write in Lines.Where(static line => line[0] == '+').SelectMany(static line => line[2..].Split(" | ")))
        {
            var numbers = Enumerable.Range(10, write.Contains('#', StringComparison.Ordinal) ? 70 : 1);
            var reply = client.Ask([.. numbers.Select(number => Encode(write.Replace("#", number.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal)))]);
            Assert.False(reply.StartsWith('-'), reply);
        }

        node.Store.Checkpoint();
        return node;
    }
}
