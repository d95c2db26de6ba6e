using System.Buffers.Text;

namespace KvNode.Server.Front;

/// <summary>Finds the end of one value of RESP2 or RESP3 while it arrives. A node has written it, so it is well-formed. A mutable struct.</summary>
internal struct ReplyCutter
{
    // The values that have not begun, the bytes that the string at hand lacks, and whether the outermost value has begun.
    private long _values;
    private long _payloadBytes;
    private bool _hasBegun;

    /// <summary>So many of the bytes belong to the value, as far as it has come.</summary>
    public int Length { get; private set; }

    /// <summary>The caller has removed a piece of the value.</summary>
    public bool IsInPieces { get; private set; }

    /// <param name="bytes">They begin with the value, or with its rest after <see cref="NotePieceRemoved"/>.</param>
    /// <returns>True: the value ends at <see cref="Length"/>.</returns>
    public bool TryFindEnd(ReadOnlySpan<byte> bytes)
    {
        if (!_hasBegun)
        {
            _hasBegun = true;
            _values = 1;
        }

        while (true)
        {
            var skipped = (int)Math.Min(_payloadBytes, bytes.Length - Length);
            Length += skipped;
            _payloadBytes -= skipped;
            if (_payloadBytes > 0 || _values == 0)
            {
                return _payloadBytes == 0;
            }

            var lineBytes = bytes[Length..].IndexOf((byte)'\n') + 1;
            if (lineBytes == 0)
            {
                return false;
            }

            TakeLine(bytes.Slice(Length, lineBytes));
            Length += lineBytes;
        }
    }

    public void NotePieceRemoved()
    {
        Length = 0;
        IsInPieces = true;
    }

    private void TakeLine(ReadOnlySpan<byte> line)
    {
        _values--;
        var kind = (char)line[0];
        if (kind is not ('$' or '=' or '*' or '~' or '>' or '%') || !Utf8Parser.TryParse(line[1..], out long count, out _) || count < 0)
        {
            return;
        }

        if (kind is '$' or '=')
        {
            _payloadBytes = count + 2;
        }
        else
        {
            _values += kind == '%' ? 2 * count : count;
        }
    }
}
