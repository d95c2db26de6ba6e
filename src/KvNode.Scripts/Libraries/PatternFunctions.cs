using System.Buffers;
using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary>The functions of <c>string</c> that search for a pattern.</summary>
internal static class PatternFunctions
{
    private static readonly SearchValues<byte> Specials = SearchValues.Create("^$*+?.([%-"u8);

    /// <summary><c>find</c>, or <c>match</c> without the place.</summary>
    public static LuaValue Find(in Arguments arguments, bool returnsPlace)
    {
        var text = arguments.String(1).Bytes;
        var pattern = arguments.String(2).Bytes;
        arguments.Machine.SpendOnScan(pattern.Length);
        var start = Math.Clamp(StringLibrary.PositionOf(arguments.Position(3, 1), text.Length) - 1, 0, text.Length);
        if (returnsPlace && (arguments[4].IsTruthy || !pattern.AsSpan().ContainsAny(Specials)))
        {
            return FindPlain(arguments.Machine, text, pattern, start);
        }

        var isAnchored = pattern.Length > 0 && pattern[0] == '^';
        var matcher = new Pattern(arguments.Machine, text, pattern, Pattern.NewCaptures());
        do
        {
            var end = matcher.MatchAt(start, isAnchored ? 1 : 0);
            if (end >= 0)
            {
                return returnsPlace ? matcher.ReturnCaptures(start, end, start + 1, end) : matcher.ReturnCaptures(start, end);
            }
        }
        while (++start <= text.Length && !isAnchored);

        return default;
    }

    /// <summary><c>gmatch</c></summary>
    public static LuaValue Matches(in Arguments arguments)
    {
        var (text, pattern) = (arguments.String(1), arguments.String(2));
        var start = 0;
        var captures = Pattern.NewCaptures();
        arguments.Machine.Allocate(NativeFunction.Bytes);
        return new LuaValue(new NativeFunction((in inner) =>
        {
            var matcher = new Pattern(inner.Machine, text.Bytes, pattern.Bytes, captures);
            for (; start <= text.Length; start++)
            {
                var (from, end) = (start, matcher.MatchAt(start));
                if (end >= 0)
                {
                    // After an empty match the search goes on one byte later.
                    start = end == from ? end + 1 : end;
                    return matcher.ReturnCaptures(from, end);
                }
            }

            return default;
        })
        {
            Captured = [text, pattern],
        });
    }

    /// <summary><c>gsub</c></summary>
    public static LuaValue Replace(in Arguments arguments)
    {
        var machine = arguments.Machine;
        var (text, pattern) = (arguments.String(1).Bytes, arguments.String(2).Bytes);
        var replacement = arguments[3];
        if (replacement.IsNumber)
        {
            replacement = arguments.String(3);
        }

        if (replacement.Reference is not (LuaString or LuaTable or LuaFunction))
        {
            throw arguments.Bad(3, "string/function/table expected");
        }

        var limit = arguments.Integer(4, text.Length + 1);
        var isAnchored = pattern.Length > 0 && pattern[0] == '^';
        var matcher = new Pattern(machine, text, pattern, Pattern.NewCaptures());
        var result = new ByteBuilder(machine);
        var (at, count) = (0, 0);
        while (count < limit)
        {
            var end = matcher.MatchAt(at, isAnchored ? 1 : 0);
            if (end >= 0)
            {
                count++;
                AppendReplacement(machine, ref result, matcher, replacement, text.AsSpan(at..end), at);
            }

            if (end > at)
            {
                at = end;
            }
            else if (at < text.Length)
            {
                result.Append(text[at++]);
            }
            else
            {
                break;
            }

            if (isAnchored)
            {
                break;
            }
        }

        result.Append(text.AsSpan(Math.Min(at, text.Length)));
        return machine.Return([result.ToLuaString(), count]);
    }

    private static LuaValue FindPlain(Machine machine, byte[] text, byte[] pattern, int start)
    {
        var found = IndexOf(machine, text.AsSpan(start), pattern);
        return found < 0 ? default : machine.Return([start + found + 1, start + found + pattern.Length]);
    }

    /// <summary>Looks at each place where the first two bytes are found. A text of few different bytes has many of them, and a comparison
    /// there can be long, so each costs steps.</summary>
    private static int IndexOf(Machine machine, ReadOnlySpan<byte> text, ReadOnlySpan<byte> pattern)
    {
        const int HeadBytes = 2;
        if (pattern.Length <= HeadBytes)
        {
            var place = text.IndexOf(pattern);
            machine.SpendOnScan(place < 0 ? text.Length : place);
            return place;
        }

        for (var at = 0; at + pattern.Length <= text.Length; at++)
        {
            var next = text[at..].IndexOf(pattern[..HeadBytes]);
            machine.SpendOnScan(next < 0 ? text.Length - at : next);
            if (next < 0 || (at += next) + pattern.Length > text.Length)
            {
                break;
            }

            var same = text.Slice(at, pattern.Length).CommonPrefixLength(pattern);
            machine.Spend(1);
            machine.SpendOnScan(same);
            if (same == pattern.Length)
            {
                return at;
            }
        }

        return -1;
    }

    private static void AppendReplacement(
        Machine machine, ref ByteBuilder result, in Pattern matcher, in LuaValue replacement, ReadOnlySpan<byte> match, int start)
    {
        if (replacement.Reference is LuaString template)
        {
            AppendTemplate(machine, ref result, matcher, template.Bytes, match, start);
            return;
        }

        LuaValue value;
        if (replacement.Reference is LuaTable table)
        {
            value = machine.Index(table, matcher.Capture(0, start, start + match.Length), null, 0);
        }
        else
        {
            _ = matcher.ReturnCaptures(start, start + match.Length);
            value = machine.CallBack(replacement, machine.Results.AsSpan(0, machine.ResultCount).ToArray());
        }

        if (!value.IsTruthy)
        {
            result.Append(match);
        }
        else if (machine.TryGetText(value, out var text))
        {
            result.Append(text.Bytes);
        }
        else
        {
            throw machine.Error($"invalid replacement value (a {value.TypeName})");
        }
    }

    /// <summary>In a template <c>%1</c> is a capture, <c>%0</c> the match and <c>%%</c> a percent sign.</summary>
    private static void AppendTemplate(
        Machine machine, ref ByteBuilder result, in Pattern matcher, ReadOnlySpan<byte> template, ReadOnlySpan<byte> match, int start)
    {
        while (template.IndexOf((byte)'%') is >= 0 and var mark)
        {
            machine.SpendInFull(1);
            result.Append(template[..mark]);

            // For C a zero byte follows the last one.
            var c = mark + 1 < template.Length ? template[mark + 1] : (byte)0;
            if (c == '0')
            {
                result.Append(match);
            }
            else if (char.IsAsciiDigit((char)c))
            {
                _ = machine.TryGetText(matcher.Capture(c - '1', start, start + match.Length), out var capture);
                result.Append(capture.Bytes);
            }
            else
            {
                result.Append(c);
            }

            template = template[Math.Min(template.Length, mark + 2)..];
        }

        result.Append(template);
    }
}
