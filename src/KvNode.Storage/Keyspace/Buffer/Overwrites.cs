using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The earlier bytes of values that were changed in place, for an undo. The values lie in an arena, so they never move. Writer only.</summary>
internal sealed unsafe class Overwrites
{
    // The memory of a larger step is given back.
    private const int KeptBytes = 64 * 1024;

    private readonly List<(nint Address, int Length)> _places = [];
    private readonly List<byte> _bytes = [];

    public bool IsEmpty => _places.Count == 0;

    /// <summary>These bytes are about to change.</summary>
    public void Keep(ReadOnlySpan<byte> place)
    {
        _places.Add(((nint)Unsafe.AsPointer(ref MemoryMarshal.GetReference(place)), place.Length));
        _bytes.AddRange(place);
    }

    /// <summary>Writes the earlier bytes back, the last change first.</summary>
    public void Restore()
    {
        var bytes = CollectionsMarshal.AsSpan(_bytes);
        for (var i = _places.Count - 1; i >= 0; i--)
        {
            var (address, length) = _places[i];
            bytes[^length..].CopyTo(new Span<byte>((void*)address, length));
            bytes = bytes[..^length];
        }

        Clear();
    }

    public void Clear()
    {
        _places.Clear();
        _bytes.Clear();
        if (_bytes.Capacity > KeptBytes)
        {
            _places.Capacity = 0;
            _bytes.Capacity = 0;
        }
    }
}
