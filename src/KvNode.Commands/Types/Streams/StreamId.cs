using System.Buffers.Binary;

namespace KvNode.Commands.Types.Streams;

/// <summary>The id of a stream's entry: milliseconds, and a number among the entries of one millisecond.</summary>
internal readonly record struct StreamId(ulong Ms, ulong Number) : IComparable<StreamId>
{
    /// <summary>Length of an id on disk. Its bytes sort as ids do.</summary>
    public const int Bytes = 2 * sizeof(ulong);

    public static StreamId Last { get; } = new(ulong.MaxValue, ulong.MaxValue);

    /// <summary>The id after this one. The last id has none.</summary>
    public StreamId Next => Number == ulong.MaxValue ? new StreamId(Ms + 1, 0) : this with { Number = Number + 1 };

    /// <summary>The id before this one. The id 0-0 has none.</summary>
    public StreamId Previous => Number == 0 ? new StreamId(Ms - 1, ulong.MaxValue) : this with { Number = Number - 1 };

    public static bool operator <(StreamId left, StreamId right) => left.CompareTo(right) < 0;

    public static bool operator >(StreamId left, StreamId right) => left.CompareTo(right) > 0;

    public static bool operator <=(StreamId left, StreamId right) => left.CompareTo(right) <= 0;

    public static bool operator >=(StreamId left, StreamId right) => left.CompareTo(right) >= 0;

    public static StreamId Read(ReadOnlySpan<byte> source) =>
        new(BinaryPrimitives.ReadUInt64BigEndian(source), BinaryPrimitives.ReadUInt64BigEndian(source[sizeof(ulong)..]));

    public void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, Ms);
        BinaryPrimitives.WriteUInt64BigEndian(target[sizeof(ulong)..], Number);
    }

    public int CompareTo(StreamId other) => Ms == other.Ms ? Number.CompareTo(other.Number) : Ms.CompareTo(other.Ms);
}
