using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>The options of XADD and XTRIM.</summary>
/// <remarks><code>[NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMPAUTO producer | IDMP producer message] [MAXLEN | MINID [= | ~] threshold [LIMIT count]]</code></remarks>
internal struct StreamAddOptions
{
    // Redis's default: 100 nodes of 100 entries each.
    private const long ApproximateMax = 10_000;

    private const long None = -1;

    private bool _isApproximate;
    private long _limit;

    // Only so many entries stay, or only those from an id on.
    private long _lengthMax;
    private StreamId? _idMin;

    /// <summary>The argument that is XADD's id.</summary>
    public int IdAt { get; private set; }

    /// <summary>The given id. Null: all of it is automatic.</summary>
    public StreamId? Id { get; private set; }

    /// <summary>Only the milliseconds were given.</summary>
    public bool IsNumberAutomatic { get; private set; }

    public bool NeedsKey { get; private set; }

    public ReferenceMode Mode { get; private set; }

    /// <summary>The argument that names the producer; 0: there is none.</summary>
    public int ProducerAt { get; private set; }

    /// <summary>The fields give the message its id. Otherwise the id stands behind the producer.</summary>
    public bool IsMessageAutomatic { get; private set; }

    public readonly bool Trims => _lengthMax != None || _idMin is not null;

    /// <summary>How many entries go, the first ones first, and the last id that may go.</summary>
    public readonly (long Count, StreamId Last) Removed(long length)
    {
        var most = _limit > 0 ? _limit : _limit == None && _isApproximate ? ApproximateMax : long.MaxValue;
        return _idMin is null ? (Math.Min(most, length - _lengthMax), StreamId.Last)
            : _idMin == default(StreamId) ? (0, default)
            : (most, _idMin.Value.Previous);
    }

    /// <summary>False for the common forms of XADD, which trim nothing or at most <see cref="ApproximateMax"/> entries.
    /// PERSISTED: the answer decides whether XADD has a budget.</summary>
    public static bool MayTrimMany(CommandArgs args) =>
        !IsId(args[2]) && !(args.Count > 5 && args[3] is [(byte)'~'] && IsId(args[5]) && args[2] is [(byte)'M' or (byte)'m', ..]);

    /// <summary>Reads the options; false after the error.</summary>
    public static bool TryRead(CommandArgs args, RespWriter reply, bool isAdd, int level, out StreamAddOptions options)
    {
        options = new StreamAddOptions { _limit = None, _lengthMax = None };
        for (var i = 2; i < args.Count && options.IdAt == 0; i++)
        {
            var hasMore = i + 1 < args.Count;
            if (isAdd && args[i] is [(byte)'*'])
            {
                options.IdAt = i;
            }
            else if (hasMore && (Is(args[i], "MAXLEN"u8) || Is(args[i], "MINID"u8)))
            {
                if (!options.TryReadThreshold(args, ref i, reply))
                {
                    return false;
                }
            }
            else if (hasMore && Is(args[i], "LIMIT"u8))
            {
                if (!options.TryReadLimit(args[++i], reply))
                {
                    return false;
                }
            }
            else if (isAdd && Is(args[i], "NOMKSTREAM"u8))
            {
                options.NeedsKey = true;
            }
            else if (level >= Since.Redis8Commands && options.Mode == ReferenceMode.None && StreamReferences.ModeOf(args[i]) is not ReferenceMode.None and var mode)
            {
                options.Mode = mode;
            }
            else if (level >= Since.Redis8Commands && isAdd && ((hasMore && Is(args[i], "IDMPAUTO"u8)) || (i + 2 < args.Count && Is(args[i], "IDMP"u8))))
            {
                if (!options.TryReadProducer(args, ref i, reply))
                {
                    return false;
                }
            }
            else if (!isAdd)
            {
                return reply.Refuse(RespError.Syntax);
            }
            else if (!options.TryReadId(args[i], reply))
            {
                return false;
            }
            else
            {
                options.IdAt = i;
            }
        }

        return options.Agree(isAdd, reply);
    }

    private static bool IsId(ReadOnlySpan<byte> word) => word is [(byte)'*' or (>= (byte)'0' and <= (byte)'9'), ..];

    private static bool Is(ReadOnlySpan<byte> word, ReadOnlySpan<byte> option) => System.Text.Ascii.EqualsIgnoreCase(word, option);

    private bool TryReadThreshold(CommandArgs args, ref int at, RespWriter reply)
    {
        if (Trims)
        {
            return reply.Refuse("ERR syntax error, MAXLEN and MINID options at the same time are not compatible"u8);
        }

        var isLength = Is(args[at], "MAXLEN"u8);
        if (at + 2 < args.Count && args[at + 1] is [(byte)'~' or (byte)'='])
        {
            _isApproximate = args[++at] is [(byte)'~'];
        }

        at++;
        if (!isLength)
        {
            var isId = StreamIds.TryRead(args[at], reply, out var id);
            _idMin = id;
            return isId;
        }

        if (!CommandNumbers.TryParse(args[at], out var length) || length < 0)
        {
            return reply.Refuse(length < 0 ? "ERR The MAXLEN argument must be >= 0."u8 : RespError.NotInteger);
        }

        _lengthMax = length;
        return true;
    }

    private bool TryReadProducer(CommandArgs args, ref int at, RespWriter reply)
    {
        IsMessageAutomatic = Is(args[at], "IDMPAUTO"u8);
        var error = ProducerAt > 0 ? "ERR syntax error, IDMP/IDMPAUTO specified multiple times"u8
            : args[at + 1].IsEmpty && IsMessageAutomatic ? "ERR syntax error, IDMPAUTO requires a non-empty producer ID"u8
            : args[at + 1].IsEmpty ? "ERR syntax error, IDMP requires a non-empty producer ID"u8
            : !IsMessageAutomatic && args[at + 2].IsEmpty ? "ERR syntax error, IDMP requires a non-empty idempotent ID"u8
            : default;
        ProducerAt = at + 1;
        at += IsMessageAutomatic ? 1 : 2;
        return error.IsEmpty || reply.Refuse(error);
    }

    private bool TryReadLimit(ReadOnlySpan<byte> text, RespWriter reply) =>
        (CommandNumbers.TryParse(text, out _limit) && _limit >= 0)
            || reply.Refuse(_limit < 0 ? "ERR The LIMIT argument must be >= 0."u8 : RespError.NotInteger);

    private bool TryReadId(ReadOnlySpan<byte> text, RespWriter reply)
    {
        IsNumberAutomatic = text.Length > 2 && text.EndsWith("-*"u8);
        var isId = StreamIds.TryRead(IsNumberAutomatic ? text[..^2] : text, reply, out var id);
        Id = id;
        return isId;
    }

    private readonly bool Agree(bool isAdd, RespWriter reply)
    {
        var error = ProducerAt > 0 && Id is not null ? "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs"u8
            : _limit > 0 && !Trims ? "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"u8
            : !isAdd && !Trims ? "ERR syntax error, XTRIM must be called with a trimming strategy"u8
            : _limit != None && !_isApproximate ? "ERR syntax error, LIMIT cannot be used without the special ~ option"u8
            : default;
        return error.IsEmpty || reply.Refuse(error);
    }
}
