using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Resp;
using static KvNode.Transfer.ReplicaOf.PlainCommands;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>XADD and XTRIM as Redis writes them for its replicas, in forms that a client may send.</summary>
/// <remarks><code>
/// XADD key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMP producer message | IDMPAUTO producer] [MAXLEN | MINID [= | ~] bound [LIMIT count]] id field value ...
/// </code></remarks>
internal static class PlainStreamCommands
{
    /// <inheritdoc cref="PlainCommands.Of"/>
    public static byte[][]? Of(CommandArgs args, bool isAdd)
    {
        if (!TryRead(args, out var options) || (isAdd ? options.End + 2 >= args.Count : options.End != args.Count)
            || !(options.HasDefaultMode || options.ProducerAt > 0 || options is { IsExact: true, LimitAt: > 0 }))
        {
            return null;
        }

        // Redis writes an approximate trim as an exact one with what has stayed. It keeps the LIMIT, which only its replicas ignore there.
        var words = args.CopyFrom(0);
        var trim = options.Trim.GetOffsetAndLength(words.Length).Length == 0 ? [] : (byte[][])
            [.. words[options.Trim], .. options is { IsExact: false, LimitAt: > 0 and var limit } ? words[limit..(limit + 2)] : [],
                .. options.ModeAt > 0 ? [words[options.ModeAt]] : (byte[][])[]];
        var entry = words[options.End..];
        if (options.ProducerAt == 0)
        {
            return [Encode(args[0], [words[1], .. trim, .. entry])];
        }

        if (entry[0] is [(byte)'*'])
        {
            // A repeated message has added nothing. Redis passes it on all the same, without an id.
            return [];
        }

        // Only an entry that is there can be recorded, so the trim comes last.
        var message = options.IsAutomatic ? StreamProducers.IdOfFields(args, options.End + 1) : words[options.ProducerAt + 1];
        byte[][] commands = [Encode("XADD"u8, [words[1], .. entry]), Encode("XIDMPRECORD"u8, [words[1], words[options.ProducerAt], message, entry[0]])];
        return trim.Length == 0 ? commands : [.. commands, Encode("XTRIM"u8, [words[1], .. trim])];
    }

    private static bool TryRead(CommandArgs args, out Options options)
    {
        options = default;
        var at = 2;

        // The options end at XADD's id, which begins with no letter.
        while (at < args.Count && args[at] is [var first, ..] word && char.IsAsciiLetter((char)first))
        {
            if (Is(word, "MAXLEN"u8) || Is(word, "MINID"u8))
            {
                var sign = at + 1 < args.Count && args[at + 1] is [(byte)'=' or (byte)'~'] ? args[at + 1][0] : 0;
                var end = at + (sign == 0 ? 2 : 3);
                (options.Trim, options.IsExact, at) = (at..end, sign == '=', end);
            }
            else if (Is(word, "LIMIT"u8))
            {
                (options.LimitAt, at) = (at, at + 2);
            }
            else if (Is(word, "IDMP"u8) || Is(word, "IDMPAUTO"u8))
            {
                options.IsAutomatic = !Is(word, "IDMP"u8);
                (options.ProducerAt, at) = (at + 1, at + (options.IsAutomatic ? 2 : 3));
            }
            else if (Is(word, "DELREF"u8) || Is(word, "ACKED"u8))
            {
                options.ModeAt = at++;
            }
            else if (Is(word, "KEEPREF"u8) || Is(word, "NOMKSTREAM"u8))
            {
                options.HasDefaultMode |= Is(word, "KEEPREF"u8);
                at++;
            }
            else
            {
                return false;
            }
        }

        options.End = at;
        return at <= args.Count;
    }

    /// <summary>Positions among the arguments; 0: the option is not there.</summary>
    private struct Options
    {
        public Range Trim;
        public bool IsExact;
        public int LimitAt;
        public int ModeAt;
        public bool HasDefaultMode;
        public int ProducerAt;
        public bool IsAutomatic;
        public int End;
    }
}
