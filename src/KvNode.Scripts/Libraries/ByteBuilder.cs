using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary>Gathers the bytes of a string that a script makes, within its budget.</summary>
/// <param name="budget">Pays for each buffer.</param>
/// <param name="spare">Takes the place of a new first buffer of its length, at the same price.</param>
internal struct ByteBuilder(Budget budget, byte[]? spare = null)
{
    private const int InitialBytes = 64;

    private byte[] _buffer = [];

    public int Length { get; private set; }

    public readonly ReadOnlySpan<byte> Written => _buffer.AsSpan(0, Length);

    public void Append(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(Reserve(bytes.Length));
        Length += bytes.Length;
    }

    public void Append(byte value)
    {
        Reserve(1)[0] = value;
        Length++;
    }

    public void AppendRepeated(byte value, int count)
    {
        if (count > 0)
        {
            Reserve(count)[..count].Fill(value);
            Length += count;
        }
    }

    /// <summary><c>%.{digits}g</c></summary>
    public void AppendNumber(double value, int digits)
    {
        budget.Spend(NumberFormatter.Steps);
        Length += NumberFormatter.WriteGeneral(value, digits, Reserve(NumberFormatter.BytesMax));
    }

    /// <summary>Room for at least so many bytes. <see cref="Advance"/> says how many have been written.</summary>
    public Span<byte> Reserve(int bytes)
    {
        if (_buffer.Length - Length < bytes)
        {
            var size = Math.Max(InitialBytes, Math.Max((long)_buffer.Length * 2, (long)Length + bytes));
            budget.Allocate(size);
            budget.SpendOnScan(size);
            budget.Free(_buffer.Length);
            if (_buffer.Length == 0 && size == spare?.Length)
            {
                _buffer = spare;
            }
            else
            {
                Array.Resize(ref _buffer, checked((int)size));
            }
        }

        return _buffer.AsSpan(Length);
    }

    public void Advance(int bytes) => Length += bytes;

    /// <summary>Ends the builder.</summary>
    public readonly LuaString ToLuaString()
    {
        var text = budget.NewString(Written);
        budget.Free(_buffer.Length);
        return text;
    }
}
