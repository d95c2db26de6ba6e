using System.Buffers;
using System.Buffers.Text;
using System.Text;

namespace KvNode.Protocol.Resp;

/// <summary>Finds the end of replies in RESP2 while they arrive. It looks at each line once, and skips the payloads.</summary>
/// <param name="bytesMax">
/// For the replies of another program, which may send anything: they are checked, so that a <see cref="ReplyReader"/> can read them, and
/// all their parts share this limit. Null: this process has written them.
/// </param>
internal sealed class ReplyScanner(int? bytesMax = null)
{
    // The longest is that of a 64-bit number.
    private const int HeaderBytesMax = 32;

    // No reply that is asked of another program has more.
    private const int ItemsMax = 1 << 20;
    private const int LineBytesMax = 64 * 1024;
    private const int ShownBytesMax = 100;

    // Replies and elements that are missing, and all elements that were announced.
    private long _left;
    private long _items;

    /// <summary>The bytes that were scanned since <see cref="Begin"/>.</summary>
    public long Length { get; private set; }

    /// <summary>The bytes that the payload at hand still lacks.</summary>
    public long BytesAnnounced { get; private set; }

    /// <param name="replies">Whole replies to come.</param>
    public void Begin(long replies) => (_left, _items, Length, BytesAnnounced) = (replies, 0, 0, 0);

    /// <param name="rest">All that has arrived behind the bytes that were scanned.</param>
    /// <param name="end">The end of the bytes that were scanned; at last that of the last reply.</param>
    /// <returns>False while something is missing.</returns>
    /// <exception cref="IOException">The replies are too long, or no RESP (<see cref="ReplyFormatException"/>).</exception>
    public bool TryScan(in ReadOnlySequence<byte> rest, out SequencePosition end)
    {
        var reader = new SequenceReader<byte>(rest);
        while (_left > 0 || BytesAnnounced > 0)
        {
            var skipped = Math.Min(BytesAnnounced, reader.Remaining);
            reader.Advance(skipped);
            BytesAnnounced -= skipped;
            if (BytesAnnounced > 0 || (_left > 0 && !TryReadLine(ref reader)))
            {
                break;
            }
        }

        Length += reader.Consumed;
        end = reader.Position;
        return _left == 0 && BytesAnnounced == 0;
    }

    /// <summary>Parses <c>$length\r</c> or <c>*count\r</c>.</summary>
    private static bool TryReadCount(in ReadOnlySequence<byte> line, out int count)
    {
        Span<byte> header = stackalloc byte[HeaderBytesMax];
        line.Slice(0, Math.Min(line.Length, HeaderBytesMax)).CopyTo(header);
        return Utf8Parser.TryParse(header[1..], out count, out var digits) && digits == line.Length - 2;
    }

    private static ReplyFormatException Senseless(in ReadOnlySequence<byte> line) =>
        new(Encoding.Latin1.GetString(line.Length > LineBytesMax ? line.Slice(0, ShownBytesMax) : line).TrimEnd('\r'));

    private bool TryReadLine(ref SequenceReader<byte> reader)
    {
        if (!reader.TryReadTo(out ReadOnlySequence<byte> line, (byte)'\n'))
        {
            return bytesMax is not null && reader.Remaining > LineBytesMax ? throw Senseless(reader.UnreadSequence) : false;
        }

        var kind = line.IsEmpty ? '\n' : (char)line.FirstSpan[0];
        var count = 0;
        var isKnown = kind is '$' or '*' ? TryReadCount(line, out count) : kind is '+' or '-' or ':';
        var items = kind == '*' ? Math.Max(count, 0) : 0;
        _left += items - 1L;
        _items += items;
        BytesAnnounced = kind == '$' && count >= 0 ? count + 2L : 0;
        if (bytesMax is null)
        {
            return true;
        }

        if (!isKnown || _items > ItemsMax || line.Length > LineBytesMax || line.Slice(line.Length - 1).FirstSpan is not [(byte)'\r'])
        {
            throw Senseless(line);
        }

        return Length + reader.Consumed + BytesAnnounced > bytesMax ? throw new IOException($"its reply is longer than {bytesMax} bytes") : true;
    }
}

/// <summary>Another program has sent something else than a reply.</summary>
internal sealed class ReplyFormatException(string line) : IOException($"its reply makes no sense: {line}");
