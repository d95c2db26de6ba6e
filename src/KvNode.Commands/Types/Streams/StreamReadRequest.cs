using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>The arguments of XREAD and XREADGROUP.</summary>
/// <remarks><code>[GROUP group consumer] [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] STREAMS key [key ...] id [id ...]</code></remarks>
internal struct StreamReadRequest
{
    /// <summary>The group's name among the arguments, with the consumer's behind it; 0 for XREAD.</summary>
    public int GroupAt { get; private set; }

    /// <summary>The most entries from each stream.</summary>
    public long Count { get; private set; }

    /// <summary>How long to wait: 0 for as long as it takes, -1 not at all.</summary>
    public long BlockMs { get; private set; }

    /// <summary>Pending entries that have been idle for so long come first; -1: none do.</summary>
    public long ClaimIdleMs { get; private set; }

    public bool IsWithoutAcknowledgement { get; private set; }

    /// <summary>The first key among the arguments. Behind the keys stand as many ids.</summary>
    public int KeysAt { get; private set; }

    public int Streams { get; private set; }

    /// <summary>Reads the arguments; false after the error.</summary>
    public static bool TryRead(CommandArgs args, RespWriter reply, bool isGroup, int level, out StreamReadRequest request)
    {
        request = new StreamReadRequest { Count = long.MaxValue, BlockMs = -1, ClaimIdleMs = -1 };
        for (var i = 1; i < args.Count && request.KeysAt == 0; i++)
        {
            if (!request.TryReadOption(args, ref i, reply, isGroup, level))
            {
                return false;
            }
        }

        return (request.KeysAt > 0 && (!isGroup || request.GroupAt > 0))
            || reply.Refuse(request.KeysAt == 0 ? RespError.Syntax : "ERR Missing GROUP option for XREADGROUP"u8);
    }

    public static bool HasClaim(CommandArgs args)
    {
        using var nobody = new RespWriter();
        return TryRead(args, nobody, isGroup: true, Since.Redis8Commands, out var request) && request.ClaimIdleMs >= 0;
    }

    private static bool Is(ReadOnlySpan<byte> word, ReadOnlySpan<byte> option) => Ascii.EqualsIgnoreCase(word, option);

    private bool TryReadOption(CommandArgs args, ref int at, RespWriter reply, bool isGroup, int level)
    {
        var more = args.Count - at - 1;
        ReadOnlySpan<byte> error = default;
        if (more > 0 && Is(args[at], "BLOCK"u8))
        {
            error = !CommandNumbers.TryParse(args[++at], out var blockMs) ? "ERR timeout is not an integer or out of range"u8
                : blockMs < 0 ? "ERR timeout is negative"u8 : default;
            BlockMs = blockMs;
        }
        else if (more > 0 && Is(args[at], "COUNT"u8))
        {
            error = CommandNumbers.TryParse(args[++at], out var count) ? default : RespError.NotInteger;
            Count = count <= 0 ? long.MaxValue : count;
        }
        else if (more > 0 && Is(args[at], "STREAMS"u8))
        {
            (KeysAt, Streams) = (at + 1, more / 2);
            error = more % 2 == 0 ? default
                : level < Since.Redis8Commands ? "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."u8
                : isGroup ? "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."u8
                : "ERR Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must be specified."u8;
        }
        else if (more > 0 && level >= Since.Redis8Commands && Is(args[at], "CLAIM"u8))
        {
            var isNumber = CommandNumbers.TryParse(args[++at], out var idleMs);
            error = !isGroup ? "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead."u8
                : !isNumber ? "ERR min-idle-time is not an integer or out of range"u8
                : idleMs < 0 ? "ERR min-idle-time must be a positive integer"u8 : default;
            ClaimIdleMs = idleMs;
        }
        else if (more > 1 && Is(args[at], "GROUP"u8))
        {
            error = isGroup ? default : "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead."u8;
            GroupAt = at + 1;
            at += 2;
        }
        else if (Is(args[at], "NOACK"u8))
        {
            error = isGroup ? default : "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead."u8;
            IsWithoutAcknowledgement = true;
        }
        else
        {
            error = RespError.Syntax;
        }

        return error.IsEmpty || reply.Refuse(error);
    }
}
