using System.Numerics;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;

namespace KvNode.Scripts.Values;

/// <summary>A table of a script: an array for the keys 1 to n, and a hash table for all others.</summary>
/// <remarks>
/// The sizes of the array follow Lua's rule, so <see cref="GetLength"/> is Lua's for tables with holes too. <c>pairs</c> sees the
/// array first and then the other keys in the order of their insertion, on every node.
/// </remarks>
internal sealed class LuaTable
{
    public const int OverheadBytes = 72;
    public const int ValueBytes = 16;

    private const int EntryBytes = 44;

    /// <summary>Chosen anew in each process, so that nobody can choose numbers that collide.</summary>
    private static readonly ulong HashMultiplier = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8)) | 1;

    private LuaValue[] _array = [];
    private Entry[] _entries = [];

    /// <summary>Position + 1 of the first entry of each chain. At least two.</summary>
    private int[] _buckets = [];

    /// <summary>Entries in use. Entries whose value became nil count until the next <see cref="Rehash"/>.</summary>
    private int _count;

    /// <summary>32 - log2 of the number of buckets: a hash's upper bits choose the bucket.</summary>
    private int _shift;

    public LuaTable? Metatable { get; set; }

    /// <summary>The libraries' tables, which all scripts share.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>The array part. Its last elements may be nil.</summary>
    public Span<LuaValue> Array => _array;

    /// <summary>The memory of the table without its keys and values.</summary>
    public long Bytes => OverheadBytes + ((long)_array.Length * ValueBytes) + ((long)_entries.Length * EntryBytes);

    /// <summary>The pairs beside the array, also those whose value became nil.</summary>
    public int EntryCount => _count;

    public LuaValue this[LuaString key]
    {
        get
        {
            if (_count == 0)
            {
                return default;
            }

            var entries = _entries;
            for (var i = _buckets[(uint)key.Hash >> _shift] - 1; (uint)i < (uint)entries.Length; i = entries[i].Next)
            {
                var found = entries[i].Key.Reference;
                if (ReferenceEquals(found, key) || (found is LuaString text && text.Equals(key)))
                {
                    return entries[i].Value;
                }
            }

            return default;
        }
    }

    public LuaValue this[int index] => (uint)(index - 1) < (uint)_array.Length ? _array[index - 1] : FindValue(index);

    public LuaValue this[in LuaValue key]
    {
        get
        {
            if (key.Reference is LuaString text)
            {
                return this[text];
            }

            return TryGetIndex(key, out var index) ? this[index] : FindValue(key);
        }
    }

    /// <summary>An empty table with room for <paramref name="size"/> elements in its array.</summary>
    public static LuaTable WithArray(Budget budget, int size)
    {
        PayForArray(budget, size);
        return new LuaTable { _array = size == 0 ? [] : new LuaValue[size] };
    }

    /// <summary>An empty table with room for so many keys that are no elements of its array.</summary>
    public static LuaTable WithKeys(Budget budget, int count)
    {
        var table = WithArray(budget, 0);
        table.ReserveEntries(budget, (int)BitOperations.RoundUpToPowerOf2((uint)count));
        return table;
    }

    /// <summary>Makes a forgotten table what <see cref="WithArray"/> returns, at the same price.</summary>
    public void Renew(Budget budget, int size)
    {
        PayForArray(budget, size);
        if (_array.Length != size)
        {
            _array = size == 0 ? [] : new LuaValue[size];
        }
    }

    /// <summary>Empties a table whose run has ended.</summary>
    /// <param name="keptMax">An array of up to so many elements stays for <see cref="Renew"/>.</param>
    public void Forget(int keptMax)
    {
        if (_array.Length > keptMax)
        {
            _array = [];
        }

        if (_entries.Length > 0)
        {
            (_entries, _buckets, _count) = ([], [], 0);
        }

        Array.Clear();
        Metatable = null;
    }

    /// <summary>Lua's <c>#</c>: some n for which [n] is there and [n + 1] is not, or 0.</summary>
    public int GetLength(Budget budget)
    {
        var size = _array.Length;
        if (size > 0 && _array[size - 1].IsNil)
        {
            budget.Spend(BitOperations.Log2((uint)size) >> 1);
            return BorderBelow(size);
        }

        return _count == 0 ? size : BorderAbove(budget, size);
    }

    /// <summary>Sets without metamethods. The key is neither nil nor NaN, and the table is not read-only.</summary>
    public void Set(Budget budget, in LuaValue key, in LuaValue value)
    {
        if (TryGetIndex(key, out var index) && (uint)(index - 1) < (uint)_array.Length)
        {
            _array[index - 1] = value;
            return;
        }

        var found = Find(key);
        if (found >= 0)
        {
            _entries[found].Value = value;
        }
        else if (!value.IsNil)
        {
            Insert(budget, key, value);
        }
    }

    /// <summary>Changes the size of the array of a table that has no other keys.</summary>
    public void ResizeArray(Budget budget, int size)
    {
        budget.Allocate((long)size * ValueBytes);
        budget.SpendOnScan((long)size * ValueBytes);
        System.Array.Resize(ref _array, size);
    }

    /// <summary>Steps to the next pair. A traversal begins with position 0.</summary>
    public bool TryNext(Budget budget, ref int position, out LuaValue key, out LuaValue value)
    {
        var first = position;
        while (position < _array.Length && _array[position].IsNil)
        {
            position++;
        }

        if (position < _array.Length)
        {
            value = _array[position];
            key = ++position;
            budget.Spend((position - first) >> 2);
            return true;
        }

        var entry = position - _array.Length;
        while (entry < _count && _entries[entry].Value.IsNil)
        {
            entry++;
        }

        position = _array.Length + entry + 1;
        budget.Spend((position - first) >> 2);
        (key, value) = entry < _count ? (_entries[entry].Key, _entries[entry].Value) : default;
        return entry < _count;
    }

    public (LuaValue Key, LuaValue Value) EntryAt(int position) => (_entries[position].Key, _entries[position].Value);

    /// <summary>The position after a key, for <see cref="TryNext"/>. Negative when the table does not know the key.</summary>
    public int PositionAfter(in LuaValue key)
    {
        if (key.IsNil)
        {
            return 0;
        }

        if (TryGetIndex(key, out var index) && (uint)(index - 1) < (uint)_array.Length)
        {
            return index;
        }

        var found = Find(key);
        return found < 0 ? -1 : _array.Length + found + 1;
    }

    private static void PayForArray(Budget budget, int size)
    {
        budget.Allocate(OverheadBytes + ((long)size * ValueBytes));
        budget.SpendOnScan((long)size * ValueBytes);
    }

    /// <summary>For all other keys the index is 0.</summary>
    private static bool TryGetIndex(in LuaValue key, out int index)
    {
        index = (int)key.Number;
        if (key.IsNumber && index == key.Number)
        {
            return true;
        }

        index = 0;
        return false;
    }

    private static uint HashOf(in LuaValue key)
    {
        if (key.Reference is LuaString text)
        {
            return (uint)text.Hash;
        }

        if (!key.IsNumber)
        {
            return (uint)RuntimeHelpers.GetHashCode(key.Reference) * 2654435769;
        }

        // Adding 0 makes one key of 0 and -0.
        var bits = BitConverter.DoubleToUInt64Bits(key.Number + 0.0);
        return (uint)(((bits ^ (bits >> 32)) * HashMultiplier) >> 32);
    }

    private LuaValue FindValue(in LuaValue key)
    {
        var found = Find(key);
        return found < 0 ? default : _entries[found].Value;
    }

    private int Find(in LuaValue key)
    {
        if (_count == 0 || key.IsNil)
        {
            return -1;
        }

        var i = _buckets[HashOf(key) >> _shift] - 1;
        while (i >= 0 && !LuaValue.RawEquals(_entries[i].Key, key))
        {
            i = _entries[i].Next;
        }

        return i;
    }

    private void Insert(Budget budget, in LuaValue key, in LuaValue value)
    {
        if (_count == _entries.Length)
        {
            Rehash(budget, key);
            if (TryGetIndex(key, out var index) && (uint)(index - 1) < (uint)_array.Length)
            {
                _array[index - 1] = value;
                return;
            }
        }

        Append(key, value);
    }

    private void Append(in LuaValue key, in LuaValue value)
    {
        ref var bucket = ref _buckets[HashOf(key) >> _shift];
        _entries[_count] = new Entry { Key = key, Value = value, Next = bucket - 1 };
        bucket = ++_count;
    }

    /// <summary>Drops dead entries and makes room for one more key, in the array or beside it.</summary>
    private void Rehash(Budget budget, in LuaValue key)
    {
        var (array, entries, count) = (_array, _entries, _count);
        budget.Spend((2L * count) + (array.Length >> 2));
        _ = TryGetIndex(key, out var index);
        var size = ChooseArraySize(index);

        var others = CountOutside(size) + (index > 0 && index <= size ? 0 : 1);

        // Lua leaves no room to spare. A table whose keys come and go needs some, or it would come here at each change.
        var spare = others <= count ? others >> 2 : 0;
        var capacity = others == 0 ? 0 : (int)BitOperations.RoundUpToPowerOf2((uint)(others + spare));
        ReserveEntries(budget, capacity);
        if (size != array.Length)
        {
            budget.Allocate((long)size * ValueBytes);
            _array = new LuaValue[size];
            array.AsSpan(0, Math.Min(size, array.Length)).CopyTo(_array);
        }

        for (var i = size; i < array.Length; i++)
        {
            Reinsert(i + 1, array[i]);
        }

        for (var i = 0; i < count; i++)
        {
            Reinsert(entries[i].Key, entries[i].Value);
        }

        budget.Free(((long)entries.Length * EntryBytes) + (size != array.Length ? (long)array.Length * ValueBytes : 0));
    }

    /// <summary>Pairs whose keys do not belong into an array of this size.</summary>
    private int CountOutside(int size)
    {
        var pairs = 0;
        for (var i = size; i < _array.Length; i++)
        {
            pairs += _array[i].IsNil ? 0 : 1;
        }

        for (var i = 0; i < _count; i++)
        {
            var isInside = TryGetIndex(_entries[i].Key, out var index) && index > 0 && index <= size;
            pairs += isInside || _entries[i].Value.IsNil ? 0 : 1;
        }

        return pairs;
    }

    private void ReserveEntries(Budget budget, int capacity)
    {
        var buckets = Math.Max(2, capacity);
        budget.Allocate((long)capacity * EntryBytes);
        budget.SpendOnScan((long)capacity * EntryBytes);
        _entries = capacity == 0 ? [] : new Entry[capacity];
        _buckets = capacity == 0 ? [] : new int[buckets];
        _shift = 32 - BitOperations.Log2((uint)buckets);
        _count = 0;
    }

    private void Reinsert(in LuaValue key, in LuaValue value)
    {
        if (value.IsNil)
        {
            return;
        }

        if (TryGetIndex(key, out var index) && (uint)(index - 1) < (uint)_array.Length)
        {
            _array[index - 1] = value;
        }
        else
        {
            Append(key, value);
        }
    }

    /// <summary>Lua's rule: the largest power of two of which more than half would be in use.</summary>
    /// <param name="newIndex">The index that is about to come; 0 when the new key is none.</param>
    private int ChooseArraySize(int newIndex)
    {
        // Element i counts the indexes above 2^(i-1), up to 2^i.
        Span<int> counts = stackalloc int[33];
        counts.Clear();
        counts[SliceOf(newIndex)] += newIndex > 0 ? 1 : 0;
        for (var i = 0; i < _array.Length; i++)
        {
            counts[SliceOf(i + 1)] += _array[i].IsNil ? 0 : 1;
        }

        for (var i = 0; i < _count; i++)
        {
            if (TryGetIndex(_entries[i].Key, out var index) && index > 0 && !_entries[i].Value.IsNil)
            {
                counts[SliceOf(index)]++;
            }
        }

        var (size, sum) = (0, 0);
        for (var i = 0; i < 31; i++)
        {
            sum += counts[i];
            if (sum > (1 << i) / 2)
            {
                size = 1 << i;
            }
        }

        return size;
    }

    private static int SliceOf(int index) => index <= 0 ? 0 : 32 - BitOperations.LeadingZeroCount((uint)(index - 1));

    /// <summary>The array's last element is nil: searches a border inside the array.</summary>
    private int BorderBelow(int high)
    {
        var low = 0;
        while (high - low > 1)
        {
            var middle = (low + high) / 2;
            if (_array[middle - 1].IsNil)
            {
                high = middle;
            }
            else
            {
                low = middle;
            }
        }

        return low;
    }

    /// <summary>The array is full: searches a border among the other keys.</summary>
    private int BorderAbove(Budget budget, int low)
    {
        // Each look at a key costs a search of its own.
        const int LookSteps = 4;
        var high = (long)low + 1;
        while (!FindValue(high).IsNil)
        {
            budget.Spend(LookSteps);
            low = (int)high;
            high *= 2;
            if (high > int.MaxValue)
            {
                return low;
            }
        }

        while (high - low > 1)
        {
            budget.Spend(LookSteps);
            var middle = (int)((low + high) / 2);
            if (this[middle].IsNil)
            {
                high = middle;
            }
            else
            {
                low = middle;
            }
        }

        return low;
    }

    private struct Entry
    {
        public LuaValue Key;
        public LuaValue Value;

        /// <summary>Position of the next entry of the chain, or -1.</summary>
        public int Next;
    }
}
