using System.Buffers;
using System.Buffers.Text;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using InlineEntry = KvNode.Storage.InlineItems.InlineEntry;

namespace KvNode.Storage;

/// <summary>A copy of the members of a small collection, each at a place of a list. One thread at a time; dispose once.</summary>
/// <remarks>A thread uses its last list again, so a read allocates nothing. Spans are valid until the next change.</remarks>
public sealed class ListedMembers : IDisposable
{
    [ThreadStatic]
    private static ListedMembers? s_spare;

    // Invariant: the names of the members ascend. Each place holds the rank of a member.
    private readonly List<Member> _members = [];
    private readonly List<ushort> _places = [];

    // By rank. It stays empty until a member gets a time.
    private readonly List<long> _times = [];
    private readonly List<Int128> _sortKeys = [];
    private readonly byte[] _order = new byte[StoredOrder.BytesMax];
    private byte[] _bytes = [];
    private int _usedBytes;
    private int _orderBytes;
    private int _removedBytes;
    private ItemCursor? _cursor;

    private ListedMembers()
    {
    }

    public int Count => _places.Count;

    /// <summary>Redis would keep the members as integers, in ascending order.</summary>
    public bool IsByNumber { get; set; }

    /// <summary>About the memory that the list holds.</summary>
    internal int HeldBytes => _order.Length + _bytes.Length + (_members.Capacity * Unsafe.SizeOf<Member>()) + (_places.Capacity * sizeof(ushort))
        + (_times.Capacity * sizeof(long)) + (_sortKeys.Capacity * Unsafe.SizeOf<Int128>());

    /// <summary>The last result of <see cref="ToOrder"/>.</summary>
    internal ReadOnlySpan<byte> LastOrder => _order.AsSpan(0, _orderBytes);

    /// <summary>An empty list.</summary>
    public static ListedMembers Rent()
    {
        var list = s_spare ?? new ListedMembers();
        s_spare = null;
        return list;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> NameAt(int place) => NameOf(_places[place]);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> ValueAt(int place)
    {
        var member = _members[_places[place]];
        return _bytes.AsSpan(member.At - member.ValueBytes, member.ValueBytes);
    }

    /// <returns>0: the member has no time.</returns>
    public long TimeAt(int place) => _times.Count == 0 ? 0 : _times[_places[place]];

    /// <summary>Gives the last place to a member whose name is greater than all others.</summary>
    public void Append(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        _places.Add((ushort)_members.Count);
        _members.Add(Copy(name, value));
        if (_times.Count > 0)
        {
            _times.Add(0);
        }
    }

    /// <summary>Gives the last place to a member, unless it has one.</summary>
    public void Add(ReadOnlySpan<byte> name)
    {
        if (TryFind(name, out var rank))
        {
            return;
        }

        ShiftRanks(rank, 1);
        _places.Add((ushort)rank);
        _members.Insert(rank, Copy(name, value: default));
        if (_times.Count > 0)
        {
            _times.Insert(rank, 0);
        }
    }

    public void Remove(ReadOnlySpan<byte> name)
    {
        if (TryFind(name, out var rank))
        {
            _removedBytes += _members[rank].NameBytes + _members[rank].ValueBytes;
            _members.RemoveAt(rank);
            if (_times.Count > 0)
            {
                _times.RemoveAt(rank);
            }

            _ = _places.Remove((ushort)rank);
            ShiftRanks(rank, -1);
        }
    }

    /// <summary>Keeps the members that another collection has too, or those that it lacks. The members have no times.</summary>
    public void Filter(MemberProbe other, bool keepsCommon)
    {
        const ushort Removed = ushort.MaxValue;
        Span<ushort> newRanks = stackalloc ushort[_members.Count];
        var kept = 0;
        for (var rank = 0; rank < newRanks.Length; rank++)
        {
            if (other.TryGet(NameOf(rank), out _) == keepsCommon)
            {
                newRanks[rank] = (ushort)kept;
                _members[kept++] = _members[rank];
            }
            else
            {
                newRanks[rank] = Removed;
                _removedBytes += _members[rank].NameBytes + _members[rank].ValueBytes;
            }
        }

        CollectionsMarshal.SetCount(_members, kept);
        foreach (ref var rank in CollectionsMarshal.AsSpan(_places))
        {
            rank = newRanks[rank];
        }

        _ = _places.RemoveAll(static rank => rank == Removed);
    }

    /// <summary>Gives the first or the last place to a member, if it has one.</summary>
    public void Move(ReadOnlySpan<byte> name, bool toFront)
    {
        if (TryFind(name, out var rank) && _places.Remove((ushort)rank))
        {
            _places.Insert(toFront ? 0 : Count, (ushort)rank);
        }
    }

    public void Reverse(int count) => _places.Reverse(0, count);

    /// <summary>Brings all members of a collection into its <see cref="StoredOrder"/>, apart from their times.</summary>
    public void Arrange(ReadOnlySpan<byte> order)
    {
        IsByNumber = StoredOrder.IsByNumber(order);
        if (IsByNumber)
        {
            ArrangeByNumber();
            return;
        }

        var places = CollectionsMarshal.AsSpan(_places);
        for (var place = 0; place < places.Length; place++)
        {
            places[place] = (ushort)StoredOrder.RankAt(order, place);
        }
    }

    /// <summary>The <see cref="StoredOrder"/> of the present places.</summary>
    public ReadOnlySpan<byte> ToOrder()
    {
        _orderBytes = StoredOrder.Write(_order, CollectionsMarshal.AsSpan(_places)).Length;
        return LastOrder;
    }

    /// <summary>Sorts the first members, which are integers.</summary>
    public void SortByNumber(int count) => Sort(count, static (list, place) => Utf8Parser.TryParse(list.NameAt(place), out long number, out _) ? number : 0);

    /// <summary>Sorts the members by their values, which are unsigned big-endian numbers of 8 bytes.</summary>
    public void SortByValue() => Sort(Count, static (list, place) => ItemTimes.ReadNumber(list.ValueAt(place)) ^ long.MinValue);

    /// <summary>Brings the members with a time to the front, the earliest first.</summary>
    public void SortByTime() => Sort(Count, static (list, place) => list.TimeAt(place) is not 0 and var timeMs ? timeMs : long.MaxValue);

    public void SetTime(ReadOnlySpan<byte> name, long timeMs)
    {
        if (!TryFind(name, out var rank))
        {
            return;
        }

        if (_times.Count == 0)
        {
            CollectionsMarshal.SetCount(_times, _members.Count);
            CollectionsMarshal.AsSpan(_times).Clear();
        }

        _times[rank] = timeMs;
    }

    /// <summary>Opens a walk over the places. The cursor disposes the list.</summary>
    public ItemCursor Walk() => _cursor ??= new ItemCursor(this);

    public void Dispose()
    {
        _members.Clear();
        _places.Clear();
        _times.Clear();
        _usedBytes = 0;
        _removedBytes = 0;
        IsByNumber = false;
        s_spare = this;
    }

    /// <summary>Fills an empty list with the entries of a head, by one copy, and charges what a walk over them does. <see cref="Arrange"/> must follow.</summary>
    /// <param name="entries">In the order of their names.</param>
    internal void Load(ReadOnlySpan<byte> entries, int count, WorkMeter meter)
    {
        _ = Extend(entries.Length);
        entries.CopyTo(_bytes);
        CollectionsMarshal.SetCount(_members, count);
        CollectionsMarshal.SetCount(_places, count);
        var members = CollectionsMarshal.AsSpan(_members);
        var entry = default(InlineEntry);
        for (var rank = 0; rank < members.Length; rank++)
        {
            entry = InlineEntry.Read(entries, entry.End);
            members[rank] = new Member(entry.NameAt, entry.End - entry.NameAt, entry.NameAt - entry.ValueAt);
            if (meter.IsOn)
            {
                meter.Visit(entry.End - entry.ValueAt);
            }
        }
    }

    /// <summary>Frees the bytes of removed members once they are a third of all. A list that lives long would otherwise grow without end.</summary>
    internal void Compact()
    {
        if (3 * _removedBytes <= _usedBytes)
        {
            return;
        }

        var before = ArrayPool<byte>.Shared.Rent(_usedBytes);
        _bytes.AsSpan(0, _usedBytes).CopyTo(before);
        _usedBytes = 0;
        foreach (ref var member in CollectionsMarshal.AsSpan(_members))
        {
            member = Copy(before.AsSpan(member.At, member.NameBytes), before.AsSpan(member.At - member.ValueBytes, member.ValueBytes));
        }

        ArrayPool<byte>.Shared.Return(before);
        _removedBytes = 0;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> NameOf(int rank)
    {
        var member = _members[rank];
        return _bytes.AsSpan(member.At, member.NameBytes);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Member Copy(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        var at = Extend(checked(value.Length + name.Length));
        if (!value.IsEmpty)
        {
            value.CopyTo(_bytes.AsSpan(at));
        }

        name.CopyTo(_bytes.AsSpan(at + value.Length));
        return new Member(at + value.Length, name.Length, value.Length);
    }

    /// <returns>The offset of the new bytes.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int Extend(int bytes)
    {
        var at = _usedBytes;
        _usedBytes = checked(at + bytes);
        if (_usedBytes > _bytes.Length)
        {
            Array.Resize(ref _bytes, (int)Math.Clamp(2L * _bytes.Length, _usedBytes, Array.MaxLength));
        }

        return at;
    }

    /// <summary>Integers of one sign and one length ascend in byte order, and negative ones descend. So it counts the lengths, and parses no number.</summary>
    private void ArrangeByNumber()
    {
        const int TextBytesMax = 20;
        var negatives = 0;
        while (negatives < Count && NameOf(negatives).StartsWith((byte)'-'))
        {
            negatives++;
        }

        // The next place for each group of members. The longest negative numbers are the first group.
        Span<int> next = stackalloc int[(2 * TextBytesMax) + 2];
        next.Clear();
        for (var rank = 0; rank < Count; rank++)
        {
            next[GroupOf(rank) + 1]++;
        }

        for (var group = 1; group < next.Length; group++)
        {
            next[group] += next[group - 1];
        }

        var places = CollectionsMarshal.AsSpan(_places);
        for (var i = 0; i < places.Length; i++)
        {
            var rank = i < negatives ? negatives - 1 - i : i;
            places[next[GroupOf(rank)]++] = (ushort)rank;
        }

        int GroupOf(int rank) => TextBytesMax + (Math.Min(_members[rank].NameBytes, TextBytesMax) * (rank < negatives ? -1 : 1));
    }

    private void ShiftRanks(int first, int change)
    {
        var ranks = CollectionsMarshal.AsSpan(_places);
        var vectors = MemoryMarshal.Cast<ushort, Vector<ushort>>(ranks);
        var firsts = new Vector<ushort>((ushort)first);
        var changes = new Vector<ushort>(unchecked((ushort)change));
        foreach (ref var vector in vectors)
        {
            vector += Vector.GreaterThanOrEqual(vector, firsts) & changes;
        }

        foreach (ref var rank in ranks[(vectors.Length * Vector<ushort>.Count)..])
        {
            rank = (ushort)(rank >= first ? rank + change : rank);
        }
    }

    /// <param name="rank">Of the first member that is not less.</param>
    private bool TryFind(ReadOnlySpan<byte> name, out int rank)
    {
        rank = 0;
        for (var end = _members.Count; rank < end;)
        {
            var middle = (rank + end) / 2;
            if (NameOrder.Compare(NameOf(middle), name) < 0)
            {
                rank = middle + 1;
            }
            else
            {
                end = middle;
            }
        }

        return rank < _members.Count && NameOf(rank).SequenceEqual(name);
    }

    /// <summary>A stable sort of the first places.</summary>
    private void Sort(int count, Func<ListedMembers, int, long> keyAt)
    {
        _sortKeys.Clear();
        for (var place = 0; place < count; place++)
        {
            _sortKeys.Add(((Int128)keyAt(this, place) << 32) + place);
        }

        CollectionsMarshal.AsSpan(_sortKeys).Sort(CollectionsMarshal.AsSpan(_places)[..count]);
    }

    /// <param name="At">The offset of the name. The value stands before it, as in an inline head.</param>
    private readonly record struct Member(int At, int NameBytes, int ValueBytes);
}
