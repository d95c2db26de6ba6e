namespace KvNode.Raft.Transport;

/// <summary>Bytes that wait to be sent, in one piece of pooled memory that grows. One thread at a time.</summary>
internal sealed class SendBuffer
{
    /// <summary>Memory above this is given back once sent.</summary>
    private const int KeptBytesMax = 2 << 20;

    private const int BytesMin = 16 * 1024;

    private byte[] _array = [];
    private int _start;

    public int Length { get; private set; }

    public ReadOnlyMemory<byte> Memory => _array.AsMemory(_start, Length);

    public ReadOnlySpan<byte> Span => _array.AsSpan(_start, Length);

    /// <summary>Room for more bytes at the end, for the caller to fill; what is in it is left over.</summary>
    public Span<byte> Add(int bytes)
    {
        var length = checked(Length + bytes);
        if (length > _array.Length - _start)
        {
            MakeRoom(length);
        }

        var room = _array.AsSpan(_start + Length, bytes);
        Length = length;
        return room;
    }

    /// <summary>Forgets the first bytes.</summary>
    public void Skip(int bytes)
    {
        _start += bytes;
        Length -= bytes;
        if (Length == 0)
        {
            Clear();
        }
    }

    public void Clear()
    {
        _start = 0;
        Length = 0;
        if (_array.Length > KeptBytesMax)
        {
            Return();
        }
    }

    /// <summary>Empty, with nothing held. May be used again.</summary>
    public void Free()
    {
        _start = 0;
        Length = 0;
        Return();
    }

    /// <summary>Moves the bytes to the front, where that frees half of the memory or more, else into a larger piece.</summary>
    private void MakeRoom(int length)
    {
        if (length <= _array.Length / 2)
        {
            Span.CopyTo(_array);
        }
        else
        {
            var doubled = (int)Math.Min((long)_array.Length * 2, Array.MaxLength);
            var array = LargeArrays.Rent(Math.Max(Math.Max(BytesMin, doubled), length));
            Span.CopyTo(array);
            Return();
            _array = array;
        }

        _start = 0;
    }

    private void Return()
    {
        if (_array.Length > 0)
        {
            LargeArrays.Return(_array);
            _array = [];
        }
    }
}
