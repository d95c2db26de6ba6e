using KvNode.Protocol.Resp;

namespace KvNode.Search;

/// <summary>A value of a result: nothing, a number, a text or a list. The value of a numeric field keeps its text too.</summary>
internal readonly record struct Value(byte[]? Text = null, double? Number = null, Value[]? List = null)
{
    private const int OverheadBytes = 64;
    private const int Digits = 12;
    private const int SortKeyDigits = 17;

    // A double keeps each decimal of so many digits, and each integer below the bound.
    private const int ExactDigits = 15;
    private const double ExactIntegersEnd = 1L << 53;

    private static readonly Comparer<Value> Ascending = Comparer<Value>.Create(Compare);

    /// <summary>From dialect 3 on: the JSON array of all matches of a path. Replies have it, while expressions and SORTBY use the first value.</summary>
    public byte[]? AllMatches { get; init; }

    public bool IsNull => Text is null && Number is null && List is null;

    /// <summary>A reply has nothing to show for it.</summary>
    public bool IsAbsent => IsNull && AllMatches is null;

    public long Bytes => OverheadBytes + (long)Text.AsSpan().Length + AllMatches.AsSpan().Length + (List?.Sum(static element => element.Bytes) ?? 0);

    /// <summary>Null: it is no number, and no text of one.</summary>
    public double? AsNumber => Number ?? Parse(Text);

    /// <summary>The text as the document has it.</summary>
    public byte[] AsText => Text ?? Printed;

    /// <summary>The text, with a number in Redis's form: 5.0 is 5. A stored number stays as it is if that form would drop digits.</summary>
    public byte[] Printed
    {
        get
        {
            if (Number is not { } number)
            {
                return Text ?? [];
            }

            var isInteger = double.IsInteger(number) && Math.Abs(number) < long.MaxValue;
            var printed = isInteger ? CommandNumbers.Text((long)number) : Format(number, Digits);
            if (Text is null || printed.SequenceEqual(Text))
            {
                return printed;
            }

            var fitsDouble = Math.Abs(number) < ExactIntegersEnd || Text.Length <= ExactDigits;
            return fitsDouble && Parse(printed) == number ? printed : Text;
        }
    }

    public byte[] AsReply => AllMatches ?? Printed;

    public byte[] AsSortKey => Number is { } number ? [(byte)'#', .. Format(number, SortKeyDigits)] : [(byte)'$', .. AsText];

    private int Rank => this switch
    {
        { Number: not null } => 1,
        { Text: not null } => 2,
        { List: not null } => 3,
        _ => 0,
    };

    public static implicit operator Value(double number) => new(Number: number);

    public static implicit operator Value(bool truth) => new(Number: truth ? 1 : 0);

    /// <summary>The order of SORTBY, in which an absent value is last in both directions.</summary>
    public static int Order(in Value left, in Value right, bool isDescending)
    {
        if (left.IsNull || right.IsNull)
        {
            return left.IsNull.CompareTo(right.IsNull);
        }

        return isDescending ? Compare(right, left) : Compare(left, right);
    }

    public static int Compare(Value left, Value right)
    {
        if (left.Number is { } first && right.Number is { } second)
        {
            return first.CompareTo(second);
        }

        if (left.Rank != right.Rank)
        {
            return left.Rank - right.Rank;
        }

        return left.List is null ? left.Text.SequenceCompareTo(right.Text) : left.List.SequenceCompareTo(right.List, Ascending);
    }

    public bool Equals(Value other) => Compare(this, other) == 0;

    public override int GetHashCode() => this switch
    {
        { Number: { } number } => HashCode.Combine(number),
        { List: { } list } => list.Aggregate(0, HashCode.Combine),
        _ => Storage.KeyComparer.Instance.GetHashCode(Text.AsSpan()),
    };

    public void WriteTo(RespWriter reply)
    {
        if (List is null)
        {
            reply.BulkOrNull(!IsAbsent, AsReply);
            return;
        }

        reply.ArrayHeader(List.Length);
        foreach (var element in List)
        {
            element.WriteTo(reply);
        }
    }

    private static double? Parse(byte[]? text) => text is not null && RespDouble.TryParse(text, out var number) ? number : null;

    private static byte[] Format(double number, int digits)
    {
        if (double.IsNaN(number))
        {
            return [.. "nan"u8];
        }

        Span<byte> text = stackalloc byte[NumberFormatter.BytesMax];
        var length = double.IsFinite(number) ? NumberFormatter.WriteGeneral(number, digits, text) : NumberFormatter.WriteNotFinite(number, text);
        return text[..length].ToArray();
    }
}
