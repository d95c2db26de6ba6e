using System.Buffers.Text;
using System.Globalization;
using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary><c>string.format</c>: C's <c>printf</c> as Lua allows it.</summary>
internal static class StringFormat
{
    /// <summary>Room for the longest number: 309 digits and 99 decimals.</summary>
    private const int NumberBytesMax = 420;

    private const int DirectiveSteps = 20;

    /// <summary>Lua passes longer strings on as they are, unless a precision cuts them.</summary>
    private const int ShortStringMax = 99;

    public static LuaValue Format(in Arguments arguments)
    {
        ReadOnlySpan<byte> template = arguments.String(1).Bytes;
        var result = new ByteBuilder(arguments.Machine);
        var argument = 1;
        while (template.IndexOf((byte)'%') is >= 0 and var mark)
        {
            result.Append(template[..mark]);
            template = template[(mark + 1)..];
            if (template.Length > 0 && template[0] == '%')
            {
                result.Append((byte)'%');
                template = template[1..];
                continue;
            }

            arguments.Machine.Spend(DirectiveSteps);
            var directive = Directive.Read(arguments.Machine, ref template);
            if (++argument > arguments.Count)
            {
                throw arguments.Bad(argument, "no value");
            }

            Append(ref result, arguments, argument, directive);
        }

        result.Append(template);
        return result.ToLuaString();
    }

    private static void Append(ref ByteBuilder result, in Arguments arguments, int position, in Directive directive)
    {
        switch (directive.Type)
        {
            case (byte)'c':
                // A zero byte ends C's string.
                var c = WholeNumber.Truncate(arguments.Number(position)) is >= int.MinValue and <= int.MaxValue and var code ? (byte)code : (byte)0;
                directive.Pad(ref result, c == 0 ? [] : [c], isNumber: false);
                break;
            case (byte)'d' or (byte)'i':
                AppendInteger(ref result, WholeNumber.Truncate(arguments.Number(position)), directive);
                break;
            case (byte)'u' or (byte)'o' or (byte)'x' or (byte)'X':
                AppendUnsigned(ref result, WholeNumber.ToUnsigned(arguments.Number(position)), directive);
                break;
            case (byte)'e' or (byte)'E' or (byte)'f' or (byte)'g' or (byte)'G':
                var number = arguments.Number(position);
                arguments.Machine.Spend(directive.StepsFor(number));
                AppendFloat(ref result, number, directive);
                break;
            case (byte)'q':
                var text = arguments.String(position);
                arguments.Machine.SpendOnBytes(text.Length);
                AppendQuoted(ref result, text.Bytes);
                break;
            case (byte)'s':
                AppendString(ref result, arguments.String(position).Bytes, directive);
                break;
            default:
                var name = directive.Type == 0 ? "" : $"{(char)directive.Type}";
                throw arguments.Machine.Error($"invalid option '%{name}' to 'format'");
        }
    }

    private static void AppendString(ref ByteBuilder result, ReadOnlySpan<byte> text, in Directive directive)
    {
        if (directive.Precision < 0 && text.Length > ShortStringMax)
        {
            result.Append(text);
            return;
        }

        text = directive.Precision >= 0 && directive.Precision < text.Length ? text[..directive.Precision] : text;
        var end = text.IndexOf((byte)0);
        directive.Pad(ref result, end < 0 ? text : text[..end], isNumber: false);
    }

    /// <summary>As Lua can read it again.</summary>
    private static void AppendQuoted(ref ByteBuilder result, ReadOnlySpan<byte> text)
    {
        result.Append((byte)'"');
        foreach (var c in text)
        {
            switch (c)
            {
                case (byte)'"' or (byte)'\\' or (byte)'\n':
                    result.Append([(byte)'\\', c]);
                    break;
                case (byte)'\r':
                    result.Append("\\r"u8);
                    break;
                case 0:
                    result.Append("\\000"u8);
                    break;
                default:
                    result.Append(c);
                    break;
            }
        }

        result.Append((byte)'"');
    }

    private static void AppendInteger(ref ByteBuilder result, long value, in Directive directive)
    {
        Span<byte> text = stackalloc byte[NumberBytesMax];
        var sign = directive.WriteSign(value < 0, text);
        var length = directive.WriteDigits(value < 0 ? unchecked(0 - (ulong)value) : (ulong)value, 10, text[sign..]);
        directive.Pad(ref result, text[..(sign + length)], isNumber: directive.Precision < 0);
    }

    private static void AppendUnsigned(ref ByteBuilder result, ulong value, in Directive directive)
    {
        Span<byte> text = stackalloc byte[NumberBytesMax];
        var prefix = 0;
        if (directive.IsAlternative && value != 0 && (directive.Type | 0x20) == 'x')
        {
            text[prefix++] = (byte)'0';
            text[prefix++] = directive.Type;
        }

        var numberBase = directive.Type switch { (byte)'u' => 10, (byte)'o' => 8, _ => 16 };
        var length = directive.WriteDigits(value, numberBase, text[prefix..]);
        directive.Pad(ref result, text[..(prefix + length)], isNumber: directive.Precision < 0);
    }

    private static void AppendFloat(ref ByteBuilder result, double value, in Directive directive)
    {
        Span<byte> text = stackalloc byte[NumberBytesMax];
        var sign = directive.WriteSign(double.IsNegative(value) && !double.IsNaN(value), text);
        if (!double.IsFinite(value))
        {
            // The sign of "not a number" is the formatter's.
            sign = double.IsNaN(value) ? 0 : sign;
            var word = NumberFormatter.WriteNotFinite(double.IsNaN(value) ? value : Math.Abs(value), text[sign..]);
            directive.ToCase(text[..(sign + word)]);
            directive.Pad(ref result, text[..(sign + word)], isNumber: false);
            return;
        }

        var precision = directive.Precision < 0 ? 6 : directive.Precision;
        var length = WriteMagnitude(Math.Abs(value), precision, directive, text[sign..]);
        directive.ToCase(text[..(sign + length)]);
        directive.Pad(ref result, text[..(sign + length)], isNumber: true);
    }

    private static int WriteMagnitude(double value, int precision, in Directive directive, Span<byte> target)
    {
        switch (directive.Type | 0x20)
        {
            case 'g':
                return NumberFormatter.WriteGeneral(value, precision, target, directive.IsAlternative);
            case 'e':
                Span<byte> digits = stackalloc byte[precision + 1];
                var exponent = NumberFormatter.GetDigits(value, digits);
                return NumberFormatter.WriteScientific(digits, exponent, target);
            default:
                _ = value.TryFormat(target, out var length, NumberFormatter.FixedFormat(precision), CultureInfo.InvariantCulture);
                if (precision == 0 && directive.IsAlternative)
                {
                    target[length++] = (byte)'.';
                }

                return length;
        }
    }

    /// <summary>The text between <c>%</c> and the next part.</summary>
    private readonly ref struct Directive
    {
        private const int FlagsMax = 5;

        public byte Type { get; private init; }

        public int Width { get; private init; }

        /// <summary>Negative when none is given.</summary>
        public int Precision { get; private init; }

        /// <summary>The flag <c>#</c></summary>
        public bool IsAlternative { get; private init; }

        private bool IsLeft { get; init; }

        private bool HasZeros { get; init; }

        private bool HasPlus { get; init; }

        private bool HasSpace { get; init; }

        public static Directive Read(Machine machine, ref ReadOnlySpan<byte> template)
        {
            var flags = template[..Math.Min(template.Length, FlagsMax + 1)];
            var count = flags.IndexOfAnyExcept("-+ #0"u8);
            flags = count < 0 ? flags : flags[..count];
            if (flags.Length > FlagsMax)
            {
                throw machine.Error("invalid format (repeated flags)");
            }

            var rest = template[flags.Length..];
            var width = ReadNumber(ref rest) ?? 0;
            int? precision = null;
            if (rest.Length > 0 && rest[0] == '.')
            {
                rest = rest[1..];
                precision = ReadNumber(ref rest) ?? 0;
            }

            if (rest.Length > 0 && char.IsAsciiDigit((char)rest[0]))
            {
                throw machine.Error("invalid format (width or precision too long)");
            }

            template = rest.IsEmpty ? rest : rest[1..];
            return new Directive
            {
                Type = rest.IsEmpty ? (byte)0 : rest[0],
                Width = width,
                Precision = precision ?? -1,
                IsLeft = flags.Contains((byte)'-'),
                HasZeros = flags.Contains((byte)'0'),
                HasPlus = flags.Contains((byte)'+'),
                HasSpace = flags.Contains((byte)' '),
                IsAlternative = flags.Contains((byte)'#'),
            };
        }

        /// <summary>The cost of all digits, of which a large number has many before the point.</summary>
        public long StepsFor(double number)
        {
            const int StepsPerDigit = 5;
            return ((Math.Max(0, Precision) + 1L) * StepsPerDigit) + (double.IsFinite(number) && number != 0 ? Math.Max(0, Math.ILogB(number)) : 0);
        }

        public int WriteSign(bool isNegative, Span<byte> target)
        {
            if (!isNegative && !HasPlus && !HasSpace)
            {
                return 0;
            }

            target[0] = (byte)(isNegative ? '-' : HasPlus ? '+' : ' ');
            return 1;
        }

        /// <summary>At least as many digits as the precision says. A zero with precision 0 has none.</summary>
        public int WriteDigits(ulong value, int numberBase, Span<byte> target)
        {
            Span<byte> digits = stackalloc byte[24];
            var at = digits.Length;
            for (; value > 0; value /= (ulong)numberBase)
            {
                var digit = (int)(value % (ulong)numberBase);
                digits[--at] = (byte)(digit < 10 ? '0' + digit : (Type == 'X' ? 'A' : 'a') + digit - 10);
            }

            var written = digits[at..];
            var least = Precision < 0 ? 1 : Precision;
            if (IsAlternative && numberBase == 8)
            {
                least = Math.Max(least, written.Length + 1);
            }

            var zeros = Math.Max(0, least - written.Length);
            target[..zeros].Fill((byte)'0');
            written.CopyTo(target[zeros..]);
            return zeros + written.Length;
        }

        public void ToCase(Span<byte> text)
        {
            if (!char.IsAsciiLetterUpper((char)Type))
            {
                return;
            }

            foreach (ref var c in text)
            {
                c ^= (byte)(char.IsAsciiLetterLower((char)c) ? 0x20 : 0);
            }
        }

        /// <summary>Fills up to the width. Zeros stand between the sign and the digits.</summary>
        public void Pad(ref ByteBuilder result, ReadOnlySpan<byte> text, bool isNumber)
        {
            var missing = Width - text.Length;
            if (IsLeft || missing <= 0)
            {
                result.Append(text);
                result.AppendRepeated((byte)' ', missing);
                return;
            }

            if (!HasZeros || !isNumber)
            {
                result.AppendRepeated((byte)' ', missing);
                result.Append(text);
                return;
            }

            var sign = text.Length > 0 && text[0] is (byte)'-' or (byte)'+' or (byte)' ' ? 1 : 0;
            sign = text.Length > 1 && text[1] is (byte)'x' or (byte)'X' ? 2 : sign;
            result.Append(text[..sign]);
            result.AppendRepeated((byte)'0', missing);
            result.Append(text[sign..]);
        }

        /// <summary>At most two digits.</summary>
        private static int? ReadNumber(ref ReadOnlySpan<byte> rest)
        {
            var head = rest[..Math.Min(2, rest.Length)];
            if (!Utf8Parser.TryParse(head, out uint number, out var length))
            {
                return null;
            }

            rest = rest[length..];
            return (int)number;
        }
    }
}
