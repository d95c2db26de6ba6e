namespace KvNode.Commands.Types.Common;

/// <summary>Gives a string of an RDB payload in pieces. An almost empty Bloom filter of 1 GB has 12 MB there, and must not be unpacked at once.</summary>
/// <remarks>LZF repeats only the last 8 KiB, so a window of that size is all that stays of the earlier pieces.
/// <code>
/// 000nnnnn, n + 1 bytes                           these bytes
/// lllddddd, [more length, if l is 7], distance    length + 2 bytes from distance + 1 bytes back
/// </code></remarks>
internal ref struct TextPieces(ReadOnlySpan<byte> bytes, long length, bool isPacked)
{
    private const int WindowBytes = 8 * 1024;
    private const int PieceBytes = 32 * 1024;
    private const int RunBytesMax = 264;

    private ReadOnlySpan<byte> _rest = bytes;
    private byte[]? _buffer;
    private int _filled;
    private long _given;

    /// <summary>The length that the payload announces.</summary>
    public long Length { get; } = length;

    /// <summary>All pieces were right, and had the announced length together.</summary>
    public readonly bool IsComplete => _rest.IsEmpty && _given == Length;

    /// <param name="piece">Valid until the next call.</param>
    /// <returns>False at the end, and where the bytes are wrong.</returns>
    public bool TryNext(out ReadOnlySpan<byte> piece)
    {
        if (isPacked)
        {
            piece = Unpack();
        }
        else
        {
            piece = _rest[..Math.Min(_rest.Length, PieceBytes)];
            _rest = _rest[piece.Length..];
        }

        _given += piece.Length;
        return !piece.IsEmpty && _given <= Length;
    }

    private ReadOnlySpan<byte> Unpack()
    {
        _buffer ??= new byte[Math.Clamp(Length, 0, WindowBytes + PieceBytes) + RunBytesMax];
        var kept = Math.Min(_filled, WindowBytes);
        _buffer.AsSpan(_filled - kept, kept).CopyTo(_buffer);
        _filled = kept;
        while (!_rest.IsEmpty && _filled + RunBytesMax <= _buffer.Length)
        {
            if (!TryUnpackRun(_buffer))
            {
                return default;
            }
        }

        return _buffer.AsSpan(kept.._filled);
    }

    private bool TryUnpackRun(byte[] buffer)
    {
        var control = _rest[0];
        var count = control >> 5;
        var runBytes = count switch { 0 => control + 2, 7 => 3, _ => 2 };
        if (_rest.Length < runBytes)
        {
            return false;
        }

        if (count == 0)
        {
            _rest[1..runBytes].CopyTo(buffer.AsSpan(_filled));
            _filled += runBytes - 1;
        }
        else
        {
            var distance = ((control & 31) << 8) + _rest[runBytes - 1] + 1;
            if (distance > _filled)
            {
                return false;
            }

            for (var end = _filled + 2 + count + (count == 7 ? _rest[1] : 0); _filled < end; _filled++)
            {
                buffer[_filled] = buffer[_filled - distance];
            }
        }

        _rest = _rest[runBytes..];
        return true;
    }
}
