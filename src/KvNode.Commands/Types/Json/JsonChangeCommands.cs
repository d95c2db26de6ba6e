using System.Globalization;
using System.Numerics;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Json;

/// <summary>The writes that change numbers, booleans, strings or arrays. Each reads its arguments, and gives a function to <see cref="JsonChange"/>.</summary>
internal static class JsonChangeCommands
{
    private const string Overflow = "ERR numeric overflow";

    public static CommandSpec[] Table { get; } =
    [
        JsonRows.Write("JSON.NUMINCRBY", 4, "key path value", "Adds to the numbers at a path; returns the results.", static (ref cx) => Calculate(ref cx, multiplies: false)),
        JsonRows.Write("JSON.NUMMULTBY", 4, "key path value", "Multiplies the numbers at a path; returns the results.", static (ref cx) => Calculate(ref cx, multiplies: true)),
        JsonRows.Write("JSON.TOGGLE", 3, "key path", "Inverts the booleans at a path; returns the results.", Toggle),
        JsonRows.Write("JSON.STRAPPEND", -3, "key [path] value", "Appends to the strings at a path; returns their lengths.", AppendString),
        JsonRows.Write("JSON.ARRAPPEND", -4, "key path value [value ...]", "Appends to the arrays at a path; returns their lengths.",
            static (ref cx) => Insert(ref cx, index: null, valuesAt: 3)),
        JsonRows.Write("JSON.ARRINSERT", -5, "key path index value [value ...]", "Inserts before an index of the arrays at a path; returns their lengths.",
            static (ref cx) => CommandNumbers.TryParse(cx.Args[3], out var index) ? Insert(ref cx, index, valuesAt: 4) : JsonRows.NotInteger),
        JsonRows.Write("JSON.ARRPOP", -2, "key [path [index]]", "Removes and returns one element of the arrays at a path, by default the last.", Pop, removes: true),
        JsonRows.Write("JSON.ARRTRIM", 5, "key path start stop", "Keeps a range of the arrays at a path; returns their lengths.", Trim, removes: true),
    ];

    private static string? Calculate(ref WriteContext cx, bool multiplies)
    {
        if (ReadOperand(cx, JsonKind.Number, out var operand) is { } wrongOperand)
        {
            return wrongOperand;
        }

        // Redis rounds such integers, and its replica must store the same number.
        var keepsUnsigned = cx.Level >= Since.ExactJsonIntegers && !cx.State.IsReplaying;
        return JsonChange.Run(ref cx, cx.Args[2], JsonKind.Number, (document, match, edits) =>
        {
            var old = document.At(match).Bytes;
            document.Meter.Compute((old.Length + operand.Length) * JsonNumbers.StepsPerByte);
            var result = new JsonBuffer(document.Meter, ShortDouble.BytesMax);
            var error = Calculate(old, operand.Span, multiplies, keepsUnsigned, result);
            edits.Replace(match.Start, match.End, result.Memory);
            return new JsonOutcome(Text: result.Memory, Error: error);
        });
    }

    /// <param name="keepsUnsigned">Otherwise an integer from 2^63 on counts as a double.</param>
    private static string? Calculate(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right, bool multiplies, bool keepsUnsigned, JsonBuffer result)
    {
        if (JsonNumbers.TryGetLong(left, out var one) && JsonNumbers.TryGetLong(right, out var other))
        {
            var exact = multiplies ? (Int128)one * other : (Int128)one + other;
            var nearest = long.CreateSaturating(exact);
            result.Add(CommandNumbers.Text(nearest));
            return nearest == exact ? null : Overflow;
        }

        if (keepsUnsigned && JsonNumbers.IsInteger(left) && JsonNumbers.IsInteger(right))
        {
            return CalculateUnsigned(left, right, multiplies, result);
        }

        var first = JsonNumbers.ToDouble(left);
        var second = JsonNumbers.ToDouble(right);
        return JsonNumbers.TryWrite(multiplies ? first * second : first + second, result) ? null : "ERR result is not a number";
    }

    /// <summary>For two integers of which one needs all 64 bits. The result may be any integer that a document can hold.</summary>
    private static string? CalculateUnsigned(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right, bool multiplies, JsonBuffer result)
    {
        BigInteger first = Int128.Parse(left, CultureInfo.InvariantCulture);
        BigInteger second = Int128.Parse(right, CultureInfo.InvariantCulture);
        var exact = multiplies ? first * second : first + second;
        if (exact < long.MinValue || exact > ulong.MaxValue)
        {
            return Overflow;
        }

        Span<byte> digits = stackalloc byte[CommandNumbers.TextBytesMax];
        _ = ((Int128)exact).TryFormat(digits, out var length, provider: CultureInfo.InvariantCulture);
        result.Add(digits[..length]);
        return null;
    }

    private static string? Toggle(ref WriteContext cx)
    {
        var isLegacy = JsonPath.IsLegacy(cx.Args[2]);
        return JsonChange.Run(ref cx, cx.Args[2], JsonKind.Boolean, (document, match, edits) =>
        {
            var isTrue = document.Bytes[match.Start] == 'f';
            var text = (isTrue ? "true"u8 : "false"u8).ToArray();
            edits.Replace(match.Start, match.End, text);
            return isLegacy ? new JsonOutcome(Text: text) : new JsonOutcome(isTrue ? 1 : 0);
        });
    }

    private static string? AppendString(ref WriteContext cx) => cx.Args.Count > 4 ? JsonRows.SyntaxError
        : ReadOperand(cx, JsonKind.String, out var suffix) ?? JsonChange.Run(ref cx, cx.Args.Count == 4 ? cx.Args[2] : "."u8, JsonKind.String, (document, match, edits) =>
        {
            // The suffix brings the closing quote.
            edits.Replace(match.End - 1, match.End, suffix[1..]);
            return new JsonOutcome(document.At(match).Unescape().Length + new JsonText(suffix.Span, document.Meter).Unescape().Length);
        });

    /// <param name="index">Null: the end.</param>
    private static string? Insert(ref WriteContext cx, long? index, int valuesAt)
    {
        var (values, added) = (new JsonBuffer(cx.Db.Meter), cx.Args.Count - valuesAt);
        for (var i = valuesAt; i < cx.Args.Count; i++)
        {
            if (JsonParser.Parse(cx.Args[i], cx.Db.Meter, out var value) is { } error)
            {
                return error;
            }

            values.Separate();
            values.Add(value.Span);
        }

        return values.IsFull ? JsonBuffer.TooLong : JsonChange.Run(ref cx, cx.Args[2], JsonKind.Array, (document, match, edits) =>
        {
            var count = document.CountAt(match.Start);
            var at = (index < 0 ? index + count : index) ?? count;
            if (at < 0 || at > count)
            {
                return new JsonOutcome(Error: "ERR index out of bounds");
            }

            edits.Insert(at == count ? match.End - 1 : document.ElementAt(match.Start, at)!.Value.Start, values.Memory);
            return new JsonOutcome(count + added);
        });
    }

    private static string? Pop(ref WriteContext cx)
    {
        var index = -1L;
        if (cx.Args.Count > 4 || !JsonRows.TryReadInteger(cx.Args, 3, ref index))
        {
            return JsonRows.Lacks(cx.Args[2], "FORMAT") ?? (cx.Args.Count > 4 ? JsonRows.SyntaxError : JsonRows.NotInteger);
        }

        return JsonChange.Run(ref cx, JsonRows.PathOf(cx.Args), JsonKind.Array, (document, match, edits) =>
        {
            if (document.ElementAt(match.Start, Nearest(index, document.CountAt(match.Start))) is not { } element)
            {
                return default;
            }

            edits.Remove(element.Start, element.End);
            document.Meter.Hold(element.End - element.Start);
            return new JsonOutcome(Text: document.At(element).Bytes.ToArray());
        });
    }

    private static string? Trim(ref WriteContext cx) => !CommandNumbers.TryParse(cx.Args[3], out var start) || !CommandNumbers.TryParse(cx.Args[4], out var stop)
        ? JsonRows.NotInteger
        : JsonChange.Run(ref cx, cx.Args[2], JsonKind.Array, (document, match, edits) =>
        {
            var count = document.CountAt(match.Start);
            var (first, last) = (Nearest(start, count), Nearest(stop, count));
            (first, last) = count == 0 || start >= count || first > last ? (count, count - 1) : (first, last);
            if (first > 0)
            {
                edits.Remove(match.Start + 1, document.ElementAt(match.Start, first - 1)!.Value.End);
            }

            if (document.ElementAt(match.Start, last + 1) is { } behind)
            {
                edits.Remove(behind.Start, match.End - 1);
            }

            return new JsonOutcome(last - first + 1);
        });

    /// <summary>An index beyond an end of the array means the element at that end.</summary>
    private static int Nearest(long index, int count) => (int)Math.Max(0, index < 0 ? index + count : Math.Min(index, count - 1));

    /// <summary>Reads the last argument.</summary>
    private static string? ReadOperand(in WriteContext cx, JsonKind kind, out ReadOnlyMemory<byte> text) => JsonParser.Parse(cx.Args[^1], cx.Db.Meter, out text)
        ?? (new JsonText(text.Span, cx.Db.Meter).Kind == kind ? null : $"ERR the value is not {JsonChange.Describe(kind)}");
}
