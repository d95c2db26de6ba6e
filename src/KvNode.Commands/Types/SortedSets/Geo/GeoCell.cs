using System.Runtime.CompilerServices;

namespace KvNode.Commands.Types.SortedSets.Geo;

/// <summary>A cell of a map with <c>2^Steps</c> rows and as many columns.</summary>
/// <remarks>A place is stored as the number of its cell in the finest map: the bits of its row and column by turns. So the cells inside a
/// coarser one follow each other, and a cell is a range of scores.</remarks>
internal readonly record struct GeoCell(uint Row, uint Column, int Steps)
{
    public const int StepsMax = 26;

    private const int HashChars = 11;
    private const int CharBits = 5;
    private const double StandardLatitudeMax = 90;

    public double South => Latitude(Row);

    public double North => Latitude(Row + 1);

    public double West => Longitude(Column);

    public double East => Longitude(Column + 1);

    public ulong Number => Spread(Row) | (Spread(Column) << 1);

    public ScoreRange Scores
    {
        get
        {
            var finer = 2 * (StepsMax - Steps);
            return new ScoreRange(Number << finer, (Number + 1) << finer) { MaxExclusive = true };
        }
    }

    /// <summary>The part of the map's side that a cell takes. It is a power of two, so a product with it has the bits of a division.</summary>
    private double Share => (1L << (StepsMax - Steps)) * (1.0 / (1L << StepsMax));

    public static GeoCell Of(GeoPoint point, int steps = StepsMax) => Of(point, steps, GeoPoint.LatitudeMax);

    /// <summary>The middle of the cell that a score stands for.</summary>
    public static GeoPoint PointOf(double score)
    {
        // Only the signed conversion is one instruction.
        var number = score is >= 0 and < long.MaxValue ? (ulong)double.ConvertToIntegerNative<long>(score) : (ulong)score;
        var cell = new GeoCell(Gather(number), Gather(number >> 1), StepsMax);
        return new GeoPoint(
            Math.Clamp((cell.West + cell.East) / 2, -GeoPoint.LongitudeMax, GeoPoint.LongitudeMax),
            Math.Clamp((cell.South + cell.North) / 2, -GeoPoint.LatitudeMax, GeoPoint.LatitudeMax));
    }

    /// <summary>Writes the name of a place by which other programs know it. Their map goes to the poles.</summary>
    public static byte[] StandardHashOf(GeoPoint point)
    {
        var letters = "0123456789bcdefghjkmnpqrstuvwxyz"u8;
        var number = Of(point, StepsMax, StandardLatitudeMax).Number;
        var hash = new byte[HashChars];
        for (var i = 0; i < HashChars; i++)
        {
            // 52 bits are ten letters; the eleventh is always the first of the alphabet.
            var shift = (2 * StepsMax) - ((i + 1) * CharBits);
            hash[i] = letters[shift < 0 ? 0 : (int)(number >> shift) & 31];
        }

        return hash;
    }

    /// <summary>The cell so many rows to the north and columns to the east. The map has no edges.</summary>
    public GeoCell Move(int rows, int columns)
    {
        var mask = (1U << Steps) - 1;
        return this with { Row = (uint)(Row + rows) & mask, Column = (uint)(Column + columns) & mask };
    }

    private static GeoCell Of(GeoPoint point, int steps, double latitudeMax)
    {
        var cells = 1L << steps;
        var row = (point.Latitude + latitudeMax) / (2 * latitudeMax) * cells;
        var column = (point.Longitude + GeoPoint.LongitudeMax) / (2 * GeoPoint.LongitudeMax) * cells;
        return new GeoCell((uint)row, (uint)column, steps);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private double Latitude(uint row) => -GeoPoint.LatitudeMax + (row * Share * (2 * GeoPoint.LatitudeMax));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private double Longitude(uint column) => -GeoPoint.LongitudeMax + (column * Share * (2 * GeoPoint.LongitudeMax));

    /// <summary>Puts a zero bit behind each bit.</summary>
    private static ulong Spread(uint bits)
    {
        ulong x = bits;
        x = (x | (x << 16)) & 0x0000_FFFF_0000_FFFF;
        x = (x | (x << 8)) & 0x00FF_00FF_00FF_00FF;
        x = (x | (x << 4)) & 0x0F0F_0F0F_0F0F_0F0F;
        x = (x | (x << 2)) & 0x3333_3333_3333_3333;
        return (x | (x << 1)) & 0x5555_5555_5555_5555;
    }

    /// <summary>Takes every second bit.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint Gather(ulong x)
    {
        x &= 0x5555_5555_5555_5555;
        x = (x | (x >> 1)) & 0x3333_3333_3333_3333;
        x = (x | (x >> 2)) & 0x0F0F_0F0F_0F0F_0F0F;
        x = (x | (x >> 4)) & 0x00FF_00FF_00FF_00FF;
        x = (x | (x >> 8)) & 0x0000_FFFF_0000_FFFF;
        return (uint)(x | (x >> 16));
    }
}
