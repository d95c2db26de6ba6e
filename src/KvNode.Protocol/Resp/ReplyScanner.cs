using System.Buffers;
using System.Buffers.Text;

namespace KvNode.Protocol.Resp;

/// <summary>Finds the end of replies in RESP2 while they arrive. It looks at each line once, and skips the payloads.</summary>
internal sealed class ReplyScanner
{
    // The longest is that of a 64-bit number.
    private const int HeaderBytesMax = 32;

    // Replies and elements that are missing, and bytes of the payload at hand.
    private long _left;
    private long _skip;
    private SequencePosition? _at;

    /// <param name="replies">Whole replies to come.</param>
    public void Begin(long replies) => (_left, _skip, _at) = (replies, 0, null);

    /// <param name="received">All that has arrived since <see cref="Begin"/>. Nothing of it was given back.</param>
    /// <param name="end">The end of the last reply.</param>
    /// <returns>False while something is missing.</returns>
    public bool TryFindEnd(in ReadOnlySequence<byte> received, out SequencePosition end)
    {
        var reader = new SequenceReader<byte>(_at is { } at ? received.Slice(at) : received);
        while (_left > 0 || _skip > 0)
        {
            var skipped = Math.Min(_skip, reader.Remaining);
            reader.Advance(skipped);
            _skip -= skipped;
            if (_skip > 0 || (_left > 0 && !TryReadLine(ref reader)))
            {
                break;
            }
        }

        _at = end = reader.Position;
        return _left == 0 && _skip == 0;
    }

    private bool TryReadLine(ref SequenceReader<byte> reader)
    {
        if (!reader.TryReadTo(out ReadOnlySequence<byte> line, (byte)'\n'))
        {
            return false;
        }

        _left--;
        var kind = line.FirstSpan[0];
        if (kind is not ((byte)'$' or (byte)'*'))
        {
            return true;
        }

        Span<byte> header = stackalloc byte[HeaderBytesMax];
        line.CopyTo(header);
        _ = Utf8Parser.TryParse(header[1..], out long count, out _);
        _skip = kind == (byte)'$' && count >= 0 ? count + 2 : 0;
        _left += kind == (byte)'*' ? Math.Max(count, 0) : 0;
        return true;
    }
}
