using System.Buffers.Binary;
using System.Collections.Concurrent;
using KvNode.Commands.Types.Hashes;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>The keys of a database that are being moved to another server: the batch that is under way, or none.</summary>
/// <remarks>
/// <para>Nobody may delete them here before the other server has confirmed them, and nobody may lose what is written meanwhile. So a write is
/// executed as ever, and noted: what it has changed stays here when the batch ends. All nodes know the batch, so it survives its node.</para>
/// <para>While it lives, the view speaks of <see cref="KeyspaceView.SystemDatabase"/>. Dispose it: that writes its head.</para>
/// <para>PERSISTED, big-endian: a hash at the key <c>v</c>, <see cref="DatabaseCode"/>.</para>
/// <code>
/// 's'                             -> number of the batch 8, until when it holds 8
/// 'g' <see cref="SlotSortKey"/> 5              -> changed 1       all keys of a tag, which move together
/// 'g' <see cref="SlotSortKey"/> 5, key         -> changed 1       one key
/// </code></remarks>
internal ref struct MovingKeys
{
    private const byte StateKind = (byte)'s';
    private const byte GroupKind = (byte)'g';
    private const int StateBytes = 2 * sizeof(long);

    private static readonly ConcurrentDictionary<int, byte[]> Names = [];

    private readonly KeyspaceView _view;
    private HashValue _items;

    /// <summary>Opens the batch of the selected database.</summary>
    public MovingKeys(KeyspaceView view)
    {
        _view = view;
        Database = view.Database;
        view.Database = KeyspaceView.SystemDatabase;
        _items = view.Hash(NameOf(Database));
        if (_items.TryGet([StateKind], out var state))
        {
            Batch = BinaryPrimitives.ReadInt64BigEndian(state);
            UntilMs = BinaryPrimitives.ReadInt64BigEndian(state[sizeof(long)..]);
        }
    }

    /// <summary>The database whose keys move.</summary>
    public int Database { get; }

    /// <summary>The number of the batch; 0: there is none.</summary>
    public long Batch { get; private set; }

    /// <summary>The node that moves the keys may have gone: then the batch ends at this time of the state's clock.</summary>
    public long UntilMs { get; private set; }

    /// <summary>There is a batch, and its time is not over.</summary>
    public readonly bool IsUnderWay => Batch != 0 && UntilMs > _view.ClockMs;

    /// <summary>Begins a batch, or lets the present one hold for longer.</summary>
    public void Hold(long batch, long untilMs)
    {
        Span<byte> state = stackalloc byte[StateBytes];
        BinaryPrimitives.WriteInt64BigEndian(state, batch);
        BinaryPrimitives.WriteInt64BigEndian(state[sizeof(long)..], untilMs);
        _ = _items.Set([StateKind], state);
        (Batch, UntilMs) = (batch, untilMs);
    }

    /// <summary>Adds one key, or all keys with the tag of this one.</summary>
    /// <returns>False when the batch has them already.</returns>
    public bool Add(ReadOnlySpan<byte> key, bool withTag)
    {
        var sortKey = SlotSortKey.Of(key);
        return _items.Set(NameOf(sortKey, withTag && sortKey.HasTag ? default : key), [0]);
    }

    /// <summary>The key moves in this batch.</summary>
    /// <param name="hasChanged">It, or a key with its tag, was written since the batch began.</param>
    public readonly bool Covers(ReadOnlySpan<byte> key, out bool hasChanged)
    {
        var sortKey = SlotSortKey.Of(key);
        var isCovered = (sortKey.HasTag && _items.TryGet(NameOf(sortKey, default), out var changed)) || _items.TryGet(NameOf(sortKey, key), out changed);
        hasChanged = isCovered && changed[0] != 0;
        return isCovered;
    }

    /// <summary>The key has been written: it stays here.</summary>
    public void NoteChange(ReadOnlySpan<byte> key)
    {
        var sortKey = SlotSortKey.Of(key);
        if (sortKey.HasTag && _items.TryGet(NameOf(sortKey, default), out _))
        {
            _ = _items.Set(NameOf(sortKey, default), [1]);
        }

        if (_items.TryGet(NameOf(sortKey, key), out _))
        {
            _ = _items.Set(NameOf(sortKey, key), [1]);
        }
    }

    /// <summary>Finds the keys of the batch. One that was chosen by itself may have gone.</summary>
    public readonly void Find(List<byte[]> keys)
    {
        using var groups = _items.Scan(Groups);
        while (groups.MoveNext())
        {
            FindGroup(groups.Name[1..], keys);
        }
    }

    /// <summary>Takes what nobody has written out of the batch.</summary>
    /// <param name="keys">Gets the keys.</param>
    /// <returns>How many keys and tags are left.</returns>
    public int TakeUnchanged(List<byte[]> keys)
    {
        var left = 0;
        using var groups = _items.Scan(Groups);
        while (groups.MoveNext())
        {
            if (groups.Value[0] != 0)
            {
                left++;
                continue;
            }

            var name = groups.Name.ToArray();
            FindGroup(name.AsSpan(1), keys);
            _ = _items.Remove(name);
        }

        return left;
    }

    /// <summary>Ends the batch. Nothing is deleted here.</summary>
    public void Clear()
    {
        _items.Dispose();
        _ = ((WriteView)_view).Remove(NameOf(Database));
        _items = _view.Hash(NameOf(Database));
        (Batch, UntilMs) = (0, 0);
    }

    public void Dispose()
    {
        _items.Dispose();
        _view.Database = Database;
    }

    private static byte[] NameOf(int database) => Names.GetOrAdd(database, static number => [(byte)'v', .. DatabaseCode.Of(number)]);

    private static KeyRange Groups => new() { Start = [GroupKind], End = [GroupKind + 1], HasEnd = true };

    /// <param name="name">The sort key, and the key if it is a single one.</param>
    private readonly void FindGroup(ReadOnlySpan<byte> name, List<byte[]> keys)
    {
        _view.Database = Database;
        if (name.Length > SlotSortKey.Bytes || !SlotSortKey.Read(name).HasTag)
        {
            keys.Add(name[SlotSortKey.Bytes..].ToArray());
        }
        else
        {
            using var index = new SlotIndex(_view);
            using var tagged = index.Scan(SlotSortKey.Read(name));
            while (tagged.MoveNext())
            {
                if (index.IsLive(tagged.Key))
                {
                    keys.Add(tagged.Key.ToArray());
                }
            }
        }

        _view.Database = KeyspaceView.SystemDatabase;
    }

    private static byte[] NameOf(SlotSortKey sortKey, ReadOnlySpan<byte> key)
    {
        var name = new byte[1 + SlotSortKey.Bytes + key.Length];
        name[0] = GroupKind;
        sortKey.Write(name.AsSpan(1));
        key.CopyTo(name.AsSpan(1 + SlotSortKey.Bytes));
        return name;
    }
}
