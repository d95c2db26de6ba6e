using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

internal enum SetOperation
{
    Intersection,
    Union,
    Difference,
}

/// <summary>Walks over the members that sets have together, or that only the first of them has, in byte order.</summary>
/// <remarks>Its time is at most the number of all members, times the logarithm of the number of sets.</remarks>
internal sealed class SetWalk : IDisposable
{
    private readonly SetOperation _operation;
    private readonly WorkMeter _meter;

    // The set whose members are asked for, and those that decide about them.
    private readonly ItemCursor? _first;
    private readonly int _firstIndex;
    private readonly MemberProbe[] _others = [];

    // All sets, or for a difference the others: each stands on a member, and the least of them comes first.
    private readonly PriorityQueue<ItemCursor, ItemCursor> _ordered = new(
        Comparer<ItemCursor>.Create(static (left, right) => NameOrder.Compare(left.Name, right.Name)));

    private byte[] _union = [];
    private int _unionBytes;

    public SetWalk(SetOperation operation, ItemsOfKey[] sets, WorkMeter meter)
    {
        (_operation, _meter) = (operation, meter);
        if (operation == SetOperation.Union)
        {
            Order(sets);
            return;
        }

        var first = operation == SetOperation.Difference ? 0 : Array.IndexOf(sets, sets.MinBy(static set => set.Count));
        _first = sets[first].Members();
        _firstIndex = first;
        ItemsOfKey[] others = [.. sets.AsSpan(0, first), .. sets.AsSpan(first + 1)];
        if (operation == SetOperation.Difference && sets[0].Count * others.Length > others.Sum(static set => set.Count))
        {
            // To walk over the others is less work than to ask each of them for each member.
            Order(others);
            return;
        }

        _others = Array.ConvertAll(others, set => new MemberProbe(set, sets[first].CountWithoutTimes));
    }

    /// <summary>Valid until the next call.</summary>
    public ReadOnlySpan<byte> Current => _first is null ? _union.AsSpan(0, _unionBytes) : _first.Name;

    /// <summary>The walk stands on a member of the result.</summary>
    public bool IsFound { get; private set; }

    /// <summary>The value of the present member in a set that has it: any set of an intersection, or the first one of a difference. The walk has
    /// just been there, and the meter charges a lookup all the same.</summary>
    /// <returns>Valid until the next call.</returns>
    public ReadOnlySpan<byte> ValueIn(int set)
    {
        if (set != _firstIndex)
        {
            _ = _others[set < _firstIndex ? set : set - 1].TryGet(Current, out var value);
            return value;
        }

        _meter.Lookup(Current.Length);
        _meter.Read(_first!.Value.Length);
        return _first.Value;
    }

    public bool MoveNext()
    {
        while (Step())
        {
            if (IsFound)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Walks on, and counts the members of the result.</summary>
    /// <param name="most">It stops there; 0: at the end.</param>
    public long Count(long most = 0)
    {
        var count = 0L;
        while ((most == 0 || count < most) && MoveNext())
        {
            count++;
        }

        return count;
    }

    /// <summary>Goes on by one member, whether it belongs to the result or not. So a long walk to the next one can pause.</summary>
    public bool Step()
    {
        if (_first is null)
        {
            return IsFound = MoveNextOfUnion();
        }

        var isThere = _first.MoveNext();
        IsFound = isThere && (_operation == SetOperation.Intersection ? AllHave(_first.Name) : !AnyHas(_first.Name));
        return isThere;
    }

    public void Dispose()
    {
        _first?.Dispose();
        foreach (var other in _others)
        {
            other.Dispose();
        }

        while (_ordered.TryDequeue(out var cursor, out _))
        {
            cursor.Dispose();
        }
    }

    private void Order(ItemsOfKey[] sets)
    {
        try
        {
            foreach (var set in sets)
            {
                MoveOn(set.Members());
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    private void MoveOn(ItemCursor cursor)
    {
        var isThere = false;
        try
        {
            isThere = cursor.MoveNext();
        }
        finally
        {
            if (!isThere)
            {
                cursor.Dispose();
            }
        }

        if (isThere)
        {
            _ordered.Enqueue(cursor, cursor);
        }
    }

    private bool MoveNextOfUnion()
    {
        if (_ordered.Count == 0)
        {
            return false;
        }

        var name = _ordered.Peek().Name;
        if (name.Length > _union.Length)
        {
            _union = new byte[name.Length];
        }

        name.CopyTo(_union);
        _unionBytes = name.Length;
        return IsPassed(Current);
    }

    /// <summary>Passes the members up to this one. True if a set has it.</summary>
    private bool IsPassed(ReadOnlySpan<byte> member)
    {
        var isFound = false;
        while (_ordered.TryPeek(out var least, out _) && NameOrder.Compare(least.Name, member) is var order && order <= 0)
        {
            _meter.Compute(MemberList.StepsToOrder(_ordered.Count, members: 1, member.Length));
            isFound |= order == 0;
            MoveOn(_ordered.Dequeue());
        }

        return isFound;
    }

    private bool AllHave(ReadOnlySpan<byte> member)
    {
        foreach (var other in _others)
        {
            if (!other.TryGet(member, out _))
            {
                return false;
            }
        }

        return true;
    }

    private bool AnyHas(ReadOnlySpan<byte> member)
    {
        foreach (var other in _others)
        {
            if (other.TryGet(member, out _))
            {
                return true;
            }
        }

        return IsPassed(member);
    }
}
