using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>A copy of the names of one stretch, without id and kind. Immutable.</summary>
/// <remarks>The offset of each name and the end of the last one come first, two bytes each. The names follow.</remarks>
public readonly struct StretchNames
{
    internal const int CountMax = 64;
    internal const int BytesMax = 4096;

    private readonly byte[] _bytes;

    internal StretchNames(byte[] bytes) => _bytes = bytes;

    public int Count => (OffsetOf(0) / sizeof(ushort)) - 1;

    public ReadOnlySpan<byte> this[int index]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _bytes.AsSpan(OffsetOf(index)..OffsetOf(index + 1));
    }

    internal int CountBefore(ReadOnlySpan<byte> name)
    {
        var low = 0;
        for (var high = Count; low < high;)
        {
            var middle = (low + high) >> 1;
            if (this[middle].SequenceCompareTo(name) < 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int OffsetOf(int index) => MemoryMarshal.Cast<byte, ushort>(_bytes.AsSpan())[index];

    /// <param name="room">Of <see cref="BytesMax"/>.</param>
    /// <param name="count">So many names follow.</param>
    internal ref struct Builder(Span<byte> room, int count)
    {
        private readonly Span<byte> _room = room;
        private int _length = (count + 1) * sizeof(ushort);
        private int _added;

        public bool TryAdd(scoped ReadOnlySpan<byte> name)
        {
            if (!name.TryCopyTo(_room[_length..]))
            {
                return false;
            }

            var offsets = MemoryMarshal.Cast<byte, ushort>(_room);
            offsets[_added++] = (ushort)_length;
            _length += name.Length;
            offsets[_added] = (ushort)_length;
            return true;
        }

        public readonly byte[] ToArray() => _room[.._length].ToArray();
    }
}
