using System.Numerics;
using System.Numerics.Tensors;
using System.Runtime.InteropServices;
using KvNode.Search.Records;
using KvNode.Search.Schemas;
using Neighbor = (float Distance, long Number);

namespace KvNode.Search.Queries;

/// <summary>The documents nearest to a vector. As a clause, all within its radius.</summary>
/// <remarks>Among many candidates of an HNSW field, the <see cref="SignCodes"/> give each a distance that it very likely exceeds. Only those whose
/// bound beats the results so far get an exact distance. So hard data costs time, and no recall.</remarks>
internal sealed class VectorSearch(Field field, float[] target) : Clause
{
    // So many standard deviations: a bound is wrong for less than 1.5 % of the vectors.
    private const double Deviations = 2.2;

    // The first pass keeps so many of the best bounds, and more for many results.
    private const int ShortlistMin = 2048;
    private const int ShortlistPerResult = 32;
    private const int NeighborBytes = 96;

    private readonly byte[] _vectors = Items.Of(Items.Vector, field);
    private readonly VectorForm _form = field.Vector!;
    private float[]? _difference;

    /// <summary>Results have the distance under this name; null: they do not.</summary>
    public string? Alias { get; set; }

    public long Most { get; init; } = long.MaxValue;

    public double Radius { get; init; } = double.PositiveInfinity;

    /// <summary>Of all documents that it has found.</summary>
    public Dictionary<long, float> Distances { get; } = [];

    public override List<long>? Select(IndexView index, long until) =>
        index.State.Documents * SearchLimits.LookupSteps > until - index.Budget.Steps ? null : Find(index, new Matches(index, new Everything()));

    public override List<long> Narrow(IndexView index, List<long> candidates) => Find(index, new Matches(index, candidates));

    public List<long> Find(IndexView index, Matches candidates)
    {
        var nearest = NewList(index, Most);
        if (_form.IsHnsw && candidates.Count > SearchLimits.ExactVectorsMax && Most > 0)
        {
            FindBySigns(index, candidates, nearest);
        }
        else if (candidates.AreDense)
        {
            using var vectors = index.Scan(_vectors, Items.EndOf(_vectors));
            while (vectors.MoveNext())
            {
                var number = Items.NumberOf(vectors.Name);
                index.Budget.Spend(1 + (target.Length / 32));
                Offer(nearest, number, candidates.Contains(number) ? vectors.Value : default);
            }
        }
        else
        {
            Measure(index, candidates.Numbers.Select(static number => (float.NegativeInfinity, number)), nearest);
        }

        var found = nearest.Sorted();
        found.ForEach(neighbor => Distances[neighbor.Number] = neighbor.Distance);
        return SortDistinct(found.ConvertAll(static neighbor => neighbor.Number));
    }

    private static TopK<Neighbor> NewList(IndexView index, long most) => new(most, static (left, right) => left.CompareTo(right), index.Budget, static _ => NeighborBytes);

    /// <summary>For each number of different signs, the greatest cosine that is likely. It follows from the lower end of Wilson's interval.</summary>
    private static float[] CosineBounds(int bits) => [.. Enumerable.Range(0, bits + 1).Select(different =>
    {
        const double Square = Deviations * Deviations;
        var spread = Deviations * Math.Sqrt(((double)different * (bits - different) / bits) + (Square / 4));
        return (float)Math.Cos(Math.PI * (different + (Square / 2) - spread) / (bits + Square));
    })];

    private static int CountDifferent(ReadOnlySpan<ulong> left, ReadOnlySpan<ulong> right)
    {
        var count = 0;
        for (var i = 0; i < left.Length; i++)
        {
            count += BitOperations.PopCount(left[i] ^ right[i]);
        }

        return count;
    }

    private double LimitOf(TopK<Neighbor> list) => list.IsFull ? list.Worst.Distance : Radius;

    private void Offer(TopK<Neighbor> nearest, long number, ReadOnlySpan<byte> stored)
    {
        if (!stored.IsEmpty && DistanceTo(MemoryMarshal.Cast<byte, float>(stored)) is var distance && distance <= Radius)
        {
            nearest.Offer((distance, number));
        }
    }

    private float DistanceTo(ReadOnlySpan<float> vector)
    {
        if (_form.Metric == VectorMetric.L2)
        {
            // The square of TensorPrimitives.Distance would not be exact for whole numbers.
            var difference = _difference ??= new float[target.Length];
            TensorPrimitives.Subtract(vector, target, difference);
            return TensorPrimitives.SumOfSquares(difference);
        }

        // A vector of zeros has no direction.
        var similarity = _form.Metric == VectorMetric.IP ? TensorPrimitives.Dot(vector, target) : Math.Clamp(TensorPrimitives.CosineSimilarity(vector, target), -1, 1);
        return float.IsNaN(similarity) ? 1 : 1 - similarity;
    }

    /// <summary>Looks up the vectors whose bounds could still get them into the list.</summary>
    private void Measure(IndexView index, IEnumerable<Neighbor> bounds, TopK<Neighbor> nearest)
    {
        foreach (var number in index.Ahead.Records(_vectors, bounds.Where(bound => !(bound.Distance > LimitOf(nearest))).Select(static bound => bound.Number)))
        {
            Offer(nearest, number, index.Get(_vectors, number));
        }
    }

    private void FindBySigns(IndexView index, Matches candidates, TopK<Neighbor> nearest)
    {
        var shortlist = NewList(index, ShortlistMin + (ShortlistPerResult * Math.Min(Most, ShortlistMin)));
        WalkSigns(index, candidates, shortlist, shortlist.Offer);
        Measure(index, shortlist.Sorted(), nearest);
        if (shortlist.IsFull && !(shortlist.Worst.Distance > LimitOf(nearest)))
        {
            var further = new List<Neighbor>();
            WalkSigns(index, candidates, nearest, next => index.Budget.Add(further, next));
            Measure(index, further.Where(next => next.CompareTo(shortlist.Worst) > 0), nearest);
        }
    }

    /// <summary>Hands over each candidate whose bound could get it into the list.</summary>
    private void WalkSigns(IndexView index, Matches candidates, TopK<Neighbor> list, Action<Neighbor> take)
    {
        var (own, cosines, signs) = (SignCodes.Of(target), CosineBounds(SignCodes.BitsOf(target.Length)), Items.Of(Items.Signs, field));
        var (ownLength, limit) = (MemoryMarshal.Read<float>(own), LimitOf(list));
        var ownSigns = MemoryMarshal.Cast<byte, ulong>(own.AsSpan(sizeof(float)));
        using var blocks = index.Scan(signs, Items.EndOf(signs));
        while (blocks.MoveNext())
        {
            index.Budget.Spend(SignCodes.BlockCodes);
            var first = Items.NumberOf(blocks.Name) * SignCodes.BlockCodes;
            var block = blocks.Value;
            for (var (mask, at) = (MemoryMarshal.Read<uint>(block), sizeof(uint)); mask != 0; mask &= mask - 1, at += own.Length)
            {
                var code = block.Slice(at, own.Length);
                var cosine = cosines[CountDifferent(ownSigns, MemoryMarshal.Cast<byte, ulong>(code[sizeof(float)..]))];
                var (bound, number) = (BoundOf(cosine, ownLength, MemoryMarshal.Read<float>(code)), first + BitOperations.TrailingZeroCount(mask));
                if (!(bound > limit) && candidates.Contains(number))
                {
                    take((bound, number));
                    limit = LimitOf(list);
                }
            }
        }
    }

    private float BoundOf(float cosine, float ownLength, float length) => _form.Metric switch
    {
        VectorMetric.L2 => ((ownLength - length) * (ownLength - length)) + (2 * ownLength * length * (1 - cosine)),
        VectorMetric.IP => 1 - (ownLength * length * cosine),
        _ => 1 - cosine,
    };
}
