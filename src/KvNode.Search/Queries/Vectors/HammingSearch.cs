using System.Numerics;
using System.Runtime.InteropServices;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries.Vectors;

/// <summary>Searches an HNSW field that has no blocks yet, as at cluster level 3. The <see cref="SignCodes"/> give each candidate a distance that it very likely exceeds.</summary>
internal sealed class HammingSearch(IndexView index, Field field, float[] target, Neighbors nearest)
{
    // So many standard deviations: a bound is wrong for less than 1.5 % of the vectors.
    private const double Deviations = 2.2;

    // The first pass keeps so many of the best bounds, and more for many results.
    private const int ShortlistMin = 2048;
    private const int ShortlistPerResult = 32;

    private readonly VectorMetric _metric = field.Vector!.Metric;
    private readonly byte[] _own = SignCodes.Of(target);
    private readonly float[] _cosines = CosineBounds(SignCodes.BitsOf(target.Length));
    private float _limit = nearest.Limit;

    public void Run()
    {
        var shortlist = Neighbor.NewList(ShortlistMin + (ShortlistPerResult * Math.Min(nearest.Most, ShortlistMin)), index.Budget);
        Walk(next =>
        {
            shortlist.Offer(next);
            if (shortlist.IsFull)
            {
                _limit = shortlist.Worst.Distance;
            }
        });
        nearest.Measure(shortlist.Sorted());
        if (shortlist.IsFull && !(shortlist.Worst.Distance > nearest.Limit))
        {
            var further = new List<Neighbor>();
            _limit = nearest.Limit;
            Walk(next => index.Budget.Add(further, next));
            nearest.Measure(further.Where(next => Neighbor.Compare(next, shortlist.Worst) > 0));
        }
    }

    /// <summary>For each number of different signs, the greatest cosine that is likely. It follows from the lower end of Wilson's interval.</summary>
    private static float[] CosineBounds(int bits)
    {
        const double Square = Deviations * Deviations;
        var cosines = new float[bits + 1];
        for (var different = 0; different <= bits; different++)
        {
            var spread = Deviations * Math.Sqrt(((double)different * (bits - different) / bits) + (Square / 4));
            cosines[different] = (float)Math.Cos(Math.PI * (different + (Square / 2) - spread) / (bits + Square));
        }

        return cosines;
    }

    private static int CountDifferent(ReadOnlySpan<ulong> left, ReadOnlySpan<ulong> right)
    {
        var count = 0;
        for (var i = 0; i < left.Length; i++)
        {
            count += BitOperations.PopCount(left[i] ^ right[i]);
        }

        return count;
    }

    /// <summary>Hands over each candidate whose bound is within the limit.</summary>
    private void Walk(Action<Neighbor> take)
    {
        var signs = Items.Of(Items.Signs, field);
        var ownLength = MemoryMarshal.Read<float>(_own);
        var ownSigns = MemoryMarshal.Cast<byte, ulong>(_own.AsSpan(sizeof(float)));
        using var blocks = index.Scan(signs, Items.EndOf(signs));
        while (blocks.MoveNext())
        {
            index.Budget.Spend(SignCodes.BlockCodes);
            var first = Items.NumberOf(blocks.Name) * SignCodes.BlockCodes;
            var block = blocks.Value;
            var at = sizeof(uint);
            for (var mask = MemoryMarshal.Read<uint>(block); mask != 0; mask &= mask - 1)
            {
                var code = block.Slice(at, _own.Length);
                at += code.Length;
                var cosine = _cosines[CountDifferent(ownSigns, MemoryMarshal.Cast<byte, ulong>(code[sizeof(float)..]))];
                var bound = BoundOf(cosine, ownLength, MemoryMarshal.Read<float>(code));
                var number = first + BitOperations.TrailingZeroCount(mask);
                if (!(bound > _limit) && nearest.Candidates.Contains(number))
                {
                    take(new Neighbor(bound, number));
                }
            }
        }
    }

    private float BoundOf(float cosine, float ownLength, float length) => _metric switch
    {
        VectorMetric.L2 => ((ownLength - length) * (ownLength - length)) + (2 * ownLength * length * (1 - cosine)),
        VectorMetric.IP => 1 - (ownLength * length * cosine),
        _ => 1 - cosine,
    };
}
