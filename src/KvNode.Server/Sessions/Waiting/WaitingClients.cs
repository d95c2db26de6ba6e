using System.Runtime.InteropServices;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>
/// The clients of this node that wait for a key. When an entry has written one, as many of their commands go to the log as there is
/// something for, in the order in which the clients came. The log decides between the nodes who gets it.
/// </summary>
/// <remarks>
/// <para>A client whose command found nothing keeps its place. So it does when no leader took the command.</para>
/// <para>A push that is only logged wakes clients too: see <see cref="LoggedPushes"/>.</para>
/// <para>The apply thread notes keys, and only while somebody waits. Everything else: any thread.</para>
/// </remarks>
internal sealed class WaitingClients : IAppliedKeys, INodeWorkItem, IDisposable
{
    private const int RetryMilliseconds = 100;
    private const int ShortNameBytes = 256;

    private readonly Lock _lock = new();
    private readonly Store _store;
    private readonly WaiterChoice _choice;
    private readonly LoggedPushes _pushes;
    private readonly WaiterRuns _readRuns;
    private readonly WaiterRuns _writeRuns;
    private readonly Timer _retry;
    private readonly Dictionary<byte[], WaitedKey> _keys = new(KeyComparer.Instance);

    // The queues that clients share.
    private readonly Dictionary<WaitQueueName, WaitQueue> _queues = [];

    // Queues of clients that came since the last release. The entry under way may have written their keys before.
    private readonly HashSet<WaitQueue> _late = [];
    private List<Waiter> _new = [];
    private List<WaitQueue> _ready = [];
    private readonly WaitingMoves _moves = new();
    private long _lastNumber;
    private volatile int _count;
    private int _readyPops;
    private int _keysWithQueues;
    private int _keysWithDependents;
    private bool _isRunning;

    // The loop of the client that came last.
    private volatile SocketLoop? _loop;

    // A bit for the length, modulo 64, of each key that has had dependents since the last idle moment. Most writes of strings need no lock so.
    private ulong _dependedLengths;

    // Keys that entries have written since the last release, in this order.
    private readonly List<WaitedKey> _written = [];

    // The last WaitedKey.FirstWrite: of all, as of the last release, and as of the release before the last look.
    private long _writes;
    private long _releasedWrites;
    private long _takenWrites;

    // For lookups, under the lock.
    private byte[] _name = new byte[ShortNameBytes];

    // The apply thread's.
    private bool _isAllWritten;

    // The running one's.
    private readonly List<WaiterRun> _chosen = [];
    private List<WaitQueue> _taken = [];
    private List<Waiter> _arrived = [];

    public WaitingClients(Store store, Proposer proposer, Executor executor)
    {
        _store = store;
        _choice = new WaiterChoice(executor.ClusterMs, executor.Stats, Finish, Ring);
        _pushes = new LoggedPushes(executor.Table, Find);
        _readRuns = new WaiterRuns(proposer, Take);
        _writeRuns = new WaiterRuns(proposer, Take);
        _retry = new Timer(NodeWork.Guard(static waiting => ((WaitingClients)waiting!).LookAtAll()), this, Timeout.Infinite, Timeout.Infinite);
        executor.AppliedKeys = this;
        executor.Stats.CountWaitedKeys = CountKeys;
    }

    public bool IsIdle => _count == 0;

    /// <summary>A look at the keys is due or under way.</summary>
    public bool IsLooking => Volatile.Read(ref _isRunning);

    /// <summary>False: <see cref="MayConcernMoves"/> need not be asked.</summary>
    public bool HasMoves => _moves.Any;

    /// <summary>The client waits from now on, and its keys are looked at.</summary>
    public void Add(Waiter waiter, int database)
    {
        lock (_lock)
        {
            _ = Interlocked.Increment(ref _count);
            _loop = waiter.Loop;
            var group = waiter.Rule.Queue?.Invoke(waiter.Args);
            for (var i = 0; i < waiter.Keys.Length; i++)
            {
                var queue = Open(new WaitQueueName(Open(database, waiter.Keys[i]), waiter.Rule.Kind, group), waiter, i);
                _ = _late.Add(queue);
                if (queue.Waiters.Last?.Value != waiter)
                {
                    waiter.Places.Add((queue, queue.Waiters.AddLast(waiter)));
                }
            }

            waiter.Number = ++_lastNumber;
            waiter.TargetKey = waiter.Target is { } target ? Open(database, target) : null;
            _moves.Add(waiter);
        }

        Poll(waiter, isFresh: false);
    }

    /// <summary>Lets a pop go to the log without a place here. <see cref="EndReadyPops"/> follows its outcome.</summary>
    /// <returns>False: a client waits at one of its keys, or moves elements to one, and comes first.</returns>
    public bool TryBeginReadyPops(CommandSpec command, CommandArgs args, int database)
    {
        if (!IsIdle)
        {
            using var locked = _lock.EnterScope();
            foreach (var at in new KeyPositions(command, args))
            {
                if (Find(database, args[at]) is not null)
                {
                    return false;
                }
            }
        }

        _ = Interlocked.Increment(ref _readyPops);
        return true;
    }

    public void EndReadyPops() => Interlocked.Decrement(ref _readyPops);

    /// <inheritdoc cref="Commands.Stats.ServerStats.CountWaitedKeys"/>
    public (int Keys, int EndingWaits) CountKeys()
    {
        lock (_lock)
        {
            return (_keysWithQueues, _keysWithDependents);
        }
    }

    /// <inheritdoc cref="WaitingMoves.MayConcern"/>
    public bool MayConcernMoves(CommandSpec command, CommandArgs args) => _moves.MayConcern(command, args);

    /// <summary>The command could see moves half done that earlier writes have set off. It must wait for <see cref="WhenMovedAsync"/>.</summary>
    /// <param name="command">One that <see cref="MayConcernMoves"/>.</param>
    /// <param name="isCurrent">This node has applied all those writes.</param>
    public bool MustFollowMoves(CommandSpec command, CommandArgs args, int database, bool isCurrent)
    {
        lock (_lock)
        {
            var isConcerned = WaitingMoves.SeesAllKeys(command);
            foreach (var at in new KeyPositions(command, args))
            {
                isConcerned |= Find(database, args[at]) is { } waited && _moves.Concerns(command, waited);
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

        ((INodeWorkItem)this).Run();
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

    /// <summary>The client still waits, and its command is in no entry whose result is pending.</summary>
    public bool HasTakenNothing(Waiter waiter)
    {
        lock (_lock)
        {
            return !waiter.IsOver && waiter.RunsFor is null;
        }
    }

    /// <summary>The client's pop may have no outcome for long. It holds up no other client's command meanwhile.</summary>
    public void NoteDoubt(Waiter waiter) => RunsOf(waiter).End(waiter);

    /// <summary>The reply to a command that this node has run for a client.</summary>
    public void Take(Waiter waiter, byte[] reply)
    {
        RunsOf(waiter).End(waiter);
        lock (_lock)
        {
            waiter.RunsFor!.Running--;
            waiter.RunsFor = null;
            if (waiter.Guess is { } guess)
            {
                _pushes.Guesses.Learn(guess, BlockedReplies.IsFound(reply));
            }

            var isPostponed = OutcomeError.IsPostponed(reply);
            var waitsOn = isPostponed || BlockedReplies.IsNothing(reply) || (waiter.RunsEarly && IsPrematureError(reply));
            if ((waitsOn ? waiter.LastWord : reply) is { } answer)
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
            foreach (var (queue, _) in waiter.Places)
            {
                MarkReady(queue);
            }

            _moves.Release();
        }

        Start();
    }

    /// <inheritdoc/>
    public void Note(int database, ReadOnlySpan<byte> key)
    {
        lock (_lock)
        {
            if (Find(database, key) is { } waited)
            {
                if (!waited.IsWritten)
                {
                    waited.IsWritten = true;
                    _written.Add(waited);
                }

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
                key.IsWritten = false;
                MarkReady(key);
            }

            foreach (var queue in _late)
            {
                MarkReady(queue);
            }

            _late.Clear();
            _written.Clear();
            _releasedWrites = _writes;
        }

        Start();
    }

    /// <inheritdoc/>
    public bool OnLogged(ulong index)
    {
        _pushes.BeginEntry(index);
        return !IsIdle;
    }

    /// <inheritdoc/>
    public void Preview(ReadOnlySpan<byte> payload, bool isOwn)
    {
        lock (_lock)
        {
            // No queue has counted an element for a ready pop, and a client may have begun to wait at its key since.
            _pushes.Read(payload, arePopsCounted: isOwn && Volatile.Read(ref _readyPops) == 0);
        }

        Start();
    }

    public void Dispose() => _retry.Dispose();

    NodeScope INodeWorkItem.Scope { get; } = NodeScope.Current;

    void INodeWorkItem.Run()
    {
        Choose();
        foreach (var run in _chosen)
        {
            RunsOf(run.Waiter).Begin(run);
        }

        _chosen.Clear();
        lock (_lock)
        {
            _isRunning = _ready.Count + _new.Count + _pushes.Found.Count > 0;
            if (!_isRunning)
            {
                return;
            }
        }

        // This thread may be a socket loop, and the writes may never pause.
        LookLater();
    }

    /// <summary>An early command may fail although nothing has come for it, as when its key has got another type. If something has come, the next look
    /// runs it again. This excludes an error whose pop may have happened, and one that ACL LOG has counted.</summary>
    private static bool IsPrematureError(ReadOnlySpan<byte> reply) => reply is [(byte)'-', ..] && !OutcomeError.IsUnavailable(reply) && !reply.StartsWith("-NOPERM "u8);

    /// <summary>A pop does not wait behind the readers of a stream.</summary>
    private WaiterRuns RunsOf(Waiter waiter) => waiter.Spec is WriteCommand ? _writeRuns : _readRuns;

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

    private void Ring(object? queue)
    {
        lock (_lock)
        {
            ((WaitQueue)queue!).HasRung = true;
            MarkReady((WaitQueue)queue);
        }

        Start();
    }

    // Under the lock.
    private WaitedKey? Find(int database, ReadOnlySpan<byte> key)
    {
        if (key.Length + DatabaseCode.BytesMax > _name.Length)
        {
            _name = new byte[2 * (key.Length + DatabaseCode.BytesMax)];
        }

        return _keys.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(DatabaseCode.Write(_name, database, key), out var waited) ? waited : null;
    }

    // Under the lock.
    private WaitedKey Open(int database, byte[] key)
    {
        var name = DatabaseCode.Of(database, key);
        return CollectionsMarshal.GetValueRefOrAddDefault(_keys, name, out _) ??=
            new WaitedKey(database, name) { LoggedAt = _pushes.LastIndex, UncountedAt = _pushes.LastIndex };
    }

    // Under the lock.
    private WaitQueue Open(WaitQueueName name, Waiter waiter, int keyNumber)
    {
        if (waiter.Rule.ReadOfKey is { } readOfKey)
        {
            return NewQueue(name, waiter.Rule, readOfKey(waiter.Args, keyNumber));
        }

        ref var queue = ref CollectionsMarshal.GetValueRefOrAddDefault(_queues, name, out _);
        return queue ??= NewQueue(name, waiter.Rule, waiter.Args);
    }

    // Under the lock.
    private WaitQueue NewQueue(WaitQueueName name, WaitRule rule, byte[][] args)
    {
        _keysWithQueues += name.Key.Queues.Count == 0 ? 1 : 0;
        if (rule.WatchesLoss)
        {
            _keysWithDependents += name.Key.Dependents == 0 ? 1 : 0;
            name.Key.Dependents++;
            Volatile.Write(ref _dependedLengths, _dependedLengths | (1UL << name.Key.Key.Length));
        }

        return new WaitQueue(name, rule, args);
    }

    // Under the lock.
    private void CloseIfUnused(WaitedKey key)
    {
        if (key.Queues.Count + key.Movers == 0)
        {
            _ = _keys.Remove(key.Name);
            _moves.Remove(key);
        }
    }

    // Under the lock.
    private void CloseIfUnused(WaitQueue queue)
    {
        if (queue.Waiters.Count == 0)
        {
            _ = _queues.Remove(queue.Name);
            _ = _late.Remove(queue);
            queue.Alarm?.Dispose();
            queue.Key.Queues.Remove(queue.Place);
            _keysWithQueues -= queue.Key.Queues.Count == 0 ? 1 : 0;
            if (queue.Rule.WatchesLoss && --queue.Key.Dependents == 0)
            {
                _keysWithDependents--;
            }

            CloseIfUnused(queue.Key);
        }
    }

    // Under the lock.
    private void MarkReady(WaitedKey key)
    {
        foreach (var queue in key.Queues)
        {
            MarkReady(queue);
        }
    }

    // Under the lock.
    private void MarkReady(WaitQueue queue)
    {
        if (!queue.IsReady && queue.Waiters.Count > 0)
        {
            queue.IsReady = true;
            _ready.Add(queue);
        }
    }

    private void Start()
    {
        lock (_lock)
        {
            if (_isRunning || _ready.Count + _pushes.Found.Count == 0)
            {
                return;
            }

            _isRunning = true;
        }

        LookLater();
    }

    /// <summary>A short look runs in a loop's next pass. That wakes no thread of the pool, and the chosen pops share a log entry and its sync with the
    /// pushes of that pass. A look at many clients, or one that may wait for the disk, would hold up the loop's other connections.</summary>
    private void LookLater()
    {
        if (_loop is { } loop && IsLookShort())
        {
            loop.Post(new LoopWork(static waiting => ((INodeWorkItem)waiting!).Run(), this));
        }
        else
        {
            NodeWork.Queue(this);
        }
    }

    private bool IsLookShort()
    {
        lock (_lock)
        {
            return _count + _keys.Count <= Limits.LoopLookItemsMax && !_store.HasColdPages;
        }
    }

    // Under the lock.
    private void Finish(Waiter waiter, byte[] reply)
    {
        _count--;
        _dependedLengths = _count == 0 ? 0 : _dependedLengths;
        foreach (var (queue, place) in waiter.Places)
        {
            queue.Waiters.Remove(place);
            CloseIfUnused(queue);
        }

        if (waiter.TargetKey is { } target)
        {
            target.Movers--;
            CloseIfUnused(target);
        }

        waiter.End(reply);
    }

    /// <summary>Chooses the clients whose commands run now.</summary>
    private void Choose()
    {
        lock (_lock)
        {
            (_taken, _ready) = (_ready, _taken);
            (_arrived, _new) = (_new, _arrived);

            // A write that the view will not show must make its key ready again.
            _takenWrites = _releasedWrites;
            foreach (var queue in _taken)
            {
                (queue.IsReady, queue.IsTaken) = (false, true);
            }
        }

        // Opened without the lock: a view may wait for the apply thread, which may wait for the lock.
        using var view = _store.OpenView();
        lock (_lock)
        {
            TakeLaterPops();
            _taken.Sort(static (left, right) => (left.Key.FirstWrite, left.FirstNumber).CompareTo((right.Key.FirstWrite, right.FirstNumber)));
            foreach (var queue in _taken)
            {
                queue.IsTaken = false;
                _choice.Choose(queue, view);
            }

            foreach (var waiter in _arrived)
            {
                _choice.Welcome(waiter, view);
            }

            foreach (var push in _pushes.Found)
            {
                _choice.ChooseEarly(push, _pushes.UnknownAt, view);
            }

            _pushes.Found.Clear();
            _moves.Release();
        }

        foreach (var (waiter, database, args) in _choice.Chosen)
        {
            view.Database = database;
            _chosen.Add(WaiterRun.Of(waiter, args, view, _store.HoldsLongValues));
        }

        _choice.Chosen.Clear();
        _taken.Clear();
        _arrived.Clear();
    }

    // Under the lock. The view may show later writes, and a pop with several keys is served by the one that was written first.
    private void TakeLaterPops()
    {
        foreach (var queue in _ready)
        {
            TakePops(queue.Key);
        }

        foreach (var key in _written)
        {
            TakePops(key);
        }
    }

    private void TakePops(WaitedKey key)
    {
        for (var place = key.Queues.First; place is { Value: { IsOfPops: true } queue }; place = place.Next)
        {
            if (!queue.IsTaken)
            {
                queue.IsTaken = true;
                _taken.Add(queue);
            }
        }
    }
}
