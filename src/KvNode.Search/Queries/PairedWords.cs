namespace KvNode.Search.Queries;

/// <summary>A run of paired characters that may be several words, such as 北京法律. A document must have each character beside one of its neighbors.</summary>
/// <param name="pairs">Each two neighbors, in order. There are three or more.</param>
internal sealed class PairedWords(List<Clause> pairs) : Clause
{
    private readonly Intersection _eachCharacter = CoverOf(pairs);

    public override IReadOnlyList<Clause> Ranked { get; } = [new Union(pairs)];

    public override List<long>? Select(IndexView index, long until) => _eachCharacter.Select(index, until);

    public override List<long> Narrow(IndexView index, List<long> candidates) => _eachCharacter.Narrow(index, candidates);

    private static Intersection CoverOf(List<Clause> pairs)
    {
        List<Clause> needed = [pairs[0], pairs[^1]];
        for (var at = 1; at < pairs.Count - 2; at++)
        {
            needed.Add(new Union([pairs[at], pairs[at + 1]]));
        }

        return new Intersection(needed);
    }
}
