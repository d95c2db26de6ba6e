using KvNode.Search.Queries.Vectors;
using KvNode.Search.Records;
using KvNode.Search.Records.Vectors;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>The documents nearest to a vector. As a clause, all within its radius.</summary>
internal sealed class VectorSearch(Field field, float[] target) : Clause
{
    // Codes pay off when they can rule out most candidates, and when the candidates outnumber the blocks.
    private const int CandidatesPerResultMin = 8;
    private const int CandidatesMin = 32;

    // A cold block is read as a whole, and a code has a quarter of a vector's bytes.
    private const int ColdVectorsPerCandidateMax = 16;

    /// <summary>Results have the distance under this name; null: they do not.</summary>
    public string? Alias { get; set; }

    public long Most { get; init; } = long.MaxValue;

    public double Radius { get; init; } = double.PositiveInfinity;

    /// <summary>Of all documents that it has found.</summary>
    public Dictionary<long, float> Distances { get; } = [];

    public override List<long>? Select(IndexView index, long until)
    {
        if (index.State.Documents * SearchLimits.LookupSteps > until - index.Budget.Steps)
        {
            return null;
        }

        return Find(index, new Matches(index, new Everything()));
    }

    public override List<long> Narrow(IndexView index, List<long> candidates) => Find(index, new Matches(index, candidates));

    public List<long> Find(IndexView index, Matches candidates)
    {
        if (Most == 0)
        {
            return [];
        }

        var nearest = new Neighbors(index, field, target, candidates, Most, Radius);
        if (!TrySearchCodes(index, nearest))
        {
            nearest.MeasureFrom(0);
        }

        var numbers = new List<long>();
        foreach (var (distance, number) in nearest.Sorted())
        {
            Distances[number] = distance;
            numbers.Add(number);
        }

        numbers.Sort();
        return numbers;
    }

    /// <returns>False: all candidates must be measured.</returns>
    private bool TrySearchCodes(IndexView index, Neighbors nearest)
    {
        var candidates = nearest.Candidates.Count;
        if (candidates < CandidatesMin)
        {
            return false;
        }

        var state = CodeState.Read(index.Get(Items.Of(Items.CodeState, field)));
        if (!state.IsReady && field.Vector!.IsHnsw && candidates > SearchLimits.ExactUncodedVectorsMax)
        {
            new HammingSearch(index, field, target, nearest).Run();
            return true;
        }

        var form = new CodeForm(field.Vector!);
        var candidatesMin = state.Vectors / (index.Ahead.HasColdPages ? ColdVectorsPerCandidateMax : form.BlockCodes);
        var wantsMany = Most != long.MaxValue && Most > candidates / CandidatesPerResultMin;
        var query = new float[form.Width];
        if (!state.IsReady || candidates < candidatesMin || wantsMany || !form.TryPrepare(target, query))
        {
            return false;
        }

        using var search = new BlockSearch(index, field, state, query, nearest);
        search.Run();
        return true;
    }
}
