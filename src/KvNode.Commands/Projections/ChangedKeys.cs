using KvNode.Native;
using KvNode.Storage;

namespace KvNode.Commands.Projections;

/// <summary>The keys that the store has named before it wrote them, in order, each with a note. Apply thread.</summary>
/// <remarks>The owner looks later at what has become of them. So its records follow from the state, whatever the command was.</remarks>
internal sealed class ChangedKeys<TNote> : IEqualityComparer<int>
    where TNote : unmanaged
{
    // The memory of a larger write is given back.
    private const int KeptKeys = 256;

    private readonly SpillingList<byte> _bytes = new();
    private readonly SpillingList<(long At, int Length, int Database, TNote Note)> _keys = new();
    private readonly HashSet<int>? _distinct;

    /// <param name="isDistinct">False: a key is listed again if another one was named in between.</param>
    public ChangedKeys(bool isDistinct = false) => _distinct = isDistinct ? new HashSet<int>(this) : null;

    public int Count => checked((int)_keys.Count);

    public ReadOnlySpan<byte> this[int index] => _bytes.Slice(_keys[index].At, _keys[index].Length);

    public int DatabaseAt(int index) => _keys[index].Database;

    public ref TNote NoteAt(int index) => ref _keys[index].Note;

    /// <param name="index">Of the key, whether it is new or not.</param>
    /// <returns>False when it is listed already.</returns>
    public bool TryAdd(int database, ReadOnlySpan<byte> key, out int index)
    {
        var added = Count;
        _keys.Add((_bytes.Count, key.Length, database, default(TNote)));
        _bytes.Add(key);
        index = added - 1;
        if (_distinct is null ? added == 0 || !Equals(index, added) : _distinct.Add(added) || !_distinct.TryGetValue(added, out index))
        {
            index = added;
            return true;
        }

        _keys.Truncate(added);
        _bytes.Truncate(_bytes.Count - key.Length);
        return false;
    }

    public void Clear()
    {
        var isLarge = Count > KeptKeys;
        _keys.Clear();
        _bytes.Clear();
        _distinct?.Clear();
        if (isLarge)
        {
            _distinct?.TrimExcess();
        }
    }

    public bool Equals(int x, int y) => DatabaseAt(x) == DatabaseAt(y) && this[x].SequenceEqual(this[y]);

    public int GetHashCode(int obj) => KeyComparer.Instance.GetHashCode(this[obj]);
}
