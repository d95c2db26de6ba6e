using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>Short elements of a list on their way into blocks. One thread at a time.</summary>
internal sealed class ShortElements
{
    private readonly List<byte> _lengths = [];
    private readonly List<byte> _bytes = [];

    public int Count => _lengths.Count;

    /// <summary>The room that they take in blocks.</summary>
    public int Size => _lengths.Count + _bytes.Count;

    /// <summary>At least the room that they take in a head, where a length of 15 or more has a second byte.</summary>
    public int InlineSize => Size + Math.Min(Count, _bytes.Count / 15);

    public ReadOnlySpan<byte> Lengths => CollectionsMarshal.AsSpan(_lengths);

    /// <summary>All elements, one after the other.</summary>
    public ReadOnlySpan<byte> Bytes => CollectionsMarshal.AsSpan(_bytes);

    public static bool IsShort(ReadOnlySpan<byte> element) => element.Length <= StoreLimits.PackedElementBytesMax;

    public void Add(ReadOnlySpan<byte> element)
    {
        _lengths.Add(checked((byte)element.Length));
        _bytes.AddRange(element);
    }

    public void AddRange(ReadOnlySpan<byte> lengths, ReadOnlySpan<byte> bytes)
    {
        _lengths.AddRange(lengths);
        _bytes.AddRange(bytes);
    }

    /// <param name="elements">Null: there are none.</param>
    /// <param name="isReversed">The last one comes first.</param>
    public void AddRange(ShortElements? elements, bool isReversed)
    {
        if (elements is null)
        {
            return;
        }

        var lengths = elements.Lengths;
        var bytes = elements.Bytes;
        if (!isReversed)
        {
            AddRange(lengths, bytes);
            return;
        }

        for (var i = lengths.Length - 1; i >= 0; i--)
        {
            Add(bytes[^lengths[i]..]);
            bytes = bytes[..^lengths[i]];
        }
    }

    public void Clear()
    {
        _lengths.Clear();
        _bytes.Clear();
    }
}
