using System.Buffers.Binary;
using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>The fields of a hash with their times, in a payload. The bytes may come from anybody: the fields end where they are wrong.</summary>
/// <remarks>Times of 8 bytes are little-endian, in milliseconds since 1970.
/// <code>
/// 22, Valkey  count | each: field, value, time 8 (-1: none)
/// 24          least time 8 | count | each: number (0: none, else time - least + 1), field, value
/// 25          least time 8 | a listpack of triples: field, value, time (0: none)
/// </code></remarks>
internal ref struct RdbTimedFields : IDisposable
{
    // A field with a time is stored in as many items as so many elements of a plain hash.
    private const int ElementsOfField = 8;

    private static readonly RdbEncoding Packed = new(RdbTypes.PackedTimedHash, RdbForm.ListPack);

    private readonly RdbScratch _pack = new();
    private readonly RdbScratch _names = new();
    private readonly RdbScratch _values = new();
    private readonly RdbScratch _times = new();
    private readonly byte _type;
    private readonly long _leastMs;
    private RdbReader _plain;
    private RdbValue _elements;
    private ReadOnlySpan<byte> _name;
    private ReadOnlySpan<byte> _value;
    private long _left;
    private bool _isWrong;

    /// <param name="bytes">One of the three type bytes, and the value.</param>
    public RdbTimedFields(ReadOnlySpan<byte> bytes)
    {
        _type = bytes[0];
        var headBytes = HeadBytes(_type);
        _isWrong = bytes.Length <= headBytes;
        if (!_isWrong)
        {
            _leastMs = headBytes == 0 ? 0 : BinaryPrimitives.ReadInt64LittleEndian(bytes[1..]);
            _plain = new RdbReader(bytes[(1 + headBytes)..]);
            _isWrong = !(IsPacked ? RdbValue.TryOpen(bytes[headBytes..], Packed, _pack, takesShortLengths: true, out _elements) : _plain.TryReadCount(out _left));
        }
    }

    public readonly ReadOnlySpan<byte> Name => _name;

    public readonly ReadOnlySpan<byte> Value => _value;

    /// <summary>0: the field has none.</summary>
    public long TimeMs { get; private set; }

    /// <summary>All fields were read, and are right.</summary>
    public readonly bool IsComplete => !_isWrong && (IsPacked ? _elements.IsComplete : _left == 0 && _plain.IsAtEnd);

    private readonly bool IsPacked => _type == RdbTypes.PackedTimedHash;

    /// <summary>The bytes between the type and the count or the listpack.</summary>
    public static int HeadBytes(byte type) => type == RdbTypes.ValkeyTimedHash ? 0 : sizeof(long);

    /// <summary>Begins a value of type 24.</summary>
    /// <param name="leastMs">No field has an earlier time.</param>
    public static void WriteHead(RespWriter to, long leastMs, long fields)
    {
        Span<byte> least = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(least, leastMs);
        to.Raw(least);
        RdbWriter.WriteLength(to, fields);
    }

    /// <summary>Writes one of its fields.</summary>
    public static void Write(RespWriter to, long leastMs, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, long timeMs)
    {
        RdbWriter.WriteLength(to, timeMs == 0 ? 0 : timeMs - leastMs + 1);
        RdbWriter.WriteString(to, name);
        RdbWriter.WriteString(to, value);
    }

    /// <summary>Writes a field of a value of type 22.</summary>
    public static void WriteForValkey(RespWriter to, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, long timeMs)
    {
        RdbWriter.WriteString(to, name);
        RdbWriter.WriteString(to, value);
        Span<byte> time = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(time, timeMs == 0 ? -1 : timeMs);
        to.Raw(time);
    }

    /// <inheritdoc cref="RdbValue.Measure"/>
    public static (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes)
    {
        var type = bytes[0];
        var reader = new RdbReader(bytes[Math.Min(bytes.Length, 1 + HeadBytes(type))..]);
        if (type == RdbTypes.PackedTimedHash)
        {
            return reader.TrySkipString(out var length) ? (length, length * ElementsOfField / (3 * RdbValue.PackedElementBytesMin)) : default;
        }

        var (textBytes, fields) = (0L, 0L);
        for (_ = reader.TryReadCount(out var count); fields < count && (type == RdbTypes.ValkeyTimedHash || reader.TryReadNumber(out _)); fields++)
        {
            if (!reader.TrySkipString(out var name) || !reader.TrySkipString(out var value) || (type == RdbTypes.ValkeyTimedHash && !reader.TryReadBytes(sizeof(long), out _)))
            {
                break;
            }

            textBytes += name + value;
        }

        return (textBytes, fields * ElementsOfField);
    }

    public bool MoveNext()
    {
        if (_isWrong || (IsPacked ? !_elements.HasMore : _left == 0))
        {
            return false;
        }

        _left--;
        _isWrong = !(IsPacked ? TryReadPacked() : _type == RdbTypes.TimedHash ? TryReadPlain() : TryReadValkey()) || TimeMs < 0;
        return !_isWrong;
    }

    public readonly void Dispose()
    {
        _pack.Dispose();
        _names.Dispose();
        _values.Dispose();
        _times.Dispose();
    }

    private bool TryReadPacked()
    {
        if (!(_elements.TryRead(_names, out _name) && _elements.HasMore && _elements.TryRead(_values, out _value) && _elements.HasMore
            && _elements.TryRead(_times, out var text) && CommandNumbers.TryParse(text, out var timeMs)))
        {
            return false;
        }

        TimeMs = timeMs;
        return true;
    }

    private bool TryReadPlain()
    {
        if (!_plain.TryReadNumber(out var number) || (number != 0 && (_leastMs < 0 || number - 1 > (ulong)(long.MaxValue - _leastMs))))
        {
            return false;
        }

        TimeMs = number == 0 ? 0 : Math.Max(1, _leastMs + (long)(number - 1));
        return _plain.TryReadString(_names, out _name) && _plain.TryReadString(_values, out _value);
    }

    private bool TryReadValkey()
    {
        if (!(_plain.TryReadString(_names, out _name) && _plain.TryReadString(_values, out _value) && _plain.TryReadBytes(sizeof(long), out var time)))
        {
            return false;
        }

        TimeMs = BinaryPrimitives.ReadInt64LittleEndian(time) switch { -1 => 0, 0 => 1, var timeMs => timeMs };
        return true;
    }
}
