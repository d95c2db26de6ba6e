using KvNode.Commands.Projections;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types.Streams;
using KvNode.Storage;

namespace KvNode.Commands.Feeds;

/// <summary>Writes the changes of a prefix to a stream. Apply thread.</summary>
internal sealed class Feed(FeedsFeature feeds, byte[] name, byte[] prefix) : ChangeCapture(feeds.Projections, name, FeedKeys.DatabaseOf(name), prefix)
{
    // A command of this step has written the stream's key, and may have given it a TTL.
    private bool _isKeyWritten;

    public ReadOnlySpan<byte> Key => FeedKeys.KeyOf(Name);

    public override byte[][] Prefixes => [Prefix, Key.ToArray()];

    /// <summary>The stream's key was written since <see cref="FeedGuard"/> has cleared this.</summary>
    public bool IsWrittenByCommand { get; set; }

    /// <summary>The feed lives, and its key holds something else than the stream that it has left there.</summary>
    public bool HasForeignValue(WriteView view)
    {
        using var paused = view.Meter.Pause();
        using var selected = new SelectedDatabase(view, Database);
        return FeedRecord.Find(view, Name, out _) is { } record && !record.Extent.IsAt(view, Key) && view.Exists(Key);
    }

    /// <summary>Begins a new stream, or goes on with an ended one.</summary>
    public void Begin(WriteView view, FeedRecord record)
    {
        // Other feeds must hear of the key while it is an ordinary one.
        var stream = new FeedStream(view, Key, record.Extent);
        stream.Add(view.Revision, FeedEntry.Reset);
        (record with { Extent = stream.Save(), Resets = 1 }).Save(view, Name, Prefix);
        _isKeyWritten = true;
        if (feeds.Level >= Since.GuardedFeeds)
        {
            EndedFeeds.Forget(view, Key);
        }

        feeds.Add(view, this);
        BeginWalk(view);
    }

    /// <summary>Leaves an ordinary stream.</summary>
    public void End(WriteView view)
    {
        using var selected = new SelectedDatabase(view, Database);
        var stream = new FeedStream(view, Key, RecordIn(view).Extent);
        if (HasChanges)
        {
            // The earlier writes of this transaction get no entries.
            stream.Add(view.Revision, FeedEntry.Reset);
        }

        stream.Add(view.Revision, FeedStream.End);
        Remove(view, stream.Save().LastId);
    }

    public override void Changing(WriteView view, ReadOnlySpan<byte> key)
    {
        if (key.SequenceEqual(Key))
        {
            _isKeyWritten = true;
            IsWrittenByCommand = true;
            Wake();
        }
        else
        {
            base.Changing(view, key);
        }
    }

    /// <summary>A feed of the same name in the other database would take the stream for its own.</summary>
    public override void Swapping(WriteView view)
    {
        base.Swapping(view);
        using var selected = new SelectedDatabase(view, Database);
        _ = view.Remove(Key);
    }

    /// <summary>The step that seals the stream's slot is the last one whose writes reach the target.</summary>
    public override void FollowSlots(WriteView view, SlotTable? before, SlotTable? after)
    {
        if (after is null || after[after.Rule.SlotOf(Database, Key)] == SlotState.Served)
        {
            base.FollowSlots(view, before, after);
        }
        else
        {
            End(view);
        }
    }

    /// <summary>A bound that was lowered by much takes several steps.</summary>
    public override bool NeedsStep(KeyspaceView view, long nowMs) => base.NeedsStep(view, nowMs)
        || (FeedRecord.Find(view, Name, out _) is { Extent: { Length: > 1 } extent } record && (extent.Length > record.LengthMax || extent.Bytes > feeds.BytesMaxOf(record)));

    protected override bool Skips(ReadOnlySpan<byte> key) => feeds.Find(Database, key) is not null;

    protected override void Take(WriteView view, ReadOnlySpan<KeyChange> changes, bool hasGap)
    {
        if ((_isKeyWritten || hasGap) && feeds.Level >= Since.GuardedFeeds && HasForeignValue(view))
        {
            Yield(view);
            return;
        }

        if (_isKeyWritten && view.TryGetInfo(Key, out var info) && info.ExpireAtMs != 0)
        {
            _ = view.SetExpiry(Key, 0);
        }

        _isKeyWritten = false;
        var record = RecordIn(view);
        var stream = new FeedStream(view, Key, record.Extent);
        var isTold = !stream.IsNew && (!record.HasValues || TryReserveValues(view, changes));
        var resets = hasGap || !isTold ? 1 : 0;
        for (var i = 0; isTold && i < changes.Length; i++)
        {
            var value = record.HasValues ? ValueOf(view, changes[i]) : null;
            stream.Add(changes[i].Info.Revision, feeds.Entry.OfChange(KeyOf(changes[i]), changes[i], value, left: changes.Length - 1 - i + resets, view.ClockOffset));
        }

        if (resets > 0)
        {
            stream.Add(view.Revision, FeedEntry.Reset);
        }

        stream.Trim(record.LengthMax, feeds.BytesMaxOf(record));
        if (stream.Save() is var extent && extent != record.Extent)
        {
            (record with { Extent = extent, Resets = record.Resets + resets }).Save(view, Name, Prefix);
        }
    }

    /// <summary>Ends without a last entry, and leaves the key to a value that nobody could refuse: that of the source of REPLICAOF.</summary>
    private void Yield(WriteView view)
    {
        Remove(view, RecordIn(view).Extent.LastId.Next);
        foreach (var other in feeds.All)
        {
            if (other.Database == Database && Key.StartsWith(other.Prefix))
            {
                other.NoteGap(hasLostTrack: true);
            }
        }
    }

    private void Remove(WriteView view, StreamId endId)
    {
        if (feeds.Level >= Since.GuardedFeeds)
        {
            EndedFeeds.Add(view, Key, endId);
        }

        feeds.Remove(view, this);
        Records.Clear(view);
        using var system = new SystemDatabase(view);
        _ = view.Remove(Name);
    }

    private FeedRecord RecordIn(WriteView view) => FeedRecord.Find(view, Name, out _)!.Value;

    private StringValue? ValueOf(WriteView view, in KeyChange change) => change.Fate == KeyFate.Written ? FeedEntry.ValueOf(view, KeyOf(change)) : null;

    /// <summary>A single value is short, and is not worth the lookup.</summary>
    private bool TryReserveValues(WriteView view, ReadOnlySpan<KeyChange> changes)
    {
        var bytes = 0L;
        foreach (ref readonly var change in changes.Length > 1 ? changes : default)
        {
            bytes += ValueOf(view, change)?.Length ?? 0;
        }

        return All.TryReserve(bytes);
    }
}
