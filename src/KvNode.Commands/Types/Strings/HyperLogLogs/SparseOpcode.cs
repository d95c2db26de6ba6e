namespace KvNode.Commands.Types.Strings.HyperLogLogs;

/// <summary>One opcode of a sparse <see cref="HyperLogLog"/>: a run of registers that have the same rank.</summary>
internal readonly record struct SparseOpcode(byte Rank, int Run, int Bytes)
{
    public const int RankMax = 32;
    public const int RankRunMax = 4;
    private const int ShortRunMax = 64;

    /// <summary>Reads the opcode at the start of sound ones.</summary>
    public static SparseOpcode Read(ReadOnlySpan<byte> from)
    {
        var first = from[0];
        return first >= 0x80 ? new SparseOpcode((byte)(((first >> 2) & 31) + 1), (first & 3) + 1, 1)
            : first < 0x40 ? new SparseOpcode(0, first + 1, 1)
            : new SparseOpcode(0, (((first & 63) << 8) | from[1]) + 1, 2);
    }

    /// <summary>Writes a run in its shortest form, and returns the bytes that took. Nothing for an empty run.</summary>
    public static int Write(Span<byte> to, int rank, int run)
    {
        if (run == 0)
        {
            return 0;
        }

        if (rank > 0)
        {
            to[0] = (byte)(0x80 | ((rank - 1) << 2) | (run - 1));
            return 1;
        }

        if (run <= ShortRunMax)
        {
            to[0] = (byte)(run - 1);
            return 1;
        }

        to[0] = (byte)(0x40 | ((run - 1) >> 8));
        to[1] = (byte)(run - 1);
        return 2;
    }
}
