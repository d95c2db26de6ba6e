using System.Globalization;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary><c>kvnode sync</c> between real Redis servers.</summary>
public sealed class SyncTests : IDisposable
{
    private const int Counters = 200;

    private readonly RedisServers _servers = new();
    private readonly RedisProcess _source;
    private readonly RedisProcess _target;
    private RedisProcess[] _cluster = [];

    public SyncTests()
    {
        // The source remembers more than it writes while nobody follows.
        _source = _servers.Start("--repl-diskless-sync", "yes", "--repl-backlog-size", "256mb");
        _target = _servers.Start();
    }

    public void Dispose() => _servers.Dispose();

    /// <summary>A write that reached the target twice, or not at all, would show in a counter, a text or a list.</summary>
    [Fact]
    public void NothingIsLostOrWrittenTwiceWhenTheProgramIsKilledAndConnectionsBreak() =>
        Seeds.Run(nameof(NothingIsLostOrWrittenTwiceWhenTheProgramIsKilledAndConnectionsBreak), random =>
        {
            Fill(keys: 20_000);
            WriteAndKill(_target, random);
            RequireEqual();
        });

    [Fact]
    public void ARedisClusterGetsTheSame() => Seeds.Run(nameof(ARedisClusterGetsTheSame), random =>
    {
        _cluster = _servers.StartCluster(masters: 3);
        Fill(keys: 20_000);
        WriteAndKill(_cluster[0], random);

        // The way back leads from each node to the same server.
        foreach (var node in _cluster)
        {
            _ = Sync(node, _target, "--once");
        }

        RequireEqual();
    });

    /// <summary>The source lets keys live on while they are copied. The target must not delete them by the time that the copy has.</summary>
    [Fact]
    public void KeysThatLiveOnDuringTheCopyAreNotLost()
    {
        Fill(keys: 60_000);
        using var source = _source.Connect(Patience);
        _ = ForEachSession("return redis.call('SET', KEYS[1] .. i, i, 'PX', 500)");
        var syncing = Task.Run(() => Sync(_source, _target, "--once"));
        while (!syncing.IsCompleted)
        {
            // On a slow machine some of them expire here too.
            _ = ForEachSession("return redis.call('PEXPIRE', KEYS[1] .. i, 500)");
            Thread.Sleep(20);
        }

        _ = ForEachSession("return redis.call('PEXPIRE', KEYS[1] .. i, 1000000)");
        _ = Sync(_source, _target, "--once");
        RequireEqual();

        string ForEachSession(string command) => source.Text("EVAL", $"for i = 1, 200 do local f = function() {command} end f() end", "1", "session");
    }

    /// <summary>While keys are copied, the target has times for them that are far away. They must not stay.</summary>
    [Fact]
    public void KeysGetTheirTimesFromAUserWithFewRightsToo()
    {
        using var source = _source.Connect(Patience);
        using var target = _target.Connect(Patience);
        Assert.Equal("+OK", source.Text("SET", "k", "1", "PXAT", "9999999999999"));
        Assert.Equal("+OK", target.Text("ACL", "SETUSER", "some", "on", ">secret", "~*", "+@all", "-pexpiretime"));
        _ = Tool.RunOk(Repository.NodeBinary, ["sync", Address(_source), $"redis://some:secret@{Address(_target)}", "--once"]);
        Assert.Equal(9_999_999_999_999, long.Parse(target.Text("PEXPIRETIME", "k").AsSpan(1), CultureInfo.InvariantCulture), tolerance: 60_000);
    }

    private void Fill(int keys)
    {
        using var source = _source.Connect(Patience);
        _ = source.Text("EVAL", $"for i = 1, {keys} do redis.call('SET', 'key' .. i, i) redis.call('RPUSH', 'long', i) end", "0");
    }

    /// <summary>Brings the source's writes to a target, with interruptions of all kinds.</summary>
    private void WriteAndKill(RedisProcess target, Random random)
    {
        using var source = _source.Connect(Patience);
        _ = Sync(_source, target, "--once");
        using (new Writer(_source))
        {
            for (var round = 0; round < 3; round++)
            {
                using var sync = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = ["sync", Address(_source), Address(target)] });
                Advance();
                for (var cuts = random.Next(3); cuts > 0; cuts--)
                {
                    foreach (var server in _cluster.Append(_target))
                    {
                        using var client = server.Connect(Patience);
                        _ = client.Text("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes");
                    }

                    Advance();
                }

                _ = random.Next(3) == 0 ? source.Text("CLIENT", "KILL", "TYPE", "replica") : "";
                sync.Kill9();
            }
        }

        _ = Sync(_source, target, "--once");
        Assert.Contains("sync_full:1\r\n", source.Call("INFO", "stats").Text, StringComparison.Ordinal);
    }

    private void RequireEqual()
    {
        var compared = Tool.Run(Repository.NodeBinary, ["compare", Address(_source), Address(_target)], timeout: TimeSpan.FromMinutes(5));
        Assert.True(compared.ExitCode == 0, compared.Text[..Math.Min(compared.Text.Length, 1000)]);
    }

    /// <summary>Waits until the target has something new.</summary>
    private void Advance()
    {
        var clients = _cluster.Append(_target).Select(static server => server.Connect(Patience)).ToArray();
        var count = Count();
        Assert.True(SpinWait.SpinUntil(() => Count() != count, Patience));
        Array.ForEach(clients, static client => client.Dispose());

        // Nodes that do not have the key name another one.
        string Count() => string.Concat(clients.Select(static client => client.Text("GET", "counter0")));
    }

    private static string Sync(RedisProcess source, RedisProcess target, params string[] arguments) =>
        Tool.RunOk(Repository.NodeBinary, ["sync", Address(source), Address(target), .. arguments]).Text;

    /// <summary>Writes what another time would change.</summary>
    private sealed class Writer : IDisposable
    {
        private readonly Thread _thread;
        private volatile bool _isOver;

        public Writer(RedisProcess redis)
        {
            _thread = new Thread(() =>
            {
                using var client = redis.Connect(Patience);
                for (var i = 0; !_isOver; i++)
                {
                    var number = (i % Counters).ToString(CultureInfo.InvariantCulture);
                    _ = client.Text("INCR", "counter" + number);
                    _ = client.Text("EVAL", "redis.call('APPEND', KEYS[1], 'x') redis.call('RPUSH', KEYS[2], ARGV[1])", "2", "text" + number, "list" + number, $"{i}");

                    // The machine has work for others.
                    Thread.Sleep(i % 50 == 0 ? 1 : 0);
                }
            });
            _thread.Start();
        }

        public void Dispose()
        {
            _isOver = true;
            _thread.Join();
        }
    }
}
