using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary>Lua's patterns. Each comparison costs a step, so backtracking ends with the budget.</summary>
internal ref struct Pattern
{
    private const int CapturesMax = 32;
    private const int DepthMax = 200;

    /// <summary>The cost of each attempt to match a part of the pattern, beside the comparisons.</summary>
    private const int MatchSteps = 4;
    private const int Unfinished = -1;
    private const int PositionOnly = -2;
    private const int NoMatch = -1;

    private readonly Machine _machine;
    private readonly ReadOnlySpan<byte> _text;
    private readonly ReadOnlySpan<byte> _pattern;
    private readonly Span<(int Start, int Length)> _captures;
    private int _depth;

    /// <param name="machine">The running script.</param>
    /// <param name="text">The text to search.</param>
    /// <param name="pattern">It ends at its first zero byte, as C's strings do.</param>
    /// <param name="captures">Room for <see cref="CapturesMax"/> captures; see <see cref="NewCaptures"/>.</param>
    public Pattern(Machine machine, ReadOnlySpan<byte> text, ReadOnlySpan<byte> pattern, Span<(int Start, int Length)> captures)
    {
        machine.SpendOnScan(pattern.Length);
        var end = pattern.IndexOf((byte)0);
        _machine = machine;
        _text = text;
        _pattern = end < 0 ? pattern : pattern[..end];
        _captures = captures;
    }

    public int CaptureCount { get; private set; }

    public static (int Start, int Length)[] NewCaptures() => new (int, int)[CapturesMax];

    /// <summary>Matches at one place of the text; returns where the match ends, or a negative number.</summary>
    /// <param name="start">The place.</param>
    /// <param name="skip">1 to leave out a leading <c>^</c>.</param>
    public int MatchAt(int start, int skip = 0)
    {
        CaptureCount = 0;
        return Match(start, skip);
    }

    /// <summary>One capture of the last match. Without captures the whole match counts as the first.</summary>
    public readonly LuaValue Capture(int index, int start, int end)
    {
        if (index >= CaptureCount)
        {
            return index == 0 ? _machine.NewString(_text[start..end]) : throw _machine.Error("invalid capture index");
        }

        var (at, length) = _captures[index];
        return length switch
        {
            PositionOnly => at + 1,
            Unfinished => throw _machine.Error("unfinished capture"),
            _ => _machine.NewString(_text.Slice(at, length)),
        };
    }

    /// <summary>All captures as results of the running function, after those that are there already.</summary>
    public readonly LuaValue ReturnCaptures(int start, int end, params ReadOnlySpan<LuaValue> before)
    {
        var count = before.IsEmpty ? Math.Max(1, CaptureCount) : CaptureCount;
        _machine.ReserveResults(before.Length + count);
        before.CopyTo(_machine.Results);
        for (var i = 0; i < count; i++)
        {
            _machine.Results[before.Length + i] = Capture(i, start, end);
        }

        _machine.ResultCount = before.Length + count;
        return _machine.Results[0];
    }

    private int Match(int at, int item)
    {
        if (++_depth > DepthMax)
        {
            throw _machine.Error("pattern too complex");
        }

        _machine.Spend(MatchSteps);
        var end = MatchItems(at, item);
        _depth--;
        return end;
    }

    private int MatchItems(int at, int item)
    {
        while (item < _pattern.Length)
        {
            switch (_pattern[item])
            {
                case (byte)'(':
                    return OpenCapture(at, item);
                case (byte)')':
                    return CloseCapture(at, item);
                case (byte)'$' when item + 1 == _pattern.Length:
                    return at == _text.Length ? at : NoMatch;
                case (byte)'%' when item + 1 < _pattern.Length && IsSpecial(_pattern[item + 1]):
                    if (!TryMatchSpecial(ref at, ref item))
                    {
                        return NoMatch;
                    }

                    continue;
            }

            var next = EndOfClass(item);
            switch (next < _pattern.Length ? _pattern[next] : 0)
            {
                case '?':
                    if (IsMatch(at, item, next) && Match(at + 1, next + 1) is >= 0 and var end)
                    {
                        return end;
                    }

                    item = next + 1;
                    continue;
                case '*':
                    return ExpandMost(at, item, next, least: 0);
                case '+':
                    return ExpandMost(at, item, next, least: 1);
                case '-':
                    return ExpandLeast(at, item, next);
            }

            if (!IsMatch(at, item, next))
            {
                return NoMatch;
            }

            at++;
            item = next;
        }

        return at;
    }

    private static bool IsSpecial(byte c) => c is (byte)'b' or (byte)'f' or (>= (byte)'0' and <= (byte)'9');

    /// <summary><c>%b()</c>, <c>%f[set]</c> or <c>%1</c></summary>
    private bool TryMatchSpecial(ref int at, ref int item)
    {
        // These may match without a byte of the text.
        _machine.SpendInFull(1);
        switch (_pattern[item + 1])
        {
            case (byte)'b':
                var isBalanced = TryMatchBalance(ref at, item + 2);
                item += 4;
                return isBalanced;
            case (byte)'f':
                item += 2;
                if (item >= _pattern.Length || _pattern[item] != '[')
                {
                    throw _machine.Error("missing '[' after '%f' in pattern");
                }

                var end = EndOfClass(item);
                var before = at == 0 ? (byte)0 : _text[at - 1];
                var here = at == _text.Length ? (byte)0 : _text[at];
                var isFrontier = !IsInSet(before, item, end - 1) && IsInSet(here, item, end - 1);
                item = end;
                return isFrontier;
            default:
                var index = _pattern[item + 1] - '1';
                if (index < 0 || index >= CaptureCount || _captures[index].Length == Unfinished)
                {
                    throw _machine.Error("invalid capture index");
                }

                var (start, length) = _captures[index];
                item += 2;
                _machine.SpendOnScan(Math.Max(0, length));
                if (length < 0 || !_text[at..].StartsWith(_text.Slice(start, length)))
                {
                    return false;
                }

                at += length;
                return true;
        }
    }

    private readonly bool TryMatchBalance(ref int at, int item)
    {
        if (item + 1 >= _pattern.Length)
        {
            throw _machine.Error("unbalanced pattern");
        }

        var (open, close) = (_pattern[item], _pattern[item + 1]);
        if (at >= _text.Length || _text[at] != open)
        {
            return false;
        }

        var depth = 1;
        for (var i = at + 1; i < _text.Length; i++)
        {
            _machine.Spend(1);
            if (_text[i] == close)
            {
                if (--depth == 0)
                {
                    at = i + 1;
                    return true;
                }
            }
            else if (_text[i] == open)
            {
                depth++;
            }
        }

        return false;
    }

    private int OpenCapture(int at, int item)
    {
        if (CaptureCount >= CapturesMax)
        {
            throw _machine.Error("too many captures");
        }

        var isPosition = item + 1 < _pattern.Length && _pattern[item + 1] == ')';
        _captures[CaptureCount++] = (at, isPosition ? PositionOnly : Unfinished);
        var end = Match(at, item + (isPosition ? 2 : 1));
        CaptureCount -= end < 0 ? 1 : 0;
        return end;
    }

    private int CloseCapture(int at, int item)
    {
        var index = CaptureCount - 1;
        while (index >= 0 && _captures[index].Length != Unfinished)
        {
            index--;
        }

        if (index < 0)
        {
            throw _machine.Error("invalid pattern capture");
        }

        _captures[index].Length = at - _captures[index].Start;
        var end = Match(at, item + 1);
        if (end < 0)
        {
            _captures[index].Length = Unfinished;
        }

        return end;
    }

    private int ExpandMost(int at, int item, int next, int least)
    {
        var count = 0;
        while (IsMatch(at + count, item, next))
        {
            count++;
        }

        for (; count >= least; count--)
        {
            var end = Match(at + count, next + 1);
            if (end >= 0)
            {
                return end;
            }
        }

        return NoMatch;
    }

    private int ExpandLeast(int at, int item, int next)
    {
        while (true)
        {
            var end = Match(at, next + 1);
            if (end >= 0)
            {
                return end;
            }

            if (!IsMatch(at, item, next))
            {
                return NoMatch;
            }

            at++;
        }
    }

    /// <summary>Finds the end of the single character class that begins here.</summary>
    private readonly int EndOfClass(int item)
    {
        var c = _pattern[item++];
        if (c == '%')
        {
            return item < _pattern.Length ? item + 1 : throw _machine.Error("malformed pattern (ends with '%')");
        }

        if (c != '[')
        {
            return item;
        }

        if (item < _pattern.Length && _pattern[item] == '^')
        {
            item++;
        }

        // A bracket that comes first belongs to the set.
        var first = item;
        do
        {
            if (item >= _pattern.Length)
            {
                throw _machine.Error("malformed pattern (missing ']')");
            }

            item += _pattern[item] == '%' ? 2 : 1;
        }
        while (item >= _pattern.Length || _pattern[item] != ']');

        _machine.SpendOnBytes(item - first);
        return item + 1;
    }

    private readonly bool IsMatch(int at, int item, int next)
    {
        _machine.Spend(1);
        if (at >= _text.Length)
        {
            return false;
        }

        return _pattern[item] switch
        {
            (byte)'.' => true,
            (byte)'%' => CharacterClass.Contains(_pattern[item + 1], _text[at]),
            (byte)'[' => IsInSet(_text[at], item, next - 1),
            var c => c == _text[at],
        };
    }

    /// <summary>A set lies between its brackets.</summary>
    private readonly bool IsInSet(byte c, int open, int close)
    {
        _machine.SpendOnBytes(close - open);
        var isWanted = true;
        var i = open + 1;
        if (_pattern[i] == '^')
        {
            isWanted = false;
            i++;
        }

        for (; i < close; i++)
        {
            if (_pattern[i] == '%')
            {
                if (CharacterClass.Contains(_pattern[++i], c))
                {
                    return isWanted;
                }
            }
            else if (i + 2 < close && _pattern[i + 1] == '-')
            {
                if (_pattern[i] <= c && c <= _pattern[i + 2])
                {
                    return isWanted;
                }

                i += 2;
            }
            else if (_pattern[i] == c)
            {
                return isWanted;
            }
        }

        return !isWanted;
    }
}

/// <summary>The letters after <c>%</c>, with C's meaning of them for ASCII. A capital letter means the opposite.</summary>
internal static class CharacterClass
{
    public static bool Contains(byte name, byte c)
    {
        bool isMember;
        switch (name | 0x20)
        {
            case 'a':
                isMember = char.IsAsciiLetter((char)c);
                break;
            case 'c':
                isMember = c is < 32 or 127;
                break;
            case 'd':
                isMember = char.IsAsciiDigit((char)c);
                break;
            case 'l':
                isMember = char.IsAsciiLetterLower((char)c);
                break;
            case 'p':
                isMember = c is > 32 and < 127 && !char.IsAsciiLetterOrDigit((char)c);
                break;
            case 's':
                isMember = c is 32 or (>= 9 and <= 13);
                break;
            case 'u':
                isMember = char.IsAsciiLetterUpper((char)c);
                break;
            case 'w':
                isMember = char.IsAsciiLetterOrDigit((char)c);
                break;
            case 'x':
                isMember = char.IsAsciiHexDigit((char)c);
                break;
            case 'z':
                isMember = c == 0;
                break;
            default:
                return name == c;
        }

        return isMember == char.IsAsciiLetterLower((char)name);
    }
}
