using System.Buffers.Text;
using KvNode.Native;
using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>Room for one string that a payload does not hold as it is: a number or a compressed text.</summary>
internal sealed class RdbScratch : IDisposable
{
    private const int NumberBytesMax = 20;

    private byte[] _bytes = [];
    private SpillingMemory? _long;

    /// <summary>Makes room for a text. The text before it is gone.</summary>
    public unsafe Span<byte> Take(int length)
    {
        if (NodeScope.Current.Spill is { } spill && length > spill.FromBytes)
        {
            Dispose();
            _long = new SpillingMemory(new MemorySpill(spill.Directory, spill.FromBytes));
            return new Span<byte>(_long.Map(length), length);
        }

        if (length > _bytes.Length)
        {
            Dispose();
            _bytes = BufferPool.Rent<byte>(length);
        }

        return _bytes.AsSpan(0, length);
    }

    public ReadOnlySpan<byte> Print(long number)
    {
        var target = Take(NumberBytesMax);
        _ = Utf8Formatter.TryFormat(number, target, out var length);
        return target[..length];
    }

    public void Dispose()
    {
        _long?.Dispose();
        _long = null;
        if (_bytes.Length > 0)
        {
            BufferPool.Return(_bytes);
            _bytes = [];
        }
    }
}

/// <summary>Whole numbers of 1 to 8 bytes, as all of Redis's forms hold them.</summary>
internal static class RdbNumber
{
    /// <summary>Little-endian, with a sign.</summary>
    public static long Read(ReadOnlySpan<byte> bytes)
    {
        long number = (sbyte)bytes[^1];
        for (var i = bytes.Length - 2; i >= 0; i--)
        {
            number = (number << 8) | bytes[i];
        }

        return number;
    }
}
