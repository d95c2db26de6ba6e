using System.Runtime.InteropServices;

namespace KvNode.Search.Queries;

/// <summary>A part of a query. Its lists have the numbers of documents, ascending and distinct. Nobody changes a list that it was given.</summary>
internal abstract class Clause
{
    /// <summary>The factor of its score.</summary>
    public double Weight { get; set; } = 1;

    /// <summary>The parts that count for its score.</summary>
    public virtual IReadOnlyList<Clause> Ranked => [];

    /// <summary>It is made of <c>*</c> and <c>~</c>, so it needs no look at the index.</summary>
    public virtual bool MatchesAll => false;

    /// <summary>The words of these parts, at any depth.</summary>
    public IEnumerable<PostingRange> Words => this is PostingRange { TextFields: not null } word ? [word] : Ranked.SelectMany(static part => part.Words);

    /// <summary>Finds all matches.</summary>
    /// <param name="until">It may give up when <see cref="QueryBudget.Steps"/> is beyond this.</param>
    /// <returns>Null: it has given up.</returns>
    public virtual List<long>? Select(IndexView index, long until)
    {
        if (index.State.Documents > until - index.Budget.Steps)
        {
            return null;
        }

        index.Budget.Fit(3 * sizeof(long) * index.State.Documents);
        var all = new List<long>((int)index.State.Documents);
        all.AddRange(index.Numbers());
        return Narrow(index, all);
    }

    /// <summary>Finds the matches among some documents, at a cost that follows their number.</summary>
    public abstract List<long> Narrow(IndexView index, List<long> candidates);

    /// <summary>The candidates that are among the others, or those that are not.</summary>
    protected static List<long> Filter(IndexView index, List<long> candidates, List<long> others, bool areWanted)
    {
        if (areWanted && others.Count < candidates.Count)
        {
            (candidates, others) = (others, candidates);
        }

        index.Budget.Spend(candidates.Count);
        var kept = new List<long>();
        var cursor = new NumberCursor(others);
        foreach (var number in candidates)
        {
            if (cursor.TrySeek(number) == areWanted)
            {
                kept.Add(number);
            }
        }

        return kept;
    }

    /// <summary>Changes the list itself.</summary>
    public static List<long> SortDistinct(List<long> numbers)
    {
        var highest = 0L;
        var isAscending = true;
        var all = CollectionsMarshal.AsSpan(numbers);
        foreach (var number in all)
        {
            isAscending &= number > highest;
            highest = Math.Max(highest, number);
        }

        if (isAscending)
        {
            return numbers;
        }

        if (NumberSet.Suits(all.Length, highest))
        {
            var set = new NumberSet(highest);
            set.Add(numbers);
            return set.CopyTo(numbers);
        }

        CollectionsMarshal.SetCount(numbers, SortByComparing(all));
        return numbers;
    }

    /// <returns>The count of distinct numbers, which now stand first.</returns>
    private static int SortByComparing(Span<long> numbers)
    {
        numbers.Sort();
        var count = 0;
        foreach (var number in numbers)
        {
            if (count == 0 || number != numbers[count - 1])
            {
                numbers[count++] = number;
            }
        }

        return count;
    }
}

/// <summary>All documents.</summary>
/// <param name="optional">The clause behind <c>~</c>, which only ranks.</param>
internal sealed class Everything(params Clause[] optional) : Clause
{
    public override IReadOnlyList<Clause> Ranked => optional;

    public override bool MatchesAll => true;

    public override List<long> Narrow(IndexView index, List<long> candidates) => candidates;
}

internal sealed class Negation(Clause part) : Clause
{
    public override List<long> Narrow(IndexView index, List<long> candidates) => Filter(index, candidates, part.Narrow(index, candidates), areWanted: false);
}

/// <summary>Tries its parts with growing limits until one ends, and narrows that one's matches. So it costs by its smallest part.</summary>
internal sealed class Intersection(List<Clause> parts) : Clause
{
    private const long FirstSteps = 128;
    private const int Growth = 8;

    public Proximity Proximity { get; set; }

    /// <summary>As in Redis, a <c>*</c> beside another part does not count.</summary>
    public override IReadOnlyList<Clause> Ranked => field ??= parts.TrueForAll(IsStar) ? [.. parts.TakeLast(1)] : parts.FindAll(static part => !IsStar(part));

    public override bool MatchesAll => Proximity == default && parts.TrueForAll(static part => part.MatchesAll);

    public override List<long>? Select(IndexView index, long until)
    {
        // Within another one's try it makes only one round, or the tries would multiply with the depth.
        var isLimited = until != long.MaxValue;
        for (var steps = isLimited ? until - index.Budget.Steps : FirstSteps; ; steps *= Growth)
        {
            foreach (var part in parts)
            {
                if (part.Select(index, index.Budget.Steps + steps) is { } found)
                {
                    return Narrow(index, found, part);
                }
            }

            if (isLimited)
            {
                return null;
            }
        }
    }

    public override List<long> Narrow(IndexView index, List<long> candidates) => Narrow(index, candidates, done: null);

    private static bool IsStar(Clause part) => part is Everything { Ranked: [] } || (part is Intersection { Ranked: [var only] } && IsStar(only));

    private List<long> Narrow(IndexView index, List<long> candidates, Clause? done)
    {
        foreach (var part in parts)
        {
            if (part == done || candidates.Count == 0)
            {
                continue;
            }

            var heldBytes = (long)candidates.Count * sizeof(long);
            index.Budget.Hold(heldBytes);
            candidates = part.Narrow(index, candidates);
            index.Budget.Hold(-heldBytes);
        }

        return Proximity.Narrow(index, parts, candidates);
    }
}

/// <summary>The documents of INKEYS.</summary>
internal sealed class KeyList(byte[][] keys) : Clause
{
    private List<long>? _numbers;

    public override List<long> Select(IndexView index, long until) =>
        _numbers ??= SortDistinct([.. keys.Select(index.NumberOf).Where(static number => number != 0)]);

    public override List<long> Narrow(IndexView index, List<long> candidates) => Filter(index, candidates, Select(index, long.MaxValue), areWanted: true);
}

/// <summary>Without parts it matches nothing.</summary>
internal sealed class Union(List<Clause> parts) : Clause
{
    public override IReadOnlyList<Clause> Ranked => parts;

    public override List<long>? Select(IndexView index, long until) => Join(index, part => index.Budget.Steps > until ? null : part.Select(index, until));

    public override List<long> Narrow(IndexView index, List<long> candidates) => Join(index, part => part.Narrow(index, candidates))!;

    private List<long>? Join(IndexView index, Func<Clause, List<long>?> find)
    {
        var few = new List<long>();
        NumberSet? many = null;
        foreach (var part in parts)
        {
            var heldBytes = ((long)few.Capacity * sizeof(long)) + (many?.Bytes ?? 0);
            index.Budget.Hold(heldBytes);
            var found = find(part);
            index.Budget.Hold(-heldBytes);
            if (found is null)
            {
                return null;
            }

            index.Budget.Spend(found.Count);
            index.Budget.Fit(3L * sizeof(long) * (few.Count + found.Count));
            if (many is not null || NumberSet.Suits(few.Count + found.Count, index.State.LastNumber))
            {
                many ??= new NumberSet(index.State.LastNumber);
                many.Value.Add(found);
                continue;
            }

            few.AddRange(found);
            if (few.Count > 2 * index.State.Documents)
            {
                _ = SortDistinct(few);
            }
        }

        if (many is not { } all)
        {
            return SortDistinct(few);
        }

        all.Add(few);
        index.Budget.Fit(all.Bytes + (sizeof(long) * all.Count));
        return all.CopyTo([]);
    }
}
