using KvNode.Search.Records;

namespace KvNode.Search.Queries;

/// <summary>The documents that match a clause, and whose keys exist. All documents of an index need no list.</summary>
/// <remarks>Neither do those of one tag, if the index has its count: the newest ten of them then cost a few lookups.</remarks>
internal sealed class Matches
{
    // Fewer documents of a tag are listed at once.
    private const int CountedMin = 64;

    // A long run of misses shows that the tag's documents lie elsewhere, as when only old ones have it. The lookups then end early,
    // at this part of their limit, so that they add little to the cost of the list.
    private const int MissRunShare = 16;
    private const int MissRunMin = 32;

    private readonly IndexView _index;
    private readonly HashSet<long>? _dead;
    private List<long>? _listed;

    // The tag whose documents are not listed yet, and the lookups that may still come before that.
    private PostingRange? _tag;
    private long _lookupsLeft;
    private long _missRun;

    public Matches(IndexView index, List<long> numbers)
    {
        _index = index;
        _listed = numbers;
        Count = numbers.Count;
    }

    public Matches(IndexView index, Clause clause)
        : this(index, clause, index.FindDead())
    {
    }

    private Matches(IndexView index, Clause clause, HashSet<long>? dead)
    {
        _index = index;
        _dead = dead;
        if (_dead is not null && clause.MatchesAll)
        {
            Count = index.State.Documents - _dead.Count;
        }
        else if (_dead is not null && CountedTagOf(clause) is { } tag && tag.CountTag(index) is var count && count >= CountedMin + (_dead.Count * SearchLimits.LookupSteps))
        {
            _tag = tag;
            _lookupsLeft = count / SearchLimits.LookupSteps;
            Count = count - _dead.Count(number => index.Contains(tag.OnlyTerm, number));
        }
        else
        {
            Count = List(clause).Count;
        }
    }

    /// <summary>Null: all documents match.</summary>
    public List<long>? Listed => _tag is null ? _listed : List(_tag);

    public long Count { get; }

    /// <summary>A walk over all documents costs less than a lookup for each match.</summary>
    public bool AreDense => Count * 4 >= _index.State.Documents;

    public IEnumerable<long> Numbers
    {
        get
        {
            if (_listed is not null)
            {
                return _listed;
            }

            var numbers = _tag?.Walk(_index, long.MaxValue).Select(static posting => Items.NumberOf(posting.Name)) ?? _index.Numbers();
            return numbers.Where(number => !_dead!.Contains(number));
        }
    }

    /// <summary>The same as <see cref="Count"/>. The matches of one word then need no list either, if the index has their count.</summary>
    public static long CountOf(IndexView index, Clause clause)
    {
        var dead = index.FindDead();
        if (dead is not null && OnlyPartOf(clause) is PostingRange word && word.TryCountWord(index, dead, out var count))
        {
            return count;
        }

        return new Matches(index, clause, dead).Count;
    }

    public bool Contains(long number)
    {
        if (_tag is not null && _lookupsLeft-- > 0 && _missRun < Math.Max(MissRunMin, Count / SearchLimits.LookupSteps / MissRunShare))
        {
            var isMatch = !_dead!.Contains(number) && _index.Contains(_tag.OnlyTerm, number);
            _missRun = isMatch ? 0 : _missRun + 1;
            return isMatch;
        }

        return Listed is { } listed ? listed.BinarySearch(number) >= 0 : !_dead!.Contains(number);
    }

    private static Clause OnlyPartOf(Clause clause)
    {
        while (clause is Intersection { Ranked: [var only] })
        {
            clause = only;
        }

        return clause;
    }

    private PostingRange? CountedTagOf(Clause clause)
    {
        var hasCounts = !_index.Schema.TextFields.IsEmpty;
        return hasCounts && OnlyPartOf(clause) is PostingRange { Kind: Items.Tag, OnlyTerm: not null } tag && _index.Statistics.AreComplete ? tag : null;
    }

    private List<long> List(Clause clause)
    {
        _tag = null;
        _listed = clause.Select(_index, long.MaxValue)!;
        if (_dead is null)
        {
            _listed = [.. _index.Ahead.Documents(_listed).Where(_index.IsAlive)];
        }
        else if (_dead.Count > 0)
        {
            _listed = _listed.FindAll(number => !_dead.Contains(number));
        }

        _index.Budget.Hold((long)_listed.Capacity * sizeof(long));
        return _listed;
    }
}
