namespace KvNode.Archive.Format;

/// <summary>A stream with the bytes that were already taken from it.</summary>
internal sealed class Rejoined(byte[] front, Stream rest) : InputStream
{
    private ReadOnlyMemory<byte> _front = front;

    /// <returns>Fewer bytes only if the stream has no more.</returns>
    public static byte[] TakeFront(Stream source, int bytes)
    {
        var front = new byte[bytes];
        Array.Resize(ref front, source.ReadAtLeast(front, bytes, throwOnEndOfStream: false));
        return front;
    }

    public override int Read(byte[] buffer, int offset, int count) =>
        _front.IsEmpty ? rest.Read(buffer, offset, count) : Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer)
    {
        if (_front.IsEmpty)
        {
            return rest.Read(buffer);
        }

        var count = Math.Min(buffer.Length, _front.Length);
        _front.Span[..count].CopyTo(buffer);
        _front = _front[count..];
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        rest.Dispose();
        base.Dispose(disposing);
    }
}
