namespace KvNode.Storage;

/// <summary>A published state, pinned. One thread at a time; need not be the thread that opened it.</summary>
public sealed class StoreReadView : KeyspaceView, IDisposable
{
    private readonly Store _store;
    private bool _open;

    internal StoreReadView(Store store)
        : base(store.Layouts) => _store = store;

    /// <summary>The log position this view shows.</summary>
    public ulong Index { get; private set; }

    public ulong Term { get; private set; }

    /// <inheritdoc cref="Store.HasColdPages"/>
    public bool HasColdPages => _store.HasColdPages;

    /// <summary>About how many keys and items all databases have, and how many bytes they take without compression. It looks no key up.</summary>
    internal (long Records, long Bytes) Extent => (
        Layers.Disk.Records + Layers.Top.Keys + (Layers.Flushing?.Keys ?? 0),
        Math.Max(Layers.Disk.LiveBytes, Layers.Disk.IsOfFourthLevel ? _store.Size.StoredBytes : 0) + Layers.Top.Bytes + (Layers.Flushing?.Bytes ?? 0));

    /// <summary>The keys on disk and those in the buffers, deleted ones included. It looks nothing up.</summary>
    public long KeysAtMost => FlushedKeys + Layers.Top.Keys + (Layers.Flushing?.Keys ?? 0);

    /// <summary>The keys on disk. It looks nothing up.</summary>
    public long FlushedKeys
    {
        get
        {
            var keys = 0L;
            foreach (var database in DatabaseTables.List())
            {
                keys += Layers.Disk.CountKeys(DatabaseTables[database]).Keys;
            }

            return keys;
        }
    }

    /// <summary>The part of a key in <see cref="LiveSize.Bytes"/>. For a large collection it is an estimate by the first items. A damaged key has 0.</summary>
    public long EstimateBytes(ReadOnlySpan<byte> key) => EstimateSize(key).Counted;

    /// <summary>The same for <see cref="LiveSize.StoredBytes"/>.</summary>
    public long EstimateStoredBytes(ReadOnlySpan<byte> key) => EstimateSize(key).Stored;

    /// <summary>Finds keys of all databases that have members which are due by this time.</summary>
    /// <param name="from">The <see cref="DueItems.Next"/> of an earlier call, or null.</param>
    public DueItems FindDueItems(byte[]? from, long timeMs, int most) => DueItems.Find(this, from, timeMs, most);

    public void Dispose()
    {
        if (_open)
        {
            _open = false;
            Layers.Close();
            _store.ReturnView(this);
        }
    }

    internal override StoreNotes Notes => _store.Notes;

    /// <summary>Some key expires by this time that is still there. It may be true without need after keys of a write buffer have
    /// expired.</summary>
    public bool ExpiresUntil(long timeMs) => FindNextExpiryMs() <= timeMs;

    /// <summary>Shows no key that has expired by this time.</summary>
    public void ShowTime(long timeMs) => ClockMs = Math.Max(ClockMs, timeMs);

    /// <summary>The same, but the view's clock stays if no key is due: the store remembers its last count of keys for that clock.</summary>
    public void HideExpired(long timeMs) => ShowTime(ExpiresUntil(timeMs) ? timeMs : ClockMs);

    /// <summary>Shows the keys that have expired since the time of <see cref="KeyspaceView.KeepTime"/> as alive.</summary>
    public void ShowKeptTime() => ClockMs = Math.Min(ClockMs, Notes.KeptTimeMs);

    internal bool BelongsTo(Store store) => ReferenceEquals(_store, store);

    internal void Open(Layers layers, Pin pin, DiskReader reader, in PublishedState state)
    {
        Layers.Open(layers, pin, reader, state, isWriter: false);
        _open = true;
        Meter.EndCommand();
        Index = state.Index;
        Term = state.Term;
        Revision = state.Revision;
        ClockMs = state.ClockMs;
        ClockOffset = state.ClockOffset;
        Pinned = state.Pinned;
        EarliestExpiryMs = long.MaxValue;
        SetTables(state.Databases, database: 0);
    }

    private RecordSize EstimateSize(ReadOnlySpan<byte> key)
    {
        try
        {
            var head = HeadSize.Of(key.Length, TryGetStored(key, out var stored) ? stored : default, Layouts);
            if (head.Id != 0 && ValueHead.HasPieces(stored))
            {
                return head.Size + EstimatePieces(stored, head.Layout!);
            }

            var (items, size) = head.Id == 0 ? default : Collection.MeasureItems(this, head.Id, head.Layout, DiskSizes.WalkedItemsMax);
            var scale = items == 0 ? 0 : (double)ValueHead.ItemCount(stored) / items;
            return head.Size + new RecordSize((long)(size.Counted * scale), (long)(size.Stored * scale));
        }
        catch (IOException e) when (Survives(e))
        {
            return default;
        }
    }

    /// <summary>The first records of a list in pieces are nodes and single elements, which tell nothing about its blocks. So the sample is of elements.</summary>
    private RecordSize EstimatePieces(ReadOnlySpan<byte> stored, ValueLayout layout)
    {
        var (taken, counted, bytes) = (0, 0L, 0L);
        using var elements = ListCursor.OverAll(this, stored);
        for (; taken < DiskSizes.WalkedItemsMax && elements.MoveNext(); taken++)
        {
            bytes += elements.ValueLength;
            counted += layout.PackedSize?.OfItem(ListPiece.Run, default, elements.Value) ?? elements.ValueLength;
        }

        var scale = (double)ValueHead.ItemCount(stored) / taken;
        var overhead = ValueHead.RecordCount(stored) * RecordSizes.StoredOfItem(ListPiece.NameBytes, valueBytes: 0);
        return new RecordSize((long)(counted * scale), (long)((bytes + taken) * scale) + overhead);
    }
}
