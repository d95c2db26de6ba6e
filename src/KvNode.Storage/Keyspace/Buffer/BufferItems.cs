using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>The items of collections in one write buffer. Each collection has an <see cref="ItemList"/>, which is cheap to seek in.</summary>
/// <remarks>
/// <para>One thread writes; any thread that holds a pin opens cursors and finds items.</para>
/// <para>The items of a large fill are only in their list, and not in the hash table. Each would cost a cache miss there, and few are looked up before
/// the flush. A lookup that misses the table searches the list's tree instead. The first write of such an item enters it into the table.</para>
/// </remarks>
internal sealed unsafe class BufferItems
{
    // After so many keys the remaining lists wait for the next batch.
    private const int SweptKeysMax = 64 * 1024;

    // A fill indexes its items when it has so many, so its lists stay short.
    private const int FilledMax = 512 * 1024;

    // The items of a smaller fill go into the hash table.
    private const int UnhashedItemsMin = 256;

    private readonly BufferIndex _index;
    private readonly RecordWriter _writer;
    private readonly BufferPins _pins;
    private readonly ItemNodes _nodes;

    // Each with the sequence number of the deletion that made its sweep worth the time.
    private readonly Queue<(nint List, ulong DueAt)> _listsToSweep = [];

    // The new items since BeginFill, which are neither in the hash table nor in a list yet.
    private readonly FilledItems _filled = new();
    private bool _isFilling;

    // No collection with a smaller id has items that the hash table lacks.
    private ulong _firstUnhashedId = ulong.MaxValue;

    // The list that the writer has used last, or null.
    private BufferKey* _lastList;

    public BufferItems(Arena arena, BufferIndex index, RecordWriter writer, BufferPins pins)
    {
        (_index, _writer, _pins) = (index, writer, pins);
        _nodes = new ItemNodes(arena);
        Added = new KeyLog(arena);
        Dead = new DeadStretches(Added);
        Ranges = new RangeList(Dead);
    }

    /// <summary>Items that a write may have added; some more than once.</summary>
    public KeyLog Added { get; }

    /// <summary>For views that have this buffer on top. Their position in the log is the count of <see cref="Added"/>.</summary>
    public DeadStretches Dead { get; }

    public RangeList Ranges { get; }

    /// <summary>The number of items that the hash table lacks. Writer only, or when nothing is written any more.</summary>
    public int Unhashed { get; private set; }

    /// <param name="isNew">The collection has no item of this name.</param>
    /// <param name="room">See <see cref="BufferVersion.Room"/>.</param>
    public void Put(ulong sequence, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, bool isNew, int room = 0)
    {
        var place = Locate(name, _isFilling ? 0 : KeyHash.Of(Tables.Items, name));
        var key = place.Key;
        _writer.Put(key, sequence, value, room: room);
        Link(place);

        // A lower layer may have an item that a range tombstone hides, and that tombstone may be taken back.
        if (place.IsNew && isNew && Ranges.All.Length == 0)
        {
            key->Place = ItemPlace.Fresh;
        }
        else if (key->Place == ItemPlace.Unlinked)
        {
            key->Place = ItemPlace.Fresh;
            Insert(key);
        }

        if (isNew)
        {
            Added.Add(key);
        }

        if (_filled.Count >= FilledMax)
        {
            IndexFilled();
        }
    }

    public void Delete(ulong sequence, ReadOnlySpan<byte> name) => Delete(sequence, name, KeyHash.Of(Tables.Items, name));

    public void Delete(ulong sequence, ReadOnlySpan<byte> name, ulong hash)
    {
        var place = Locate(name, hash);
        _writer.Delete(place.Key, sequence);
        Link(place);
        if (place.Key->Place == ItemPlace.Fresh && ListOf(name) is var list && ItemList.NoteDeleted(list))
        {
            _listsToSweep.Enqueue(((nint)list, sequence));
        }
    }

    /// <inheritdoc cref="WriteView.Fill"/>
    public void BeginFill() => _isFilling = true;

    public void EndFill()
    {
        _isFilling = false;
        IndexFilled();
    }

    /// <summary>Takes the items that no view needs any more out of the lists that have many deleted ones. Between two batches.</summary>
    /// <param name="published">The sequence number of the state that views get from now on.</param>
    public void Sweep(ulong published)
    {
        var oldestView = _listsToSweep.Count == 0 ? 0 : _pins.FindOldestView(published);
        _nodes.Reclaim(oldestView);
        for (var visited = 0; visited < SweptKeysMax && _listsToSweep.TryPeek(out var next) && next.DueAt <= oldestView;)
        {
            visited += ItemList.Sweep((BufferKey*)_listsToSweep.Dequeue().List, oldestView, published, _nodes);
        }
    }

    /// <summary>A cursor over a collection's items as of <paramref name="sequence"/>; null when the buffer has none.</summary>
    public BufferCursor? OpenCursor(ulong sequence, ulong collectionId)
    {
        Span<byte> id = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(id, collectionId);
        var list = FindList(id);
        return list == null ? null : new ItemListCursor(list, sequence);
    }

    /// <summary>Finds the key of an item after a miss in the hash table; null when the buffer has none.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public BufferKey* FindUnhashed(ReadOnlySpan<byte> name) => Layout.ReadId(name) < Volatile.Read(ref _firstUnhashedId) ? null : SearchList(name);

    private BufferKey* SearchList(ReadOnlySpan<byte> name)
    {
        var list = FindList(name[..sizeof(ulong)]);
        if (list == null || !ItemList.StateOf(list)->HasUnhashed)
        {
            return null;
        }

        _ = ItemList.Find(list, name, isForward: true, out var key, out _);
        return key != null && BufferKey.Bytes(key).SequenceEqual(name) ? key : null;
    }

    private BufferKey* FindList(ReadOnlySpan<byte> id) => _index.Find(Tables.Items, id, KeyHash.Of(Tables.Items, id));

    /// <summary>Finds an item's key, or makes one that no reader finds before <see cref="Link"/>.</summary>
    private Location Locate(ReadOnlySpan<byte> name, ulong hash)
    {
        var place = default(Location);
        if (!_isFilling)
        {
            place.Hash = hash;
            place.Key = _index.Find(Tables.Items, name, place.Hash, out place.Slot);
            if (place.Key == null && FindUnhashed(name) is var listed && listed != null)
            {
                _index.Insert(place.Slot, hash, listed);
                Unhashed--;
                place.Key = listed;
            }
        }

        place.IsNew = place.Key == null;
        place.Key = place.IsNew ? _writer.NewKey(Tables.Items, name) : place.Key;
        return place;
    }

    private void Link(in Location place)
    {
        if (_isFilling)
        {
            _filled.Add(place.Key);
        }
        else if (place.IsNew)
        {
            _index.Insert(place.Slot, place.Hash, place.Key);
            Insert(place.Key);
        }
    }

    private void Insert(BufferKey* key) => ItemList.Insert(ListOf(BufferKey.Bytes(key)), [(nint)key], _nodes);

    private void IndexFilled()
    {
        if (_filled.Count == 0)
        {
            return;
        }

        var keys = _filled.Sort();
        var list = ListOf(BufferKey.Bytes((BufferKey*)keys[0]));
        Invariant.Check(list == ListOf(BufferKey.Bytes((BufferKey*)keys[^1])), "one collection is filled at a time");
        if (keys.Length < UnhashedItemsMin)
        {
            _index.InsertAll(keys);
        }
        else
        {
            ItemList.StateOf(list)->HasUnhashed = true;
            Volatile.Write(ref _firstUnhashedId, Math.Min(_firstUnhashedId, Layout.ReadId(BufferKey.Bytes(list))));
            Unhashed += keys.Length;
        }

        ItemList.Insert(list, keys, _nodes);
        _filled.Clear();
    }

    // The list is found by the collection's id alone, which no item has as its key.
    private BufferKey* ListOf(ReadOnlySpan<byte> name)
    {
        if (_lastList != null && Layout.ReadId(BufferKey.Bytes(_lastList)) == Layout.ReadId(name))
        {
            return _lastList;
        }

        var id = name[..sizeof(ulong)];
        var hash = KeyHash.Of(Tables.Items, id);
        var list = _index.Find(Tables.Items, id, hash, out var slot);
        if (list == null)
        {
            list = _writer.NewKey(Tables.Items, id, sizeof(ItemList.State));
            _index.Insert(slot, hash, list);
        }

        _lastList = list;
        return list;
    }

    private struct Location
    {
        public BufferKey* Key;
        public bool IsNew;

        // Of a new key outside a fill.
        public ulong* Slot;
        public ulong Hash;
    }
}
