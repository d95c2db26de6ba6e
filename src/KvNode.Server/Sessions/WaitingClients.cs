using System.Runtime.InteropServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>
/// The clients of this node that wait for a key. When an entry has written one, as many of their commands go to the log as there is
/// something for, in the order in which the clients came. The log decides between the nodes who gets it.
/// </summary>
/// <remarks>
/// <para>A client whose command found nothing keeps its place. So it does when no leader took the command.</para>
/// <para>The apply thread notes keys, and only while somebody waits. Everything else: any thread. Nothing is proposed under the
/// lock, because the engine may answer at once.</para>
/// </remarks>
internal sealed class WaitingClients : IAppliedKeys, IThreadPoolWorkItem, IDisposable
{
    private const int RetryMilliseconds = 100;
    private const int ShortNameBytes = 256;

    // A node's clock may be ahead of the log's. Its alarm then rings again, but not sooner than this.
    private const int AlarmMillisecondsMin = 5;

    private readonly Lock _lock = new();
    private readonly Store _store;
    private readonly Proposer _proposer;
    private readonly Func<long>? _clusterMs;
    private readonly Timer _retry;
    private readonly Dictionary<byte[], WaitedKey> _keys = new(KeyComparer.Instance);

    // Keys of clients that came since the last release. The entry under way may have written them before.
    private readonly HashSet<WaitedKey> _late = [];
    private List<Waiter> _new = [];
    private List<WaitedKey> _ready = [];
    private readonly WaitingMoves _moves = new();
    private long _lastNumber;
    private volatile int _count;
    private bool _isRunning;

    // A bit for the length, modulo 64, of each key that has had dependents since the last idle moment. Most writes of strings need no lock so.
    private ulong _dependedLengths;

    // Keys that entries have written since the last release, in this order.
    private readonly List<WaitedKey> _written = [];

    // The last WaitedKey.FirstWrite: of all, as of the last release, and as of the release before the last look.
    private long _writes;
    private long _releasedWrites;
    private long _takenWrites;

    // The apply thread's.
    private byte[] _name = new byte[256];
    private bool _isAllWritten;

    // The running one's.
    private readonly List<(Waiter Waiter, byte[] Raw, long Cost, long ReplyBytes)> _chosen = [];
    private List<WaitedKey> _taken = [];
    private List<Waiter> _arrived = [];

    public WaitingClients(Store store, Proposer proposer, Executor executor)
    {
        _store = store;
        _proposer = proposer;
        _clusterMs = executor.ClusterMs;
        _retry = new Timer(static waiting => ((WaitingClients)waiting!).LookAtAll(), this, Timeout.Infinite, Timeout.Infinite);
        executor.AppliedKeys = this;
        executor.Stats.CountWaitedKeys = CountKeys;
    }

    public bool IsIdle => _count == 0;

    /// <summary>False: <see cref="MayConcernMoves"/> need not be asked.</summary>
    public bool HasMoves => _moves.Any;

    /// <summary>The client waits from now on, and its keys are looked at.</summary>
    public void Add(Waiter waiter, int database)
    {
        lock (_lock)
        {
            _count++;
            foreach (var key in waiter.Keys)
            {
                var waited = Open(database, key);
                _ = _late.Add(waited);
                if (waited.Waiters.Last?.Value != waiter)
                {
                    waiter.Places.Add((waited, waited.Waiters.AddLast(waiter)));
                    waited.Dependents += waiter.Rule.EndsWithKey ? 1 : 0;
                    Volatile.Write(ref _dependedLengths, _dependedLengths | (waiter.Rule.EndsWithKey ? 1UL << key.Length : 0));
                }
            }

            waiter.Number = ++_lastNumber;
            waiter.TargetKey = waiter.Target is { } target ? Open(database, target) : null;
            _moves.Add(waiter);
        }

        Poll(waiter, isFresh: false);
    }

    /// <inheritdoc cref="Commands.Stats.ServerStats.CountWaitedKeys"/>
    public (int Keys, int EndingWaits) CountKeys()
    {
        lock (_lock)
        {
            var (keys, ending) = (0, 0);
            foreach (var (_, key) in _keys)
            {
                (keys, ending) = (keys + Math.Min(1, key.Waiters.Count), ending + Math.Min(1, key.Dependents));
            }

            return (keys, ending);
        }
    }

    /// <inheritdoc cref="WaitingMoves.MayConcern"/>
    public bool MayConcernMoves(CommandSpec command, CommandArgs args) => _moves.MayConcern(command, args);

    /// <summary>The command could see moves half done that earlier writes have set off. It must wait for <see cref="WhenMovedAsync"/>.</summary>
    /// <param name="command">One that <see cref="MayConcernMoves"/>.</param>
    /// <param name="isCurrent">This node has applied all those writes.</param>
    public bool MustFollowMoves(CommandSpec command, CommandArgs args, int database, bool isCurrent)
    {
        Span<byte> name = stackalloc byte[ShortNameBytes];
        lock (_lock)
        {
            var isConcerned = WaitingMoves.SeesAllKeys(command);
            foreach (var at in new KeyPositions(command, args))
            {
                var key = args[at];
                name = key.Length < name.Length ? name : new byte[key.Length + 1];
                name[0] = (byte)database;
                key.CopyTo(name[1..]);
                isConcerned |= _keys.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(name[..(key.Length + 1)], out var waited) && _moves.Concerns(command, waited);
            }

            return isConcerned && (!isCurrent || _moves.IsBusy);
        }
    }

    /// <summary>Completes when the moves that the applied entries have set off are done, or have found no leader.</summary>
    public Task WhenMovedAsync()
    {
        lock (_lock)
        {
            return _moves.WhenMovedAsync(_lastNumber);
        }
    }

    /// <summary>Looks at the keys of a client after a read barrier.</summary>
    public void LookAgain(Waiter waiter) => Poll(waiter, isFresh: true);

    private void Poll(Waiter waiter, bool isFresh)
    {
        lock (_lock)
        {
            waiter.IsFresh |= isFresh;
            if (waiter.IsOver || waiter.RunsFor is not null)
            {
                return;
            }

            waiter.Looks++;
            _new.Add(waiter);
            if (_isRunning)
            {
                return;
            }

            _isRunning = true;
        }

        ((IThreadPoolWorkItem)this).Execute();
    }

    /// <summary>Ends the wait with this reply, once its keys have been looked at. A command that runs already decides by itself, if it finds
    /// something.</summary>
    public void End(Waiter waiter, byte[] reply)
    {
        lock (_lock)
        {
            if (waiter.IsOver)
            {
                return;
            }

            waiter.LastWord = reply;
            if (waiter.RunsFor is null && !(waiter.Looks > 0 && _isRunning))
            {
                Finish(waiter, reply);
                _moves.Release();
            }
        }
    }

    /// <summary>The reply to a command that this node has run for a client.</summary>
    public void Take(Waiter waiter, byte[] reply)
    {
        lock (_lock)
        {
            var key = waiter.RunsFor!;
            waiter.RunsFor = null;
            key.Running--;
            var isPostponed = OutcomeError.IsPostponed(reply);
            if ((isPostponed || IsNothing(reply) ? waiter.LastWord : reply) is { } answer)
            {
                Finish(waiter, answer);
            }

            if (isPostponed)
            {
                if (!waiter.IsOver)
                {
                    waiter.Looks++;
                    _new.Add(waiter);
                }

                _ = _retry.Change(RetryMilliseconds, Timeout.Infinite);
                _moves.Release();
                return;
            }

            waiter.IsBlocked = true;

            // More may have come meanwhile, for this client or for those behind it.
            MarkReady(key);
            foreach (var (other, _) in waiter.Places)
            {
                MarkReady(other);
            }

            _moves.Release();
        }

        Start();
    }

    /// <inheritdoc/>
    public void Note(int database, ReadOnlySpan<byte> key)
    {
        if (key.Length + 1 > _name.Length)
        {
            _name = new byte[2 * (key.Length + 1)];
        }

        _name[0] = (byte)database;
        key.CopyTo(_name.AsSpan(1));
        lock (_lock)
        {
            if (_keys.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(_name.AsSpan(0, key.Length + 1), out var waited))
            {
                _written.Add(waited);
                if (waited.FirstWrite <= _takenWrites)
                {
                    waited.FirstWrite = ++_writes;
                }
            }
        }
    }

    /// <inheritdoc/>
    public void NoteLoss(int database, ReadOnlySpan<byte> key)
    {
        if ((Volatile.Read(ref _dependedLengths) & (1UL << key.Length)) != 0)
        {
            Note(database, key);
        }
    }

    /// <inheritdoc/>
    public void NoteAll() => _isAllWritten = true;

    /// <inheritdoc/>
    public void Release()
    {
        if (_isAllWritten)
        {
            _isAllWritten = false;
            LookAtAll();
        }

        lock (_lock)
        {
            foreach (var key in _written)
            {
                MarkReady(key);
            }

            foreach (var key in _late)
            {
                MarkReady(key);
            }

            _late.Clear();
            _written.Clear();
            _releasedWrites = _writes;
        }

        Start();
    }

    public void Dispose() => _retry.Dispose();

    void IThreadPoolWorkItem.Execute()
    {
        while (TryChoose())
        {
            foreach (var (waiter, raw, cost, replyBytes) in _chosen)
            {
                if (replyBytes < Limits.ReservedReplyBytesMin)
                {
                    Propose(waiter, raw, cost);
                }
                else
                {
                    _ = ProposeWithRoomAsync(waiter, raw, cost, replyBytes);
                }
            }

            _chosen.Clear();
        }
    }

    /// <summary>Everything but "there was nothing": a null at the top of the reply.</summary>
    public static bool IsNothing(ReadOnlySpan<byte> reply) =>
        reply.SequenceEqual("*-1\r\n"u8) || reply.SequenceEqual("$-1\r\n"u8) || reply.SequenceEqual("_\r\n"u8);

    private void Propose(Waiter waiter, byte[] raw, long cost)
    {
        if (waiter.Refusal?.Invoke() is { } refusal)
        {
            Take(waiter, refusal);
        }
        else if (waiter.Spec is WriteCommand)
        {
            _proposer.AddLoneWrite(waiter.Sink, raw, WriteCost.Of(cost));
        }
        else
        {
            _proposer.AddLoneRead(waiter.Sink, raw);
        }
    }

    /// <summary>See <see cref="ReplyRoom"/>.</summary>
    private async Task ProposeWithRoomAsync(Waiter waiter, byte[] raw, long cost, long replyBytes)
    {
        using var refusal = new RespWriter();
        if (waiter.Connection is null || await waiter.Connection.TryReserveReplyAsync(replyBytes, refusal))
        {
            Propose(waiter, raw, cost);
        }
        else
        {
            Take(waiter, refusal.Written.ToArray());
        }
    }

    private void LookAtAll()
    {
        lock (_lock)
        {
            foreach (var (_, key) in _keys)
            {
                MarkReady(key);
            }
        }

        Start();
    }

    // Under the lock.
    private WaitedKey Open(int database, byte[] key)
    {
        byte[] name = [(byte)database, .. key];
        return CollectionsMarshal.GetValueRefOrAddDefault(_keys, name, out _) ??= new WaitedKey(database, name);
    }

    // Under the lock.
    private void CloseIfUnused(WaitedKey key)
    {
        if (key.Waiters.Count + key.Movers == 0)
        {
            _ = _keys.Remove(key.Name);
            _ = _late.Remove(key);
            _moves.Remove(key);
            key.Alarm?.Dispose();
        }
    }

    // Under the lock.
    private void MarkReady(WaitedKey key)
    {
        if (!key.IsReady && key.Waiters.Count > 0)
        {
            key.IsReady = true;
            _ready.Add(key);
        }
    }

    private void Start()
    {
        lock (_lock)
        {
            if (_isRunning || _ready.Count == 0)
            {
                return;
            }

            _isRunning = true;
        }

        _ = ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    // Under the lock.
    private void Finish(Waiter waiter, byte[] reply)
    {
        _count--;
        _dependedLengths = _count == 0 ? 0 : _dependedLengths;
        foreach (var (key, place) in waiter.Places)
        {
            key.Waiters.Remove(place);
            key.Dependents -= waiter.Rule.EndsWithKey ? 1 : 0;
            CloseIfUnused(key);
        }

        if (waiter.TargetKey is { } target)
        {
            target.Movers--;
            CloseIfUnused(target);
        }

        waiter.End(reply);
    }

    /// <summary>Chooses the clients whose commands run now.</summary>
    /// <returns>False when there is nothing to look at any more.</returns>
    private bool TryChoose()
    {
        lock (_lock)
        {
            (_taken, _ready) = (_ready, _taken);
            (_arrived, _new) = (_new, _arrived);
            _isRunning = _taken.Count + _arrived.Count > 0;
            if (!_isRunning)
            {
                return false;
            }

            // A write that the view will not show must make its key ready again.
            _takenWrites = _releasedWrites;
            foreach (var key in _taken)
            {
                (key.IsReady, key.IsTaken) = (false, true);
            }
        }

        // Opened without the lock: a view may wait for the apply thread, which may wait for the lock.
        using var view = _store.OpenView();
        lock (_lock)
        {
            // The view may show later writes. A client with several keys is served by the one that was written first.
            TakeToo(_ready);
            TakeToo(_written);
            _taken.Sort(static (left, right) => left.FirstWrite.CompareTo(right.FirstWrite));
            foreach (var key in _taken)
            {
                key.IsTaken = false;
                Choose(key, view);
            }

            foreach (var waiter in _arrived)
            {
                Welcome(waiter, view);
            }

            _moves.Release();
        }

        _taken.Clear();
        _arrived.Clear();
        return true;
    }

    // Under the lock.
    private void TakeToo(List<WaitedKey> keys)
    {
        foreach (var key in keys)
        {
            if (!key.IsTaken)
            {
                key.IsTaken = true;
                _taken.Add(key);
            }
        }
    }

    /// <summary>Looks for a client that has just come, or has passed a read barrier.</summary>
    private void Welcome(Waiter waiter, StoreReadView view)
    {
        if (--waiter.Looks > 0 || waiter.IsOver || waiter.RunsFor is not null)
        {
            return;
        }

        foreach (var (key, _) in waiter.Places)
        {
            view.Database = key.Database;
            if (view.Hides(key.Key))
            {
                SendAway(waiter, view);
                return;
            }

            var exists = view.TryGetInfo(key.Key, out var info);
            if (!waiter.IsBlocked && (waiter.Rule.TriesFirst || (exists && info.Kind != waiter.Rule.Kind)))
            {
                Run(waiter, key, waiter.Args, view);
                return;
            }

            if (exists || waiter.Rule.IsForAll)
            {
                Choose(key, view);
                if (waiter.RunsFor is not null)
                {
                    return;
                }
            }
        }

        waiter.IsBlocked |= waiter.IsFresh;
        if (waiter.LastWord is { } lastWord)
        {
            Finish(waiter, lastWord);
        }
    }

    /// <summary>Runs as many commands as find something at the key, those of the longest waits first.</summary>
    private void Choose(WaitedKey key, StoreReadView view)
    {
        view.Database = key.Database;
        if (view.Hides(key.Key))
        {
            // A command that runs has its place in the log, which decides.
            foreach (var waiter in new List<Waiter>(key.Waiters).FindAll(static waiter => waiter.RunsFor is null))
            {
                SendAway(waiter, view);
            }

            return;
        }

        var exists = view.TryGetInfo(key.Key, out var info);
        if (key.Dependents > 0)
        {
            ChooseDependents(key, exists ? info : null, view);
        }

        if (!exists && key.Waiters.First?.Value.Rule.AnswersWithoutKey?.Invoke(view, key.Key) != true)
        {
            return;
        }

        var left = -1L;
        Dictionary<string, long>? leftOf = null;
        foreach (var waiter in key.Waiters)
        {
            var rule = waiter.Rule;
            if (rule.Queue is { } queue && rule.Kind == info.Kind)
            {
                leftOf ??= new Dictionary<string, long>(StringComparer.Ordinal);
                ChooseOfQueue(waiter, key, queue(waiter.Args), leftOf, view);
                continue;
            }

            if (waiter.RunsFor is not null || (rule.Kind != info.Kind && !rule.IsForAll))
            {
                continue;
            }

            if (rule.IsForAll)
            {
                if (rule.Count(view, key.Key, waiter.Args) > 0)
                {
                    Run(waiter, key, waiter.Args, view);
                }

                continue;
            }

            left = left < 0 ? Math.Max(rule.Count(view, key.Key, waiter.Args) - key.Running, 0) : left;
            if (left == 0)
            {
                return;
            }

            left--;
            Run(waiter, key, waiter.IsBlocked ? waiter.ArgsFor(key) : waiter.Args, view);
        }
    }

    /// <summary>Ends a wait whose slot has left.</summary>
    private void SendAway(Waiter waiter, StoreReadView view)
    {
        using var reply = new RespWriter();
        _ = ShardCheck.Admits(view, waiter.Spec, CommandReader.Parse(CommandArgs.Encode(waiter.Args)), reply);
        Finish(waiter, reply.Written.ToArray());
    }

    /// <summary>Runs the commands that have lost their key, and sets the key's alarm.</summary>
    /// <remarks>Only an entry moves the state's clock. So when the time has come, one command runs, and the next look finds what is due.</remarks>
    private void ChooseDependents(WaitedKey key, KeyInfo? info, StoreReadView view)
    {
        var dueAtMs = info is { ExpireAtMs: > 0 and var expireAtMs } ? expireAtMs : long.MaxValue;
        Waiter? first = null;
        foreach (var waiter in key.Waiters)
        {
            if (!waiter.Rule.EndsWithKey || waiter.RunsFor is not null)
            {
                continue;
            }

            if (info?.Kind != waiter.Rule.Kind)
            {
                Run(waiter, key, waiter.Args, view);
                continue;
            }

            var atMs = waiter.Rule.DueAtMs?.Invoke(view, key.Key, waiter.Args) ?? long.MaxValue;
            (first, dueAtMs) = first is null || atMs < dueAtMs ? (waiter, Math.Min(atMs, dueAtMs)) : (first, dueAtMs);
        }

        var hasRung = key.HasRung;
        key.HasRung = false;
        if (first is null || dueAtMs == long.MaxValue || dueAtMs <= view.ClockMs)
        {
            return;
        }

        var leftMs = dueAtMs - (_clusterMs?.Invoke() ?? view.ClockMs);
        if (hasRung && leftMs <= 0)
        {
            Run(first, key, first.Args, view);
            return;
        }

        key.Alarm ??= new Timer(Ring, key, Timeout.Infinite, Timeout.Infinite);
        _ = key.Alarm.Change(Math.Clamp(leftMs, AlarmMillisecondsMin, int.MaxValue), Timeout.Infinite);
    }

    private void Ring(object? key)
    {
        lock (_lock)
        {
            ((WaitedKey)key!).HasRung = true;
            MarkReady((WaitedKey)key);
        }

        Start();
    }

    /// <param name="left">For each queue, how many of its clients can still find something.</param>
    private void ChooseOfQueue(Waiter waiter, WaitedKey key, string queue, Dictionary<string, long> left, StoreReadView view)
    {
        ref var count = ref CollectionsMarshal.GetValueRefOrAddDefault(left, queue, out var isKnown);
        count = isKnown ? count : waiter.Rule.Count(view, key.Key, waiter.Args);
        if (count > 0 && waiter.RunsFor is null)
        {
            Run(waiter, key, waiter.Args, view);
        }

        // A client whose command runs already will take its part.
        count--;
    }

    private void Run(Waiter waiter, WaitedKey key, byte[][] args, StoreReadView view)
    {
        waiter.RunsFor = key;
        key.Running++;
        var raw = CommandArgs.Encode(args);
        var command = CommandReader.Parse(raw);
        var replyBytes = _store.HoldsLongValues ? ReplyRoom.Estimate(waiter.Spec, command, view) : 0;
        _chosen.Add((waiter, raw, waiter.Spec.Cost.Work?.Invoke(command, view) ?? 0, replyBytes));
    }
}
