using KvNode.Protocol.Resp;

namespace KvNode.Search.Queries;

/// <summary>A value of a result: nothing, a number, a text or a list. The value of a numeric field keeps its text too.</summary>
internal readonly record struct Value(byte[]? Text = null, double? Number = null, Value[]? List = null)
{
    private const int OverheadBytes = 64;
    private const int Digits = 12;

    private static readonly Comparer<Value> Ascending = Comparer<Value>.Create(Compare);

    public bool IsNull => Text is null && Number is null && List is null;

    public long Bytes => OverheadBytes + (Text?.Length ?? 0) + (List?.Sum(static element => element.Bytes) ?? 0);

    /// <summary>Null: it is no number, and no text of one.</summary>
    public double? AsNumber => Number ?? (Text is not null && RespDouble.TryParse(Text, out var number) ? number : null);

    public byte[] AsText => Text ?? (Number is { } number ? Format(number) : []);

    public static implicit operator Value(double number) => new(Number: number);

    public static implicit operator Value(bool truth) => new(Number: truth ? 1 : 0);

    /// <summary>The order of SORTBY, in which an absent value is last in both directions.</summary>
    public static int Order(in Value left, in Value right, bool isDescending) =>
        left.IsNull || right.IsNull ? left.IsNull.CompareTo(right.IsNull) : isDescending ? Compare(right, left) : Compare(left, right);

    public static int Compare(Value left, Value right) => left.Rank != right.Rank ? left.Rank - right.Rank
        : left.Number is { } number ? number.CompareTo(right.Number!.Value)
        : left.List is null ? left.Text.SequenceCompareTo(right.Text) : left.List.SequenceCompareTo(right.List, Ascending);

    public bool Equals(Value other) => Compare(this, other) == 0;

    public override int GetHashCode() => Number is { } number ? HashCode.Combine(number)
        : List?.Aggregate(0, HashCode.Combine) ?? Storage.KeyComparer.Instance.GetHashCode(Text.AsSpan());

    public void WriteTo(RespWriter reply)
    {
        if (List is null)
        {
            reply.BulkOrNull(!IsNull, AsText);
            return;
        }

        reply.ArrayHeader(List.Length);
        Array.ForEach(List, element => element.WriteTo(reply));
    }

    private int Rank => Number is not null ? 1 : Text is not null ? 2 : List is not null ? 3 : 0;

    private static byte[] Format(double number)
    {
        Span<byte> text = stackalloc byte[NumberFormatter.BytesMax];
        return double.IsNaN(number) ? [.. "nan"u8]
            : double.IsInteger(number) && Math.Abs(number) < long.MaxValue ? CommandNumbers.Text((long)number)
            : text[..(double.IsFinite(number) ? NumberFormatter.WriteGeneral(number, Digits, text) : NumberFormatter.WriteNotFinite(number, text))].ToArray();
    }
}
