using System.Text;
using KvNode.Commands.Types.Sets;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Sets and sorted sets that a command combines, each with its weight.</summary>
/// <param name="hasScores">WITHSCORES is allowed.</param>
/// <param name="level">The cluster level whose options are known.</param>
internal sealed class MemberSources(SetOperation operation, bool hasScores, int level)
{
    private WeightedSet[] _sources = [];
    private Func<double, double, double> _aggregate = Add;
    private bool _ignoresScores;
    private long _limit;

    /// <summary>Only the number of members is wanted.</summary>
    public bool IsCounted { get; init; }

    public bool WithScores { get; private set; }

    public SetOperation Operation => operation;

    public ReadOnlySpan<WeightedSet> Sets => _sources;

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
        for (var i = 0; _ignoresScores && i < _sources.Length; i++)
        {
            _sources[i] = _sources[i] with { IgnoresScores = true };
        }

        return error.IsEmpty || reply.Refuse(error);
    }

    /// <summary>Opens a walk over the result.</summary>
    public CombinedMembers Open(WorkMeter meter) => new(operation, _sources, _aggregate, meter);

    public long CountCommon(WorkMeter meter)
    {
        using var walk = new SetWalk(operation, Array.ConvertAll(_sources, static source => source.Items), meter);
        return walk.Count(_limit);
    }

    private static double Add(double left, double right) => WeightedSet.OrZero(left + right);

    private static string NameOf(CommandArgs args) => Encoding.ASCII.GetString(args[0]).ToLowerInvariant();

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
        var counts = level >= Since.Redis8Commands && Ascii.EqualsIgnoreCase(word, "COUNT"u8);
        Func<double, double, double>? found =
            counts || Ascii.EqualsIgnoreCase(word, "SUM"u8) ? Add
            : Ascii.EqualsIgnoreCase(word, "MIN"u8) ? Math.Min
            : Ascii.EqualsIgnoreCase(word, "MAX"u8) ? Math.Max
            : null;
        (_aggregate, _ignoresScores) = (found ?? _aggregate, counts);
        return found is not null;
    }
}
