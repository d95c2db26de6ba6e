using System.Globalization;
using KvNode.Commands;
using KvNode.Commands.Table.Replies;
using KvNode.Server.Sessions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>SCAN and HSCAN: walks that end, and see every key and field that was there all the time.</summary>
public sealed class CommandCursorTests
{
    [Theory]
    [InlineData("", 1000)]
    [InlineData("COUNT 7", 1000)]
    [InlineData("COUNT 100000", 1000)]
    [InlineData("MATCH key:1*", 111)]
    [InlineData("MATCH *9 COUNT 50", 100)]
    [InlineData("TYPE hash", 0)]
    public void AWalkSeesEachKeyOnce(string options, int expected)
    {
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 1000).Select(static i => ($"key:{i}", "v")));
        var keys = Walk(runner, "SCAN", options);
        Assert.Equal(expected, keys.Count);
        Assert.Equal(expected, keys.Distinct().Count());
    }

    [Fact]
    public void AWalkOverALargeHashSeesEachFieldAndItsValue()
    {
        using var runner = new CommandRunner();
        var pairs = Enumerable.Range(0, 2000).SelectMany(static i => (string[])[$"f{i}", $"v{i}"]).ToList();
        _ = runner.Run([Wire.Bytes("HSET"), Wire.Bytes("h"), .. pairs.Select(Wire.Bytes)]);
        Assert.Equal(pairs.Order(), Walk(runner, "HSCAN h", "").Order());
        Assert.Equal(2 * 111, Walk(runner, "HSCAN h", "MATCH f19*").Count);
    }

    [Fact]
    public void APatternWithALiteralBeginningReadsOnlyThatRange()
    {
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 1000).Select(static i => ($"key:{i}", "v")));
        Assert.Equal("*2\r\n$1\r\n0\r\n*1\r\n$7\r\nkey:999\r\n", runner.Run("SCAN 0 MATCH key:999*"));
    }

    [Fact]
    public void KeysThatComeAndGoMeanwhileHideNoOther()
    {
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 500).Select(static i => ($"stays{i}", "v")));
        var seen = Walk(runner, "SCAN", "COUNT 3", last =>
        {
            _ = runner.Run($"SET {last}x 1");
            _ = runner.Run($"DEL {last}x {last[..^1]}y");
            _ = runner.Run($"SET {last[..^1]}y 1");
        });
        Assert.Equal(500, seen.Where(static key => key.StartsWith("stays", StringComparison.Ordinal) && char.IsDigit(key[^1])).Distinct().Count());
    }

    [Fact]
    public void DeletedKeysTakeAWalksTimeToo()
    {
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 10_000).Select(static i => ($"{i}", "v")));
        runner.Store.Write(static view =>
        {
            for (var i = 0; i < 10_000; i++)
            {
                _ = view.Remove(Wire.Bytes($"{i}"));
            }
        });
        runner.Store.Put("z", "1");
        var calls = 0;
        var cursor = "0";
        do
        {
            (cursor, var keys) = Call(runner, $"SCAN {cursor}");
            Assert.True(keys.Length == 0 || cursor == "0");
            calls++;
        }
        while (cursor != "0");

        Assert.InRange(calls, 4, 50);
    }

    /// <summary>A client may lose a reply and ask again.</summary>
    [Fact]
    public void ACursorCanBeUsedTwice()
    {
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 100).Select(static i => ($"{i:00}", "v")));
        var (first, _) = Call(runner, "SCAN 0");
        var (second, keys) = Call(runner, $"SCAN {first}");
        Assert.Equal(keys, Call(runner, $"SCAN {first}").Keys);
        Assert.Equal("20", Call(runner, $"SCAN {second}").Keys[0]);
    }

    [Fact]
    public void EachEarlierCursorGivesItsPageAgain()
    {
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 1000).Select(static i => ($"{i:000}", "v")));
        var pages = new List<(string Cursor, string[] Keys)> { Call(runner, "SCAN 0") };
        while (pages[^1].Cursor != "0")
        {
            pages.Add(Call(runner, $"SCAN {pages[^1].Cursor}"));
        }

        Assert.Equal(100, pages.Count);
        Assert.All(pages.Zip(pages.Skip(1)), pair => Assert.Equal(pair.Second.Keys, Call(runner, $"SCAN {pair.First.Cursor}").Keys));
    }

    [Fact]
    public void ALongWalkPushesOutOnlyEarlierCursors()
    {
        var cursors = new ScanCursors();
        var (idle, first) = (cursors.Remember(0, []), cursors.Remember(0, []));
        _ = Enumerable.Range(0, CommandLimits.ScanCursorsMax).Aggregate(first, (cursor, _) => cursors.Remember(cursor, [], new ScanProgress(1, 0)));
        Assert.Equal((true, false), (cursors.TryFind(idle, out _), cursors.TryFind(first, out _)));
    }

    /// <summary>The ids are not the last names, and each call goes to another node.</summary>
    [Theory]
    [InlineData("SCAN", "MSET", "# v")]
    [InlineData("HSCAN k", "HSET k", "# v")]
    [InlineData("SSCAN k", "SADD k", "#")]
    [InlineData("ZSCAN k", "ZADD k", "1 #")]
    [InlineData("EVAL return(redis.call('SCAN',ARGV[1])) 0", "MSET", "# v")]
    public void AWalkEndsThoughIdsRiseFasterThanItGoes(string scan, string add, string item)
    {
        using var runner = new CommandRunner();
        Add(0, 1000);
        Add(999_999, 1);
        var (seen, cursor) = (new HashSet<string>(StringComparer.Ordinal), 0UL);
        for (var calls = 0; calls == 0 || cursor != 0; calls++)
        {
            Assert.InRange(calls, 0, 300);
            var (next, names) = Call(runner, $"{scan} {cursor}");
            seen.UnionWith(names);
            cursor = ulong.Parse(next, CultureInfo.InvariantCulture);
            var answer = runner.Cursors.Answer(BitConverter.GetBytes(cursor));
            runner.Cursors = new ScanCursors();
            _ = runner.Cursors.TryAdopt(cursor, answer);
            Add(1000 + (12 * calls), 12);
        }

        Assert.Empty(Enumerable.Range(0, 1000).Append(999_999).Select(static id => $"id{id:D6}").Except(seen));

        void Add(int first, int count) => runner.Run($"{add} {string.Join(' ', Enumerable.Range(first, count).Select(id => item.Replace("#", $"id{id:D6}", StringComparison.Ordinal)))}");
    }

    [Theory]
    [InlineData("HSET", "# #", 512, 64, true)]
    [InlineData("HSET", "# #", 513, 4, false)]
    [InlineData("HSET", "# #", 72, 65, false)]
    [InlineData("SADD", "1#", 512, 4, true)]
    [InlineData("SADD", "#", 128, 64, true)]
    [InlineData("SADD", "#", 129, 4, false)]
    [InlineData("ZADD", "1 #", 128, 64, true)]
    [InlineData("ZADD", "1 #", 129, 4, false)]
    [InlineData("ZADD", "1 #", 72, 65, false)]
    public void OnlyACompactValueComesAtOnce(string add, string item, int count, int length, bool isWhole)
    {
        using var runner = new CommandRunner();
        _ = runner.Run($"{add} k {string.Join(' ', Enumerable.Range(0, count).Select(i => item.Replace("#", $"{i}".PadLeft(length, '0'), StringComparison.Ordinal)))}");
        Assert.Equal((isWhole ? count : 20) * item.Split(' ').Length, Call(runner, $"{add[0]}SCAN k 0 COUNT 20").Keys.Length);
    }

    [Fact]
    public void AScriptDrawsEachKeyFromLevel4On()
    {
        const string Script = "local seen, n = {}, 0 for i = 1, 20000 do local k = redis.call('RANDOMKEY') "
            + "if not seen[k] then seen[k], n = true, n + 1 end if n == 123 then break end end return n";
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 40).SelectMany(static i => new[] { ($"user:{i}", "v"), ($"use{i}", "v"), ($"\u00ff\u00ff{i}", "v") }));
        runner.Store.PutMany([("", "v"), ("user", "v"), ("\u00ff", "v")]);
        Assert.Equal(":123\r\n", runner.Run(Wire.Bytes("EVAL"), Wire.Bytes(Script), Wire.Bytes("0")));
        runner.Level = ClusterLevel.Third;
        Assert.Contains("not allowed from script", runner.Run("EVAL redis.call('RANDOMKEY') 0"), StringComparison.Ordinal);
    }

    [Fact]
    public void ANodeAsksNobodyForACursorThatNoOtherMemberMayOwn()
    {
        using var node = new LoneNode();
        Assert.True(node.Services.Executor.Cursors.IsUnknown("12345"u8, out _));
        Assert.False(CursorFetch.IsNeeded(node.Services, "12345"u8));
    }

    [Fact]
    public void AWalkWhoseCursorIsLostBeginsAnewAndNotForEver()
    {
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 100).Select(static i => ($"{i:00}", "v")));
        var (cursor, _) = Call(runner, "SCAN 0");
        for (var lost = 0; lost < 7; lost++)
        {
            runner.Cursors = new ScanCursors { Node = (ulong)lost };
            Assert.InRange(ulong.Parse(cursor, CultureInfo.InvariantCulture), 1UL, (1UL << 53) - 1);
            (cursor, var keys) = Call(runner, $"SCAN {cursor}");
            Assert.Equal("00", keys[0]);
            (cursor, keys) = Call(runner, $"SCAN {cursor}");
            Assert.Equal("10", keys[0]);
        }

        runner.Cursors = new ScanCursors();
        Assert.Equal("-ERR the cursor was lost too often, begin again with 0\r\n", runner.Run($"SCAN {cursor}"));
    }

    /// <summary>Applications delete keys by pattern in this way. Nodes may have cursors of their own, so a script's are replicated.</summary>
    [Fact]
    public void ACursorThatAScriptReturnsGoesOnInTheNextScriptAndWithoutOne()
    {
        const string Script = "return redis.call('SCAN', ARGV[1], 'COUNT', 10)";
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 100).Select(static i => ($"{i:00}", "v")));
        var seen = new List<string>();
        var cursor = "0";
        for (var call = 0; call == 0 || cursor != "0"; call++)
        {
            // The last five calls are plain ones, at another node.
            runner.Cursors = call < 5 ? new ScanCursors { Node = (ulong)call } : runner.Cursors;
            (cursor, var keys) = Answered(
                call < 5 ? runner.Run([.. new[] { "EVAL", Script, "0", cursor }.Select(Wire.Bytes)]) : runner.Run($"SCAN {cursor} COUNT 10"));
            seen.AddRange(keys);
        }

        Assert.Equal(Enumerable.Range(0, 100).Select(static i => $"{i:00}"), seen);
    }

    [Fact]
    public void CursorsTakeBoundedMemory()
    {
        var cursors = new ScanCursors();
        var first = cursors.Remember(0, new byte[CommandLimits.KeyBytesMax]);
        Assert.True(cursors.TryFind(first, out _));
        for (var i = 0; i < CommandLimits.ScanCursorBytesMax / CommandLimits.KeyBytesMax; i++)
        {
            Assert.True(cursors.TryFind(cursors.Remember(0, new byte[CommandLimits.KeyBytesMax]), out _));
        }

        Assert.False(cursors.TryFind(first, out _));
        var walk = cursors.Remember(0, []);
        for (var i = 0; i < CommandLimits.ScanCursorsMax - 2; i++)
        {
            _ = cursors.Remember(0, []);
        }

        Assert.True(cursors.TryFind(walk, out _));
        _ = cursors.Remember(0, []);
        _ = cursors.Remember(0, []);
        Assert.False(cursors.TryFind(walk, out _));
    }

    [Fact]
    public void RandomKeyFindsEachKey()
    {
        using var runner = new CommandRunner();
        Assert.Equal("$-1\r\n", runner.Run("RANDOMKEY"));
        runner.Store.PutMany(Enumerable.Range(0, 30).Select(static i => ($"user:{i}", "v")));
        runner.Store.PutMany([("", "v"), ("user", "v"), ("user:", "v"), ("\u00ff\u00ff", "v"), ("\u00ff", "v"), ("a", "v")]);
        var left = runner.Store.Keys.Select(key => Wire.Text(key)).ToHashSet(StringComparer.Ordinal);
        for (var i = 0; left.Count > 0; i++)
        {
            Assert.True(i < 100_000, string.Join(' ', left));
            var reply = runner.Run("RANDOMKEY");
            _ = left.Remove(reply[(reply.IndexOf('\n', StringComparison.Ordinal) + 1)..^2]);
        }
    }

    [Fact]
    public void RandomKeyFindsAKeyAmongDeletedOnes()
    {
        using var runner = new CommandRunner();
        runner.Store.PutMany(Enumerable.Range(0, 1000).Select(static i => ($"{i}", "v")));
        _ = runner.Run([Wire.Bytes("DEL"), .. Enumerable.Range(0, 1000).Where(static i => i != 500).Select(static i => Wire.Bytes($"{i}"))]);
        Assert.Equal("$3\r\n500\r\n", runner.Run("RANDOMKEY"));
    }

    private static List<string> Walk(CommandRunner runner, string command, string options, Action<string>? meanwhile = null)
    {
        var found = new List<string>();
        var cursor = "0";
        do
        {
            (cursor, var elements) = Call(runner, $"{command} {cursor} {options}");
            found.AddRange(elements);
            if (elements.Length > 0)
            {
                meanwhile?.Invoke(elements[^1]);
            }
        }
        while (cursor != "0");

        return found;
    }

    private static (string Cursor, string[] Keys) Call(CommandRunner runner, string line) => Answered(runner.Run(line));

    private static (string Cursor, string[] Keys) Answered(string text)
    {
        var reply = Wire.ToJson(text);
        return (reply[0]!.ToString(), [.. reply[1]!.AsArray().Select(static key => key!.ToString())]);
    }
}
