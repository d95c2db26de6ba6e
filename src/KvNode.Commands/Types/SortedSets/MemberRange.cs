using System.Text;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>The kind of bounds of a range of members.</summary>
internal enum RangeKind
{
    /// <summary>The command's options say it.</summary>
    Open,
    Rank,
    Score,
    Name,
}

/// <summary>The part of the range that the command's name says.</summary>
/// <param name="KeyAt">The argument that is the sorted set; the bounds follow it.</param>
/// <param name="IsReverse">From the last member to the first; null: the options say it.</param>
internal readonly record struct RangeForm(RangeKind Kind, int KeyAt = 1, bool? IsReverse = false)
{
    /// <summary>The members are stored or removed, not returned.</summary>
    public bool IsWrite { get; init; }

    /// <summary>The order of the members does not matter, so a range by rank begins at the nearer end of the set.</summary>
    public bool IsUnordered { get; init; }
}

/// <summary>A range of members as the commands of sorted sets ask for it: by rank, by score or by name.</summary>
internal ref struct MemberRange
{
    // A member that is written or removed.
    private const int WriteCost = 256;

    // A walk over so many members is short.
    private const int CountedMax = 4096;

    // If their number is known, the names of so many show how long all are.
    private const int SampledMax = 64;

    // Up to this offset a walk is as fast as the searches for both bounds and for the first member.
    private const int WalkedOffsetMax = 128;

    public RangeKind Kind { get; private set; }

    public bool IsReverse { get; private set; }

    public bool HasScores { get; private set; }

    /// <summary>Ranks; negative ones count from the end.</summary>
    public long First { get; private set; }

    /// <inheritdoc cref="First"/>
    public long Last { get; private set; }

    public ScoreRange Scores { get; private set; }

    public NameBound Least { get; private set; }

    public NameBound Greatest { get; private set; }

    /// <summary>So many members of the range are passed. Negative: all.</summary>
    public long Offset { get; private set; }

    /// <summary>At most so many members. Negative: all.</summary>
    public long Limit { get; private set; }

    /// <summary>No set has members in it. Redis takes a negative offset for one behind all members.</summary>
    public readonly bool IsEmpty => Kind != RangeKind.Rank
        && (Offset < 0 || Scores.IsEmpty || !(Least.IsName || Least.IsBelow(default)) || !(Greatest.IsName || Greatest.IsAbove(default)));

    private readonly bool HasLongOffset => Offset > WalkedOffsetMax && Kind != RangeKind.Rank && !IsEmpty;

    /// <returns>The error, or nothing.</returns>
    public static ReadOnlySpan<byte> Read(CommandArgs args, RangeForm form, out MemberRange range)
    {
        range = new MemberRange { Kind = form.Kind, IsReverse = form.IsReverse ?? false, Limit = -1 };
        var hasDirection = form.IsReverse is not null;
        for (var i = form.KeyAt + 3; i < args.Count; i++)
        {
            var word = args[i];
            if (!form.IsWrite && Ascii.EqualsIgnoreCase(word, "WITHSCORES"u8))
            {
                range.HasScores = true;
            }
            else if (Ascii.EqualsIgnoreCase(word, "LIMIT"u8) && i + 2 < args.Count)
            {
                if (!CommandNumbers.TryParse(args[i + 1], out var offset) || !CommandNumbers.TryParse(args[i + 2], out var limit))
                {
                    return RespError.NotInteger;
                }

                (range.Offset, range.Limit) = (offset, limit);
                i += 2;
            }
            else if (!hasDirection && Ascii.EqualsIgnoreCase(word, "REV"u8))
            {
                range.IsReverse = hasDirection = true;
            }
            else if (range.Kind == RangeKind.Open && Ascii.EqualsIgnoreCase(word, "BYLEX"u8))
            {
                range.Kind = RangeKind.Name;
            }
            else if (range.Kind == RangeKind.Open && Ascii.EqualsIgnoreCase(word, "BYSCORE"u8))
            {
                range.Kind = RangeKind.Score;
            }
            else
            {
                return RespError.Syntax;
            }
        }

        return range.ReadBounds(args[form.KeyAt + 1], args[form.KeyAt + 2]);
    }

    /// <summary>A script must be able to ask for one rank in the largest set.</summary>
    private static long Passing(long members) => Math.Min(members * CommandCost.StepCost, CommandLimits.WriteCostMax / 4);

    /// <summary>The work of a read that passes members before it returns the first one.</summary>
    public static long EstimatePassed(CommandArgs args, KeyspaceView db, RangeForm form)
    {
        if (!Read(args, form, out var range).IsEmpty || range is { Kind: RangeKind.Rank, First: >= 0 and <= ItemOrder.FewItems } or { Kind: RangeKind.Score, Offset: 0 })
        {
            return 0;
        }

        using var set = db.SortedSet(args[form.KeyAt]);
        return set.IsWrongType || (range.HasLongOffset && set.Order.IsSearchFree && range.IsInOrder(set, out _)) ? 0 : range.EstimateStart(set);
    }

    /// <summary>The work of a read that asks for the rank of a member, or for a number of them.</summary>
    public static long EstimateRank(CommandArgs args, KeyspaceView db)
    {
        using var set = db.SortedSet(args[1]);
        return set.IsWrongType ? 0 : Passing(set.TakeUncounted());
    }

    /// <summary>The work of <see cref="CountNames"/>.</summary>
    public static long EstimateNames(CommandArgs args, KeyspaceView db)
    {
        using var set = db.SortedSet(args[1]);
        return set.IsWrongType ? 0 : set.Count <= CountedMax || !HasOneScore(set, out _) ? set.Count * CommandCost.StepCost : Passing(set.TakeUncounted());
    }

    /// <summary>The work for the members of a range: a write stores or removes them, and a read returns them. The estimate is exact, except
    /// where others wait for it: it decides whether a write or a transaction is refused.</summary>
    public static long EstimateMembers(CommandArgs args, KeyspaceView db, RangeForm form)
    {
        if (!Read(args, form, out var range).IsEmpty)
        {
            return 0;
        }

        using var set = db.SortedSet(args[form.KeyAt]);
        if (set.IsWrongType || range.IsEmpty)
        {
            return 0;
        }

        range.Orient(form, set.Count);
        var passed = range.EstimateStart(set);
        var members = range.Limit < 0 ? set.Count : Math.Min(set.Count, range.Limit);
        var isCounted = range.Kind == RangeKind.Rank || (range.Kind == RangeKind.Score && members > CountedMax && set.IsRankQuick);
        if (range.Kind == RangeKind.Rank)
        {
            range.FindRanks(set.Count, out _, out members);
        }
        else if (isCounted)
        {
            members = Math.Min(set.CountOf(range.Scores), members);
        }

        if (isCounted && !form.IsWrite)
        {
            return members * WriteCost;
        }

        // The first members of the set stand for those of the range if the way to these is long.
        var isFar = passed > CountedMax * CommandCost.StepCost;
        using var walk = new MemberWalk(set, isFar ? new MemberRange { Kind = RangeKind.Rank, Last = -1, IsReverse = range.IsReverse } : range);
        var most = isCounted || isFar ? SampledMax : Math.Min(CommandLimits.WriteCostMax / WriteCost, db.DeletedItemsMax);
        var (met, bytes) = (0L, 0L);
        for (; met < most && walk.MoveNext(); met++)
        {
            bytes += walk.Member.Length;
        }

        // The name of a member stands in two items. The work of a read has the way to the first member already.
        members = met < most && !isFar ? met : members;
        return form.IsWrite ? passed + (members * (WriteCost + (2 * bytes / Math.Max(met, 1)))) : members * WriteCost;
    }

    /// <summary>The work of finding the first member.</summary>
    private readonly long EstimateStart(in SortedSetValue set)
    {
        if (Kind == RangeKind.Rank)
        {
            FindRanks(set.Count, out var first, out _);
            return Passing(set.TakeUncounted(first));
        }

        return Passing(IsEmpty ? 0 : IsSearched(set) ? set.Count : Math.Clamp(Offset, 0, set.Count));
    }

    /// <summary>Names are in no order if scores differ: a walk may find the first one of a range at the end.</summary>
    private readonly bool IsSearched(in SortedSetValue set) =>
        Kind == RangeKind.Name && (IsReverse ? Greatest : Least).IsName && !HasOneScore(set, out _);

    /// <summary>No two members have different scores.</summary>
    private static bool HasOneScore(in SortedSetValue set, out double score)
    {
        using var first = set.Scan(ScoreRange.All);
        using var last = set.Scan(ScoreRange.All, descending: true);
        var hasMembers = first.MoveNext() && last.MoveNext();
        score = hasMembers ? first.Score : 0;
        return !hasMembers || score == last.Score;
    }

    /// <summary>The number of members in a range of names. In a large set with one score the ranks of the bounds tell it.</summary>
    public readonly long CountNames(in SortedSetValue set)
    {
        if (IsEmpty || (set.Count <= CountedMax && !set.Order.SkipsWalk) || !HasOneScore(set, out var score))
        {
            return Count(set, out _, out _);
        }

        var (first, end) = RanksOfNames(set, score);
        return Math.Max(end - first, 0);
    }

    /// <summary>Makes a range with a long offset one by rank, if the set finds ranks faster than it passes the offset.</summary>
    public void SkipOffset(scoped in SortedSetValue set, int level)
    {
        var offset = Math.Min(Offset, set.Count);
        if (!HasLongOffset || offset <= WalkedOffsetMax || !set.Order.PrefersSearch(offset, mayCharge: level >= Since.OffsetsByRank) || !IsInOrder(set, out var score))
        {
            return;
        }

        var (first, end) = Kind == RangeKind.Score ? set.RanksOf(Scores) : RanksOfNames(set, score);
        var members = Math.Clamp(end - first - offset, 0, Limit < 0 ? long.MaxValue : Limit);
        Kind = RangeKind.Rank;
        First = (IsReverse ? set.Count - end : first) + offset;
        Last = First + members - 1;
    }

    /// <summary>The bounds have ranks.</summary>
    /// <param name="score">Of all members, for a range of names.</param>
    private readonly bool IsInOrder(scoped in SortedSetValue set, out double score)
    {
        score = 0;
        return Kind == RangeKind.Score || HasOneScore(set, out score);
    }

    private readonly (long First, long End) RanksOfNames(scoped in SortedSetValue set, double score)
    {
        // A zero byte behind a name is the next name there can be.
        var first = !Least.IsName ? 0 : set.RankOf(score, Least.IsExclusive ? [.. Least.Name, 0] : Least.Name);
        var end = !Greatest.IsName ? set.Count : set.RankOf(score, Greatest.IsExclusive ? Greatest.Name : [.. Greatest.Name, 0]);
        return (first, end);
    }

    /// <summary>Finds the first member and the number of all.</summary>
    /// <param name="first">Null: there are none.</param>
    public readonly long Count(in SortedSetValue set, out byte[]? first, out double score)
    {
        using var walk = new MemberWalk(set, this);
        var count = walk.MoveNext() ? 1L : 0;
        (first, score) = count == 0 ? (null, 0) : (walk.Member.ToArray(), walk.Score);
        if (Kind == RangeKind.Rank)
        {
            FindRanks(set.Count, out _, out count);
            return count;
        }

        while (count > 0 && walk.MoveNext())
        {
            count++;
        }

        return count;
    }

    /// <summary>Turns the range around if its form allows it, and the other end of a set of so many members is nearer.</summary>
    public void Orient(RangeForm form, long count)
    {
        if (!form.IsUnordered || Kind != RangeKind.Rank)
        {
            return;
        }

        FindRanks(count, out var first, out var members);
        if (count - first - members is var behind && behind < first)
        {
            (First, Last, IsReverse) = (behind, behind + members - 1, !IsReverse);
        }
    }

    /// <summary>Finds the ranks in a set of so many members.</summary>
    /// <param name="first">From the end where the range begins.</param>
    public readonly void FindRanks(long count, out long first, out long members)
    {
        first = Math.Max(First < 0 ? count + First : First, 0);
        var last = Math.Min(Last < 0 ? count + Last : Last, count - 1);
        members = first > last ? 0 : last - first + 1;
        first = members == 0 ? 0 : first;
    }

    private ReadOnlySpan<byte> ReadBounds(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        Kind = Kind == RangeKind.Open ? RangeKind.Rank : Kind;
        if (Limit != -1 && Kind == RangeKind.Rank)
        {
            return "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"u8;
        }

        if (HasScores && Kind == RangeKind.Name)
        {
            return "ERR syntax error, WITHSCORES not supported in combination with BYLEX"u8;
        }

        if (Kind == RangeKind.Rank)
        {
            var areNumbers = CommandNumbers.TryParse(from, out var first) & CommandNumbers.TryParse(to, out var last);
            (First, Last) = (first, last);
            return areNumbers ? default : RespError.NotInteger;
        }

        var least = IsReverse ? to : from;
        var greatest = IsReverse ? from : to;
        if (Kind == RangeKind.Score)
        {
            var (minExclusive, maxExclusive) = (TakeBracket(ref least), TakeBracket(ref greatest));
            var areScores = RespDouble.TryParseBound(least, out var min) & RespDouble.TryParseBound(greatest, out var max);
            Scores = new ScoreRange(min, max) { MinExclusive = minExclusive, MaxExclusive = maxExclusive };
            return areScores ? default : "ERR min or max is not a float"u8;
        }

        var areNames = NameBound.TryParse(least, out var low) & NameBound.TryParse(greatest, out var high);
        Least = low;
        Greatest = high;
        return areNames ? default : "ERR min or max not valid string range item"u8;
    }

    private static bool TakeBracket(ref ReadOnlySpan<byte> text)
    {
        var isExclusive = text.StartsWith("("u8);
        text = isExclusive ? text[1..] : text;
        return isExclusive;
    }
}
