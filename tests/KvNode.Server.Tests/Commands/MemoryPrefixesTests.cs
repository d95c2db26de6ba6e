using System.Globalization;
using KvNode.Commands.Keys;
using KvNode.Protocol.Client;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The rows are compared with a walk of all keys.</summary>
public sealed class MemoryPrefixesTests : IDisposable
{
    private const int Many = 100_000;

    private readonly CommandRunner _runner = new();

    private TestKeyspace Keys => _runner.Store;

    public void Dispose() => _runner.Dispose();

    [Theory]
    [InlineData("MEMORY PREFIXES", "*0\r\n")]
    [InlineData("MEMORY PREFIXES COUNT", "*0\r\n")]
    [InlineData("MEMORY PREFIXES a b", "-ERR syntax error\r\n")]
    [InlineData("MEMORY PREFIXES a COUNT 1 COUNT 2", "-ERR syntax error\r\n")]
    [InlineData("MEMORY PREFIXES COUNT x", "-ERR value is not an integer or out of range\r\n")]
    [InlineData("MEMORY PREFIXES a COUNT 0", "-ERR COUNT must be greater than 0\r\n")]
    public void ArgumentsAreChecked(string line, string reply) => Assert.Equal(reply, _runner.Run(line));

    [Fact]
    public void AStarAtTheEndIsAnErrorUnlessKeysHaveIt()
    {
        Put(3, static i => $"reports:{i}");
        Assert.All((string[])["reports:*", "*", "reports:* COUNT 1"], rest => Assert.Matches("^-ERR .*leave out the '\\*'", _runner.Run($"MEMORY PREFIXES {rest}")));
        Put(2, static i => $"reports:*:{i}");
        Assert.Equal([("reports:*:", 2)], Ask("reports:*").Select(static row => (row.Prefix, row.Keys)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AFewKeysAreCountedExactly(bool isFlushed)
    {
        Keys.PutMany(((string[])["", "plain", "a:", "a:1", "a:b:1", "a:b:2", ":1:django", "{u1}:x", "\xff\xff:\0", "\xff\xff", new string('k', 600) + ":1"]).Select(static key => (key, "v")));
        Keys.PutHash("a:hash");
        Put(9000, static i => $"user:{i}");
        Put(50, static i => $"other:{i}", database: 1);
        FlushIf(isFlushed);

        Assert.Equal([("user:", 9000), ("", 4), ("a:", 5), (":", 1), ("{u1}:", 1), ("\xff\xff:", 1)], Ask().Select(static row => (row.Prefix, row.Keys)));
        Assert.All((string[])["", "a:", "a", "\xff", "none"], prefix => Assert.Equal(Walk(prefix), Ask(prefix)));
        Assert.Equal(Walk("")[..2], Ask(count: 2));
        Assert.Equal("*1\r\n*8\r\n$6\r\nprefix\r\n$3\r\n:1:\r\n$4\r\nkeys\r\n:1\r\n$5\r\nbytes\r\n:42\r\n$5\r\nexact\r\n:1\r\n", _runner.Run("MEMORY PREFIXES :"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ManyKeysAreEstimatedAndHugeCollectionsAmongThemAreFound(bool isFlushed)
    {
        Put(Many, static i => $"bull:mail:{i}");
        Put(Many / 2, static i => $"session:{Hex(i)}", valueBytes: 300);
        Put(Many / 2, static i => Hex(i));
        Put(100, static i => $"flags:{i}");
        PushMegabytes("bull:mail:events", 30);
        PushMegabytes("queue:default", 20);
        FlushIf(isFlushed);

        var rows = ExpectClose();
        Assert.Equal(["bull:", "queue:", "session:", "", "flags:"], rows.Select(static row => row.Prefix), StringComparer.Ordinal);
        Assert.Equal([false, isFlushed, false, false, true], rows.Select(static row => row.IsExact));
        _ = ExpectClose("bull:");
    }

    /// <summary>A draw stands for many keys, but not for many keys of its own prefix.</summary>
    [Fact]
    public void PrefixesOfOneKeyAreNotScaledUp()
    {
        Put(Many, static i => $"{{{Hex(i)}}}:cart");
        Put(Many / 5, static i => $"{{8888}}:{i}");
        Keys.Store.Checkpoint();

        var rows = ExpectClose();
        Assert.Equal(["", "{8888}:"], rows[..2].Select(static row => row.Prefix), StringComparer.Ordinal);
        Assert.All(rows[2..], static row => Assert.Equal((1, true), (row.Keys, row.IsExact)));
    }

    [Fact]
    public void ADrawnHugeKeyIsNotScaledUp()
    {
        // Each branch with a huge key has a few dozen keys, so some draws hit one.
        Put(Many, static i => $"t{i % 2000}:{i}");
        Put(40, static i => $"t{i * 47}:{i * 47}", valueBytes: 100_000);
        Keys.Store.Checkpoint();
        Assert.InRange(Ask()[1].Bytes, 100_000, 110_000);
    }

    [Fact]
    public void KeysCountInTheirNewestLayerUnlessTheyAreDeletedOrExpired()
    {
        Array.ForEach(["pdel:", "del:", "due:", "half:", "grown:"], prefix => Put(Many / 2, i => $"{prefix}{i}"));
        Keys.Store.Checkpoint();
        Put(Many / 2, static i => $"grown:{i * 2}", valueBytes: 200);
        Assert.Equal($":{Many / 2}\r\n", _runner.Run("PDEL pdel:*"));
        Keys.Write(static view =>
        {
            for (var i = 0; i < Many / 2; i++)
            {
                _ = view.Remove(Wire.Bytes($"del:{i}"));
                _ = view.Remove(Wire.Bytes($"half:{i * 2}"));
                _ = view.SetExpiry(Wire.Bytes($"due:{i}"), TestKeyspace.NowMs + 1);
            }
        });
        Keys.PassedMs = 2;
        Keys.Put("pdel:new", "v");

        Assert.Equal(["grown:", "half:", "pdel:"], ExpectClose().Where(static row => row.Keys > 0).Select(static row => row.Prefix), StringComparer.Ordinal);
    }

    [Fact]
    public void LongKeysAndFurtherDatabasesAreEstimated()
    {
        Put(Many / 4, static i => $"long:{Hex(i / 50)}{new string('x', 600)}{i}", database: 40);
        Put(Many / 4, static i => $"\xff\xff\xff:{Hex(i)}", database: 40);
        Put(Many / 4, static i => $"neighbor:{i}", database: 41);
        Keys.Store.Checkpoint();
        Assert.Equal(2, ExpectClose(database: 40).Length);
    }

    [Fact]
    public void TenTimesTheKeysTakeNoMoreSteps()
    {
        Put(Many / 2, static i => $"k:{Hex(i)}");
        Keys.Store.Checkpoint();
        var steps = CountSteps();
        Put(5 * Many, static i => $"k:{Hex(i)}");
        Keys.Store.Checkpoint();
        Assert.InRange(CountSteps(), 1, 2 * steps);
    }

    [Fact]
    public void AShardThatMayHaveCountedAPrefixInItsRestMakesTheSumAnEstimate()
    {
        PrefixSize[] whole = [new("a:", 1, 10, IsExact: true), new("b:", 1, 30, IsExact: true)];
        PrefixSize[] sampled = [new("a:", 2, 25, IsExact: true), new("", 5, 5, IsExact: false)];
        Assert.Equal([new("a:", 3, 35, IsExact: true), new("b:", 1, 30, IsExact: false), sampled[1]], PrefixSize.Merge([whole, sampled], asked: ""));
    }

    [Fact]
    public void OnlyAnAdministratorOfAllKeysMayAskAndNeverWithinAStep()
    {
        using var node = new SharedNode();
        Assert.All((string[])["~*", "~* +@read", "~a:* +memory", "~* db=3 +memory"], rules =>
        {
            node.LogIn(rules);
            Assert.StartsWith("-NOPERM", node.AsApp("MEMORY PREFIXES"), StringComparison.Ordinal);
        });
        node.LogIn("%R~* +memory|prefixes");
        Assert.Equal("[]", node.AsApp("MEMORY PREFIXES"));
        Assert.Contains("not allowed inside a transaction", node.AsAdmin("MULTI ; MEMORY PREFIXES ; DISCARD"), StringComparison.Ordinal);
        Assert.Contains("not allowed from script", node.AsAdmin($"EVAL {SharedNode.Call} MEMORY PREFIXES"), StringComparison.Ordinal);
    }

    private static string Hex(int number) => unchecked((uint)number * 0x9E37_79B1).ToString("x8", CultureInfo.InvariantCulture);

    private void FlushIf(bool isWanted)
    {
        if (isWanted)
        {
            Keys.Store.Checkpoint();
        }
    }

    private void Put(int count, Func<int, string> name, int valueBytes = 1, int database = 0) => Keys.Write(view =>
    {
        view.Database = database;
        var value = new byte[valueBytes];
        for (var i = 0; i < count; i++)
        {
            view.SetString(Wire.Bytes(name(i)), value);
        }
    });

    private void PushMegabytes(string key, int megabytes)
    {
        for (var i = 0; i < megabytes; i++)
        {
            Assert.StartsWith(":", _runner.Run([Wire.Bytes("RPUSH"), Wire.Bytes(key), .. Enumerable.Repeat(new byte[10_000], 100)]), StringComparison.Ordinal);
        }
    }

    private PrefixSize[] Ask(string prefix = "", int count = int.MaxValue) =>
        PrefixSize.Parse(ServerReply.Parse(Wire.Bytes(_runner.Run([.. ((string[])["MEMORY", "PREFIXES", prefix, "COUNT", $"{count}"]).Select(Wire.Bytes)]))));

    private static PrefixSize[] Survey(StoreReadView view, string prefix) =>
        new PrefixSurvey(view, Wire.Bytes(prefix), static () => default).RunAsync().AsTask().GetAwaiter().GetResult();

    private long CountSteps()
    {
        using var view = Keys.Store.OpenView();
        var before = view.Layers.Steps;
        _ = Survey(view, "");
        return view.Layers.Steps - before;
    }

    /// <summary>Each prefix with more than a few keys is within a tenth of its size, and each exact row is right.</summary>
    private PrefixSize[] ExpectClose(string prefix = "", int database = 0)
    {
        using var view = Keys.Store.OpenView();
        view.Database = database;
        var rows = Survey(view, prefix);
        foreach (var real in Walk(prefix, database).Where(static row => row.Keys > 1 || row.Bytes > 1000))
        {
            var row = Assert.Single(rows, row => row.Prefix == real.Prefix);
            var error = row.IsExact ? 0 : 0.1;
            Assert.True(Math.Abs(row.Keys - real.Keys) <= error * real.Keys && Math.Abs(row.Bytes - real.Bytes) <= error * real.Bytes, $"{row} for {real}");
        }

        return rows;
    }

    private PrefixSize[] Walk(string prefix, int database = 0)
    {
        using var view = Keys.Store.OpenView();
        view.Database = database;
        using var keys = view.Scan();
        var rows = new List<PrefixSize>();
        while (keys.MoveNext())
        {
            if (Wire.Text(keys.Key) is var key && key.StartsWith(prefix, StringComparison.Ordinal))
            {
                var colon = key.IndexOf(':', prefix.Length);
                rows.Add(new PrefixSize(colon is < 0 or >= 256 ? prefix : key[..(colon + 1)], Keys: 1, view.EstimateBytes(keys.Key), IsExact: true));
            }
        }

        return PrefixSize.Rank(rows, prefix);
    }
}
