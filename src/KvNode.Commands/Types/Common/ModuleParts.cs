using System.Buffers.Binary;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Common;

/// <summary>The parts in which Redis saves the value of a module's type.</summary>
/// <remarks>PERSISTED by Redis.
/// <code>
/// value  07 | the id of the type | part... | 00
/// id     nine letters of 6 bits | version, 10 bits
/// part   02 number | 04 double, little-endian | 05 string
/// </code></remarks>
internal static class ModuleParts
{
    public const byte End = 0;
    public const byte Number = 2;
    public const byte Real = 4;
    public const byte Text = 5;

    public const int VersionBits = 10;

    private const string Letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

    public static ulong IdOf(string name, int version) =>
        (name.Aggregate(0UL, static (id, letter) => (id << 6) | (uint)Letters.IndexOf(letter, StringComparison.Ordinal)) << VersionBits) | (uint)version;

    public static void WriteNumber(RespWriter to, long number)
    {
        to.Raw([Number]);
        RdbWriter.WriteNumber(to, (ulong)number);
    }

    public static void WriteReal(RespWriter to, double number)
    {
        Span<byte> part = stackalloc byte[1 + sizeof(double)];
        part[0] = Real;
        BinaryPrimitives.WriteDoubleLittleEndian(part[1..], number);
        to.Raw(part);
    }

    public static void WriteText(RespWriter to, ReadOnlySpan<byte> text)
    {
        BeginText(to, text.Length);
        to.Raw(text);
    }

    /// <summary>The caller writes the bytes.</summary>
    public static void BeginText(RespWriter to, long length)
    {
        to.Raw([Text]);
        RdbWriter.WriteLength(to, length);
    }
}

/// <summary>Reads <see cref="ModuleParts"/>. The bytes may come from anybody: after the first wrong part, all further ones are zero or empty.</summary>
internal ref struct ModuleReader
{
    private const byte CompressedText = 0xC3;

    private RdbReader _reader;

    /// <param name="bytes">The type byte and the value.</param>
    public ModuleReader(ReadOnlySpan<byte> bytes)
    {
        _reader = new RdbReader(bytes[1..]);
        IsWrong = !_reader.TryReadNumber(out var id);
        Version = (int)(id % (1 << ModuleParts.VersionBits));
    }

    public int Version { get; }

    public bool IsWrong { get; private set; }

    public readonly int BytesLeft => _reader.BytesLeft;

    /// <summary>The end mark follows, and nothing behind it.</summary>
    public bool TryEnd() => Begins(ModuleParts.End) && _reader.IsAtEnd;

    /// <returns>A number from 2^63 on is negative.</returns>
    public long Number()
    {
        var number = 0UL;
        IsWrong = !Begins(ModuleParts.Number) || !_reader.TryReadNumber(out number);
        return IsWrong ? 0 : (long)number;
    }

    public double Real()
    {
        if (Begins(ModuleParts.Real) && _reader.TryReadBytes(sizeof(double), out var bytes))
        {
            return BinaryPrimitives.ReadDoubleLittleEndian(bytes);
        }

        IsWrong = true;
        return 0;
    }

    /// <returns>The string, which is valid until the scratch is used again.</returns>
    public ReadOnlySpan<byte> Text(RdbScratch scratch, int bytesMax)
    {
        if (Begins(ModuleParts.Text))
        {
            var ahead = _reader;
            if (ahead.TrySkipString(out var length) && length <= bytesMax && _reader.TryReadString(scratch, out var text))
            {
                return text;
            }
        }

        IsWrong = true;
        return default;
    }

    /// <summary>Opens a string that may unpack to more than memory holds. It is never a number.</summary>
    public TextPieces LongText()
    {
        if (Begins(ModuleParts.Text))
        {
            var ahead = _reader;
            var isPacked = ahead.TryReadByte(out var first) && first == CompressedText;
            _reader = isPacked ? ahead : _reader;
            var hasLength = _reader.TryReadNumber(out var stored) && stored <= int.MaxValue;
            var length = stored;
            if (hasLength && (!isPacked || _reader.TryReadNumber(out length)) && _reader.TryReadBytes((int)stored, out var bytes))
            {
                return new TextPieces(bytes, (long)length, isPacked);
            }
        }

        IsWrong = true;
        return default;
    }

    private bool Begins(byte part)
    {
        IsWrong = IsWrong || !_reader.TryReadByte(out var found) || found != part;
        return !IsWrong;
    }
}
