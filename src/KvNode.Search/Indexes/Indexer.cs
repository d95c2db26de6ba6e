using KvNode.Commands;
using KvNode.Commands.Projections;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Search.Records;
using KvNode.Search.Records.Statistics;
using KvNode.Search.Records.Texts;
using KvNode.Search.Records.Vectors;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Indexes;

/// <summary>Keeps one index equal to its keys. Apply thread.</summary>
/// <remarks>It writes after each command, so a later query of the same transaction sees the change, and an undo covers it. Only removals may wait:
/// such a key has a due time in the projection's records, or the index has a sweep. Queries leave these documents out.</remarks>
internal sealed class Indexer(SearchFeature search, Schema schema) : IProjection
{
    private const long DueAtOnceMs = 1;

    // The price of finding that the records of a key stay.
    private const long UnchangedWork = 6 * WorkMeter.LookupPrice;

    private readonly byte[] _items = IndexCatalog.KeyOf(IndexCatalog.ItemsLetter, schema.Name);
    private readonly ProjectionRecords _times = IndexCatalog.TimesOf(schema.Name);

    // Of the present command. PathWork: it has found the changed fields of JSON.
    private readonly ChangedKeys<(FieldSet Changed, long PathWork)> _keys = new(isDistinct: true);
    private byte[]? _sweepFrom;

    // Of the present step.
    private long _removalWork;
    private bool _hasLostKeys;

    // The leader asks NeedsStep all the time. It looks into the store only if the records have changed since the revision of its last look.
    private long _changedRevision;
    private (long Revision, long StepAtMs) _lastLook = (-1, 0);
    private bool _needsUpgrade;
    private long _codeAtMs;
    private long _packAtMs;

    public Schema Schema => schema;

    public byte[] Name { get; } = IndexCatalog.KeyOf(IndexCatalog.DefinitionLetter, schema.Name);

    public int Database => 0;

    public byte[][] Prefixes => schema.Prefixes;

    public bool IsPending { get; private set; }

    /// <summary>Makes the first step of a backfill, for a new index or for further fields.</summary>
    /// <param name="skipsKeys">Only later writes are indexed.</param>
    public void Begin(WriteView view, bool skipsKeys)
    {
        using (var writer = new IndexWriter(view, _items))
        {
            writer.SetState(writer.Exists ? writer.State : default);
        }

        Backfill(view, skipsKeys ? _times.NextOfWalk(view) : []);
    }

    /// <summary>Makes the first step of deleting the documents. The last one drops the index.</summary>
    public void BeginDrop(scoped in WriteContext cx)
    {
        _times.Clear(cx.Db);
        using (var writer = new IndexWriter(cx.Db, _items))
        {
            writer.SetState(writer.State with { IsDropping = true });
            writer.SetSweep([]);
        }

        Step(cx);
    }

    public void Changing(WriteView view, ReadOnlySpan<byte> key) => Note(key, FieldSet.All);

    public void Amending(WriteView view, ReadOnlySpan<byte> key) => Note(key, search.KeepsFields ? default : FieldSet.All);

    public void ChangingMember(in MemberChange change)
    {
        if (!search.KeepsFields || !Document.IsOf(schema, change.Kind))
        {
            return;
        }

        if (search.Document.FilterOf(schema)?.ReadsBeyondSchema(change.Member) == true)
        {
            Note(change.Key, FieldSet.OfFilter);
        }

        if (schema.IsJson)
        {
            Note(change.Key, search.Difference.Find(schema, change, out var work), work);
        }
        else if (schema.FieldsOf(change.Member) is { IsEmpty: false } fields)
        {
            Note(change.Key, fields);
        }
    }

    public void Removing(WriteView view, ReadOnlySpan<byte> key)
    {
        if (_keys.Count < SearchLimits.RemovedKeysMax)
        {
            Changing(view, key);
        }
        else if (_sweepFrom is null || key.SequenceCompareTo(_sweepFrom) < 0)
        {
            _sweepFrom = key.ToArray();
        }
    }

    public void Clearing(WriteView view, bool isFlush)
    {
        Wake();
        _hasLostKeys = true;
        if (isFlush || new IndexItems(view, schema.Name).State is not { IsDropping: false })
        {
            IndexCatalog.Remove(view, schema.Name);
            return;
        }

        _times.Clear(view);
        _times.SetNextOfWalk(view, []);
        using var writer = new IndexWriter(view, _items);
        writer.Clear();
        writer.SetState(default);
    }

    public void Swapping(WriteView view) => Clearing(view, isFlush: false);

    public void EndCommand(WriteView view)
    {
        try
        {
            for (var i = 0; i < _keys.Count; i++)
            {
                var (changed, pathWork) = _keys.NoteAt(i);
                var cost = Amend(view, _keys[i], changed, pathWork);

                // No budget ends a removal, because users need it to make room.
                if (cost.IsOfDocument)
                {
                    view.Meter.Write(cost.Bytes, count: 0);
                    view.Meter.Compute(cost.Work / WorkMeter.StepPrice);
                }
            }

            if (_sweepFrom is not null)
            {
                BeginSweep(view, _sweepFrom);
            }
        }
        finally
        {
            ForgetCommand();
        }
    }

    public void ForgetCommand()
    {
        _keys.Clear();
        _sweepFrom = null;
    }

    public void EndStep(WriteView view, bool isEviction)
    {
        NoteChange(view);
        EndCommand(view);
        if (_hasLostKeys && IndexCatalog.DefinitionOf(view, schema.Name).IsEmpty)
        {
            // Until now an undo could have brought the index back.
            search.Load(view);
        }
        else if (_hasLostKeys && _times.NextOfWalk(view) is { } next)
        {
            Backfill(view, next);
        }

        IsPending = false;
        _hasLostKeys = false;
        _removalWork = 0;
    }

    /// <summary>The records may differ from those of earlier revisions.</summary>
    public void NoteChange(KeyspaceView view) => Volatile.Write(ref _changedRevision, view.Revision);

    public bool NeedsStep(KeyspaceView view, long nowMs)
    {
        if (Volatile.Read(ref _changedRevision) > _lastLook.Revision)
        {
            var items = new IndexItems(view, schema.Name);
            var isWalking = _times.NextOfWalk(view) is not null || items.NextOfSweep is not null;
            _needsUpgrade = StatisticsWriter.HasGap(schema, items);
            _lastLook = (view.Revision, isWalking ? 0 : _times.FirstTimeMs(view));
            _codeAtMs = VectorCoder.NextStepMs(view, schema);
            _packAtMs = SegmentPacker.NextStepMs(view, schema);
        }

        var timeMs = Math.Max(nowMs, view.ClockMs);
        return _lastLook.StepAtMs <= timeMs || _needsUpgrade || _codeAtMs <= timeMs || _packAtMs <= timeMs;
    }

    public void Step(scoped in WriteContext cx)
    {
        var view = cx.Db;
        NoteChange(view);
        using var selected = new SelectedDatabase(view, Database);
        foreach (var key in _times.FindDue(view, view.ClockMs, CommandLimits.FollowStepKeysMax).TakeWhile(_ => _removalWork < SearchLimits.StepWorkMax))
        {
            _ = Update(view, key, FieldSet.All);
        }

        if (_times.NextOfWalk(view) is { } next)
        {
            Backfill(view, next);
        }
        else if (new IndexItems(view, schema.Name) is { NextOfSweep: { } from } items)
        {
            Sweep(cx, items, from);
        }
        else if (search.KeepsFields && StatisticsWriter.HasGap(schema, new IndexItems(view, schema.Name)))
        {
            new StatisticsWriter().FillGap(view, schema, _items);
        }

        if (search.KeepsFields)
        {
            VectorCoder.Step(view, schema);
        }

        if (search.HasTextRecords)
        {
            SegmentPacker.Step(view, schema, search.Document);
        }

        _removalWork = 0;
    }

    private void Wake()
    {
        IsPending = true;
        search.Projections.Wake(this);
    }

    private void Note(ReadOnlySpan<byte> key, FieldSet changed, long pathWork = 0)
    {
        if (_keys.TryAdd(Database, key, out var index))
        {
            Wake();
        }

        ref var note = ref _keys.NoteAt(index);
        note.Changed = note.Changed.With(changed);
        note.PathWork = Math.Max(note.PathWork, pathWork);
    }

    /// <summary>As <see cref="Update"/>, but it keeps the records of unchanged fields where it can.</summary>
    private UpdateCost Amend(WriteView view, ReadOnlySpan<byte> key, FieldSet changed, long pathWork)
    {
        using var exempt = view.Meter.Exempt();
        using var selected = new SelectedDatabase(view, Database);
        if (changed == FieldSet.All || !view.TryGetInfo(key, out var info) || !Document.IsOf(schema, info.Kind) || !CanKeep(view, key, changed, out var record))
        {
            return Update(view, key, FieldSet.All);
        }

        if (!changed.IsEmpty)
        {
            return Update(view, key, changed, record);
        }

        var work = view.Meter.Work;
        var bytes = view.Meter.WrittenBytes;
        _ = _times.SetTime(view, key, info.AbsentAtMs);
        return new UpdateCost(UnchangedWork + pathWork + view.Meter.Work - work, view.Meter.WrittenBytes - bytes, IsOfDocument: true);
    }

    private bool CanKeep(WriteView view, scoped ReadOnlySpan<byte> key, FieldSet changed, out ReadOnlySpan<byte> record)
    {
        using var writer = new IndexWriter(view, _items);
        return writer.CanKeep(schema, key, changed, out record);
    }

    /// <summary>Makes the records of a key agree with its value.</summary>
    private UpdateCost Update(WriteView view, ReadOnlySpan<byte> key, FieldSet changed, ReadOnlySpan<byte> record = default)
    {
        using var exempt = view.Meter.Exempt();
        using var selected = new SelectedDatabase(view, Database);
        var work = view.Meter.Work;
        var bytes = view.Meter.WrittenBytes;
        var document = search.Document;
        document.Read(view, schema, key, changed, record, isStamped: search.KeepsFields);

        // A query cannot tell that an existing key has left the index. So that removal never waits, and its write pays for it.
        var hasValue = document.Exists || document.IsRejected;
        var timeMs = document.Exists && view.TryGetInfo(key, out var info) ? info.AbsentAtMs : 0;
        using var writer = new IndexWriter(view, _items);
        if (!writer.Exists || !(document.Exists || writer.Knows(key)) || (search.Projections.IsOnlyExpiry && writer.State.IsDropping))
        {
            return new UpdateCost(document.IsRejected ? view.Meter.Work - work : 0, 0, hasValue);
        }

        if (writer.State.IsDropping)
        {
            // A write after FT.DROPINDEX is not lost.
            writer.Forget(key);
        }
        else if (hasValue || _removalWork < SearchLimits.StepWorkMax)
        {
            writer.Update(schema, key, document, search.HasTextRecords);
            _ = _times.SetTime(view, key, timeMs);
            _removalWork += hasValue ? 0 : view.Meter.Work - work + writer.FreeWork;
            Wake();
        }
        else
        {
            _ = _times.SetTime(view, key, DueAtOnceMs);
        }

        // The stamp is free, so a write that fits the budget at level 3 fits it at level 4.
        var free = search.KeepsFields ? Items.StampBytes : 0;
        return new UpdateCost(view.Meter.Work - work - free, Math.Max(0, view.Meter.WrittenBytes - bytes - free), hasValue, writer.FreeWork);
    }

    /// <param name="from">Null: no key is left.</param>
    private void Backfill(WriteView view, byte[]? from)
    {
        using var selected = new SelectedDatabase(view, Database);
        var work = 0L;
        var passed = 0;
        foreach (var prefix in from is null ? [] : schema.Prefixes.Order(KeyComparer.Instance).ToArray())
        {
            // One prefix may begin with another, so the position only goes forward.
            using var keys = view.Scan(new KeyRange { Start = prefix.SequenceCompareTo(from) > 0 ? prefix : from });
            while (keys.MoveNext() && (from = keys.Key.ToArray()).StartsWith(prefix))
            {
                if (work >= SearchLimits.StepWorkMax || passed++ == CommandLimits.FollowStepKeysMax)
                {
                    _times.SetNextOfWalk(view, from);
                    return;
                }

                if (keys.Info.Kind != ValueKind.String)
                {
                    var cost = Update(view, from, FieldSet.All);
                    work += cost.Work + cost.FreeWork;
                }

                work += from.Length;
                from = [.. from, 0];
            }
        }

        _times.SetNextOfWalk(view, null);
        using var writer = new IndexWriter(view, _items);
        writer.SetState(writer.State with { ReadyFields = schema.Fields.Length });
    }

    private void BeginSweep(WriteView view, byte[] from)
    {
        using var paused = view.Meter.Pause();
        using var writer = new IndexWriter(view, _items);
        if (writer.Exists && !(new IndexItems(view, schema.Name).NextOfSweep is { } next && next.SequenceCompareTo(from) < 0))
        {
            writer.SetSweep(from);
        }
    }

    /// <summary>Goes on through the index's keys. It removes the records of those that are gone, or the keys of an index that is being dropped.</summary>
    private void Sweep(scoped in WriteContext cx, in IndexItems items, ReadOnlySpan<byte> from)
    {
        var view = cx.Db;
        var isDropping = items.State!.Value.IsDropping;
        byte[]? next = null;
        using var known = items.Scan([Items.ByKey, .. from], [Items.ByKey + 1]);

        // The keys of a cluster that has begun to follow a Redis are its primary's.
        for (var passed = 0; next is null && !(isDropping && cx.State.IsReadOnly) && known.MoveNext(); passed++)
        {
            var key = known.Name[1..].ToArray();
            if (passed == CommandLimits.FollowStepKeysMax || _removalWork >= SearchLimits.StepWorkMax)
            {
                next = key;
            }
            else if (isDropping && new Packed(known.Value).Number() != 0 && new Document(view, key, schema.IsJson, view.Meter).Exists)
            {
                _ = view.Remove(key);
                cx.Channels.Events.EndWithoutEvent();
                cx.Channels.Events.Publish(KeyEventKinds.Generic, "del"u8, Database, key);
            }
            else if (!view.Exists(key))
            {
                _ = Update(view, key, FieldSet.All);
            }
        }

        if (isDropping && next is null)
        {
            IndexCatalog.Remove(view, schema.Name);
            search.Load(view);
            return;
        }

        using var writer = new IndexWriter(view, _items);
        writer.SetSweep(next);
    }

    /// <summary>The cost of a key's records, which the meter has not counted.</summary>
    /// <param name="FreeWork">It ends a step of a backfill, and no budget pays for it.</param>
    private readonly record struct UpdateCost(long Work, long Bytes, bool IsOfDocument, long FreeWork = 0);
}
