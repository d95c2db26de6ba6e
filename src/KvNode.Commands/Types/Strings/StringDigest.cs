using System.Globalization;
using System.IO.Hashing;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>The digest of a string, as DIGEST and IFDEQ know it: XXH3 with 64 bits, in hexadecimal digits.</summary>
internal static class StringDigest
{
    public const int Digits = 16;

    private static readonly byte[] Zeros = new byte[4096];

    /// <param name="digits">Room for <see cref="Digits"/>.</param>
    public static ReadOnlySpan<byte> Of(StringValue text, WorkMeter meter, Span<byte> digits)
    {
        meter.Read(text.Length);
        var hash = text.IsWhole ? XxHash3.HashToUInt64(text.Join()) : OfParts(text);
        _ = hash.TryFormat(digits, out _, "x16", CultureInfo.InvariantCulture);
        return digits;
    }

    private static ulong OfParts(StringValue text)
    {
        var hash = new XxHash3();
        var done = 0;
        using var parts = text.Walk(0, text.Length);
        while (parts.MoveNext())
        {
            AppendZeros(hash, parts.Offset - done);
            hash.Append(parts.Bytes);
            done = parts.Offset + parts.Bytes.Length;
        }

        AppendZeros(hash, text.Length - done);
        return hash.GetCurrentHashAsUInt64();
    }

    private static void AppendZeros(XxHash3 hash, int count)
    {
        for (; count > 0; count -= Zeros.Length)
        {
            hash.Append(Zeros.AsSpan(0, Math.Min(count, Zeros.Length)));
        }
    }
}
