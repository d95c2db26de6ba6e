using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Sets;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Sets and sorted sets that a command combines, each with its weight.</summary>
/// <param name="hasScores">WITHSCORES is allowed.</param>
internal sealed class MemberSources(SetOperation operation, bool hasScores)
{
    private WeightedSet[] _sources = [];
    private Func<double, double, double> _aggregate = Add;
    private long _limit;

    /// <summary>Only the number of members is wanted.</summary>
    public bool IsCounted { get; init; }

    public bool WithScores { get; private set; }

    /// <summary>The number of members of a set or a sorted set.</summary>
    public static long CountOf(ItemsOfKey items) => items.Kind == SortedSetType.Tag ? items.Count / 2 : items.Count;

    /// <summary>Reads <c>numkeys key ...</c> and the options. False after the error.</summary>
    public bool TryRead(CommandArgs args, int countAt, KeyspaceView db, RespWriter reply)
    {
        if (!CommandNumbers.TryParse(args[countAt], out var keys))
        {
            return reply.Refuse(RespError.NotInteger);
        }

        if (keys < 1)
        {
            return reply.Refuse([.. "ERR at least 1 input key is needed for '"u8, .. Encoding.ASCII.GetBytes(NameOf(args)), .. "' command"u8]);
        }

        if (keys > args.Count - countAt - 1)
        {
            return reply.Refuse(RespError.Syntax);
        }

        _sources = new WeightedSet[(int)keys];
        for (var i = 0; i < _sources.Length; i++)
        {
            var items = db.ItemsOf(args[countAt + 1 + i]);
            if (items.Exists && items.Kind is not (SetType.Tag or SortedSetType.Tag))
            {
                return reply.Refuse(RespError.WrongType);
            }

            _sources[i] = new WeightedSet(items, 1);
        }

        var error = ReadOptions(args, countAt + 1 + _sources.Length);
        return error.IsEmpty || reply.Refuse(error);
    }

    /// <summary>Finds the members and their scores, in byte order.</summary>
    /// <param name="bytesMax">See <see cref="MemberList"/>.</param>
    public MemberList Combine(int bytesMax)
    {
        var members = new MemberList(bytesMax);
        if (operation == SetOperation.Difference)
        {
            using var walk = OpenWalk();
            while (walk.MoveNext())
            {
                _ = _sources[0].TryGetScore(walk.Current, out var score);
                members.Add(walk.Current, score);
            }

            return members;
        }

        // Sums of fractions depend on their order, which is that of Redis: the smallest set comes first.
        _sources = [.. _sources.OrderBy(static source => source.Count)];
        if (operation == SetOperation.Intersection)
        {
            Intersect(members);
            return members;
        }

        foreach (var source in _sources)
        {
            using var cursor = source.Items.Members();
            while (cursor.MoveNext())
            {
                members.Add(cursor.Name, source.ScoreOf(cursor.Value));
            }
        }

        members.Merge(_aggregate);
        return members;
    }

    public long CountCommon()
    {
        using var walk = OpenWalk();
        return walk.Count(_limit);
    }

    private static double Add(double left, double right) => OrZero(left + right);

    /// <summary>Infinity less infinity is no number; Redis takes it for 0.</summary>
    private static double OrZero(double score) => double.IsNaN(score) ? 0 : score;

    private static string NameOf(CommandArgs args) => Encoding.ASCII.GetString(args[0]).ToLowerInvariant();

    private SetWalk OpenWalk() => new(operation, [.. _sources.Select(static source => source.Items)]);

    private void Intersect(MemberList members)
    {
        using var walk = OpenWalk();
        while (walk.MoveNext())
        {
            _ = _sources[0].TryGetScore(walk.Current, out var sum);
            foreach (var source in _sources.AsSpan(1))
            {
                _ = source.TryGetScore(walk.Current, out var score);
                sum = _aggregate(sum, score);
            }

            members.Add(walk.Current, sum);
        }
    }

    /// <returns>The error, or nothing.</returns>
    private ReadOnlySpan<byte> ReadOptions(CommandArgs args, int at)
    {
        var isWeighed = operation != SetOperation.Difference && !IsCounted;
        while (at < args.Count)
        {
            var word = args[at++];
            var left = args.Count - at;
            if (isWeighed && left >= _sources.Length && Ascii.EqualsIgnoreCase(word, "WEIGHTS"u8))
            {
                for (var i = 0; i < _sources.Length; i++, at++)
                {
                    if (!RespDouble.TryParse(args[at], out var weight))
                    {
                        return "ERR weight value is not a float"u8;
                    }

                    _sources[i] = _sources[i] with { Weight = weight };
                }
            }
            else if (isWeighed && left >= 1 && Ascii.EqualsIgnoreCase(word, "AGGREGATE"u8) && TryReadAggregate(args[at]))
            {
                at++;
            }
            else if (hasScores && Ascii.EqualsIgnoreCase(word, "WITHSCORES"u8))
            {
                WithScores = true;
            }
            else if (IsCounted && left >= 1 && Ascii.EqualsIgnoreCase(word, "LIMIT"u8))
            {
                if (!CommandNumbers.TryParse(args[at++], out _limit) || _limit < 0)
                {
                    return "ERR LIMIT can't be negative"u8;
                }
            }
            else
            {
                return RespError.Syntax;
            }
        }

        return default;
    }

    private bool TryReadAggregate(ReadOnlySpan<byte> word)
    {
        Func<double, double, double>? found =
            Ascii.EqualsIgnoreCase(word, "SUM"u8) ? Add
            : Ascii.EqualsIgnoreCase(word, "MIN"u8) ? Math.Min
            : Ascii.EqualsIgnoreCase(word, "MAX"u8) ? Math.Max
            : null;
        _aggregate = found ?? _aggregate;
        return found is not null;
    }

    private readonly record struct WeightedSet(ItemsOfKey Items, double Weight)
    {
        public long Count => CountOf(Items);

        /// <param name="value">Of the member's item; a set has none.</param>
        public double ScoreOf(ReadOnlySpan<byte> value) =>
            OrZero(Weight * (value.IsEmpty ? 1 : ScoreBytes.Read(value)));

        public bool TryGetScore(ReadOnlySpan<byte> member, out double score)
        {
            var isMember = Items.TryGetMember(member, out var value);
            score = isMember ? ScoreOf(value) : 0;
            return isMember;
        }
    }
}
