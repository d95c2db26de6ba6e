using System.Runtime.CompilerServices;

namespace KvNode.Search.Queries;

/// <summary>A document has a term.</summary>
/// <remarks>A query makes one for each posting. It is set in its place, because the processor stalls on the copy of a struct that it has just written.</remarks>
internal struct TermHit
{
    public const int Bytes = 2 * sizeof(long);

    private const int BoundBits = 16;

    private ulong _numberAndBound;
    private ulong _termAndFrequency;

    public readonly long Number => (long)(_numberAndBound >> BoundBits);

    /// <summary>The document has at least so many words.</summary>
    public readonly uint LengthBound => (ushort)_numberAndBound;

    public readonly uint Frequency => (uint)_termAndFrequency;

    /// <summary>Its position in <see cref="TermHits.Documents"/>.</summary>
    public readonly int Term => (int)(_termAndFrequency >> 33);

    /// <summary>False: it is only in other fields than the query's.</summary>
    public readonly bool IsInScope => (_termAndFrequency & (1UL << 32)) != 0;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Set(long number, long frequency, uint lengthBound, int term, bool isInScope)
    {
        _numberAndBound = ((ulong)number << BoundBits) | Math.Min(lengthBound, ushort.MaxValue);
        _termAndFrequency = ((ulong)term << 33) | (isInScope ? 1UL << 32 : 0) | (ulong)Math.Min(frequency, uint.MaxValue);
    }

    /// <summary>Adds the occurrences of another form in the same document.</summary>
    public void Add(TermHit other) => Set(Number, (long)Frequency + other.Frequency, LengthBound, Term, IsInScope || other.IsInScope);
}
