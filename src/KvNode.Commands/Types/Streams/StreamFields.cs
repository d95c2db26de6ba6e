using System.Buffers.Binary;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>The content of a stream's entry: fields and their values by turns. PERSISTED.</summary>
/// <remarks>
/// <code>
/// number of words | each word: length, bytes           a word is a field or a value
/// number          | 1 byte below 255, else FF and 4 bytes, big-endian
/// </code>
/// </remarks>
internal ref struct StreamFields
{
    /// <summary>The most that a number takes.</summary>
    public const int NumberBytesMax = 1 + sizeof(int);

    private const int ShortMax = 254;

    // The id, the flags and the count of an entry in Redis.
    private const int PackedEntryBytes = 8;

    private ReadOnlySpan<byte> _rest;

    public StreamFields(ReadOnlySpan<byte> entry)
    {
        _rest = entry;
        Words = ReadNumber();
    }

    /// <summary>Fields and values together.</summary>
    public int Words { get; }

    private readonly bool HasWord => HasNumber(_rest) && (uint)ReadNumber(_rest) <= _rest.Length - NumberBytesAt(_rest);

    /// <summary>Reads a number at the beginning of the bytes.</summary>
    public static int ReadNumber(ReadOnlySpan<byte> bytes) => IsLong(bytes[0]) ? BinaryPrimitives.ReadInt32BigEndian(bytes[1..]) : bytes[0];

    /// <summary>Four more bytes follow this first byte of a number.</summary>
    public static bool IsLong(byte first) => first > ShortMax;

    /// <summary>The bytes that a word takes.</summary>
    public static long BytesOf(int length) => (length <= ShortMax ? 1L : NumberBytesMax) + length;

    /// <summary>About what an entry takes in Redis, which keeps the fields once for many entries. So only long fields count.
    /// A damaged entry counts up to its flaw.</summary>
    public static long PackedBytesOf(ReadOnlySpan<byte> entry)
    {
        var bytes = (long)PackedEntryBytes;
        var isValue = false;
        for (var fields = HasNumber(entry) ? new StreamFields(entry) : default; fields.HasWord; isValue = !isValue)
        {
            var word = fields.Next();
            if (isValue || word.Length > PackedSize.IntegerBytesMax)
            {
                bytes += PackedSize.OfText(word) + 1;
            }
        }

        return bytes;
    }

    public static int WriteNumber(Span<byte> target, int number)
    {
        if (number <= ShortMax)
        {
            target[0] = (byte)number;
            return 1;
        }

        target[0] = ShortMax + 1;
        BinaryPrimitives.WriteInt32BigEndian(target[1..], number);
        return NumberBytesMax;
    }

    /// <returns>The bytes written.</returns>
    public static int WriteWord(Span<byte> target, ReadOnlySpan<byte> word)
    {
        var length = WriteNumber(target, word.Length);
        word.CopyTo(target[length..]);
        return length + word.Length;
    }

    /// <summary>Reads the next word; call it <see cref="Words"/> times.</summary>
    public ReadOnlySpan<byte> Next()
    {
        var length = ReadNumber();
        var word = _rest[..length];
        _rest = _rest[length..];
        return word;
    }

    private static int NumberBytesAt(ReadOnlySpan<byte> bytes) => IsLong(bytes[0]) ? NumberBytesMax : 1;

    private static bool HasNumber(ReadOnlySpan<byte> bytes) => !bytes.IsEmpty && bytes.Length >= NumberBytesAt(bytes);

    private int ReadNumber()
    {
        var number = ReadNumber(_rest);
        _rest = _rest[NumberBytesAt(_rest)..];
        return number;
    }
}
