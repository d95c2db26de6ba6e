using System.Diagnostics;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Pipelines the steps of a <see cref="KeyChain"/>, with reads in between. INCR makes a key, so a second execution shows in its value.</summary>
internal sealed class ChainWriter(FrontLoad load, KeyChain chain) : IFrontClient
{
    private const int StepsMax = 10;

    public void RunRound(RespClient connection, Random random)
    {
        // A reader's next command then begins together with the pipeline.
        var attempts = chain.Attempts;
        SpinWait.SpinUntil(() => chain.Attempts != attempts || load.IsStopping);
        var takes = new List<Action>();
        for (var left = random.Next(1, StepsMax + 1); left > 0; left--)
        {
            var step = chain.NextStep();
            takes.Add(SendStep(connection, step, isTransaction: random.Next(4) == 0));
            if (random.Next(4) == 0)
            {
                takes.Add(SendRead(connection, step));
            }
        }

        connection.Flush();
        takes.ForEach(static take => take());
    }

    public void Check(RespClient connection)
    {
        var called = Stopwatch.GetTimestamp();
        var all = load.ReadAtEnd(connection, "KEYS", chain.Pattern);
        chain.Add(new ChainRead("the last KEYS", called, Stopwatch.GetTimestamp(), static _ => true, [.. all.Texts().Select(chain.NumberOf)]));
        var violation = chain.FindViolation();
        Assert.True(violation is null, violation);
    }

    public override string ToString() => $"the writer of {chain}";

    private Action SendStep(RespClient connection, KeyChain.Step step, bool isTransaction)
    {
        if (isTransaction)
        {
            connection.Send("MULTI");
        }

        connection.Send(step.Deletes ? "DEL" : "INCR", chain.NameOf(step.Key));
        if (isTransaction)
        {
            connection.Send("EXEC");
        }

        return () =>
        {
            if (isTransaction)
            {
                load.RequireQueued(connection, commands: 1);
            }

            var reply = connection.Read();
            step.Returned = Stopwatch.GetTimestamp();
            step.HasRun = load.HasRun(reply);
            step.HasFound = step.HasRun == true && (isTransaction ? reply[0] : reply).Integer == 1;
            Assert.True(step.HasRun != true || step.Deletes || step.HasFound, $"{step} has run twice: {reply}");
        };
    }

    private Action SendRead(RespClient connection, KeyChain.Step step)
    {
        connection.Send("GET", chain.NameOf(step.Key));
        return () =>
        {
            var reply = connection.Read();
            if (load.HasRun(reply, isWrite: false) == true)
            {
                var read = new ChainRead($"GET after {step}", step.Called, Stopwatch.GetTimestamp(), key => key == step.Key, ChainReader.Present([step.Key], [reply]));
                chain.Add(read, cut: step.Index + 1);
            }
        };
    }
}

/// <summary>Reads the newest keys of a <see cref="KeyChain"/> in each way that crosses shards.</summary>
internal sealed class ChainReader(FrontLoad load, KeyChain chain) : IFrontClient
{
    private const int Reach = 12;

    public static HashSet<int> Present(int[] keys, RespValue[] values)
    {
        Assert.Equal(keys.Length, values.Length);
        Assert.All(values, static value => Assert.True(value.IsNull || value.Text == "1", $"a key has the value {value}, so its INCR has run twice"));
        return [.. keys.Where((_, i) => !values[i].IsNull)];
    }

    /// <summary>Asks for a page, and records it.</summary>
    /// <param name="pivot">-1: none.</param>
    /// <returns>Null: an error has come.</returns>
    public static int[]? ReadPage(FrontLoad load, KeyChain chain, RespClient connection, int pivot, int? limit, bool isDescending, bool withValues)
    {
        List<string> words = ["KEYS", chain.Pattern];
        words.AddRange(pivot < 0 ? [] : ["PIVOT", chain.NameOf(pivot)]);
        words.AddRange(limit is null ? [] : ["LIMIT", $"{limit}"]);
        words.AddRange(isDescending ? ["DESC"] : []);
        words.AddRange(withValues ? ["WITHVALUES"] : []);
        var called = Stopwatch.GetTimestamp();
        var reply = connection.Call([.. words.Select(static word => (RespArgument)word)]);
        if (load.HasRun(reply, isWrite: false) == false)
        {
            return null;
        }

        var entries = reply.Items!.Chunk(withValues ? 2 : 1).ToArray();
        int[] keys = [.. entries.Select(entry => chain.NumberOf(entry[0].Text))];
        var sign = isDescending ? -1 : 1;
        Assert.Equal(keys.Distinct().Where(IsAfterPivot).OrderBy(key => sign * key).Take(limit ?? int.MaxValue), keys);
        var present = withValues ? Present(keys, [.. entries.Select(static entry => entry[1])]) : [.. keys];
        chain.Add(new ChainRead(string.Join(' ', words), called, Stopwatch.GetTimestamp(), IsCovered, present));
        return keys;

        // A short page says that no later key exists.
        bool IsCovered(int key) => IsAfterPivot(key) && (keys.Length != limit || sign * key <= sign * keys[^1]);

        bool IsAfterPivot(int key) => pivot < 0 || sign * key > sign * pivot;
    }

    public void RunRound(RespClient connection, Random random)
    {
        chain.NoteAttempt();
        int[] keys = [.. Enumerable.Range(Math.Max(0, chain.Count - Reach), 2 * Reach)];
        random.Shuffle(keys);
        switch (random.Next(6))
        {
            case 0 or 1:
                ReadTogether(connection, keys, isTransaction: random.Next(2) == 0);
                break;
            case 2:
                ReadInPipeline(connection, keys);
                break;
            default:
                var limit = random.Next(2) == 0 ? random.Next(1, Reach) : (int?)null;
                _ = ReadPage(load, chain, connection, random.Next(2) == 0 ? keys[0] : -1, limit, isDescending: random.Next(3) == 0, withValues: random.Next(2) == 0);
                break;
        }
    }

    /// <summary>The writer checks the history.</summary>
    public void Check(RespClient connection)
    {
    }

    public override string ToString() => $"a reader of {chain.Pattern}";

    private void ReadTogether(RespClient connection, int[] keys, bool isTransaction)
    {
        var called = Stopwatch.GetTimestamp();
        RespValue reply;
        if (isTransaction)
        {
            connection.Send("MULTI");
            Array.ForEach(keys, key => connection.Send("GET", chain.NameOf(key)));
            connection.Send("EXEC");
            connection.Flush();
            load.RequireQueued(connection, keys.Length);
            reply = connection.Read();
        }
        else
        {
            reply = connection.Call(["MGET", .. keys.Select(key => (RespArgument)chain.NameOf(key))]);
        }

        if (load.HasRun(reply, isWrite: false) == true)
        {
            chain.Add(new ChainRead($"{(isTransaction ? "MULTI" : "MGET")} from {keys.Min()} on", called, Stopwatch.GetTimestamp(), keys.Contains, Present(keys, reply.Items!)));
        }
    }

    private void ReadInPipeline(RespClient connection, int[] keys)
    {
        var called = Stopwatch.GetTimestamp();
        Array.ForEach(keys, key => connection.Send("GET", chain.NameOf(key)));
        connection.Flush();
        ChainRead? earlier = null;
        foreach (var key in keys)
        {
            var reply = connection.Read();
            if (load.HasRun(reply, isWrite: false) == true)
            {
                earlier = new ChainRead($"a pipeline's GET {key}", called, Stopwatch.GetTimestamp(), other => other == key, Present([key], [reply]), earlier);
                chain.Add(earlier);
            }
        }
    }
}

/// <summary>Follows the new keys of a <see cref="KeyChain"/> by PIVOT, and must skip none.</summary>
internal sealed class ChainFollower(FrontLoad load, KeyChain chain) : IFrontClient
{
    private readonly List<int> _seen = [];

    public void RunRound(RespClient connection, Random random)
    {
        chain.NoteAttempt();
        _seen.AddRange(ChainReader.ReadPage(load, chain, connection, _seen.LastOrDefault(-1), random.Next(2, 20), isDescending: false, withValues: false) ?? []);
    }

    public void Check(RespClient connection)
    {
        _seen.AddRange(load.ReadAtEnd(connection, "KEYS", chain.Pattern, "PIVOT", chain.NameOf(_seen.LastOrDefault(-1))).Texts().Select(chain.NumberOf));
        Assert.Empty(chain.Made().Except(_seen));
    }

    public override string ToString() => $"the follower of {chain.Pattern}";
}

/// <summary>The replies after which a client library, at its defaults, sends a whole pipeline again.</summary>
/// <remarks>ioredis and StackExchange.Redis repeat nothing after an error. ioredis, go-redis and redis-py also repeat commands whose connection breaks, and
/// a <see cref="FrontLoad"/> fails if a living node breaks one.</remarks>
internal static class RetryRules
{
    /// <summary>Of go-redis and redis-py.</summary>
    public const int RetriesMax = 3;

    public static bool OfGoRedis(RespValue[] replies) => HasWord(replies[0], "CLUSTERDOWN", "TRYAGAIN", "LOADING", "READONLY", "MASTERDOWN", "NOREPLICAS");

    /// <summary>It takes these for errors of the connection.</summary>
    public static bool OfRedisPy(RespValue[] replies) => Array.Exists(replies, static reply => HasWord(reply, "LOADING", "NOAUTH"));

    private static bool HasWord(RespValue reply, params string[] words) => reply.IsError && words.Contains(reply.Text.Split(' ')[0], StringComparer.Ordinal);
}

/// <summary>Pipelines RPUSH of rising numbers to some lists. Each list must have the acknowledged numbers once and in order, and no refused one.</summary>
/// <param name="keys">Some may be loose, and some may share a slot.</param>
/// <param name="repeats">One of the <see cref="RetryRules"/>; null: the client repeats nothing.</param>
internal sealed class ListWriter(FrontLoad load, string[] keys, Func<RespValue[], bool>? repeats = null) : IFrontClient
{
    private readonly List<(string Key, bool? HasRun)> _pushes = [];

    public void RunRound(RespClient connection, Random random)
    {
        var first = _pushes.Count;
        var key = keys[random.Next(keys.Length)];
        for (var left = random.Next(1, 24); left > 0; left--)
        {
            key = random.Next(2) == 0 ? key : keys[random.Next(keys.Length)];
            _pushes.Add((key, null));
        }

        var replies = Push(connection, first);
        for (var i = 0; i < RetryRules.RetriesMax && repeats?.Invoke(replies) == true; i++)
        {
            replies = Push(connection, first);
        }

        foreach (var (i, reply) in replies.Index())
        {
            _pushes[first + i] = (_pushes[first + i].Key, load.HasRun(reply));
        }
    }

    public void Check(RespClient connection)
    {
        foreach (var key in keys)
        {
            int[] stored = [.. load.ReadAtEnd(connection, "LRANGE", key, 0, -1).Texts().Select(int.Parse)];
            Assert.Distinct(stored);
            Assert.Equal(Enumerable.Range(0, _pushes.Count).Where(i => _pushes[i] == (key, true)), stored.Where(i => _pushes[i] != (key, null)));
        }
    }

    public override string ToString() => $"the writer of {keys[0]} and other lists: {_pushes.Count} writes";

    private RespValue[] Push(RespClient connection, int first)
    {
        for (var i = first; i < _pushes.Count; i++)
        {
            connection.Send("RPUSH", _pushes[i].Key, i);
        }

        connection.Flush();
        return [.. _pushes[first..].Select(_ => connection.Read())];
    }
}

/// <summary>Walks over keys that never change with SCAN, and must get each once and in order.</summary>
internal sealed class StableScanner(FrontLoad load, string pattern, string[] keys) : IFrontClient
{
    public void RunRound(RespClient connection, Random random)
    {
        var (cursor, found) = ("0", new List<string>());
        do
        {
            var reply = connection.Call("SCAN", cursor, "MATCH", pattern, "COUNT", random.Next(10, 40));
            if (load.HasRun(reply, isWrite: false) == false)
            {
                return;
            }

            cursor = reply[0].Text;
            found.AddRange(reply[1].Texts());
        }
        while (cursor != "0");

        Assert.Equal(keys, found);
    }

    public void Check(RespClient connection) => Assert.Equal(keys, load.ReadAtEnd(connection, "KEYS", pattern).Texts());

    public override string ToString() => $"the scanner of {pattern}";
}
