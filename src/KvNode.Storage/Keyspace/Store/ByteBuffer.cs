namespace KvNode.Storage;

/// <summary>Bytes that are often replaced and seldom grow.</summary>
internal sealed class ByteBuffer
{
    private byte[] _bytes = [];
    private int _length;

    public void Set(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > _bytes.Length)
        {
            _bytes = new byte[Math.Max(bytes.Length, 2 * _bytes.Length)];
        }

        bytes.CopyTo(_bytes);
        _length = bytes.Length;
    }

    public byte[] ToArray() => _bytes.AsSpan(0, _length).ToArray();
}
