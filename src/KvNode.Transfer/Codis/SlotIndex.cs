using System.Buffers.Binary;
using System.Collections.Concurrent;
using KvNode.Commands.Settings;
using KvNode.Commands.Types.Hashes;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>The keys of a database by slot and tag. It is a part of the replicated state, so all nodes have the same one, and snapshots
/// bring it.</summary>
/// <remarks><para>While it lives, the view speaks of <see cref="KeyspaceView.SystemDatabase"/>; dispose it.</para>
/// <para>Each slot is a hash of its own. So a key is found among few others, and the hash itself counts them.</para>
/// <para>PERSISTED, big-endian. The key of each record begins with <c>i</c> and the <see cref="DatabaseCode"/>:</para>
/// <code>
/// 'b'                  -> 0: the index has all keys; 1 and a key: those before it, and those written since
/// 's' slot 2           -> hash: <see cref="SlotSortKey"/> 5, key -> when the key expires 6; nothing: never
/// 'x'                  -> hash: when it expires 6, key -> nothing
/// </code></remarks>
internal readonly ref struct SlotIndex
{
    private const int ExpiryBytes = 6;

    // In the year 10889. Keys that expire later stand here as if they expired then.
    private const long LastMs = (1L << 48) - 1;

    // Most keys are short.
    private const int ShortNameBytes = 128;

    private static readonly ConcurrentDictionary<int, Names> s_names = [];

    private readonly KeyspaceView _view;
    private readonly int _database;
    private readonly ReadOnlySpan<byte> _state;

    /// <summary>Opens the index of the selected database.</summary>
    public SlotIndex(KeyspaceView view)
    {
        _view = view;
        _database = view.Database;
        view.Database = KeyspaceView.SystemDatabase;
        _ = view.TryGetRecord(NamesOf(_database).State, out _state);
    }

    public bool Exists => !_state.IsEmpty;

    /// <summary>It has all keys.</summary>
    public bool IsComplete => _state is [0];

    /// <summary>The first key that may not be there yet.</summary>
    public byte[] NextToTakeIn => Exists ? _state[1..].ToArray() : [];

    /// <summary>Keys of a slot. An expired one counts until the state's clock has passed its time.</summary>
    public long CountOf(int slot) => _view.Hash(NamesOf(_database).Slots[slot]).Count;

    /// <summary>Walks the keys of a slot.</summary>
    /// <param name="from">A sort key, and maybe a key, at which the walk begins.</param>
    public SlotKeys Scan(int slot, ReadOnlySpan<byte> from = default) =>
        new(_view.Hash(NamesOf(_database).Slots[slot]).Scan(new KeyRange { Start = from }));

    /// <summary>Walks all keys of a tag.</summary>
    public SlotKeys Scan(SlotSortKey tag)
    {
        Span<byte> bounds = stackalloc byte[2 * SlotSortKey.Bytes];
        tag.Write(bounds);
        tag.Write(bounds[SlotSortKey.Bytes..]);
        bounds[^1]++;
        return new SlotKeys(_view.Hash(NamesOf(_database).Slots[tag.Slot]).Scan(
            new KeyRange { Start = bounds[..SlotSortKey.Bytes], End = bounds[SlotSortKey.Bytes..], HasEnd = true }));
    }

    /// <summary>The key of the index is one of the database, and has not expired.</summary>
    public bool IsLive(ReadOnlySpan<byte> key)
    {
        _view.Database = _database;
        var exists = _view.Exists(key);
        _view.Database = KeyspaceView.SystemDatabase;
        return exists;
    }

    /// <summary>The key is in the index.</summary>
    public bool Has(ReadOnlySpan<byte> key) => TryFind(key, out _);

    /// <summary>The key is in the index, and has expired by this time.</summary>
    public bool IsExpired(ReadOnlySpan<byte> key, long clockMs) =>
        TryFind(key, out var stored) && ReadExpiry(stored) is > 0 and var expireAtMs && expireAtMs <= clockMs;

    /// <summary>Says that the key exists.</summary>
    /// <param name="expireAtMs">0: it never expires.</param>
    public void Put(ReadOnlySpan<byte> key, long expireAtMs)
    {
        expireAtMs = Math.Min(expireAtMs, LastMs);
        var sortKey = SlotSortKey.Of(key);
        var name = sortKey.Name(key, key.Length <= ShortNameBytes ? stackalloc byte[SlotSortKey.Bytes + ShortNameBytes] : new byte[SlotSortKey.Bytes + key.Length]);
        using var keys = _view.Hash(NamesOf(_database).Slots[sortKey.Slot]);
        var isKnown = keys.TryGet(name, out var stored);
        var before = isKnown ? ReadExpiry(stored) : 0;
        if (isKnown && before == expireAtMs)
        {
            return;
        }

        Span<byte> expiry = stackalloc byte[ExpiryBytes];
        WriteExpiry(expireAtMs, expiry);
        _ = keys.Set(name, expireAtMs == 0 ? default : expiry);
        if (before != 0 || expireAtMs != 0)
        {
            MoveExpiry(key, before, expireAtMs);
        }
    }

    /// <summary>Says that there is no such key.</summary>
    public void Remove(ReadOnlySpan<byte> key)
    {
        var sortKey = SlotSortKey.Of(key);
        var name = sortKey.Name(key, key.Length <= ShortNameBytes ? stackalloc byte[SlotSortKey.Bytes + ShortNameBytes] : new byte[SlotSortKey.Bytes + key.Length]);
        using var keys = _view.Hash(NamesOf(_database).Slots[sortKey.Slot]);
        if (!keys.TryGet(name, out var stored))
        {
            return;
        }

        var expireAtMs = ReadExpiry(stored);
        _ = keys.Remove(name);
        if (expireAtMs != 0)
        {
            MoveExpiry(key, expireAtMs, 0);
        }
    }

    /// <summary>Forgets keys that have expired by the state's clock.</summary>
    /// <param name="most">So many at most.</param>
    /// <returns>When the next key expires; long.MaxValue: none does.</returns>
    public long RemoveExpired(int most)
    {
        using var expiring = _view.Hash(NamesOf(_database).Expiring).Scan();
        while (expiring.MoveNext())
        {
            var expireAtMs = ReadExpiry(expiring.Name);
            if (expireAtMs > _view.ClockMs || most-- == 0)
            {
                return expireAtMs;
            }

            Remove(expiring.Name[ExpiryBytes..].ToArray());
        }

        return long.MaxValue;
    }

    public void Dispose() => _view.Database = _database;

    /// <summary>Notes how far the index of a database has come.</summary>
    /// <param name="next">The first key that may not be there yet; null: all are.</param>
    public static void TakenInUpTo(WriteView view, int database, byte[]? next)
    {
        using var system = new SystemDatabase(view);
        view.SetString(NamesOf(database).State, next is null ? [0] : [1, .. next]);
    }

    /// <summary>The keys that move when somebody names these.</summary>
    public static List<byte[]> WithTags(KeyspaceView view, ReadOnlySpan<byte[]> names, bool withTags)
    {
        var found = new List<byte[]>();
        using var index = new SlotIndex(view);
        foreach (var name in names)
        {
            if (!withTags || SlotSortKey.Of(name) is not { HasTag: true } tag)
            {
                found.Add(name);
                continue;
            }

            using var keys = index.Scan(tag);
            while (keys.MoveNext())
            {
                found.Add(keys.Key.ToArray());
            }
        }

        return found;
    }

    /// <summary>The database has no keys any more.</summary>
    public static void Clear(WriteView view, int database)
    {
        using var system = new SystemDatabase(view);
        foreach (var record in NamesOf(database).All)
        {
            _ = view.Remove(record);
        }

        view.SetString(NamesOf(database).State, [0]);
    }

    /// <summary>Gives each of two databases the index of the other.</summary>
    public static void Swap(WriteView view, int first, int second)
    {
        using var system = new SystemDatabase(view);
        ReadOnlySpan<byte> aside = "i"u8;
        foreach (var (one, other) in NamesOf(first).All.Zip(NamesOf(second).All))
        {
            _ = view.Move(one, KeyspaceView.SystemDatabase, aside);
            _ = view.Move(other, KeyspaceView.SystemDatabase, one);
            _ = view.Move(aside, KeyspaceView.SystemDatabase, other);
        }
    }

    private static Names NamesOf(int database) => s_names.GetOrAdd(database, static number => new Names(DatabaseCode.Of(number)));

    private static long ReadExpiry(ReadOnlySpan<byte> stored) => stored.IsEmpty ? 0
        : ((long)BinaryPrimitives.ReadUInt32BigEndian(stored) << 16) | BinaryPrimitives.ReadUInt16BigEndian(stored[4..]);

    private static void WriteExpiry(long expireAtMs, Span<byte> target)
    {
        BinaryPrimitives.WriteUInt32BigEndian(target, (uint)(expireAtMs >> 16));
        BinaryPrimitives.WriteUInt16BigEndian(target[4..], (ushort)expireAtMs);
    }

    private bool TryFind(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> stored)
    {
        var sortKey = SlotSortKey.Of(key);
        return _view.Hash(NamesOf(_database).Slots[sortKey.Slot]).TryGet(sortKey.Name(key, new byte[SlotSortKey.Bytes + key.Length]), out stored);
    }

    /// <summary>Puts a key at another position in the order of expiry; 0: it has none.</summary>
    private void MoveExpiry(ReadOnlySpan<byte> key, long before, long after)
    {
        var name = new byte[ExpiryBytes + key.Length];
        key.CopyTo(name.AsSpan(ExpiryBytes));
        using var expiring = _view.Hash(NamesOf(_database).Expiring);
        if (before != 0)
        {
            WriteExpiry(before, name);
            _ = expiring.Remove(name);
        }

        if (after != 0)
        {
            WriteExpiry(after, name);
            _ = expiring.Set(name, default);
        }
    }

    /// <summary>The keys of a database's records.</summary>
    private sealed class Names(byte[] database)
    {
        public byte[] State { get; } = [(byte)'i', .. database, (byte)'b'];

        public byte[] Expiring { get; } = [(byte)'i', .. database, (byte)'x'];

        public byte[][] Slots => field ??=
            [.. Enumerable.Range(0, SlotSortKey.Slots).Select(slot => (byte[])[(byte)'i', .. database, (byte)'s', (byte)(slot >> 8), (byte)slot])];

        public IEnumerable<byte[]> All => [State, Expiring, .. Slots];
    }
}

/// <summary>A walk over keys of the index. Dispose it before the index.</summary>
internal readonly ref struct SlotKeys(ItemCursor items)
{
    /// <summary>The sort key and the key.</summary>
    public ReadOnlySpan<byte> Entry => items.Name;

    public ReadOnlySpan<byte> Key => items.Name[SlotSortKey.Bytes..];

    public bool MoveNext() => items.MoveNext();

    public void Dispose() => items.Dispose();
}
