using System.IO.Hashing;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>A sorted set at a key, or the empty one where there is none. Dispose it: that writes the key, once for all
/// changes.</summary>
/// <remarks>
/// Each member has two items: <c>m member</c> with its score, and <c>s score member</c> without a value. Members of one score are in
/// byte order. In a read view it can only be read.
/// </remarks>
internal ref struct SortedSetValue : IMemberValue
{
    private const byte ByScore = (byte)'s';

    // Longer members take memory of their own while their item is named.
    private const int ShortNameBytes = 256;

    private Collection _items;

    public SortedSetValue(KeyspaceView view, ReadOnlySpan<byte> key) => _items = new Collection(view, key, SortedSetType.Tag);

    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    public readonly long Count => _items.Items / 2;

    public readonly bool TryGetScore(scoped ReadOnlySpan<byte> member, out double score)
    {
        var isMember = _items.TryGet(Collection.Member, member, out var bytes);
        score = isMember ? ScoreBytes.Read(bytes) : 0;
        return isMember;
    }

    public void Fetch(scoped CommandArgs args, int first, int at, int step) => MemberArguments.Fetch(ref _items, args, first, at, step);

    /// <summary>Names the items that a change of a member reads. Only the count of live bytes looks up the one that is ordered by score.</summary>
    public readonly void Warm(scoped ReadOnlySpan<byte> member)
    {
        if (_items.Warm(Collection.Member, member) && _items.View.ReadsReplacedKeys && TryGetScore(member, out var score))
        {
            _ = _items.Warm(ByScore, NameOf(new byte[ScoreBytes.Length + member.Length], score, member));
        }
    }

    /// <summary>Adds what is no member yet.</summary>
    public void Add(scoped ReadOnlySpan<byte> member, double score)
    {
        PutMember(member, score, isNew: true);
        PutByScore(score, member);
    }

    /// <summary>Gives a member another score.</summary>
    /// <param name="score">The score that it has.</param>
    public void Change(scoped ReadOnlySpan<byte> member, double score, double newScore)
    {
        if (score != newScore)
        {
            PutMember(member, newScore, isNew: false);
            DeleteByScore(score, member);
            PutByScore(newScore, member);
        }
    }

    /// <returns>True when it was a member.</returns>
    public bool Remove(scoped ReadOnlySpan<byte> member)
    {
        var isMember = TryGetScore(member, out var score);
        if (isMember)
        {
            Remove(member, score);
        }

        return isMember;
    }

    /// <summary>Removes a member.</summary>
    /// <param name="score">The score that it has.</param>
    public void Remove(scoped ReadOnlySpan<byte> member, double score)
    {
        DeleteByScore(score, member);
        _items.DeleteKnown(Collection.Member, member);
        _items.Changes?.Add("ZREM"u8, _items.Key, member);
    }

    /// <summary>Until the result is disposed, the caller only removes the members of a walk by scores, without a gap.</summary>
    public readonly ItemRun BeginRun() => _items.BeginRun(ByScore, new ItemTwins(Collection.Member, ScoreBytes.Length));

    /// <summary>Walks the members of a range by their scores, as they are now.</summary>
    /// <param name="descending">From the greatest score to the least.</param>
    public readonly ScoreCursor Scan(in ScoreRange range, bool descending = false)
    {
        Span<byte> bounds = stackalloc byte[2 * ScoreBytes.Length];
        ScoreBytes.Write(bounds, range.Min, range.MinExclusive ? 1U : 0);
        ScoreBytes.Write(bounds[ScoreBytes.Length..], range.Max, range.MaxExclusive ? 0 : 1U);
        return new ScoreCursor(_items.Scan(ByScore, new KeyRange
        {
            Start = bounds[..ScoreBytes.Length],
            End = bounds[ScoreBytes.Length..],
            HasEnd = true,
            Descending = descending,
        }));
    }

    /// <summary>Walks on from the place of a member, whether it is one or not. If it is, it comes first.</summary>
    public readonly ScoreCursor ScanFrom(double score, scoped ReadOnlySpan<byte> member, bool descending = false)
    {
        // A zero byte behind the name is the next name there can be.
        var name = new byte[ScoreBytes.Length + member.Length + 1];
        _ = NameOf(name, score, member);
        return new ScoreCursor(_items.Scan(ByScore, new KeyRange
        {
            Start = descending ? default : name.AsSpan(0, name.Length - 1),
            End = descending ? name : default,
            HasEnd = descending,
            Descending = descending,
        }));
    }

    /// <summary>On a thread that others wait for, a walk passes only so many members that it does not return.</summary>
    public readonly long PassedMax => _items.View.IsPrompt ? _items.View.DeletedItemsMax : long.MaxValue;

    /// <summary>A question about ranks needs no walk over a large part of the set.</summary>
    public readonly bool IsRankQuick => Order.IsQuick;

    /// <summary>So many members have to be counted to find a rank. A write command is told so once.</summary>
    /// <param name="rank">As for <see cref="ScanFromRank"/>.</param>
    public readonly long TakeUncounted(long rank = long.MaxValue) => Order.TakeUncounted(rank);

    /// <summary>Draws go by the order of scores: a node counts one kind of item in a collection.</summary>
    public readonly RandomItems Draws => new(Order, ScoreBytes.Length);

    /// <summary>The members by their scores.</summary>
    public readonly ItemOrder Order => _items.OrderOf(ByScore, Count);

    /// <summary>Walks on from the member of this rank.</summary>
    /// <param name="rank">Counted from 0, from the end where the walk begins.</param>
    public readonly ScoreCursor ScanFromRank(long rank, bool descending = false) => new(Order.ScanFrom(rank, descending));

    /// <summary>The number of members before this one.</summary>
    /// <param name="score">The score that it has.</param>
    public readonly long RankOf(double score, scoped ReadOnlySpan<byte> member)
    {
        var length = ScoreBytes.Length + member.Length;
        Span<byte> name = length <= ShortNameBytes ? stackalloc byte[length] : new byte[length];
        return Order.CountBefore(NameOf(name, score, member));
    }

    /// <summary>The number of members whose scores are in a range.</summary>
    public readonly long CountOf(in ScoreRange range)
    {
        if (range.IsEmpty)
        {
            return 0;
        }

        if (Order is { IsSmall: true, IsSearchFree: false })
        {
            // Only a wide range is worth the counts of the whole set.
            var walkedMax = Order.SkipsWalk ? ItemOrder.FewItems : long.MaxValue;
            using var members = Scan(range);
            var met = 0L;
            while (met < walkedMax && members.MoveNext())
            {
                met++;
            }

            if (met < walkedMax)
            {
                return met;
            }
        }

        var (first, end) = RanksOf(range);
        return end - first;
    }

    /// <summary>The ranks of the first member in a range of scores, and of the first one behind it.</summary>
    public readonly (long First, long End) RanksOf(in ScoreRange range)
    {
        Span<byte> bound = stackalloc byte[ScoreBytes.Length];
        ScoreBytes.Write(bound, range.Max, range.MaxExclusive ? 0 : 1U);
        var end = Order.CountBefore(bound);
        ScoreBytes.Write(bound, range.Min, range.MinExclusive ? 1U : 0);
        return (Order.CountBefore(bound), end);
    }

    public void Dispose() => _items.Save();

    /// <summary>A number for an item. The two items of a member have the sum 0.</summary>
    public static ulong Fingerprint(byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value) =>
        kind == ByScore ? 0 - XxHash3.HashToUInt64(name) : XxHash3.HashToUInt64([.. value, .. name]);

    private void PutMember(scoped ReadOnlySpan<byte> member, double score, bool isNew)
    {
        Span<byte> bytes = stackalloc byte[ScoreBytes.Length];
        ScoreBytes.Write(bytes, score);
        _items.Put(Collection.Member, member, bytes, isNew);
        if (_items.Changes is { } changes)
        {
            SortedSetType.WriteMember(changes, _items.Key, member, score);
        }
    }

    private void PutByScore(double score, scoped ReadOnlySpan<byte> member)
    {
        var length = ScoreBytes.Length + member.Length;
        Span<byte> name = length <= ShortNameBytes ? stackalloc byte[length] : new byte[length];
        _items.Put(ByScore, NameOf(name, score, member), default, isNew: true);
    }

    private void DeleteByScore(double score, scoped ReadOnlySpan<byte> member)
    {
        var length = ScoreBytes.Length + member.Length;
        Span<byte> name = length <= ShortNameBytes ? stackalloc byte[length] : new byte[length];
        _items.DeleteKnown(ByScore, NameOf(name, score, member));
    }

    private static ReadOnlySpan<byte> NameOf(Span<byte> target, double score, scoped ReadOnlySpan<byte> member)
    {
        ScoreBytes.Write(target, score);
        member.CopyTo(target[ScoreBytes.Length..]);
        return target[..(ScoreBytes.Length + member.Length)];
    }
}

/// <summary>Opens a sorted set. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class SortedSetAccess
{
    public static SortedSetValue SortedSet(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static SortedSetValue SortedSet(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.SortedSet(key));

    public static SortedSetValue SortedSet(this scoped in WriteContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.SortedSet(key));
}
