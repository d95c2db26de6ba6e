using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>Compares values by RFC 9535. The order of an object's members means nothing.</summary>
internal static class JsonComparison
{
    /// <summary>Compares two texts that any server may have written.</summary>
    public static bool AreSameDocument(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) => left.SequenceEqual(right)
        || (new WorkMeter() is var meter && JsonParser.Parse(left, meter, out var one) is null && JsonParser.Parse(right, meter, out var other) is null
            && AreEqual(new JsonText(one.Span, meter), new JsonText(other.Span, meter), isStrict: true));

    /// <param name="isStrict">An integer equals no double.</param>
    public static bool AreEqual(JsonText left, JsonText right, bool isStrict)
    {
        left.Pass(Math.Min(left.Bytes.Length, right.Bytes.Length));
        return left.Bytes.SequenceEqual(right.Bytes) || (left.Kind == right.Kind && left.Kind switch
        {
            JsonKind.Number => !(isStrict && (JsonNumbers.IsInteger(left.Bytes) || JsonNumbers.IsInteger(right.Bytes))) && CompareNumbers(left, right) == 0,
            JsonKind.Array => HaveEqualElements(left, right, isStrict),
            JsonKind.Object => HaveEqualMembers(left, right, isStrict),
            _ => false,
        });
    }

    /// <summary>Only two numbers or two strings have an order.</summary>
    public static bool IsLess(JsonText left, JsonText right) => left.Kind == right.Kind
        && (left.Kind == JsonKind.Number ? CompareNumbers(left, right) < 0 : left.Kind == JsonKind.String && left.Unescape().SequenceCompareTo(right.Unescape()) < 0);

    private static int CompareNumbers(JsonText left, JsonText right)
    {
        left.Meter.Compute((left.Bytes.Length + right.Bytes.Length) * JsonNumbers.StepsPerByte);
        return JsonNumbers.Compare(left.Bytes, right.Bytes);
    }

    private static bool HaveEqualElements(JsonText left, JsonText right, bool isStrict)
    {
        var others = right.ChildrenAt(0);
        foreach (var element in left.ChildrenAt(0))
        {
            if (!others.MoveNext() || !AreEqual(left.At(element), right.At(others.Current), isStrict))
            {
                return false;
            }
        }

        return !others.MoveNext();
    }

    private static bool HaveEqualMembers(JsonText left, JsonText right, bool isStrict)
    {
        var held = left.Meter.HeldBytes;
        var (members, others) = (left.MembersByName(), right.MembersByName());
        var areEqual = members.Count == others.Count;
        foreach (var (name, member) in members)
        {
            areEqual = areEqual && others.TryGetValue(name, out var other) && AreEqual(left.At(member), right.At(other), isStrict);
        }

        left.Meter.Release(left.Meter.HeldBytes - held);
        return areEqual;
    }
}
