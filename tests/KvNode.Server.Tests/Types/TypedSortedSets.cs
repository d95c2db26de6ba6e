using KvNode.Commands.Types.SortedSets;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Sorted sets beside plain ones: see <see cref="TypedModel"/>.</summary>
internal static class TypedSortedSets
{
    private static readonly double[] Scores =
        [double.NegativeInfinity, -1e300, -2.5, -double.Epsilon, 0, double.Epsilon, 0.1, 1, 2, 3, 1e17, double.PositiveInfinity];

    public static void Check(KeyspaceView view, byte[] key, TypedModel.Value value)
    {
        using var set = view.SortedSet(key);
        Assert.Equal(value.Scores is null, set.IsWrongType);
        if (value.Scores is not { } scores)
        {
            return;
        }

        Assert.Equal(scores.Count, set.Count);
        var ordered = scores.OrderBy(static pair => pair.Value).ThenBy(static pair => pair.Key, ByteOrder.Instance).ToList();
        using var forward = set.Scan(ScoreRange.All);
        using var backward = set.Scan(ScoreRange.All, descending: true);
        for (var i = 0; i < ordered.Count; i++)
        {
            Assert.True(forward.MoveNext() && backward.MoveNext());
            Assert.Equal(ordered[i].Key, forward.Member.ToArray());
            Assert.Equal(ordered[i].Value, forward.Score);
            Assert.Equal(ordered[^(i + 1)].Key, backward.Member.ToArray());
            Assert.True(set.TryGetScore(ordered[i].Key, out var score));
            Assert.Equal(ordered[i].Value, score);
        }

        Assert.False(forward.MoveNext() || backward.MoveNext());
        var range = new ScoreRange(0, 2) { MinExclusive = true };
        Assert.Equal(ordered.Count(static pair => pair.Value is > 0 and <= 2), set.CountOf(range));
    }

    public static void Change(WriteView view, Random random, byte[] key, SortedDictionary<byte[], TypedModel.Value>? keys)
    {
        using var set = view.SortedSet(key);
        var value = keys?.GetValueOrDefault(key);
        Assert.True(keys is null || (value is not null && value.Info.Kind != SortedSetType.Tag) == set.IsWrongType);
        if (set.IsWrongType)
        {
            return;
        }

        value ??= new TypedModel.Value(null, 0, 0) { Scores = new(ByteOrder.Instance) };
        var isChanged = false;
        for (var changes = random.Next(1, random.Next(10) == 0 ? 300 : 12); changes > 0; changes--)
        {
            byte[] member = random.Next(30) == 0 ? [.. Enumerable.Repeat((byte)0xFF, 400), (byte)random.Next(3)] : [(byte)random.Next(200)];
            var newScore = Scores[random.Next(Scores.Length)];
            var isMember = set.TryGetScore(member, out var score);
            Assert.True(keys is null || value.Scores!.ContainsKey(member) == isMember);
            if (random.Next(3) == 0)
            {
                Assert.Equal(isMember, set.Remove(member));
                _ = value.Scores!.Remove(member);
                isChanged |= isMember;
                continue;
            }

            isChanged |= !isMember || score != newScore;
            value.Scores![member] = newScore;
            if (isMember)
            {
                set.Change(member, score, newScore);
            }
            else
            {
                set.Add(member, newScore);
            }
        }

        if (isChanged)
        {
            _ = keys?.Remove(key);
            if (value.Scores!.Count > 0)
            {
                keys?[key] = value with { Revision = view.Revision };
            }
        }
    }
}
