using KvNode.Server.Front;

namespace KvNode.Simulation.Front;

/// <summary>A client library at its defaults.</summary>
/// <param name="TimeoutMs">It then sends its whole pipeline again, on a new connection. Null: it waits for ever.</param>
/// <param name="CountsEachReply">Its timeout begins anew with each reply.</param>
/// <param name="Closes">It closes the old connection.</param>
internal sealed record ModelLibrary(string Name, int? TimeoutMs, bool CountsEachReply = false, bool Closes = true)
{
    public static ModelLibrary GoRedis { get; } = new("go-redis(,go1.25)", TimeoutMs: 3000);

    public static ModelLibrary Redisson { get; } = new("", TimeoutMs: 3000, Closes: false);

    public static ModelLibrary RedisPy { get; } = new("redis-py", TimeoutMs: 5000, CountsEachReply: true);

    public static ModelLibrary IoRedis { get; } = new("ioredis", TimeoutMs: null);

    /// <summary>Such as <c>redis-cli --pipe</c>.</summary>
    public static ModelLibrary Import { get; } = new("", TimeoutMs: null);
}

/// <summary>A shard answers nothing during this time, and afterwards runs all that it has received.</summary>
/// <param name="AnswersProbe">The shard is healthy, and only a command is slow.</param>
internal sealed record Silence(ulong Shard, long FromMs, long LengthMs, bool AnswersProbe = false)
{
    public bool Covers(ulong shard, long nowMs) => shard == Shard && nowMs >= FromMs && nowMs - FromMs < LengthMs;
}

/// <summary>One client that sends one pipeline at time 0, and its fronts, on a simulated clock. The server's own <see cref="WaitRules"/> decide.</summary>
/// <remarks>A front is an iterator that goes the way of <c>Forwarder</c> and <c>ShardFailures</c>, and yields for each tick of a wait.</remarks>
/// <param name="commands">Each one's slot is the number of its shard.</param>
internal sealed class TimedWorld(ModelLibrary library, Request[] commands, Silence[] silences)
{
    public const int Shards = 3;
    public const int TickMs = 5;

    private const int LeaderWaitMs = 5000;
    private const int RetriesMax = 3;

    private readonly Outage?[] _outages = new Outage?[Shards];
    private readonly List<Call> _calls = [];
    private readonly List<Connection> _connections = [];
    private readonly int[] _runs = new int[commands.Length];
    private long _nowMs;

    /// <summary>The front's node is frozen until then.</summary>
    public long ThawMs { get; init; }

    public int Errors => _connections[^1].Errors;

    /// <exception cref="ViolationException">A write has run twice, or its reply is wrong.</exception>
    public void Run()
    {
        List<IEnumerator<bool>> fronts = [Connect()];
        for (; fronts.Count > 0 || _calls.Count > 0; _nowMs += TickMs)
        {
            Expect.That(_nowMs < 600_000, "progress", "a client gets no reply");
            StepShards();
            if (_nowMs >= ThawMs)
            {
                _ = fronts.RemoveAll(static front => !front.MoveNext());
            }

            var last = _connections[^1];
            var waitedMs = _nowMs - (library.CountsEachReply ? last.RepliedMs : last.SentMs);
            if (!last.IsAnswered && waitedMs >= library.TimeoutMs && _connections.Count <= RetriesMax)
            {
                last.IsClosed = library.Closes;
                fronts.Add(Connect());
            }
        }

        Expect.That(_runs.Max() <= 1, "at most once", $"{library} has run its writes {string.Join(' ', _runs)} times:\n{string.Join('\n', silences)}");
        Expect.That(Errors > 0 || commands.Index().All(command => _runs[command.Index] == (command.Item.IsWrite ? 1 : 0)), "lost write", $"{library}");
    }

    private IEnumerator<bool> Connect()
    {
        _connections.Add(new Connection(_nowMs));
        return Serve(_connections[^1]);
    }

    private void StepShards()
    {
        for (var shard = 0UL; shard < Shards; shard++)
        {
            _outages[shard] = silences.Any(silence => silence.Covers(shard, _nowMs) && !silence.AnswersProbe) ? _outages[shard] : null;
        }

        foreach (var call in _calls.Where(call => !silences.Any(silence => silence.Covers(call.Shard, _nowMs))))
        {
            _runs[call.Index] += commands[call.Index].IsWrite ? 1 : 0;
            call.IsAnswered = true;
        }

        _ = _calls.RemoveAll(static call => call.IsAnswered);
    }

    private IEnumerator<bool> Serve(Connection connection)
    {
        connection.Waits = new WaitRules(connection.IsClosed ? connection.SentMs : _nowMs) { HasWrite = commands.Any(static command => command.IsLogged) };
        Request[] requests = [.. commands];
        for (int first = 0, end; first < requests.Length; first = end)
        {
            end = first + RunRules.PlanRun(requests.AsSpan(first), static slot => (ulong)slot);
            if (connection.IsClosed && connection.Waits.HasStalled(_nowMs))
            {
                yield break;
            }

            var shard = requests[first].Shard;
            var isSent = connection.Waits.TryContinue(_nowMs) && !(_outages[shard]?.DownAtMs <= _nowMs);
            Call[] calls = isSent ? [.. Enumerable.Range(first, end - first).Select(index => new Call(index, shard))] : [];
            _calls.AddRange(calls);
            while (isSent && !calls[^1].IsAnswered && !EndsWait(connection, shard))
            {
                yield return true;
            }

            connection.Errors += end - first - calls.Count(static call => call.IsAnswered);
            connection.RepliedMs = _nowMs;
            connection.Waits.Advance(_nowMs);
        }

        connection.IsAnswered = true;
    }

    /// <returns>True: the front gives up, or the shard has failed the run after <c>--leader-wait</c>.</returns>
    private bool EndsWait(Connection connection, ulong shard)
    {
        var waitMs = connection.Waits.PresentWaitMs(_nowMs);
        if (waitMs >= LeaderWaitMs && _outages[shard] is { BeganMs: var beganMs } outage && _nowMs - beganMs > TickMs)
        {
            _outages[shard] = outage.FailingUntil(_nowMs);
            return true;
        }

        if (_nowMs < connection.NextLookMs)
        {
            return false;
        }

        connection.NextLookMs = _nowMs + FrontLimits.WaitLookMilliseconds;
        if (waitMs < FrontLimits.WaitLookMilliseconds / 2)
        {
            return false;
        }

        if (connection.Waits.Judge(_nowMs, shard, _outages[shard], ClientLibraries.BoundOf(library.Name, LeaderWaitMs), connection.SentMs))
        {
            _outages[shard] ??= new Outage(_nowMs);
        }

        return !connection.Waits.TryContinue(_nowMs);
    }

    private sealed record Call(int Index, ulong Shard)
    {
        public bool IsAnswered { get; set; }
    }

    private sealed class Connection(long sentMs)
    {
        private WaitRules _waits;

        public ref WaitRules Waits => ref _waits;

        public long SentMs { get; } = sentMs;

        public long RepliedMs { get; set; } = sentMs;

        public long NextLookMs { get; set; }

        public int Errors { get; set; }

        public bool IsAnswered { get; set; }

        public bool IsClosed { get; set; }
    }
}
