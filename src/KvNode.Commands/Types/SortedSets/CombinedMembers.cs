using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Sets;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Walks the members of a union, an intersection or a difference with their scores, in byte order.</summary>
/// <remarks>It holds one member at a time, and shows the sets as they were when it was opened.</remarks>
internal sealed class CombinedMembers : IDisposable
{
    private readonly WeightedSet[] _sets;
    private readonly Func<double, double, double> _aggregate;
    private readonly WorkMeter _meter;

    // For an intersection or a difference: the members, and the number of sets that give them their score.
    private readonly SetWalk? _walk;
    private readonly int _scoredSets;

    // For a union: a cursor for each set, and the indexes of those that stand on a member. Of equal members the first set's comes first.
    private readonly ItemCursor[] _cursors = [];
    private readonly PriorityQueue<int, int> _ordered;
    private bool _isBegun;
    private byte[] _member = [];
    private int _memberBytes;

    public CombinedMembers(SetOperation operation, WeightedSet[] sets, Func<double, double, double> aggregate, WorkMeter meter)
    {
        // Sums of fractions depend on their order, which is that of Redis: the smallest set comes first.
        _sets = operation == SetOperation.Difference ? sets : [.. sets.OrderBy(static set => set.Count)];
        (_aggregate, _meter) = (aggregate, meter);
        _ordered = new(Comparer<int>.Create((left, right) =>
            NameOrder.Compare(_cursors[left].Name, _cursors[right].Name) is var order and not 0 ? order : left - right));
        if (operation == SetOperation.Union)
        {
            _cursors = Array.ConvertAll(_sets, static set => set.Items.Members());
            return;
        }

        _walk = new SetWalk(operation, Array.ConvertAll(_sets, static set => set.Items), meter);
        _scoredSets = operation == SetOperation.Difference ? 1 : _sets.Length;
    }

    /// <summary>Valid until the next call.</summary>
    public ReadOnlySpan<byte> Member => _walk is null ? _member.AsSpan(0, _memberBytes) : _walk.Current;

    public double Score { get; private set; }

    public bool MoveNext()
    {
        if (_walk is null)
        {
            return MoveNextOfUnion();
        }

        var isFound = _walk.MoveNext();
        for (var i = 0; isFound && i < _scoredSets; i++)
        {
            var value = _walk.ValueIn(i);
            Score = i == 0 ? _sets[i].ScoreOf(value) : _aggregate(Score, _sets[i].ScoreOf(value));
        }

        return isFound;
    }

    public void Dispose()
    {
        _walk?.Dispose();
        foreach (var cursor in _cursors)
        {
            cursor.Dispose();
        }
    }

    private bool MoveNextOfUnion()
    {
        for (var i = 0; !_isBegun && i < _cursors.Length; i++)
        {
            MoveOn(i);
        }

        _isBegun = true;
        if (!_ordered.TryDequeue(out var index, out _))
        {
            return false;
        }

        var name = _cursors[index].Name;
        _member = name.Length > _member.Length ? new byte[name.Length] : _member;
        _memberBytes = name.Length;
        name.CopyTo(_member);
        Score = TakeScore(index);
        while (_ordered.TryPeek(out index, out _) && _cursors[index].Name.SequenceEqual(Member))
        {
            Score = _aggregate(Score, TakeScore(_ordered.Dequeue()));
        }

        return true;
    }

    private double TakeScore(int index)
    {
        var score = _sets[index].ScoreOf(_cursors[index].Value);
        MoveOn(index);
        return score;
    }

    private void MoveOn(int index)
    {
        if (_cursors[index].MoveNext())
        {
            _meter.Compute(MemberList.StepsToOrder(_ordered.Count + 1, members: 1, _cursors[index].Name.Length));
            _ordered.Enqueue(index, index);
        }
    }
}

/// <summary>A set or a sorted set, and the factor of its scores.</summary>
internal readonly record struct WeightedSet(ItemsOfKey Items, double Weight)
{
    /// <summary>Each member counts as 1, as those of a set do.</summary>
    public bool IgnoresScores { get; init; }

    public long Count => SetCost.CountOf(Items);

    /// <summary>Infinity less infinity is no number; Redis takes it for 0.</summary>
    public static double OrZero(double score) => double.IsNaN(score) ? 0 : score;

    /// <param name="value">Of the member's item; a set has none.</param>
    public double ScoreOf(ReadOnlySpan<byte> value) => OrZero(Weight * (value.IsEmpty || IgnoresScores ? 1 : ScoreBytes.Read(value)));
}
