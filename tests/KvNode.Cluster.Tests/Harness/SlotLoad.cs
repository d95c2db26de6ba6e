using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Clients of one slot, wherever it is: they count, read the counter, append to a list that they keep renaming, and write keys once.</summary>
/// <remarks>A move sends a counter and a renamed list whole, so the next change repairs a lost one. Nothing repairs a key that is written once.</remarks>
/// <param name="tag">The hash tag of their keys, with its braces.</param>
/// <param name="name">Unique for each load, because a write of unknown outcome may come late.</param>
internal sealed class SlotLoad(ShardedCluster sharded, string tag, string name, Random random)
{
    private const int Counters = 2;
    private const int KeyWriters = 2;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    private readonly string _counter = $"{tag}counter{name}";

    // The first and the last key of the slot, so that a copy in key order is often between them.
    private readonly string[] _lists = [$"{tag}a{name}", $"{tag}z{name}"];
    private readonly List<Thread> _threads = [];
    private readonly Lock _lock = new();
    private readonly HashSet<long> _counts = [];
    private readonly List<long> _appended = [0];
    private readonly HashSet<long> _maybeAppended = [];

    // The last acknowledged write of each key that has none in doubt: true for SET, and false for DEL.
    private readonly Dictionary<string, bool> _keys = new(StringComparer.Ordinal);
    private (long Count, long Revision) _newest;
    private int _maybeCounted;
    private int _renames;
    private volatile ClusterNode? _server;
    private volatile string? _surprise;
    private volatile bool _stop;

    /// <summary>The node that has answered last.</summary>
    public ClusterNode Server => _server!;

    public SlotLoad Start(Cluster owner)
    {
        _server = owner.WaitForLeader();
        sharded.WaitUntil(
            () => !Cluster.Ask(owner.WaitForLeader(), "EVAL", "redis.call('SET', KEYS[1], 0) redis.call('DEL', KEYS[2]) redis.call('RPUSH', KEYS[2], 0)", "2", _counter, _lists[0]).IsError,
            $"{tag} takes no write");
        for (var i = 0; i < Counters; i++)
        {
            Run(Count);
        }

        for (var i = 0; i < KeyWriters; i++)
        {
            var writer = i;
            Run((ask, turn) => WriteKey(ask, writer, turn));
        }

        Run(Read);
        Run(AppendAndRename);
        return this;
    }

    /// <summary>Waits until the counter and the list have each got some acknowledged writes more.</summary>
    public void WaitForProgress()
    {
        var before = Progress();
        sharded.WaitUntil(
            () => _surprise is not null || (Progress() is var now && now.Counts > before.Counts + Counters && now.Renames > before.Renames + 1),
            $"the clients of {tag} get no answers");
        sharded.Require(_surprise is null, $"{_surprise}");
    }

    public void Stop()
    {
        _stop = true;
        _threads.ForEach(static thread => thread.Join());
    }

    public void StopAndCheck(Cluster owner)
    {
        Stop();
        sharded.Require(_surprise is null, $"{_surprise}");
        var state = new RespValue('-', [], null);
        const string ReadAll = "return {redis.call('GET', KEYS[1]), redis.call('LRANGE', KEYS[2], 0, -1), redis.call('LRANGE', KEYS[3], 0, -1)}";
        sharded.WaitUntil(() => !(state = Cluster.Ask(owner.WaitForLeader(), "EVAL", ReadAll, "3", _counter, _lists[0], _lists[1])).IsError, $"{tag} cannot be read");
        var counted = $"{tag}: {_counts.Count} increments are acknowledged, {_maybeCounted} are in doubt, and the counter is {state[0].Integer}";
        Console.WriteLine($"{counted}; {_appended.Count} elements, {_renames} renames");
        sharded.Require(state[0].Integer >= Math.Max(_counts.Count, _newest.Count) && state[0].Integer <= _counts.Count + _maybeCounted, counted);
        sharded.Require((state[1].Count == 0) != (state[2].Count == 0), $"{tag}: the list has both names, or none: {state}");

        // An element in doubt may be there once.
        long[] elements = [.. state[1].Items!.Concat(state[2].Items!).Select(static item => item.Integer).Where(element => !_maybeAppended.Remove(element))];
        sharded.Require(elements.SequenceEqual(_appended), $"{tag}: the list has {string.Join(' ', elements)}, and not {string.Join(' ', _appended)}");
        var lost = FindLostWrites(owner);
        sharded.Require(lost.Length == 0, $"{tag}: acknowledged writes of these keys are lost: {string.Join(' ', lost)}");
    }

    /// <summary>Undoes one acknowledged SET and one DEL behind the clients' backs, and requires that the check finds just these. Then it removes the keys.</summary>
    public void RequirePlantedLossesAreFound(Cluster owner)
    {
        var (set, deleted) = (_keys.First(static key => key.Value).Key, _keys.First(static key => !key.Value).Key);
        _ = AskOwner(owner, "DEL", set);
        _ = AskOwner(owner, "SET", deleted, deleted);
        Assert.Equal(((string[])[set, deleted]).Order(StringComparer.Ordinal), FindLostWrites(owner).Order(StringComparer.Ordinal));
        _ = AskOwner(owner, ["DEL", .. _keys.Keys]);
    }

    private string[] FindLostWrites(Cluster owner)
    {
        var values = AskOwner(owner, ["MGET", .. _keys.Keys]);
        return [.. _keys.Where((key, at) => key.Value ? values[at].IsNull || values[at].Text != key.Key : !values[at].IsNull).Select(static key => key.Key)];
    }

    private RespValue AskOwner(Cluster owner, params RespArgument[] words)
    {
        RespValue? reply = null;
        sharded.WaitUntil(() => !(reply = Cluster.Ask(owner.WaitForLeader(), words)).IsError, $"the owner of {tag} does not answer");
        return reply!;
    }

    private (int Counts, int Renames) Progress()
    {
        lock (_lock)
        {
            return (_counts.Count, _renames);
        }
    }

    private void Run(Action<Func<RespArgument[], RespValue?>, long> turn)
    {
        var own = new Random(random.Next());
        _threads.Add(new Thread(() =>
        {
            for (var number = 1; !_stop; number++)
            {
                turn(words => Ask(own, words), number);
                Thread.Sleep(own.Next(12));
            }
        })
        { IsBackground = true });
        _threads[^1].Start();
    }

    private void Count(Func<RespArgument[], RespValue?> ask, long turn)
    {
        var before = Newest();
        var reply = ask(["INCR", _counter]);
        lock (_lock)
        {
            _maybeCounted += reply is null ? 1 : 0;
            if (reply is { IsError: false })
            {
                Expect(reply.Integer > before.Count && _counts.Add(reply.Integer), $"INCR answers {reply} again, or after {before.Count}");
                _newest.Count = Math.Max(_newest.Count, reply.Integer);
            }
        }
    }

    /// <summary>A read is never stale. The revision is a fencing token, so it never falls.</summary>
    private void Read(Func<RespArgument[], RespValue?> ask, long turn)
    {
        var before = Newest();
        if (ask(["GETREV", _counter]) is not { IsError: false } reply)
        {
            return;
        }

        lock (_lock)
        {
            var isRight = reply.Count == 2 && !reply[0].IsNull && reply[0].Integer >= before.Count && reply[1].Integer >= before.Revision;
            Expect(isRight, $"GETREV answers {reply} after {before}");
            _newest = isRight ? (Math.Max(_newest.Count, reply[0].Integer), reply[1].Integer) : _newest;
        }
    }

    private void AppendAndRename(Func<RespArgument[], RespValue?> ask, long turn)
    {
        var (list, other) = (_lists[turn % 2], _lists[(turn + 1) % 2]);
        var reply = ask(["RPUSHX", list, turn]);
        if (reply is null)
        {
            _ = _maybeAppended.Add(turn);
        }
        else if (reply is { IsError: false, Integer: > 0 })
        {
            _appended.Add(turn);
        }

        if (ask(["RENAME", list, other]) is { IsError: false })
        {
            lock (_lock)
            {
                _renames++;
            }
        }
    }

    /// <summary>Sets a new key, at either end of the slot. Each third turn deletes one that is some turns old.</summary>
    private void WriteKey(Func<RespArgument[], RespValue?> ask, int writer, long turn)
    {
        const int Age = 10;
        var isSet = turn % 3 != 0;
        var number = isSet ? turn : turn - Age;
        var key = $"{tag}{(number % 2 == 0 ? 'b' : 'y')}{name}-{writer}-{number}";
        lock (_lock)
        {
            if (!isSet && !_keys.ContainsKey(key))
            {
                return;
            }
        }

        var reply = ask(isSet ? ["SET", key, key] : ["DEL", key]);
        lock (_lock)
        {
            if (reply is null)
            {
                _ = _keys.Remove(key);
            }
            else if (!reply.IsError)
            {
                Expect(isSet || reply.Integer == 1, $"the acknowledged SET of {key} is lost");
                _keys[key] = isSet;
            }
        }
    }

    private void Expect(bool condition, string otherwise)
    {
        if (!condition)
        {
            _surprise ??= $"{tag}: {otherwise}";
        }
    }

    private (long Count, long Revision) Newest()
    {
        lock (_lock)
        {
            return _newest;
        }
    }

    /// <summary>Asks the last server, or any node, as a client with an old map does. It follows one MOVED.</summary>
    /// <returns>Null: the outcome is unknown. An error: the command was not executed.</returns>
    private RespValue? Ask(Random own, RespArgument[] words)
    {
        var node = own.Next(4) == 0 ? sharded.AnyNode(own) : Server;
        var reply = Ask(node, words);
        return reply is not null && sharded.MovedTo(reply) is { } next ? Ask(next, words) : reply;
    }

    private RespValue? Ask(ClusterNode node, RespArgument[] words)
    {
        var isSent = false;
        try
        {
            using var client = Cluster.Connect(node, Timeout);
            isSent = true;
            var reply = client.Call(words);
            _server = reply.IsError ? _server : node;
            var fate = !reply.IsError || reply.Text == "ERR no such key" ? Fate.NotExecuted : Replies.FateOf(reply);
            Expect(fate != Fate.Unexpected, $"node {node.Index} answers {reply}");
            return fate == Fate.Unknown ? null : reply;
        }
        catch (Exception failure) when (failure is IOException or TimeoutException or SocketException or InvalidOperationException)
        {
            return isSent ? null : new RespValue('-', "no connection"u8.ToArray(), null);
        }
    }
}
