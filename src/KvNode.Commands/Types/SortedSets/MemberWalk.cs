using KvNode.Commands.Types.Common;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Walks the members of a range, as they were when the walk was opened.</summary>
internal ref struct MemberWalk
{
    private readonly MemberRange _range;
    private readonly ScoreCursor _members;
    private long _left = long.MaxValue;

    // The walk may pass so many more members before its first one.
    private long _passesLeft;

    // By names: the walk has met the first member of the range, or the first one behind it.
    private bool _isInside;
    private bool _isBehind;

    public MemberWalk(scoped in SortedSetValue set, in MemberRange range)
    {
        _range = range;
        if (range.Kind == RangeKind.Rank)
        {
            range.FindRanks(set.Count, out var first, out _left);
            _members = _left == 0 ? default : set.ScanFromRank(first, range.IsReverse);
            return;
        }

        _passesLeft = set.PassedMax;
        _members = range.IsEmpty ? default
            : range.Kind == RangeKind.Score ? set.Scan(range.Scores, range.IsReverse)
            : OpenByName(set, range);
        try
        {
            for (var offset = range.Offset; offset > 0 && MoveNext(); offset--)
            {
                Pass();
            }
        }
        catch
        {
            _members.Dispose();
            throw;
        }

        _left = range.Limit < 0 ? long.MaxValue : range.Limit;
    }

    /// <summary>Valid until the next call.</summary>
    public readonly ReadOnlySpan<byte> Member => _members.Member;

    public readonly double Score => _members.Score;

    public bool MoveNext()
    {
        if (_left == 0 || _isBehind || !_members.MoveNext())
        {
            return false;
        }

        _left--;
        return _range.Kind != RangeKind.Name || IsInNames();
    }

    public readonly void Dispose() => _members.Dispose();

    /// <summary>Ranges of names are meant for sets in which all scores are equal. So the walk begins at the bound among the members
    /// of the first score.</summary>
    private static ScoreCursor OpenByName(scoped in SortedSetValue set, scoped in MemberRange range)
    {
        var bound = range.IsReverse ? range.Greatest : range.Least;
        using var ends = set.Scan(ScoreRange.All, range.IsReverse);
        return !ends.MoveNext() ? default
            : bound.IsName ? set.ScanFrom(ends.Score, bound.Name, range.IsReverse)
            : set.Scan(ScoreRange.All, range.IsReverse);
    }

    private void Pass()
    {
        if (--_passesLeft < 0)
        {
            throw new LongWalkException("a range passes many members before its first one");
        }
    }

    private bool IsInNames()
    {
        var isReverse = _range.IsReverse;
        while (!_isInside && !(isReverse ? _range.Greatest.IsAbove(Member) : _range.Least.IsBelow(Member)))
        {
            Pass();
            if (!_members.MoveNext())
            {
                return false;
            }
        }

        _isInside = true;
        _isBehind = !(isReverse ? _range.Least.IsBelow(Member) : _range.Greatest.IsAbove(Member));
        return !_isBehind;
    }
}
