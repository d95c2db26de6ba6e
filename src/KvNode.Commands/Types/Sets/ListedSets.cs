using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

/// <summary>Unions, intersections and differences of sets that have an order. The result has the order that Redis's way of computing it gives.</summary>
/// <param name="args">The keys of the sets are its last words.</param>
internal readonly ref struct ListedSets(KeyspaceView db, CommandArgs args, ItemsOfKey[] sets)
{
    private readonly CommandArgs _args = args;

    /// <summary>SADD of the members makes the same set. It sorts the integers before the first other member.</summary>
    public static bool IsMadeByAdding(ListedMembers members)
    {
        var last = long.MinValue;
        for (var place = 0; place < members.Count; place++)
        {
            if (!CommandNumbers.TryParse(members.NameAt(place), out var number))
            {
                return true;
            }

            if (number < last)
            {
                return false;
            }

            last = number;
        }

        return members.IsByNumber;
    }

    /// <returns>Null: the result has no order, and a <see cref="SetWalk"/> must find it.</returns>
    public ListedMembers? Combine(SetOperation operation) => operation switch
    {
        SetOperation.Intersection => Intersect(),
        SetOperation.Difference => Subtract(),
        _ => Unite(),
    };

    private static int CountLeadingNumbers(ListedMembers members)
    {
        var count = 0;
        while (count < members.Count && CommandNumbers.TryParse(members.NameAt(count), out _))
        {
            count++;
        }

        return count;
    }

    /// <summary>Gives the members the order that they have after SADD to a new set.</summary>
    private static void AddAnew(ListedMembers members)
    {
        var numbers = CountLeadingNumbers(members);
        members.SortByNumber(numbers);
        members.IsByNumber = numbers == members.Count;
    }

    private ListedMembers? List(int index) => MemberOrder.List(db, _args[_args.Count - sets.Length + index], sets[index]);

    /// <summary>The smallest set gives the order. A result of integers is sorted only when it is stored.</summary>
    private ListedMembers? Intersect()
    {
        var smallest = 0;
        for (var i = 1; i < sets.Length; i++)
        {
            smallest = sets[i].Count < sets[smallest].Count ? i : smallest;
        }

        var members = List(smallest);
        if (members is not null)
        {
            Filter(members, smallest, keepsCommon: true);
            members.IsByNumber = CountLeadingNumbers(members) == members.Count;
        }

        return members;
    }

    /// <summary>Redis adds the members that remain. If it expects less work, it adds all of the first set and removes the others.</summary>
    private ListedMembers? Subtract()
    {
        if (List(0) is not { } members)
        {
            return null;
        }

        var (lookups, visits) = (0L, 0L);
        foreach (var set in sets)
        {
            lookups += set.Exists ? members.Count : 0;
            visits += set.Count;
        }

        if (lookups / 2 > visits)
        {
            AddAnew(members);
            Filter(members, own: 0, keepsCommon: false);
        }
        else
        {
            Filter(members, own: 0, keepsCommon: false);
            AddAnew(members);
        }

        return members;
    }

    private ListedMembers? Unite()
    {
        if (Array.Exists(sets, static set => set.Exists && !set.HasOrder) || !MemberOrder.IsOn(db))
        {
            return null;
        }

        var union = ListedMembers.Rent();
        for (var i = 0; i < sets.Length; i++)
        {
            using var members = List(i);
            db.Meter.Compute(MemberList.StepsToOrder(StoredOrder.MembersMax, sets[i].Count, bytes: 0));
            for (var place = 0; members is not null && place < members.Count; place++)
            {
                union.Add(members.NameAt(place));
            }

            if (union.Count > StoredOrder.MembersMax)
            {
                union.Dispose();
                return null;
            }
        }

        AddAnew(union);
        return union;
    }

    /// <summary>Keeps the members that all other sets have, or that none has.</summary>
    private void Filter(ListedMembers members, int own, bool keepsCommon)
    {
        for (var i = 0; i < sets.Length; i++)
        {
            if (i == own || !sets[i].Exists)
            {
                continue;
            }

            using var other = new MemberProbe(sets[i], members.Count);

            // The charges follow the places, and the lookups follow the names. A budget must end at the same charge in each release.
            for (var place = members.Count - 1; place >= 0; place--)
            {
                db.Meter.Lookup(members.NameAt(place).Length);
            }

            using var paused = db.Meter.Pause();
            members.Filter(other, keepsCommon);
        }
    }
}
