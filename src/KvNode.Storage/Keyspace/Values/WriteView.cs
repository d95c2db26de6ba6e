using System.Numerics;

namespace KvNode.Storage;

/// <summary>A moment within a batch to which its writes can be taken back.</summary>
public readonly struct WriteMark
{
    internal int Watched { get; init; }

    internal int Sized { get; init; }

    internal int Journaled { get; init; }

    internal bool HasSwapped { get; init; }

    internal ChangeMark Changes { get; init; }

    internal ulong Sequence { get; init; }

    internal DatabaseTables Databases { get; init; }

    internal BigInteger TablesTaken { get; init; }

    internal PinnedRecord? Pinned { get; init; }
}

/// <summary>The one writer's view: what was published, and its own writes since. Nobody else sees them before the batch is published.</summary>
/// <remarks>
/// <para>A command must see the writes of the commands before it in its batch: an INCR reads what a SET has just stored. A reader must not, or it
/// would see half a transaction. So each write gets the next sequence number, and only this view reads beyond the published one.
/// Each write also charges the meter, and names its event to the <see cref="KeyObservers"/>. <see cref="DatabaseWrites"/> has the writes of whole databases.</para>
/// <para>Call <see cref="BeginCommand"/> before each write command. Spans and cursors live until the next command begins.</para>
/// </remarks>
public sealed class WriteView : KeyspaceView
{
    /// <summary>PERSISTED. The revision of every key that a release without revisions wrote.</summary>
    public const long FirstRevision = 1;

    private readonly StoreNotes _notes;
    private readonly BatchSizes _sizes;
    private ChangeTally _tally;

    // Writes after this sequence number are of this batch, and no range tombstone has deleted them.
    private ulong _published;
    private StoredForms _forms;
    private bool _isRevisionHeld;

    // Keys with a later revision were written within the present budget.
    private long _revisionBeforeBudget;
    private ulong _sequenceBeforeBudget;

    // The beginning of the last step, and the value watcher's mark of that moment if it has one.
    private WriteMark _step;
    private int? _stepWatched;

    internal WriteView(StoreNotes notes, ValueLayouts layouts)
        : base(layouts) => (_notes, _sizes, Removal) = (notes, new BatchSizes(this), new ItemRemoval(Layers));

    /// <summary>A write command runs. No walk shows it deleted or expired records: each node forgets them at its own time, and the command
    /// must do the same on all.</summary>
    public bool IsWriting
    {
        set => Layers.IsWriting = value;
    }

    /// <summary>The forms that the level of the present entry allows.</summary>
    public StoredForms Forms
    {
        get => _forms;
        set
        {
            _forms = value;
            Layers.Top.Compresses = value.CompressedValues && Compresses;
            Layers.Top.UsesExpiryChecksums = value.ExpiryChecksums;
        }
    }

    /// <inheritdoc cref="StoreOptions.Compresses"/>
    internal bool Compresses { get; init; }

    /// <summary>The commands remember here whether new collections get a <see cref="StoredOrder"/>. It is null in a new batch and after an undo.</summary>
    public bool? KeepsOrder { get; set; }

    /// <inheritdoc cref="KeyObservers.WrittenKeys"/>
    public IWrittenKeys? WrittenKeys { get => Observers.WrittenKeys; set => Observers.WrittenKeys = value; }

    /// <inheritdoc cref="KeyObservers.KeyWatcher"/>
    public IKeyWatcher? KeyWatcher { get => Observers.KeyWatcher; set => Observers.KeyWatcher = value; }

    /// <inheritdoc cref="KeyObservers.ChangedKeys"/>
    public IChangedKeys? ChangedKeys { get => Observers.ChangedKeys; set => Observers.ChangedKeys = value; }

    /// <inheritdoc cref="KeyObservers.Journal"/>
    public KeyJournal Journal => Observers.Journal;

    /// <inheritdoc cref="KeyObservers.KeyChanges"/>
    public long KeyChanges { get => Observers.KeyChanges; set => Observers.KeyChanges = value; }

    /// <summary>Hears of all changes in the databases of clients; null: nobody wants to know.</summary>
    public IValueWatcher? ValueWatcher { get; set; }

    /// <summary>Asked when a write meets damage. True: no other node applies this batch, so a result may depend on the damage. Null means false.</summary>
    public Func<bool>? IsOnlyCopy { get; set; }

    /// <summary>The memory of the keys and values in the write buffer. Nodes differ in this.</summary>
    public long BufferedBytes => Layers.Top.RecordBytes;

    internal override StoreNotes Notes => _notes;

    /// <summary>The kept names begin anew after a snapshot has replaced the state.</summary>
    internal KeptNames KeptNames => field = field is not null && field.Notes == Layers.Top.Notes ? field : new KeptNames(Layers.Top.Notes);

    /// <summary>The last sequence number given to a write.</summary>
    internal ulong Sequence => Layers.Sequence;

    internal KeyObservers Observers { get; } = new();

    /// <summary>The <see cref="ValueWatcher"/>; null also for a database that is no client's.</summary>
    internal IValueWatcher? Watcher => Database < StoreLimits.DatabasesMax ? ValueWatcher : null;

    internal InlineDrafts Drafts { get; } = new();

    internal ItemRemoval Removal { get; }

    internal ListEditor Lists => field ??= new ListEditor(this);

    /// <summary>Null: the writes of this batch are not counted.</summary>
    internal BatchSizes? Sizes { get; private set; }

    internal ulong NextCollectionId { get; private set; }

    private bool HasStepWritten => Sequence != _step.Sequence || DatabaseTables != _step.Databases || !Layers.Top.Writer.Overwrites.IsEmpty;

    private bool MayMakeChunks => _forms.InlineItemsAndChunks && Database != SystemDatabase;

    /// <summary>A bit for each table that may not be taken.</summary>
    internal BigInteger TablesTaken { get; private set; }

    /// <inheritdoc/>
    public override bool Survives(Exception failure) => StoreDamage.Explains(failure) && IsOnlyCopy?.Invoke() == true;

    /// <summary>Moves the state's clock, which never goes back. Later writes of this view happen at that time.</summary>
    public void AdvanceClock(long clockMs)
    {
        Invariant.Check(clockMs >= ClockMs, "the state's clock does not go back");
        ClockMs = clockMs;
    }

    /// <summary>Only between commands: <see cref="UndoTo"/> does not take it back.</summary>
    public void SetClockOffset(ClockOffset offset)
    {
        var selected = Database;
        Database = SystemDatabase;
        SetString(ClockOffset.Key, ItemTimes.WriteNumber(stackalloc byte[sizeof(long)], offset.Ms));
        (Database, ClockOffset) = (selected, offset);
    }

    /// <summary>Finds keys that have expired by the state's clock, each once, in the order of their time. <see cref="Store.WatchExpiry"/>
    /// switches it on.</summary>
    /// <param name="most">So many at most; the next call finds the rest.</param>
    public void TakeExpired(List<ExpiredKey> expired, int most) => _notes.DueKeys.Take(this, expired, most);

    /// <summary>Lets a <see cref="Store.WatchExpiry"/> count from the present clock on, and not from that of the next batch.</summary>
    public void BeginExpiryWatch() => _notes.DueKeys.BeginBatch(this);

    /// <summary>False: no key <see cref="IsExpiryPending"/>.</summary>
    public bool HasPendingExpiry => _notes.DueKeys.HasPending(this);

    /// <summary>The key has expired, and <see cref="TakeExpired"/> has not found it yet.</summary>
    public bool IsExpiryPending(ReadOnlySpan<byte> key) => _notes.DueKeys.IsPending(this, key);

    /// <summary>Of a key that has expired and is not removed yet: it went with its last member.</summary>
    public bool HasEndedEarly(int database, ReadOnlySpan<byte> key) =>
        _notes.HoldsItemTimes && Layers.TryGetKey(TableOf(database), key, out var stored) && ValueHead.Info(stored).EndsEarly;

    /// <summary>The time at which a stored key expires or has expired; 0: it has none, or is not stored.</summary>
    public long StoredExpiryOf(int database, ReadOnlySpan<byte> key) => Layers.TryGetKey(TableOf(database), key, out var stored) ? ValueHead.ExpireAt(stored) : 0;

    /// <summary>Begins the commands of one proposal.</summary>
    /// <param name="hasNoRevisions">A release without revisions wrote them. They all get <see cref="FirstRevision"/>, as the keys of its store
    /// do. So a key has the same revision on a node that had flushed it and on a node that replays it.</param>
    public void BeginCommands(bool hasNoRevisions)
    {
        _isRevisionHeld = hasNoRevisions;
        Revision = hasNoRevisions ? Math.Max(Revision, FirstRevision) : Revision;
    }

    /// <summary>Counts a write command. The writes before it stay, unless they share a budget with it.</summary>
    public void BeginCommand()
    {
        Revision += _isRevisionHeld ? 0 : 1;
        _tally.BeginCommand(KeyChanges);
        if (Meter.IsOn)
        {
            Layers.Top.Writer.Large.Reclaim(UndoScope.Budget, _sequenceBeforeBudget);
        }
        else
        {
            Layers.Top.Writer.Unmark();
        }
    }

    /// <summary>The present command has made so many more changes. Most commands make one, and need not say so.</summary>
    public void NameChanges(long count) => _tally.Name(count);

    /// <summary>Counts the changes of the command that ends. A script adds nothing to those of its commands.</summary>
    public void TallyChanges() => _tally.EndCommand(KeyChanges);

    /// <summary>The changes since the last call. Call it at the end of a batch, when no write can be undone any more.</summary>
    public long TakeChanges() => _tally.Take();

    /// <summary>The present command gives its revision back, before it writes. It must change only the system database.</summary>
    public void ReturnRevision() => Revision -= _isRevisionHeld ? 0 : 1;

    /// <summary>The present command has at least this revision, and later ones have greater ones.</summary>
    public void RaiseRevision(long revision) => Revision = Math.Max(Revision, revision);

    /// <summary>Starts the meter. Until it is stopped, all writes can be taken back to the result.</summary>
    /// <inheritdoc cref="WorkMeter.Start"/>
    public WriteMark BeginBudget(long workMax, long bytesMax, bool sparesRemovals = false, bool sparesRewrites = false)
    {
        Layers.Top.Writer.Unmark();
        Meter.Start(workMax, bytesMax, sparesRemovals, sparesRewrites);
        _sequenceBeforeBudget = Sequence;
        _revisionBeforeBudget = Revision;
        return Mark();
    }

    /// <summary>Counts a write command that a script runs. The script's writes can still be taken back.</summary>
    public void BeginInnerCommand() => Revision++;

    /// <summary>Between two commands of a script: frees the values that it has written and replaced since its mark.</summary>
    public void ReclaimSince(in WriteMark mark) => Layers.Top.Writer.Large.Reclaim(UndoScope.Script, mark.Sequence);

    /// <summary>Stores a string, replacing whatever the key held. Looks nothing up, unless writes are counted.</summary>
    /// <param name="expireAtMs">When the key becomes absent; 0 = never.</param>
    public void SetString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs = 0)
    {
        BeginPut(Database, key);
        if (ValueWatcher is not null)
        {
            using var paused = Meter.Pause();
            ValueMessages.TellString(this, key, value, expireAtMs);
        }

        if (value.Length <= StoreLimits.WholeStringBytesMax || !MayMakeChunks)
        {
            Meter.Write((long)key.Length + value.Length);
            PutWhole(Database, key, value, expireAtMs);
            return;
        }

        var chunks = new ChunkedString(this, value.Length);
        chunks.Add(0, value);
        Meter.Write(key.Length);
        chunks.Save(Database, key, expireAtMs);
    }

    /// <summary>Stores the <see cref="PinnedRecord"/>. Nobody writes its key in another way.</summary>
    public PinnedRecord SetPinned(ReadOnlySpan<byte> bytes)
    {
        var selected = Database;
        Database = SystemDatabase;
        SetString(PinnedRecord.Key, bytes);
        Database = selected;
        return Pinned = new PinnedRecord(bytes);
    }

    public void RemovePinned()
    {
        var selected = Database;
        Database = SystemDatabase;
        _ = Remove(PinnedRecord.Key);
        (Database, Pinned) = (selected, null);
    }

    /// <summary>As <see cref="SetString"/>, for a string that was made piece by piece. It never expires.</summary>
    public void SetChunked(ReadOnlySpan<byte> key, in ChunkedString value)
    {
        BeginPut(Database, key);
        Meter.Write(key.Length);
        value.Save(Database, key, expireAtMs: 0);
        ValueMessages.TellCopy(this, Database, key);
    }

    /// <summary>A string of this length that is made from other keys, or stored again, goes into chunks.</summary>
    public bool CopiesInChunks(int length) => length > StoreLimits.CopiedStringBytesMax && MayMakeChunks;

    /// <summary>A change that leaves a string of this length is made by a <see cref="StringEditor"/>. Otherwise the whole string is stored again.</summary>
    public bool EditsInChunks(int length) => length > StringChunks.Bytes && MayMakeChunks;

    /// <summary>Writes over a part of a whole string if the present batch has stored it: many small changes then copy it once.</summary>
    /// <returns>False when nothing was done. <see cref="SetString"/> with the whole string has the same effect, and the same charge.</returns>
    public bool TrySetPart(ReadOnlySpan<byte> key, int offset, ReadOnlySpan<byte> part)
    {
        if (!Layers.Top.Writer.TryGetOwn(_published, Table, key, KeyHash.Of(Table, key), out var stored)
            || !ValueHead.IsWholeString(stored) || ValueHead.IsDue(stored, ClockMs)
            || ValueHead.Payload(stored).Length - offset < part.Length)
        {
            return false;
        }

        Meter.Write((long)key.Length + ValueHead.Payload(stored).Length);
        Observers.Changing(Database, key);
        if (ValueWatcher is not null)
        {
            using var paused = Meter.Pause();
            ValueMessages.TellPart(this, key, ValueHead.Payload(stored), offset, part, ValueHead.ExpireAt(stored));
        }

        var headBytes = stored.Length - ValueHead.Payload(stored).Length;
        Span<byte> head = stackalloc byte[headBytes];
        stored[..headBytes].CopyTo(head);
        ValueHead.SetRevision(head, Revision);
        Layers.Top.Writer.Overwrite(stored, head);
        Layers.Top.Writer.Overwrite(stored[(headBytes + offset)..], part);
        return true;
    }

    /// <summary>Changes when a key of any kind becomes absent; 0 = never.</summary>
    /// <returns>False when there is no such key.</returns>
    public bool SetExpiry(ReadOnlySpan<byte> key, long expireAtMs)
    {
        if (!TryGetStored(key, out var stored))
        {
            return false;
        }

        PutAgain(Database, key, stored, expireAtMs, isAmended: true);
        Watcher?.SetExpiry(Database, key, expireAtMs);
        return true;
    }

    /// <summary>Removes a key of any kind and size at the cost of one small record.</summary>
    /// <returns>True when the key existed.</returns>
    public bool Remove(ReadOnlySpan<byte> key)
    {
        var isRemoved = RemoveSilently(key);
        if (isRemoved)
        {
            Watcher?.Remove(Database, key);
        }

        return isRemoved;
    }

    /// <summary>The same for a key that <see cref="ValueWatcher"/> knows to be gone.</summary>
    internal bool RemoveSilently(ReadOnlySpan<byte> key)
    {
        if (!DamagedKeys.ExistsOrIsDamaged(this, key))
        {
            return false;
        }

        Meter.Write(key.Length);
        Observers.Removing(Database, key);
        DeleteKey(key);
        return true;
    }

    /// <summary>Removes a key that no client can see, without a lookup. Only the <see cref="ValueWatcher"/> hears of it, also if there was no key.</summary>
    public void Discard(ReadOnlySpan<byte> key)
    {
        Meter.Write(key.Length);
        DeleteKey(key);
        Watcher?.Remove(Database, key);
    }

    /// <summary>Gives a key the present revision, if there is one.</summary>
    internal void Touch(ReadOnlySpan<byte> key)
    {
        if (TryGetStored(key, out var stored) && ValueHead.Revision(stored) != Revision)
        {
            PutAgain(Database, key, stored, ValueHead.Info(stored).ExpireAtMs);
        }
    }

    /// <summary>For <see cref="ImportedWrites"/>.</summary>
    internal void SetMoment(long revision, long clockMs, long earliestExpiryMs) => (Revision, ClockMs, EarliestExpiryMs) = (revision, clockMs, earliestExpiryMs);

    /// <summary>For <see cref="PatternRemoval"/>, which has told the watchers.</summary>
    internal void DeleteRange(RangeTombstone range)
    {
        Observers.Deleting(Database);
        Layers.DeleteRange(range);
        _published = range.Sequence;
    }

    /// <summary>Gives the value of a key, and its time of expiry, to another key. Items of a collection stay where they are.</summary>
    /// <param name="database">The other key's.</param>
    /// <returns>False when there is no such key.</returns>
    public bool Move(ReadOnlySpan<byte> key, int database, ReadOnlySpan<byte> newKey)
    {
        if (!TryGetStored(key, out var stored))
        {
            return false;
        }

        Meter.Write(key.Length);
        Observers.Moving(Database, key);
        var info = ValueHead.Info(stored);
        PutAgain(database, newKey, stored, info.ExpireAtMs);
        Observers.Moved(Database, key);
        DeleteKey(key);
        ValueMessages.TellMove(this, key, database, newKey, info.Kind);
        return true;
    }

    /// <summary>Stores a copy of a key's value, with its time of expiry, at another key.</summary>
    /// <inheritdoc cref="Move"/>
    public bool Copy(ReadOnlySpan<byte> key, int database, ReadOnlySpan<byte> newKey)
    {
        if (!TryGetStored(key, out var stored))
        {
            return false;
        }

        if (ValueHead.Kind(stored) == ValueKind.String)
        {
            StringCopies.Copy(this, stored, database, newKey);
            ValueMessages.TellCopy(this, database, newKey);
            return true;
        }

        scoped var payload = ValueHead.Payload(stored);
        Span<byte> copy = stackalloc byte[payload.Length];
        if (ValueHead.IsInline(stored))
        {
            Collection.CountCopy(this, new InlineItems(Layouts[ValueHead.Kind(stored)], stored));
        }
        else
        {
            payload.CopyTo(copy);
            using var paid = ValueHead.HasPieces(stored) ? ListEditor.PayForCopy(this, stored) : default;
            ValueHead.WriteCollectionId(copy, Collection.CopyItems(this, ValueHead.CollectionId(stored), ValueHead.Kind(stored)));
            payload = copy;
        }

        PutStored(database, newKey, stored, ValueHead.Info(stored).ExpireAtMs, payload);
        ValueMessages.TellCopy(this, database, newKey);
        return true;
    }

    /// <summary>Until the result is disposed, the caller only adds items to one new collection, each once. No lookup or walk finds them before.
    /// The buffer then indexes them together, which is several times as fast.</summary>
    public ItemFill Fill() => FirstFilledId == ulong.MaxValue ? new ItemFill(this) : default;

    /// <summary>From here on the writes of the present command can be taken back.</summary>
    public WriteMark Mark()
    {
        Layers.Top.Writer.Mark(Sequence);
        var mark = MarkStore() with { Watched = ValueWatcher?.Mark() ?? 0 };
        if (_stepWatched is null && !HasStepWritten)
        {
            _stepWatched = mark.Watched;
        }

        return mark;
    }

    /// <summary>Begins a step: a write, script or transaction that <see cref="UndoStep"/> can take back, wherever it has ended. Budgets and marks may come
    /// and go within it. A step changes no result and no message to a watcher, so a node may have steps where others have none.</summary>
    public void BeginStep()
    {
        Layers.Top.Writer.BeginStep(Sequence);
        _step = MarkStore();
        _stepWatched = null;
    }

    /// <summary>Takes back all writes since <see cref="BeginStep"/>.</summary>
    public void UndoStep()
    {
        if (_stepWatched is { } watched)
        {
            ValueWatcher?.UndoTo(watched);
        }
        else if (HasStepWritten)
        {
            // The step has no mark at the watcher, because a mark changes how its messages are merged.
            ValueWatcher?.Replace();
        }

        Layers.Top.Writer.Overwrites.Restore();
        UndoStore(_step);
    }

    public void EndStep() => Layers.Top.Writer.EndStep();

    /// <summary>Takes back the writes of the present command since the mark. Collections that it opened since then must
    /// not be used again.</summary>
    public void UndoTo(in WriteMark mark)
    {
        UndoStore(mark);
        ValueWatcher?.UndoTo(mark.Watched);
    }

    private WriteMark MarkStore() => new()
    {
        Sequence = Sequence,
        Databases = DatabaseTables,
        TablesTaken = TablesTaken,
        Pinned = Pinned,
        Sized = Sizes?.Mark() ?? 0,
        Journaled = Journal.Count,
        HasSwapped = Journal.HasSwapped,
        Changes = _tally.Mark(KeyChanges),
    };

    private void UndoStore(in WriteMark mark)
    {
        Layers.Top.UndoTo(mark.Sequence);
        Layers.Top.Notes.UndoTo(mark.Sequence);
        KeptNames.UndoTo(mark.Sequence);
        _notes.Counter.UndoTo(mark.Sequence);
        _notes.TimedCounter.UndoTo(mark.Sequence);
        Sizes?.UndoTo(mark.Sized);
        Journal.Count = mark.Journaled;
        Journal.HasSwapped = mark.HasSwapped;
        _tally.UndoTo(mark.Changes, KeyChanges);
        TablesTaken = mark.TablesTaken;
        SetTables(mark.Databases, Database);
        Pinned = mark.Pinned;
        KeepsOrder = null;
    }

    private protected override int TableOfUnused(int database) => DatabaseWrites.TakeFirstTable(this, database);

    /// <summary>For <see cref="DatabaseWrites"/>, which has found the table free.</summary>
    internal void GiveTable(int database, int table)
    {
        TablesTaken |= BigInteger.One << table;
        SetTables(DatabaseTables.With(database, table), Database);
    }

    /// <summary>For <see cref="DatabaseWrites"/>, which has told the watchers.</summary>
    internal void SwapTables(int first, int second)
    {
        if (TableOf(first) != TableOf(second))
        {
            SetTables(DatabaseTables.Swap(first, second), Database);
        }
    }

    /// <summary>Stores a value under another key or time of expiry. Its items stay where they are.</summary>
    private void PutAgain(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, long expireAtMs, bool isAmended = false)
    {
        if (ValueHead.Kind(stored) == ValueKind.String)
        {
            StringCopies.Move(this, stored, database, key, expireAtMs);
        }
        else
        {
            PutStored(database, key, stored, expireAtMs, ValueHead.Payload(stored), isAmended);
        }
    }

    /// <param name="like">The new value has the type and the form of this one.</param>
    private void PutStored(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> like, long expireAtMs, ReadOnlySpan<byte> payload, bool isAmended = false)
    {
        // The rest of a collection's payload depends on its form.
        var order = ValueHead.Order(like, Layouts[ValueHead.Kind(like)]);
        Meter.Write(key.Length + order.Length);
        BeginPut(database, key, isAmended);
        Span<byte> head = stackalloc byte[ValueHead.BytesMax + ValueHead.CollectionBytesMax + ValueHead.BytesOf(order)];
        var (info, table) = (new KeyInfo(ValueHead.Kind(like), Revision, expireAtMs), TableOf(database));
        var length = ValueHead.Write(head, info);
        ValueHead.CopyForm(head, like);
        if (ValueHead.HasItemTimes(like))
        {
            // Its head and its payload both depend on the key's time.
            var metadata = ValueHead.Metadata(like, Layouts[info.Kind]);
            length = ValueHead.IsInline(like)
                ? ValueHead.WriteInline(head, info, (int)ValueHead.ItemCount(like), metadata, order)
                : ValueHead.Write(head, info, Layout.ReadId(payload), ValueHead.ItemCount(like), metadata, order);
            payload = ValueHead.IsInline(like) ? ValueHead.InlineEntries(like, Layouts[info.Kind]) : default;
            _ = NoteItemTimes(table, key, expireAtMs, ItemTimes.Read(metadata), indexedMs: 0);
        }
        else
        {
            NoteExpiry(table, key, expireAtMs);
        }

        PutKey(table, key, head[..length], payload);
        Observers.Stored(database, key);
    }

    /// <summary>Before a key is stored. The disk takes no longer one, and would refuse it when nobody knows any more which entry wrote it.</summary>
    /// <param name="isAmended">See <see cref="IKeyWatcher.Amending"/>.</param>
    internal void BeginPut(int database, ReadOnlySpan<byte> key, bool isAmended = false)
    {
        Invariant.Check(key.Length <= StoreLimits.KeyBytesMax, "a key is within its limit");
        var selected = Database;
        try
        {
            Observers.Changing(database, key, isAmended);
        }
        catch (DiskFormatException e) when (Survives(e))
        {
            Database = selected;
            DamagedKeys.Cover(this, database, key);
            Observers.Changing(database, key, isAmended);
        }
    }

    /// <summary>Before a change that puts a string into chunks. Some node may have it whole, so its first change within a budget needs room for a copy.</summary>
    internal void ReserveConversion(ReadOnlySpan<byte> stored, int length) =>
        Meter.Reserve(ValueHead.Revision(stored) > _revisionBeforeBudget ? 0 : Math.Min(length, StoreLimits.ConvertedStringBytesMax));

    internal void NoteLength(int valueBytes)
    {
        if (valueBytes >= StoreLimits.LongValueBytes)
        {
            _notes.HoldsLongValues = true;
        }
    }

    /// <summary>A key gets a head with these times of members, or loses them.</summary>
    /// <param name="expireAtMs">The key's own.</param>
    /// <param name="indexedMs">The time under which the index has the key; 0: none, or not known.</param>
    /// <returns>The same from now on.</returns>
    internal long NoteItemTimes(int table, ReadOnlySpan<byte> key, long expireAtMs, in ItemTimes times, long indexedMs)
    {
        _notes.HoldsItemTimes = true;
        NoteExpiry(table, key, new KeyInfo(ItemTimes.Tag, Revision, expireAtMs) { EndMs = times.EndMs }.AbsentAtMs);
        var timeMs = times.IndexedMs(expireAtMs);
        if (indexedMs != 0 && indexedMs != timeMs)
        {
            Layers.Top.Items.Delete(++Layers.Sequence, TimedIndex.NameEntry(indexedMs, table, key));
        }

        if (timeMs != 0 && indexedMs != timeMs)
        {
            Layers.Top.Items.Put(++Layers.Sequence, TimedIndex.NameEntry(timeMs, table, key), default, isNew: true);
        }

        return timeMs;
    }

    private void NoteExpiry(int table, ReadOnlySpan<byte> key, long expireAtMs)
    {
        Invariant.Check((ulong)expireAtMs <= StoreLimits.ExpireAtMsMax, "a time of expiry is within its limit");
        if (expireAtMs != 0)
        {
            _notes.HoldsExpiring = true;
            _notes.DueKeys.Add(Layers.Top, expireAtMs, table, key);
        }
    }

    /// <inheritdoc cref="BufferItems.Put"/>
    internal void PutItem(ValueKind kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, bool isNew)
    {
        Sizes?.ChangeItem(kind, name, value, isDeleted: false, isNew);
        Layers.Top.Items.Put(++Layers.Sequence, name, value, isNew);
    }

    /// <summary>Stores the tombstone of a key, and nothing else.</summary>
    internal void DeleteKey(ReadOnlySpan<byte> key)
    {
        Observers.Deleting(Database);
        Sizes?.Replace(Sizes.Find(Table, key), key.Length, stored: default);
        Layers.Top.Delete(++Layers.Sequence, Table, key, KeyHash.Of(Table, key));
    }

    internal void PutKey(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> head, ReadOnlySpan<byte> tail = default, int room = 0)
    {
        var before = Sizes?.Find(table, key) ?? default;
        Layers.Top.Put(++Layers.Sequence, table, key, KeyHash.Of(table, key), head, tail, room);
        Sizes?.Replace(before, key.Length, Layers.Top.Writer.LastValue);
    }

    /// <inheritdoc cref="RecordWriter.TryOverwrite"/>
    private bool TryOverwrite(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> head)
    {
        var before = Sizes?.Find(table, key) ?? default;
        if (!Layers.Top.Writer.TryOverwrite(_published, table, key, KeyHash.Of(table, key), head))
        {
            return false;
        }

        Sizes?.Replace(before, key.Length, head);
        return true;
    }

    /// <summary>An item to change in place, if nobody can need its present value any more.</summary>
    internal bool TryGetOwnItem(scoped ReadOnlySpan<byte> name, out Span<byte> value) =>
        Layers.Top.Writer.TryGetOwn(_published, Tables.Items, name, KeyHash.Of(Tables.Items, name), out value);

    /// <summary>Writes over such an item, if it has the length or the room.</summary>
    internal bool TryOverwriteItem(scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value) =>
        Layers.Top.Writer.TryOverwrite(_published, Tables.Items, name, KeyHash.Of(Tables.Items, name), value);

    /// <summary>Stores a whole string. The caller has called <see cref="BeginPut"/>, and charges the meter.</summary>
    internal void PutWhole(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs)
    {
        var table = database == Database ? Table : TableOf(database);
        NoteExpiry(table, key, expireAtMs);
        NoteLength(value.Length);
        Span<byte> head = stackalloc byte[ValueHead.BytesMax];
        var length = ValueHead.Write(head, new KeyInfo(ValueKind.String, Revision, expireAtMs));
        PutKey(table, key, head[..length], value);
    }

    /// <summary>The same for the head of a string in chunks. It goes over the one before if that is of this batch.</summary>
    internal void PutChunked(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> head)
    {
        var table = TableOf(database);
        NoteLength(StringChunks.LengthOf(head));
        if (!TryOverwrite(table, key, head))
        {
            NoteExpiry(table, key, ValueHead.ExpireAt(head));
            PutKey(table, key, head);
        }
    }

    internal ulong TakeCollectionId() => NextCollectionId++;

    /// <summary>Writes a collection's head: over the one before if that is of this batch, as a busy collection needs no more
    /// than one for each batch.</summary>
    internal void PutHead(ReadOnlySpan<byte> key, in KeyInfo info, ulong id, long count, ReadOnlySpan<byte> metadata, ReadOnlySpan<byte> order = default, bool isAmended = false)
    {
        Meter.Write(key.Length);
        BeginPut(Database, key, isAmended);
        StoreHead(key, info, id, count, metadata, order);
        Observers.Stored(Database, key);
    }

    /// <summary>The same, but it tells no watcher and charges nothing.</summary>
    internal void StoreHead(ReadOnlySpan<byte> key, in KeyInfo info, ulong id, long count, ReadOnlySpan<byte> metadata, ReadOnlySpan<byte> order)
    {
        Span<byte> head = stackalloc byte[ValueHead.BytesMax + ValueHead.CollectionBytesMax + ValueHead.BytesOf(order)];
        var length = ValueHead.Write(head, info, id, count, metadata, order);
        if (!TryOverwrite(Table, key, head[..length]))
        {
            // An order changes its length with each member. Without room, each command of a batch would add up to a kilobyte to the buffer.
            PutKey(Table, key, head[..length], room: order.IsEmpty ? 0 : length + StoreLimits.OrderRoomBytes);
        }
    }

    /// <summary>Writes the head of a collection with its items. The items go on with the copy that is stored.</summary>
    internal void PutHead(ReadOnlySpan<byte> key, in KeyInfo info, ref InlineItems items, ReadOnlySpan<byte> metadata, ReadOnlySpan<byte> order = default, bool isAmended = false)
    {
        Meter.Write(key.Length);
        BeginPut(Database, key, isAmended);
        Span<byte> head = stackalloc byte[ValueHead.BytesMax + ValueHead.CollectionBytesMax + ValueHead.BytesOf(order)];
        var length = ValueHead.WriteInline(head, info, items.Items, metadata, order);
        PutKey(Table, key, head[..length], items.Bytes);
        Drafts.Return(items.Draft);
        items.MoveTo(Layers.Top.Writer.LastValue[length..]);
        Observers.Stored(Database, key);
    }

    internal void Begin(Layers layers, Pin pin, DiskReader reader, in PublishedState state, BigInteger tablesTaken)
    {
        Layers.Open(layers, pin, reader, state, isWriter: true);
        Layers.Top.Notes.Ranked.BeginBatch();
        TablesTaken = tablesTaken;
        Sizes = Layers.Top.Sizes is null ? null : _sizes;
        _forms = default;
        KeepsOrder = null;
        _published = state.Sequence;
        Revision = state.Revision;
        Drafts.BeginBatch(Revision);
        NextCollectionId = state.NextCollectionId;
        (ClockMs, ClockOffset) = (state.ClockMs, state.ClockOffset);
        Pinned = state.Pinned;
        SetTables(state.Databases, database: 0);
        _notes.DueKeys.BeginBatch(this);
    }

    internal void End()
    {
        Sizes?.Clear();
        Layers.Top.Writer.Unmark();
        Layers.Top.Writer.Large.EndBatch();
        Layers.Top.Notes.Ranked.EndBatch(Sequence);
        Layers.Close();
    }

    /// <summary>Gives back what a batch holds that will never end.</summary>
    internal void Abandon() => Layers.Close();
}

/// <summary>A key that has expired.</summary>
public readonly record struct ExpiredKey(int Database, byte[] Key);
