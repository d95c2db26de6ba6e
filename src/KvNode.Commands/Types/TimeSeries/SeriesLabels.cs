using System.Buffers.Binary;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Walks the labels of a series, in the order in which they were given.</summary>
/// <remarks>PERSISTED, little-endian: <code>(length 2 | name | length 2 | value)...</code></remarks>
internal ref struct SeriesLabels(ReadOnlySpan<byte> bytes)
{
    private ReadOnlySpan<byte> _rest = bytes;

    public ReadOnlySpan<byte> Name { get; private set; }

    public ReadOnlySpan<byte> Value { get; private set; }

    /// <returns>False when the labels would be beyond <see cref="CommandLimits.SeriesLabelBytesMax"/>.</returns>
    public static bool TryAdd(List<byte> labels, ReadOnlySpan<byte> word)
    {
        if ((long)labels.Count + sizeof(ushort) + word.Length > CommandLimits.SeriesLabelBytesMax)
        {
            return false;
        }

        labels.AddRange([(byte)word.Length, (byte)(word.Length >> 8)]);
        labels.AddRange(word);
        return true;
    }

    public static int CountIn(ReadOnlySpan<byte> bytes)
    {
        var count = 0;
        for (var labels = new SeriesLabels(bytes); labels.MoveNext();)
        {
            count++;
        }

        return count;
    }

    /// <returns>Empty when there is no such label.</returns>
    public static ReadOnlySpan<byte> Find(ReadOnlySpan<byte> bytes, scoped ReadOnlySpan<byte> name)
    {
        for (var labels = new SeriesLabels(bytes); labels.MoveNext();)
        {
            if (labels.Name.SequenceEqual(name))
            {
                return labels.Value;
            }
        }

        return default;
    }

    public bool MoveNext()
    {
        if (_rest.IsEmpty)
        {
            return false;
        }

        Name = Take();
        Value = Take();
        return true;
    }

    private ReadOnlySpan<byte> Take()
    {
        var word = _rest.Slice(sizeof(ushort), BinaryPrimitives.ReadUInt16LittleEndian(_rest));
        _rest = _rest[(sizeof(ushort) + word.Length)..];
        return word;
    }
}
