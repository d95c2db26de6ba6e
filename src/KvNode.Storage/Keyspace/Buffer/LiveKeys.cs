using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The user keys of a write buffer that may exist, in no order. A cache leaves many tombstones in a buffer, and a walk of this list
/// pays for each only once.</summary>
/// <remarks>It follows the buffer's log of changes, so the writer does nothing for it. One thread at a time, whose views never go back.
/// Each limited <see cref="KeyGroup"/> has a list of its own, so that a small one does not pay for the keys of a busy one.</remarks>
/// <param name="isOfExpiring">It lists only keys that have a TTL.</param>
internal sealed unsafe class LiveKeys(KeyLog changes, bool isOfExpiring)
{
    // Each key, and then its version, would cost a cache miss.
    private const int FetchedAhead = 4;

    private readonly byte _mark = isOfExpiring ? (byte)2 : (byte)1;
    private readonly Dictionary<int, List<nint>> _byGroup = [];
    private PrefixMap _groups = PrefixMap.Empty;

    // The list that the last CatchUp has chosen.
    private List<nint> _keys = [];
    private int _changesRead;

    public int Count => _keys.Count;

    /// <summary>Adds the keys that have come to life, up to a position in the log of changes. The other members then speak of one group's list.</summary>
    public void CatchUp(int changesCount, ulong sequence, long clockMs, PrefixMap groups, int group)
    {
        if (groups != _groups)
        {
            BeginAnew(groups);
        }

        _keys = ListOf(group);
        for (; _changesRead < changesCount; _changesRead++)
        {
            CacheLine.Prefetch(changes[Math.Min(_changesRead + (2 * FetchedAhead), changesCount - 1)]);
            var key = changes[_changesRead];
            if ((key->Lists & _mark) == 0 && TryRead(key, sequence, clockMs, out _))
            {
                key->Lists |= _mark;
                var owner = groups.FindLimitedGroup(key->Table, BufferKey.Bytes(key));
                (owner == group ? _keys : ListOf(owner)).Add((nint)key);
            }
        }
    }

    /// <returns>False when the key does not belong in the list any more.</returns>
    public bool TryGet(int position, ulong sequence, long clockMs, out int table, out ReadOnlySpan<byte> name, out ReadOnlySpan<byte> stored)
    {
        if (position + (2 * FetchedAhead) < _keys.Count)
        {
            CacheLine.Prefetch((void*)_keys[position + (2 * FetchedAhead)]);
            CacheLine.Prefetch((void*)((BufferKey*)_keys[position + FetchedAhead])->Newest);
        }

        var key = (BufferKey*)_keys[position];
        table = key->Table;
        name = BufferKey.Bytes(key);
        return TryRead(key, sequence, clockMs, out stored);
    }

    /// <summary>The last key takes the position.</summary>
    public void RemoveAt(int position)
    {
        ((BufferKey*)_keys[position])->Lists &= (byte)~_mark;
        _keys[position] = _keys[^1];
        _keys.RemoveAt(_keys.Count - 1);
    }

    private List<nint> ListOf(int group) => CollectionsMarshal.GetValueRefOrAddDefault(_byGroup, group, out _) ??= [];

    private void BeginAnew(PrefixMap groups)
    {
        foreach (var keys in _byGroup.Values)
        {
            foreach (var key in keys)
            {
                ((BufferKey*)key)->Lists &= (byte)~_mark;
            }
        }

        _byGroup.Clear();
        (_groups, _changesRead) = (groups, 0);
    }

    private bool TryRead(BufferKey* key, ulong sequence, long clockMs, out ReadOnlySpan<byte> stored)
    {
        var version = BufferKey.VisibleAt(key, sequence);
        stored = version == null || version->Length == BufferVersion.Tombstone ? default : BufferVersion.Value(version);
        return !stored.IsEmpty && !ValueHead.IsDue(stored, clockMs) && (!isOfExpiring || ValueHead.Info(stored).ExpireAtMs != 0);
    }
}
