using System.Runtime.CompilerServices;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>
/// The layers of one moment, pinned, and how to look through them: newest first, the first one that knows a key decides.
/// </summary>
/// <remarks>One thread at a time.</remarks>
internal sealed class LayerStack
{
    private Layers _layers = null!;
    private Pin _pin;
    private int _addedItems;

    // False: no buffer has a range tombstone of user keys, or of items, that this stack sees.
    private bool _hasRanges;
    private bool _hasItemRanges;

    /// <summary>The layer that takes the writes.</summary>
    public WriteBuffer Top => _layers.Active;

    public DiskReader Disk { get; private set; } = null!;

    /// <summary>Writes up to this sequence number are visible.</summary>
    public ulong Sequence { get; set; }

    /// <summary>The buffer that is being flushed, or null.</summary>
    public WriteBuffer? Flushing => _layers.Sealed;

    /// <summary>False: no range tombstone deletes a user key.</summary>
    public bool HasRanges => _hasRanges;

    /// <summary>The flush has just been committed: the disk holds that buffer's writes too, and none of the states between.</summary>
    public bool IsFlushed => Flushing is not null && Disk.State.AppliedIndex >= Top.AfterIndex;

    /// <summary>How many changes to the number of keys the top buffer had noted when this state was published.</summary>
    public int Changes { get; private set; }

    /// <summary>False for the writer, who sees more than was published.</summary>
    public bool IsPublished { get; private set; }

    // Collections whose items the present write command has been charged for counting.
    private readonly HashSet<ulong> _counted = [];

    /// <inheritdoc cref="WriteView.IsWriting"/>
    public bool IsWriting
    {
        get;
        set
        {
            field = value;
            _counted.Clear();
        }
    }

    /// <inheritdoc cref="KeyspaceView.IsEstimatingStep"/>
    public bool IsEstimatingStep
    {
        get;
        set
        {
            field = value;
            _counted.Clear();
        }
    }

    /// <summary>A write command pays once for the ranks in a collection, whether this node has counted them already or not: it must cost the
    /// same on all nodes. It pays anew after as many others as a node remembers.</summary>
    public bool HasPaidForRanks(ulong id) => _counted.Contains(id);

    /// <inheritdoc cref="HasPaidForRanks"/>
    public void PayForRanks(ulong id)
    {
        if (_counted.Count == RankedCollections.CollectionsMax)
        {
            _counted.Clear();
        }

        _ = _counted.Add(id);
    }

    /// <inheritdoc cref="KeyspaceView.DeletedItemsMax"/>
    public int DeletedItemsMax { get; set; }

    /// <summary>Records that all walks have met, deleted ones included. It differs between nodes, so only tests of cost read it.</summary>
    public long Steps { get; set; }

    /// <summary>The last collection whose ends were found cached since <see cref="Open"/>; 0: none.</summary>
    public ulong WarmCollection { get; set; }

    /// <summary>Null but for the writer of a salvage.</summary>
    public LostKeys? Lost { get; set; }

    /// <summary>Takes over pinned layers and a rented reader.</summary>
    public void Open(Layers layers, Pin pin, DiskReader reader, in PublishedState state, bool isWriter)
    {
        _layers = layers;
        _pin = pin;
        Disk = reader;
        Sequence = state.Sequence;
        Changes = state.Changes;
        _addedItems = state.AddedItems;
        _hasRanges = layers.Active.Ranges.Length > 0 || layers.Sealed?.Ranges.Length > 0;
        _hasItemRanges = layers.Active.ItemRanges.Length > 0 || layers.Sealed?.ItemRanges.Length > 0;
        IsPublished = !isWriter;
        WarmCollection = 0;
        DeletedItemsMax = int.MaxValue;
    }

    public void Close()
    {
        _layers.Disk.ReturnReader(Disk);
        _layers.Unpin(_pin);
        Disk = null!;
        _layers = null!;
    }

    /// <summary>A user key's value as stored, without the disk's checksum. The span lives until the stack is closed.</summary>
    public bool TryGetKey(int table, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> stored) =>
        TryGetKey(table, key, Sequence, out stored);

    /// <summary>The same as of an earlier moment, which these layers still show.</summary>
    public bool TryGetKey(int table, ReadOnlySpan<byte> key, ulong sequence, out ReadOnlySpan<byte> stored)
    {
        var hash = KeyHash.Of(table, key);
        var found = FindInBuffers(table, key, hash, sequence, out stored);
        if (found == BufferLookup.Missing && !Disk.TryGetStored(table, key, hash, out stored))
        {
            Lost?.VerifyMiss(table, key);
            return false;
        }

        return found != BufferLookup.Tombstone && !(_hasRanges && IsInDeletedRange(RangesBetween(0, sequence), table, key, hash, sequence, stored));
    }

    /// <summary>As <see cref="TryGetKey(int, ReadOnlySpan{byte}, out ReadOnlySpan{byte})"/>, but a key on a cold page is not found.</summary>
    public bool TryWarmKey(int table, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> stored)
    {
        var hash = KeyHash.Of(table, key);
        var found = FindInBuffers(table, key, hash, Sequence, out stored);
        return (found == BufferLookup.Missing ? Disk.FindStored(table, key, hash, out stored) == Lookup.Found : found == BufferLookup.Value)
            && !(_hasRanges && IsInDeletedRange(RangesBetween(0, Sequence), table, key, hash, Sequence, stored));
    }

    /// <summary>Notes the next page that a lookup of an item lacks. It verifies no record, which may be long.</summary>
    /// <returns>True when it lacks none.</returns>
    public bool WarmItem(ReadOnlySpan<byte> name)
    {
        var hash = KeyHash.Of(Tables.Items, name);
        Disk.Leaves?.PrefetchSlots(hash);
        return Top.TryGet(Sequence, Tables.Items, name, hash, out _) != BufferLookup.Missing || Disk.FindUnverified(Tables.Items, name, hash, out _) != Lookup.Cold;
    }

    /// <summary>The buffer that decides about a key; null: the disk does.</summary>
    public WriteBuffer? NewestBuffer(int table, ReadOnlySpan<byte> key)
    {
        var hash = KeyHash.Of(table, key);
        return Top.TryGet(Sequence, table, key, hash, out _) != BufferLookup.Missing ? Top
            : Flushing?.TryGet(Sequence, table, key, hash, out _) is BufferLookup.Value or BufferLookup.Tombstone ? Flushing
            : null;
    }

    /// <inheritdoc cref="WriteBuffer.DeleteRange"/>
    public void DeleteRange(RangeTombstone range)
    {
        Top.DeleteRange(range);
        _hasRanges |= range.Table != Tables.Items;
        _hasItemRanges |= range.Table == Tables.Items;
    }

    /// <summary>The range tombstones of user keys after one sequence number, up to another.</summary>
    public DeletedRanges RangesBetween(ulong after, ulong upTo) => _hasRanges ? new DeletedRanges(Flushing?.Ranges, Top.Ranges, after, upTo) : default;

    /// <summary>The collection is older than the buffers.</summary>
    public bool MayBeOnDisk(ulong collectionId) => collectionId < (_layers.Sealed ?? Top).FirstCollectionId;

    /// <summary>An item of a collection. The span lives until the stack is closed.</summary>
    public bool TryGetItem(ulong collectionId, scoped ReadOnlySpan<byte> name, ulong hash, out ReadOnlySpan<byte> value) =>
        TryFindItem(collectionId, name, hash, out value) && !(_hasItemRanges && IsInDeletedRange(ItemRanges, Tables.Items, name, hash, Sequence, value));

    /// <summary>Fetches items from memory into the processor's cache. Each step runs for all of them before the next, so their cache misses overlap.</summary>
    public void FetchItems(ReadOnlySpan<ulong> hashes)
    {
        var (top, flushing, leaves) = (Top.Index, Flushing?.Index, Disk.Leaves);
        foreach (var hash in hashes)
        {
            top.PrefetchSlot(hash);
            flushing?.PrefetchSlot(hash);
            leaves?.PrefetchSlots(hash);
        }

        Span<nint> keys = stackalloc nint[hashes.Length];
        for (var i = 0; i < hashes.Length; i++)
        {
            keys[i] = top.PrefetchKey(hashes[i]);
            if (keys[i] == 0 && flushing is not null)
            {
                keys[i] = flushing.PrefetchKey(hashes[i]);
            }

            if (keys[i] == 0)
            {
                leaves?.PrefetchRecord(Tables.Items, hashes[i]);
            }
        }

        foreach (var key in keys)
        {
            BufferIndex.PrefetchValue(key);
        }
    }

    /// <summary>Walks the user keys of a table.</summary>
    /// <param name="clockMs">Keys that expire by this time are not live.</param>
    public MergedCursor ScanKeys(int table, in KeyRange range, long clockMs)
    {
        Lost?.VerifyWalk(table, range);

        // The buffer logs the changes of the databases only.
        var moment = new WalkMoment(Sequence, IsPublished ? Changes : Top.Changes, clockMs);
        return ScanKeys(table, range, Sequence, new DeadRun(Tables.HasUserKeys(table) ? Top.DeadKeys : null, table, moment, range.Descending));
    }

    /// <summary>The same as of an earlier moment, which these layers still show.</summary>
    public MergedCursor ScanKeys(int table, in KeyRange range, long clockMs, ulong sequence) =>
        ScanKeys(table, range, sequence, new DeadRun(stretches: null, table, new WalkMoment(sequence, Logged: 0, clockMs), range.Descending));

    /// <summary>Walks items of a collection.</summary>
    public MergedCursor ScanItems(ulong collectionId, in KeyRange range)
    {
        var flushing = collectionId < Top.FirstCollectionId ? _layers.Sealed : null;
        var moment = new WalkMoment(Sequence, IsPublished ? _addedItems : Top.Items.Added.Count, ClockMs: 0);
        return new MergedCursor(this, Top.Items.OpenCursor(Sequence, collectionId), flushing?.Items.OpenCursor(Sequence, collectionId),
            MayBeOnDisk(collectionId) ? Disk.OpenCursor(Tables.Items) : null, range, new DeadRun(Top.Items.Dead, Tables.Items, moment, range.Descending))
        {
            Ranges = _hasItemRanges && ItemRanges.HasItemsOf(collectionId) ? new MergedCursor.RangeView(Tables.Items, ItemRanges, Top.FirstSequence) : null,
        };
    }

    private DeletedRanges ItemRanges => new(Flushing?.ItemRanges, Top.ItemRanges, after: 0, Sequence);

    private bool TryFindItem(ulong collectionId, scoped ReadOnlySpan<byte> name, ulong hash, out ReadOnlySpan<byte> value)
    {
        var found = Top.TryGet(Sequence, Tables.Items, name, hash, out value);

        // A layer can hold items only of collections that are older than the layer above it.
        if (found != BufferLookup.Missing || collectionId >= Top.FirstCollectionId)
        {
            return found == BufferLookup.Value;
        }

        if (_layers.Sealed is { } flushing)
        {
            found = flushing.TryGet(Sequence, Tables.Items, name, hash, out value);
            if (found != BufferLookup.Missing || collectionId >= flushing.FirstCollectionId)
            {
                return found == BufferLookup.Value;
            }
        }

        return Disk.TryGetStored(Tables.Items, name, hash, out value);
    }

    private static BufferCursor? OpenKeys(WriteBuffer? buffer, ulong sequence, int table) => buffer?.HasKeysOf(table) == true ? buffer.OpenCursor(sequence, table) : null;

    private MergedCursor ScanKeys(int table, in KeyRange range, ulong sequence, in DeadRun dead) =>
        new(this, OpenKeys(Top, sequence, table), OpenKeys(Flushing, sequence, table), Disk.OpenCursor(table), range, dead)
        {
            Ranges = _hasRanges ? new MergedCursor.RangeView(table, RangesBetween(0, sequence), Top.FirstSequence) : null,
        };

    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool IsInDeletedRange(in DeletedRanges ranges, int table, ReadOnlySpan<byte> key, ulong hash, ulong sequence, ReadOnlySpan<byte> stored)
    {
        if (!ranges.Matches(table, key))
        {
            return false;
        }

        var written = Top.LastWrite(sequence, table, key, hash) is not 0 and var inTop ? inTop : Flushing?.LastWrite(sequence, table, key, hash) ?? 0;
        return ranges.FindDeleting(table, key, written, stored) is not null;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private BufferLookup FindInBuffers(int table, ReadOnlySpan<byte> key, ulong hash, ulong sequence, out ReadOnlySpan<byte> stored)
    {
        stored = default;
        if (Top.Keys == 0 && _layers.Sealed is null)
        {
            return BufferLookup.Missing;
        }

        var found = Top.TryGet(sequence, table, key, hash, out stored);
        return found == BufferLookup.Missing && _layers.Sealed is { } flushing ? flushing.TryGet(sequence, table, key, hash, out stored) : found;
    }
}
