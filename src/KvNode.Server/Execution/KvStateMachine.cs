using KvNode.Commands.Settings;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Execution;

/// <summary>The state the log builds: the only place where writes happen.</summary>
/// <param name="membersIn">Reads the members' addresses in the engine's part of the state; null: <see cref="RaftEngine.MembersIn"/>.</param>
internal sealed class KvStateMachine(Store store, Executor executor, Func<ReadOnlyMemory<byte>, IReadOnlyList<string>>? membersIn = null)
    : IReplicatedStateMachine, IDisposable
{
    // Replies of entries that nobody on this node waits for.
    private int _leadPriority = -1;
    private readonly RespWriter _discard = new() { WriteBytesMax = (int)Limits.OutputBufferBytes.Min };

    // One for the engine's turns, one for the apply thread.
    private readonly EntryWarmer _lookout = new(store, executor.Table);
    private readonly EntryWarmer _warmer = new(store, executor.Table);

    private readonly EntryCheck _check = new(executor.Table);
    private readonly ReserveAdmission _admission = new(executor.Credit, TimeProvider.System);
    private readonly ReserveGrowth _growth = new();

    // Of the last applied entry.
    private ulong _term;

    // The payload of the entry that is being applied; 0: none is.
    private volatile int _presentBytes;
    private EntryId _present;
    private int _presentPart;

    /// <summary><c>--skip-entry</c>: nothing of this entry is executed. All nodes must leave out the same.</summary>
    public EntryId SkippedEntry { get; init; }

    /// <summary>Null: damage that a write meets always ends the apply.</summary>
    public OnlyMember? OnlyMember { get; init; }

    /// <summary>Null: each entry was applied as the log has it.</summary>
    public IOmissions? Omissions { get; init; }

    /// <summary>The end of the log when the node started. The messages up to there are older than any subscription, and an earlier process may
    /// have delivered them. Set before the node has clients.</summary>
    public EntryId LastBeforeStart { get; set; }

    /// <summary>The entry that is being applied. Apply thread.</summary>
    public ulong PresentIndex => _present.Index;

    /// <summary>The same with its term, and the <see cref="CommittedEntry.Part"/>.</summary>
    public (EntryId Entry, int Part) PresentPart => (_present, _presentPart);

    /// <summary>The need of the entry that is being applied; null: none is. For a warning, from any thread.</summary>
    public EntryNeed? PresentNeed => _presentBytes is > 0 and var bytes
        ? EntryNeed.Of(_present, bytes, new WorkBudget(executor.Stats.Settings.WorkBudgetMs, executor.State.EntryMemory), store.Status.BufferBytes)
        : null;

    /// <summary>The questions of other members that this node answers. Set before the engine starts.</summary>
    public QuestionTable Questions { get; set; } = new();

    /// <summary>Gets the position of a <see cref="ScrubEntry"/>, while the store shows exactly the state after it. It must not wait.</summary>
    public Action<byte[]>? ScrubApplied { get; set; }

    /// <summary>Gets a snapshot that has replaced the state. It must not wait.</summary>
    public Action<SnapshotMeta>? SnapshotInstalled { get; set; }

    public bool DeclinesLead { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>CONFIG SET sets it.</summary>
    public int? LeadPriority
    {
        get => Volatile.Read(ref _leadPriority) is >= 0 and var priority ? priority : null;
        set => Volatile.Write(ref _leadPriority, value ?? -1);
    }

    /// <summary>The value of <c>min-replicas-to-write</c>.</summary>
    public int ReplicasMin { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public EntryId Durable
    {
        get
        {
            var durable = store.DurablePosition;
            return new EntryId(durable.Term, durable.Index);
        }
    }

    public ReadOnlyMemory<byte> EngineState => store.DurablePosition.EngineState;

    public EntryId InstalledAt
    {
        get
        {
            var durable = store.DurablePosition;
            return new EntryId(durable.InstalledTerm, durable.InstalledIndex);
        }
    }

    public bool HasData
    {
        get
        {
            using var view = store.OpenView();
            return HasDataIn(view);
        }
    }

    public string? WriteRefusal => store.WriteRefusal;

    /// <summary>Half a reserve more, because the log and the store grow while a copy is made.</summary>
    public long ReservedDiskBytes => (store.Reserve.Bytes * 3 / 2) + store.Reserve.Move.LentBytes;

    public long WriteRoomBytes => store.Reserve.WriteRoomBytes;

    public bool AdmitsSomeWrites => store.Reserve.AdmitsDeletions;

    /// <summary>Somebody has written more than the order with which each new cluster begins.</summary>
    public static bool HasDataIn(KeyspaceView view) => view.Revision > 1 || (view.Revision == 1 && !ClusterSettings.In(view).AreOfNewCluster);

    public bool TryAdmit(ref ReadOnlyMemory<byte> payload, ulong term)
    {
        var use = _growth.Measure(store.Reserve.Sample, term, store.AppliedIndex);
        return _admission.TryAdmit(ref payload, new ReserveState(use, store.Reserve.IsLogAhead));
    }

    public string RefuseForRoom() => store.Reserve.RefuseWrite();

    public bool IsMakingRoom => store.Reserve.Move.IsMakingRoom;

    public string? RefusalOfVoters(int voters) => ReplicasMin is var replicas && replicas > 0 && voters <= replicas
        ? $"min-replicas-to-write is {replicas} at the leader, which needs {replicas + 1L} voters: lower it first"
        : null;

    public string? EntryRefusal => store.EntryRefusal;

    public bool IsLong(ReadOnlySpan<byte> payload) =>
        !payload.IsEmpty && (EntryHeader.MayBeLong(payload) || (store.HasColdPages && _lookout.MayWait(payload)));

    public bool OnLogged(ulong index) => executor.AppliedKeys?.OnLogged(index) == true;

    public void Preview(ReadOnlySpan<byte> payload, bool isOwn) => executor.AppliedKeys?.Preview(payload, isOwn);

    public void FreeReads(ReadOnlySpan<Proposal> pending) => LateReads.Free(pending);

    public bool IsCold => store.HasColdPages;

    public void Warm(ReadOnlySpan<ReadOnlyMemory<byte>> payloads) => _warmer.Warm(payloads);

    public string? Check(ReadOnlySpan<byte> payload) => _check.FindFault(payload);

    public ReadOnlyMemory<byte> AsApplied(EntryId entry, int part, ReadOnlyMemory<byte> payload) => Omissions?.Cut(entry, part, payload) ?? payload;

    public bool ApplyMayWait => store.BatchMayWait;

    public void Apply(ReadOnlySpan<CommittedEntry> entries, ReadOnlySpan<byte> engineState)
    {
        try
        {
            ApplyBatch(entries, engineState);
        }
        catch (Exception e) when (NodeScope.Current.IsGuest)
        {
            NodeScope.Current.Fail(e);
            store.AbandonBatch();
            throw;
        }
    }

    private void ApplyBatch(ReadOnlySpan<CommittedEntry> entries, ReadOnlySpan<byte> engineState)
    {
        var view = store.BeginBatch();
        var beganMs = Environment.TickCount64;
        var waiting = executor.AppliedKeys is { IsIdle: false } keys ? keys : null;
        view.WrittenKeys = waiting;
        view.IsOnlyCopy = OnlyMember?.At(entries[^1], engineState);
        executor.Channels.Tracking.BeginBatch();
        executor.State.Filter?.BeginBatch(view);
        executor.State.Indexes.Watch(view, executor.Channels.Events);
        executor.State.WatchValues(view);
        executor.Watches.BeginBatch(view, entries[^1].Id.Index);
        var (load, bufferedBytes) = (executor.Load, view.BufferedBytes);
        view.Meter.HeldBytesPeak = 0;
        var hasWritten = false;
        var wantsExpired = executor.Channels.Events.WantsExpired;
        byte[]? scrubStart = null;
        foreach (ref readonly var entry in entries)
        {
            executor.Origins.BeginEntry(entry.Id.Index);
            if (entry.Kind == EntryKind.Normal)
            {
                var payload = entry.Id == SkippedEntry ? default : entry.Payload.Span;
                var batch = entry.Proposal as CommandBatch;
                if (!payload.IsEmpty)
                {
                    hasWritten = true;
                    Apply(entry, batch, view);
                    scrubStart = EntryHeader.MarksScrub(payload) ? ScrubEntry.StartIn(payload).ToArray() : scrubStart;
                }
                else if (batch is not null)
                {
                    executor.Read(batch, view);
                }
                else
                {
                    hasWritten = true;
                    executor.MoveClock(view, entry.Stamp.TimeMs);
                }
            }
            else if (entry.Stamp.OffsetMs is { } offsetMs)
            {
                executor.StepClock(view, entry.Stamp, new ClockOffset(offsetMs));
            }
            else if (entry.Id.Term != _term)
            {
                // A leader begins with an entry that holds nothing. Later ones of this kind only move the clock.
                foreach (var feature in executor.State.Features)
                {
                    feature.BeginTerm(view);
                }
            }

            wantsExpired = wantsExpired || TryWatchExpiryAtOnce(view);
            executor.Watches.EndEntry(view, entry.Stamp.Level);
            _term = entry.Id.Term;
        }

        executor.EndStretch(Environment.TickCount64 - beganMs);
        executor.Stats.Entries.NoteEntry(executor.Load - load, view.BufferedBytes - bufferedBytes + view.Meter.HeldBytesPeak);
        var last = entries[^1];
        executor.State.Filter?.EndBatch(last.Id.Index);
        store.Publish(last.Id.Index, last.Id.Term, executor.State.IsClockHeld ? view.ClockMs : Math.Max(view.ClockMs, last.Stamp.TimeMs), engineState);
        executor.Stats.Entries.AddChanges(view.TakeChanges());
        AfterPublish(hasWritten, hasWaiting: waiting is not null);
        if (scrubStart is not null)
        {
            ScrubApplied?.Invoke(scrubStart);
        }
    }

    /// <summary>Tells those who wait for the batch, now that readers see it.</summary>
    private void AfterPublish(bool hasWritten, bool hasWaiting)
    {
        executor.Watches.Keys.EndBatch();
        NoteLookups(executor.Stats.Settings);
        HoldClock();
        executor.Channels.Release();
        executor.Origins.Messages?.EndBatch();
        executor.State.Sink?.Release();
        executor.Channels.Tracking.Release(hasWritten);
        WatchExpiry();
        var haveSlotsLeft = executor.Slots.Release(store, executor.Channels);
        ReleaseKeys(hasHeard: hasWaiting && !haveSlotsLeft);
    }

    /// <exception cref="EntryMemoryException">This node needs more memory.</exception>
    /// <exception cref="EntryFailedException">The program is wrong. Every node ends here, and again at each start.</exception>
    private void Apply(in CommittedEntry entry, CommandBatch? batch, WriteView view)
    {
        (_present, _presentPart, _presentBytes) = (entry.Id, entry.Part, entry.Payload.Length);
        try
        {
            var messages = executor.Channels.Mark();
            var payload = batch is null ? AsApplied(entry.Id, entry.Part, entry.Payload) : entry.Payload;
            WatchReserve(payload.Span);

            // The start sets LastBeforeStart and then FindAddress, maybe while this entry runs. So they are read in the opposite order.
            var hasStarted = executor.SlowWrites.FindAddress is not null;
            var isBeforeStart = entry.Id.Index <= LastBeforeStart.Index && entry.Id.Term <= LastBeforeStart.Term;
            executor.SlowWrites.Origin = hasStarted && !isBeforeStart ? entry.Origin : 0;
            executor.Apply(payload.Span, batch, view, _discard, entry.Stamp);
            if (isBeforeStart)
            {
                executor.Channels.UndoTo(messages);
                executor.Origins.Messages?.Forget();
            }

            _presentBytes = 0;
        }
        catch (OutOfMemoryException e)
        {
            throw new EntryMemoryException(PresentNeed.GetValueOrDefault(), e);
        }
        catch (Exception e) when (EntryFailedException.IsDefect(e))
        {
            throw new EntryFailedException(entry.Id, e);
        }
    }

    private void WatchReserve(ReadOnlySpan<byte> payload)
    {
        store.Reserve.NoteLogged(payload.Length);
        var isShort = store.Reserve.IsNear || EntryHeader.MarksVerdicts(payload);
        if (executor.Credit.IsDiskShort != isShort)
        {
            executor.Credit.IsDiskShort = isShort;
            _discard.WriteBytesMax = isShort ? Limits.TakenJobBytesMax : (int)Limits.OutputBufferBytes.Min;
        }
    }

    public void Read(ReadOnlySpan<Proposal> batches)
    {
        using var view = store.OpenView();
        foreach (var proposal in batches)
        {
            if (proposal is CommandBatch batch)
            {
                executor.Read(batch, view);
            }
        }
    }

    public byte[] AnswerHost(ReadOnlySpan<byte> question) => Questions.Answer(question);

    public void Dispose() => _discard.Dispose();

    public bool ChangesWithTime => store.HoldsExpiring;

    public bool HasClients => executor.Stats.HasClients;

    public bool IsDue(long timeMs) => store.IsDue(timeMs);

    public long StateBytes => store.Status.FileBytes;

    public (long Keys, long FlushedBytes) MeasureData() => (store.CountKeys(), store.LiveBytes);

    public void Checkpoint() => store.Checkpoint();

    public ISnapshotReader OpenSnapshot() => OpenSnapshot(isForPeer: false, rewrites: []);

    public ISnapshotReader OpenSnapshotForPeer() => OpenSnapshot(isForPeer: true, rewrites: []);

    public ISnapshotReader OpenBackup()
    {
        List<RecordRewrite> rewrites = [ClusterSettings.BackupRewrite];
        foreach (var feature in executor.State.Features)
        {
            if (feature.BackupRewrite is { } rewrite)
            {
                rewrites.Add(rewrite);
            }
        }

        return OpenSnapshot(isForPeer: false, [.. rewrites]);
    }

    public ISnapshotWriter CreateRestore(SnapshotMeta meta) => StoreRestore.Begin(store, meta, () => NoteNewState(meta));

    private StoreSnapshot OpenSnapshot(bool isForPeer, RecordRewrite[] rewrites)
    {
        var view = store.OpenView(out var engineState);
        return new StoreSnapshot(view, (membersIn ?? RaftEngine.MembersIn)(engineState), engineState, isForPeer, rewrites);
    }

    private void NoteNewState(SnapshotMeta snapshot)
    {
        SnapshotInstalled?.Invoke(snapshot);
        LoadState();
        executor.Stats.Entries.AddChanges(1);
        executor.Channels.Tracking.ReleaseAll();
        executor.Channels.Skipped?.Invoke("messages were skipped by a snapshot");
        ReleaseKeys(hasHeard: false);
    }

    /// <summary>The executor knows the users, the settings and the slot indexes by itself: it needs those of a state that it has not
    /// made.</summary>
    public void LoadState()
    {
        using var view = store.OpenView();
        _term = store.DurablePosition.Term;
        executor.State.Load(view);
        executor.Watches.Load(view);
        executor.Origins.Load(view);
        _ = executor.Slots.Release(store, executor.Channels);
        HoldClock();
        var settings = ClusterSettings.In(view);
        executor.Stats.Apply(settings);
        executor.Channels.Tracking.Limit(settings.TrackedKeysMax);
        executor.Channels.Events.Kinds = settings.KeyEvents;
        NoteLookups(settings);
        WatchExpiry();
    }

    /// <summary>The store names the keys that expire while somebody wants to hear of them. Any thread.</summary>
    public void WatchExpiry()
    {
        executor.Channels.Events.HasTimedFields = store.HoldsItemTimes;
        store.WatchExpiry(executor.Channels.Events.WantsExpired || executor.Channels.Tracking.WantsExpired || executor.State.Sink is not null);
    }

    /// <summary>A node that lags may apply the CONFIG SET of the events and a later expiry in one batch. It would miss that key if it began to watch behind the batch.</summary>
    /// <returns>False: nobody wants the events yet.</returns>
    private bool TryWatchExpiryAtOnce(WriteView view)
    {
        if (!executor.Channels.Events.WantsExpired)
        {
            return false;
        }

        WatchExpiry();
        view.BeginExpiryWatch();
        return true;
    }

    private void NoteLookups(ClusterSettings settings)
    {
        store.Size.CountsWrites = settings.MaxMemoryBytes > 0;
        store.Size.Groups = settings.Namespaces.Groups;

        // The loops read this cache line for each write.
        if (store.IsWatcherReading != executor.State.HasFeeds || store.Size.HasIndexes != executor.State.HasIndexes)
        {
            (store.IsWatcherReading, store.Size.HasIndexes) = (executor.State.HasFeeds, executor.State.HasIndexes);
        }
    }

    private void HoldClock() => store.HoldClock(executor.State.IsClockHeld ? executor.ClusterMs : null);

    /// <param name="hasHeard">The waiting clients have heard of all keys of the batch. Otherwise its first client came meanwhile, or slots have left.</param>
    private void ReleaseKeys(bool hasHeard)
    {
        // Orders the published state before the load of the count of blocked clients. A client raises that count before it opens a view, whose
        // pin is a fence too. So the client sees the batch, or the batch sees the client.
        Interlocked.MemoryBarrier();
        if (executor.AppliedKeys is not { IsIdle: false } keys)
        {
            return;
        }

        if (!hasHeard)
        {
            keys.NoteAll();
        }

        keys.Release();
    }
}
