using System.Buffers.Text;
using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>The arguments of a KEYS command.</summary>
/// <remarks><c>pattern *( PIVOT key / LIMIT n / DESC / WITHVALUES )</c>, in any case and order; the last one wins.</remarks>
/// <param name="Pivot">Null for none.</param>
/// <param name="Limit">Most keys to answer.</param>
internal sealed record KeysRequest(byte[] Pattern, byte[]? Pivot, long Limit, bool Descending, bool WithValues)
{
    /// <returns>Null: the options are wrong.</returns>
    public static KeysRequest? Read(CommandArgs args)
    {
        var (pivotAt, limit, descending, withValues) = (0, long.MaxValue, false, false);
        for (var i = 2; i < args.Count; i++)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "DESC"u8))
            {
                descending = true;
            }
            else if (Ascii.EqualsIgnoreCase(args[i], "WITHVALUES"u8))
            {
                withValues = true;
            }
            else if (Ascii.EqualsIgnoreCase(args[i], "PIVOT"u8) && i + 1 < args.Count)
            {
                pivotAt = ++i;
            }
            else if (!Ascii.EqualsIgnoreCase(args[i], "LIMIT"u8) || ++i == args.Count || !TryReadLimit(args[i], out limit))
            {
                return null;
            }
        }

        return new(args[1].ToArray(), pivotAt > 0 ? args[pivotAt].ToArray() : null, limit, descending, withValues);
    }

    /// <summary>The part of the pattern's range on the far side of the pivot, which is left out in both directions. False when nothing can be
    /// there.</summary>
    public bool TryGetRange(out KeyRange range)
    {
        range = KeyPattern.RangeOf(Pattern, new byte[KeyPattern.RangeBytes(Pattern)]) with { Descending = Descending };
        if (Pivot is not null && !Descending && Pivot.SequenceCompareTo(range.Start) >= 0)
        {
            range = range with { Start = Pivot, StartExclusive = true };
        }

        if (Pivot is not null && Descending && (!range.HasEnd || Pivot.SequenceCompareTo(range.End) < 0))
        {
            range = range with { End = Pivot, HasEnd = true };
        }

        return !range.HasEnd || range.Start.SequenceCompareTo(range.End) < 0;
    }

    /// <summary>A whole number in base 10 from 0 to the greatest of 64 bits.</summary>
    private static bool TryReadLimit(ReadOnlySpan<byte> word, out long limit) =>
        Utf8Parser.TryParse(word, out limit, out var consumed) && consumed == word.Length && limit >= 0;
}
