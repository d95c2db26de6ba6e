using System.Text.RegularExpressions;
using KvNode.Commands.Table;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Each row of the table runs in a real shard, and in a master of a real cluster that has the same slots and keys.</summary>
/// <remarks>Both serve the tags <c>{s}</c> and <c>{t}</c>, and another master has <c>{h}</c>. The conformance suite compares the errors of wrong arguments.</remarks>
public sealed partial class BesideRedisClusterTests : IDisposable
{
    private const int Calls = 2;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private static readonly string[][] TagSets = [["{s}"], ["{h}"], ["{s}", "{t}"], ["{s}", "{h}"]];

    private static readonly string[] Reset =
    [
        "DEL {s}a {s}b {s}c {s}d {s}e {s}f {s}g", "DEL {t}a {t}b {t}c {t}d {t}e {t}f {t}g",
        "SET {s}a 12", "HSET {s}b a 1", "RPUSH {s}c 1 2", "SADD {s}d a", "ZADD {s}e 1 a", "XADD {s}f 1-1 a 1",
    ];

    // Random arguments would name other hosts, lock the test out, or get no reply. A shard lets SUNSUBSCRIBE name any slot.
    private static readonly string[] NotRandom = ["MIGRATE", "CONFIG|SET", "ACL|SETUSER", "ACL|DELUSER", "REPLCONF", "SUNSUBSCRIBE"];

    // Their replies tell of the server, and their rows have no tip that says so.
    private static readonly string[] OwnReplies = ["MEMORY|USAGE", "XINFO|STREAM", "EVAL", "EVAL_RO"];

    // Valkey 9.1 has databases in a cluster, and does not check the slots of MSETEX.
    private static readonly string[] OnlyBesideRedis = ["SELECT", "MOVE", "COPY", "MSETEX"];

    // For rows that the fuzzer leaves out, and for arguments that it would hardly find. PORT is that of the other master.
    private static readonly string[] Lines =
    [
        "SSUBSCRIBE {s}a", "SSUBSCRIBE {h}a", "SSUBSCRIBE {s}a {t}a", "SUNSUBSCRIBE {s}a", "SUBSCRIBE {h}a", "PSUBSCRIBE {h}*", "WAIT 0 1", "REPLICAOF 127.0.0.1 PORT",
        "SLAVEOF 127.0.0.1 PORT", "SELECT 0", "SELECT 1", "SWAPDB 0 1", "MOVE {s}a 1", "MOVE {h}a 1", "COPY {s}a {s}g DB 0", "COPY {s}a {s}g DB 1", "COPY {h}a {h}g DB 1",
        "SORT {s}c BY w*", "SORT {s}c BY {s}*", "SORT {s}c BY nosort GET #", "SORT {s}c GET {t}*", "SORT {h}c BY w*", "SORT {s}c STORE {t}g", "GEORADIUS {s}g 0 0 1 m STORE {t}g",
        "XREAD STREAMS {s}f {t}f 0 0", "XREAD STREAMS {h}f 0", "XREADGROUP GROUP g c STREAMS {s}f {t}f 0 0", "XREADGROUP GROUP g c STREAMS {h}f 0",
    ];

    private readonly TempDirectory _directory = new("beside-cluster");
    private readonly List<IDisposable> _servers = [];
    private readonly List<string> _differences = [];
    private bool _needsReset = true;
    private bool _isValkey;
    private int[] _ours = [];
    private int[] _theirs = [];

    public void Dispose()
    {
        _servers.ForEach(static server => server.Dispose());
        _directory.Dispose();
    }

    [Theory]
    [InlineData(Oracle.Valkey9)]
    [InlineData(Oracle.Redis8)]
    public void EveryRowAnswersAsInTheRealCluster(Oracle oracle)
    {
        Start(oracle);
        _isValkey = oracle == Oracle.Valkey9;
        string[] leftOut = _isValkey ? OnlyBesideRedis : [];
        var known = Ask(_theirs[0], "COMMAND LIST").Texts().Select(static name => name.ToUpperInvariant())
            .Except([.. leftOut, .. NotRandom], StringComparer.Ordinal).ToHashSet(StringComparer.Ordinal);
        var redirected = new HashSet<CommandSpec>();
        foreach (var (seed, tags) in TagSets.Index())
        {
            string[] keys = [.. tags.SelectMany(static tag => "abcdefg".Select(name => tag + name))];
            var fuzz = new CommandFuzz(new Random(seed),
                row => known.Contains(row.Name) && row.Group.Name != "cluster" && (seed == 0 || (row.HasKeys && (tags.Length == 1 || !row.NamesOneKey))))
            {
                IsSmall = true,
                Keys = keys,
            };
            foreach (var row in fuzz.Rows)
            {
                for (var call = 0; call < Calls; call++)
                {
                    _ = Compare(row, Draw(fuzz, row, keys)).StartsWith("MOVED", StringComparison.Ordinal) && redirected.Add(row);
                }
            }
        }

        foreach (var words in Lines.Select(static line => line.Split(' ')).Where(words => !leftOut.Contains(words[0])))
        {
            _ = CompareOnce(hasFixedReply: true, words);
        }

        if (!_isValkey)
        {
            CompareScripts();
        }

        Assert.True(_differences.Count == 0, string.Join('\n', _differences));
        Assert.True(redirected.Count > 150, $"only {redirected.Count} rows got MOVED");
    }

    /// <summary>The part of an error that a cluster decides. Another error has none.</summary>
    [GeneratedRegex("^(MOVED [0-9]+|CROSSSLOT.*|CLUSTERDOWN|TRYAGAIN|ERR .* in [cC]luster mode|ERR (?!An LFU).* shard|ERR Script attempted to access keys|ERR Can not run script on cluster)")]
    private static partial Regex Verdict();

    private static RespArgument[] WordsOf(IEnumerable<string> words) => [.. words.Select(static word => (RespArgument)Wire.Bytes(word))];

    private static RespValue Ask(int port, string line)
    {
        using var client = new RespClient(port, Patience);
        return client.Call(WordsOf(line.Split(' ')));
    }

    private static void Until(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, Patience));

    /// <summary>The fuzzer's number of keys is seldom right. A shard runs SORT with a pattern without a star, which reads no key.</summary>
    private static string[] Draw(CommandFuzz fuzz, CommandSpec row, string[] keys)
    {
        var words = Array.ConvertAll(fuzz.Next(row), static word => Wire.Text(word));
        if (row.KeyRules.CountAt > 0)
        {
            words[row.KeyRules.CountAt] = $"{words.Skip(row.KeyRules.CountAt + 1).Where((_, at) => at % row.KeyRules.CountStep == 0).TakeWhile(keys.Contains).Count()}";
        }

        return row.Name is "SORT" or "SORT_RO" ? [.. words.Select((word, at) => at > 0 && words[at - 1] == "GET" ? word + "*" : word)] : words;
    }

    /// <summary>Each call has a connection of its own, and finds the same keys.</summary>
    /// <returns>The first error, or the reply of the call.</returns>
    private static RespValue Run(int[] ports, string[] words, bool isQueued, string[] reset)
    {
        using var client = new RespClient(ports[0], Patience);
        Array.ForEach(reset, line => client.Send(WordsOf(line.Split(' '))));
        client.Flush();
        Array.ForEach(reset, _ => Assert.False(client.Read().IsError));
        Assert.True(!isQueued || !client.Call("MULTI").IsError);
        try
        {
            var reply = client.Call(WordsOf(words.Select(word => word == "PORT" ? $"{ports[1]}" : word)));
            return reply.Text != "QUEUED" ? reply : client.Call("EXEC") is { Count: > 0 } replies ? replies[0] : reply;
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{(Ask(ports[0], "INFO").Text.Contains("kvnode_version", StringComparison.Ordinal) ? "the shard" : "the master")} does not answer {string.Join(' ', words)}", e);
        }
    }

    private void Start(Oracle oracle)
    {
        var slot = SlotNode.Slot;
        _theirs = [.. Enumerable.Range(0, 2).Select(_ => Keep(RedisProcess.Start(oracle, "--cluster-enabled", "yes")).Port)];
        _ = Ask(_theirs[0], $"CLUSTER ADDSLOTSRANGE 0 {slot - 1} {slot + 1} 16383");
        _ = Ask(_theirs[1], $"CLUSTER ADDSLOTS {slot}");
        _ = Ask(_theirs[1], $"CLUSTER MEET 127.0.0.1 {_theirs[0]}");
        _ours = [.. "ab".Select(name => Keep(NodeProcess.Start(_directory.Sub($"{name}"), "--cluster-mode")).Port)];
        Array.ForEach(_ours, static port => Ask(port, "DEL none"));
        Assert.Equal("OK", Ask(_ours[1], $"CLUSTER MEET 127.0.0.1 {_ours[0]}").Text);
        Assert.All(_ours, static port => Assert.Equal("strict", Ask(port, "CONFIG GET script-slots")[1].Text));
        Assert.Equal("OK", Ask(_ours[0], $"CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {Ask(_ours[1], "CLUSTER MYID").Text}").Text);
        Until(() => Ask(_ours[0], "CLUSTER GETSLOTMIGRATIONS")[0].Field("state")!.Text == "success");
        Until(() => Ask(_theirs[0], "GET {h}").Text.StartsWith("MOVED", StringComparison.Ordinal));
    }

    private T Keep<T>(T server)
        where T : IDisposable
    {
        _servers.Add(server);
        return server;
    }

    /// <summary>Only beside Redis: once a script of Valkey 9.1.0 has met a foreign key, all later scripts fail there.</summary>
    private void CompareScripts()
    {
        foreach (var header in (string[])["", "#!lua\n", "#!lua flags=allow-cross-slot-keys\n", "#!lua flags=no-cluster\n"])
        {
            foreach (var rest in (string[])["0 {s}a {s}g", "0 {s}a {t}a", "0 {s}a {h}a", "1 {s}g {s}a {s}g", "1 {t}g {s}a {s}g", "1 {h}g {s}a {s}g"])
            {
                string[] words = ["EVAL", header + "redis.call('GET', ARGV[1]) return redis.call('INCR', ARGV[2])", .. rest.Split(' ')];
                _ = CompareOnce(hasFixedReply: true, words);

                words[1] = header + "redis.call('INCR', ARGV[2]) redis.pcall('GET', ARGV[1]) return redis.call('INCR', ARGV[2])";
                _ = CompareOnce(hasFixedReply: true, words);
            }
        }

        foreach (var port in (int[])[_ours[0], _theirs[0]])
        {
            using var client = new RespClient(port, Patience);
            _ = client.Call("EVAL", "redis.call('SET', KEYS[1], 'kept') pcall(redis.call, 'DEL', '{h}a')", "1", "{s}g");
            Assert.Equal("kept", client.Call("GET", "{s}g").Text);
            _ = (client.Call("MULTI"), client.Call("GET", "{s}a"), client.Call("EVAL", "#!lua\nreturn redis.call('GET', '{t}a')", "0"));
            Assert.StartsWith("ERR Script attempted to access keys", client.Call("EXEC")[1].Text, StringComparison.Ordinal);
        }
    }

    /// <returns>The verdict of the shard.</returns>
    private string Compare(CommandSpec row, string[] words)
    {
        var hasFixedReply = row.HasKeys && !OwnReplies.Contains(row.Name) && !Array.Exists(row.Tips, static tip => tip.StartsWith("nondeterministic", StringComparison.Ordinal));

        // Redis 8.8 gives no reply to a wrong login within a transaction.
        var verdict = row is TransactionCommand || row.Name is "AUTH" or "HELLO" ? "" : CompareOnce(hasFixedReply, words, isQueued: true);

        // A command that blocks runs alone only if both refuse it.
        return row.Wait is null || (verdict.Length > 0 && _differences.Count == 0) ? CompareOnce(hasFixedReply, words) : verdict;
    }

    /// <inheritdoc cref="Compare"/>
    private string CompareOnce(bool hasFixedReply, string[] words, bool isQueued = false)
    {
        string[] reset = _needsReset ? Reset : [];
        var (ours, theirs) = (Run(_ours, words, isQueued, reset), Run(_theirs, words, isQueued, reset));
        _needsReset = !ours.IsError || !theirs.IsError || words[0] is "EVAL" or "FCALL";
        var (ourVerdict, theirVerdict) = (ours.IsError ? Verdict().Match(ours.Text).Value : "", theirs.IsError ? Verdict().Match(theirs.Text).Value : "");

        // A wrong argument may be found before the slot in one server, and after it in the other. Where Valkey takes other arguments, KvNode follows Redis.
        var isMalformed = (_isValkey || (ours.IsError && theirs.IsError)) && (IsOfArgument(ours) || IsOfArgument(theirs));
        var isSame = ourVerdict == theirVerdict && (!hasFixedReply || (ours.IsError && theirs.IsError) || ours.ToString() == theirs.ToString());
        if (!isMalformed && !isSame)
        {
            _differences.Add($"{(isQueued ? "MULTI " : "")}{CommandFuzz.Describe(Array.ConvertAll(words, Wire.Bytes))}: {ours} instead of {theirs}");
        }

        return isMalformed ? "" : ourVerdict;

        static bool IsOfArgument(RespValue error) => error.IsError && !Verdict().IsMatch(error.Text) && WrongArgument().IsMatch(error.Text);
    }

    [GeneratedRegex("^ERR .*(syntax|[Ii]nvalid|not an integer|Unbalanced|out of range|wrong number)")]
    private static partial Regex WrongArgument();
}
