using System.Runtime.InteropServices;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries.Vectors;

/// <summary>A document with its distance, or with a lower bound of that. Of two at the same distance, the older one comes first.</summary>
internal readonly record struct Neighbor(float Distance, long Number)
{
    private const int HeldBytes = 96;

    public static TopK<Neighbor> NewList(long most, QueryBudget budget) => new(most, Compare, budget, static _ => HeldBytes);

    public static int Compare(Neighbor left, Neighbor right)
    {
        var order = left.Distance.CompareTo(right.Distance);
        return order != 0 ? order : left.Number.CompareTo(right.Number);
    }
}

/// <summary>The nearest candidates so far, by their exact distances. A document may be measured more than once.</summary>
/// <param name="most">At least 1.</param>
internal sealed class Neighbors(IndexView index, Field field, float[] target, Matches candidates, long most, double radius)
{
    private readonly byte[] _vectors = Items.Of(Items.Vector, field);
    private readonly ExactDistance _distance = new(field.Vector!.Metric, target);
    private readonly TopK<Neighbor> _nearest = Neighbor.NewList(most, index.Budget);
    private readonly HashSet<long> _numbers = [];

    public Matches Candidates => candidates;

    public long Most => most;

    /// <summary>A document at a greater distance is no result.</summary>
    public float Limit { get; private set; } = (float)radius;

    public List<Neighbor> Sorted() => _nearest.Sorted();

    /// <summary>Measures all candidates from a number on.</summary>
    public void MeasureFrom(long first)
    {
        if (!candidates.AreDense)
        {
            Measure(candidates.Numbers.Where(number => number >= first));
            return;
        }

        using var vectors = index.Scan(new List<byte>().Numbered(_vectors, first), Items.EndOf(_vectors));
        while (vectors.MoveNext())
        {
            var number = Items.NumberOf(vectors.Name);
            index.Budget.Spend(1 + (target.Length / 32));
            if (candidates.Contains(number))
            {
                Offer(number, vectors.Value);
            }
        }
    }

    /// <summary>Measures the candidates whose bounds are within the limit when their turn comes.</summary>
    public void Measure(IEnumerable<Neighbor> bounds) => Measure(bounds.Where(bound => !(bound.Distance > Limit)).Select(static bound => bound.Number));

    public void Measure(IEnumerable<long> numbers)
    {
        foreach (var number in index.Ahead.Records(_vectors, numbers))
        {
            var stored = index.Get(_vectors, number);
            if (!stored.IsEmpty)
            {
                Offer(number, stored);
            }
        }
    }

    private void Offer(long number, ReadOnlySpan<byte> stored)
    {
        var next = new Neighbor(_distance.To(MemoryMarshal.Cast<byte, float>(stored)), number);
        var isNear = _nearest.IsFull ? Neighbor.Compare(next, _nearest.Worst) < 0 : next.Distance <= radius;
        if (!isNear || !_numbers.Add(number))
        {
            return;
        }

        if (_nearest.IsFull)
        {
            _ = _numbers.Remove(_nearest.Worst.Number);
        }

        _nearest.Offer(next);
        if (_nearest.IsFull)
        {
            Limit = _nearest.Worst.Distance;
        }
    }
}
