namespace KvNode.Storage;

/// <summary>Deletes all keys of a table that match a pattern: those of the layers below its buffer, and the earlier writes of that buffer.</summary>
/// <remarks>It leaves keys alone that had expired before it, because <c>DueKeys</c> may still have to find them. Immutable.</remarks>
internal sealed class RangeTombstone(byte table, KeyMatcher matcher, in KeyRange range)
{
    private readonly byte[] _start = range.Start.ToArray();
    private readonly byte[] _end = range.End.ToArray();
    private readonly bool _hasEnd = range.HasEnd;

    public byte Table => table;

    public required ulong Sequence { get; init; }

    /// <summary>The state's clock when it was written. No view that sees it has an earlier one.</summary>
    public required long ClockMs { get; init; }

    /// <summary>The number of keys that it has deleted.</summary>
    public required long Keys { get; init; }

    /// <summary>Holds all keys that match.</summary>
    public KeyRange Range => new() { Start = _start, End = _end, HasEnd = _hasEnd };

    /// <summary>Every key of <see cref="Range"/> matches.</summary>
    public bool IsSolid => matcher.IsPrefix;

    public bool Matches(byte keyTable, ReadOnlySpan<byte> key) => keyTable == table && matcher.Matches(key);

    /// <summary>Whether it deletes a value of a key that matches.</summary>
    /// <param name="written">The value's sequence number; 0 for one on disk.</param>
    public bool Deletes(ulong written, ReadOnlySpan<byte> stored) => written < Sequence && !ValueHead.IsDue(stored, ClockMs);
}
