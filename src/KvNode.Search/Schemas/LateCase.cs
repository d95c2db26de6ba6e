using System.Buffers;
using System.Text;

namespace KvNode.Search.Schemas;

/// <summary>The capitals from U+2000 on, such as the full-width Ｎ. <see cref="LowerCase"/> lacks them, so an index stores them as they are written,
/// and a query compares them in either case.</summary>
/// <remarks>Both letters of each pair have the same length in UTF-8, so an offset in a folded term is also one in the stored term.</remarks>
internal static class LateCase
{
    private const byte LeadByteMin = 0xE2;

    // Each capital of a range is so far before its lower case.
    private static readonly (int First, int Last, int Step, int Distance)[] Capitals =
    [
        (0x2132, 0x2132, 1, 28), (0x2160, 0x216F, 1, 16), (0x2183, 0x2183, 1, 1), (0x24B6, 0x24CF, 1, 26), (0x2C00, 0x2C2F, 1, 48), (0x2C60, 0x2C60, 1, 1),
        (0x2C67, 0x2C6B, 2, 1), (0x2C72, 0x2C75, 3, 1), (0x2C80, 0x2CE2, 2, 1), (0x2CEB, 0x2CED, 2, 1), (0x2CF2, 0x2CF2, 1, 1), (0xA640, 0xA66C, 2, 1),
        (0xA680, 0xA69A, 2, 1), (0xA722, 0xA72E, 2, 1), (0xA732, 0xA76E, 2, 1), (0xA779, 0xA77B, 2, 1), (0xA77E, 0xA786, 2, 1), (0xA78B, 0xA78B, 1, 1),
        (0xA790, 0xA792, 2, 1), (0xA796, 0xA7A8, 2, 1), (0xA7B4, 0xA7C2, 2, 1), (0xFF21, 0xFF3A, 1, 32), (0x10400, 0x10427, 1, 40), (0x104B0, 0x104D3, 1, 40),
        (0x10C80, 0x10CB2, 1, 64), (0x118A0, 0x118BF, 1, 32), (0x16E40, 0x16E5F, 1, 32), (0x1E900, 0x1E921, 1, 34),
    ];

    public static byte[] Lower(ReadOnlySpan<byte> text) => Change(text, toLower: true);

    public static byte[] Upper(ReadOnlySpan<byte> text) => Change(text, toLower: false);

    /// <summary>The text has a letter of such a pair, in either case.</summary>
    public static bool IsIn(ReadOnlySpan<byte> text) => text.ContainsAnyInRange(LeadByteMin, byte.MaxValue) && !Lower(text).AsSpan().SequenceEqual(Upper(text));

    private static byte[] Change(ReadOnlySpan<byte> text, bool toLower)
    {
        var changed = text.ToArray();
        for (var at = 0; at < text.Length; at++)
        {
            if (text[at] >= LeadByteMin && Rune.DecodeFromUtf8(text[at..], out var letter, out _) == OperationStatus.Done)
            {
                _ = new Rune(Change(letter.Value, toLower)).EncodeToUtf8(changed.AsSpan(at));
            }
        }

        return changed;
    }

    private static int Change(int point, bool toLower)
    {
        foreach (var (first, last, step, distance) in Capitals)
        {
            var capital = toLower ? point : point - distance;
            if (capital >= first && capital <= last && (capital - first) % step == 0)
            {
                return toLower ? capital + distance : capital;
            }
        }

        return point;
    }
}
