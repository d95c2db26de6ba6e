using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace KvNode.Search.Records.Vectors;

/// <summary>Says which vectors of a field have codes. PERSISTED: the fields in this order, little-endian.</summary>
/// <remarks>Invariant, once it <see cref="IsReady"/>: each vector is in the tail, has a mark, or has its present value in a block.
/// Blocks may also have codes of former values. These cost a query only time, because it measures each result by the vector itself.</remarks>
[StructLayout(LayoutKind.Sequential)]
internal struct CodeState
{
    /// <summary>Each pass over all vectors writes a new generation of blocks. 0: the field has no state yet.</summary>
    public long Generation;

    /// <summary>The pass has coded the vectors up to this number.</summary>
    public long PassedNumber;

    /// <summary>The pass ends with this number. It is 0 once the pass has also deleted the generation before.</summary>
    public long PassEnd;

    /// <summary>Greater numbers are the tail.</summary>
    public long CodedNumber;

    /// <summary>The vectors before the tail. The first pass counts them on its way.</summary>
    public long Vectors;

    public long TailVectors;

    /// <summary>Vectors before the tail that were written after their block.</summary>
    public long MarkedVectors;

    /// <summary>Of this generation.</summary>
    public long Blocks;

    /// <summary>In these blocks, stale ones too.</summary>
    public long Codes;

    /// <summary>The state's clock at the last block.</summary>
    public long CodedAtMs;

    public readonly bool Exists => Generation > 0;

    public readonly bool HasPass => PassEnd > 0;

    /// <summary>Queries use the blocks, and the <see cref="SignCodes"/> are dead.</summary>
    public readonly bool IsReady => Generation > 1 || (Exists && PassedNumber >= PassEnd);

    [UnscopedRef]
    public readonly ReadOnlySpan<byte> Record => MemoryMarshal.AsBytes(new ReadOnlySpan<CodeState>(in this));

    public static CodeState Read(ReadOnlySpan<byte> record) => record.IsEmpty ? default : MemoryMarshal.Read<CodeState>(record);

    /// <param name="added">1 for a vector that is new, and -1 for one that is gone.</param>
    public void Count(long number, int added)
    {
        if (number > CodedNumber)
        {
            TailVectors += added;
        }
        else if (IsReady || number <= PassedNumber || number > PassEnd)
        {
            Vectors += added;
        }
    }
}
