namespace KvNode.Search.Queries;

/// <summary>The documents that match a clause, and whose keys exist. All documents of an index need no list.</summary>
internal sealed class Matches
{
    private readonly IndexView _index;
    private readonly HashSet<long>? _dead;

    public Matches(IndexView index, List<long> numbers)
    {
        _index = index;
        Listed = numbers;
    }

    public Matches(IndexView index, Clause clause)
    {
        _index = index;
        _dead = index.FindDead();
        if (_dead is not null && clause.MatchesAll)
        {
            return;
        }

        Listed = clause.Select(index, long.MaxValue)!;
        if (_dead is null)
        {
            Listed = [.. index.Ahead.Documents(Listed).Where(index.IsAlive)];
        }
        else if (_dead.Count > 0)
        {
            Listed = Listed.FindAll(number => !_dead.Contains(number));
        }

        index.Budget.Hold((long)Listed.Capacity * sizeof(long));
    }

    /// <summary>Null: all documents match.</summary>
    public List<long>? Listed { get; }

    public long Count => Listed?.Count ?? _index.State.Documents - _dead!.Count;

    /// <summary>A walk over all documents costs less than a lookup for each match.</summary>
    public bool AreDense => Count * 4 >= _index.State.Documents;

    public IEnumerable<long> Numbers => Listed ?? _index.Numbers().Where(Contains);

    public bool Contains(long number) => Listed is null ? !_dead!.Contains(number) : Listed.BinarySearch(number) >= 0;
}
