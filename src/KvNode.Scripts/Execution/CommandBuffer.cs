using System.Buffers.Text;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>Writes a script's commands as RESP. One run after the other uses the same buffer.</summary>
internal sealed class CommandBuffer
{
    private const int InitialBytes = 512;
    private const int KeepBytesMax = 64 * 1024;

    /// <summary>Room for <c>$</c>, a length and the ends of two lines.</summary>
    private const int OverheadBytes = 24;

    private byte[] _bytes = new byte[InitialBytes];
    private (int Offset, int Length)[] _ranges = new (int, int)[16];
    private int _length;
    private int _count;

    public ScriptCommand Command => new(_bytes.AsSpan(0, _length), _ranges.AsSpan(0, _count));

    /// <summary>Begins a command with so many arguments.</summary>
    public void Begin(Budget budget, int count)
    {
        _length = 0;
        _count = 0;
        if (count > _ranges.Length)
        {
            _ranges = new (int, int)[count];
        }

        WriteHeader(budget, (byte)'*', count, 0);
    }

    public void Append(Budget budget, ReadOnlySpan<byte> argument)
    {
        budget.SpendOnScan(argument.Length);
        WriteHeader(budget, (byte)'$', argument.Length, argument.Length);
        argument.CopyTo(_bytes.AsSpan(_length));
        _ranges[_count++] = (_length, argument.Length);
        _length += argument.Length;
        EndLine();
    }

    /// <summary>Gives a buffer back that one large command has made.</summary>
    public void Trim()
    {
        if (_bytes.Length > KeepBytesMax)
        {
            _bytes = new byte[InitialBytes];
        }
    }

    private void WriteHeader(Budget budget, byte type, int number, int bytesAfter)
    {
        // The cost must not depend on how large an earlier run has left the buffer.
        var needed = (long)_length + bytesAfter + OverheadBytes;
        if (needed > KeepBytesMax)
        {
            budget.Allocate(bytesAfter + OverheadBytes);
        }

        if (needed > _bytes.Length)
        {
            Array.Resize(ref _bytes, checked((int)Math.Max(needed, Math.Min(_bytes.Length * 2L, Array.MaxLength))));
        }

        var line = _bytes.AsSpan(_length);
        line[0] = type;
        var digits = 1;
        if (number < 10)
        {
            line[1] = (byte)('0' + number);
        }
        else
        {
            _ = Utf8Formatter.TryFormat(number, line[1..], out digits);
        }

        _length += 1 + digits;
        EndLine();
    }

    private void EndLine()
    {
        "\r\n"u8.CopyTo(_bytes.AsSpan(_length));
        _length += 2;
    }
}
