using System.Buffers.Text;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;

namespace KvNode.Protocol.Resp;

/// <summary>
/// Gathers replies in one growing buffer, in RESP2 or, after HELLO 3, in RESP3.
/// </summary>
/// <remarks>
/// One thread at a time. The buffer comes from <see cref="BufferPool"/> and goes back on <see cref="Dispose"/>; one that grew
/// past <see cref="KeepBytesMax"/> is given back at the next <see cref="Reset"/>.
/// <para>After <see cref="AllowSpill"/> a long reply moves to the <see cref="Spill"/> piece by piece, and the buffer has only the bytes before and after
/// that part. <see cref="Length"/> and all positions still count the whole reply, so a handler does not notice it.</para>
/// </remarks>
/// <param name="firstBytes">Size of the first buffer.</param>
internal sealed class RespWriter(int protocol = 2, int firstBytes = RespWriter.InitialBytes) : IDisposable
{
    public const int KeepBytesMax = 256 * 1024;

    private const int InitialBytes = 4096;
    private const int NumberBytesMax = 24;
    private const int ShortNumberEnd = 1000;

    // CR and LF, little-endian.
    private const ushort LineEnd = '\r' | ('\n' << 8);

    private byte[] _buffer = [];
    private int _length;

    // The reply to a write begins here; -1: it is no write's.
    private int _writeAt = -1;
    private bool _isLost;

    // The spilled bytes belong at this place of the buffer; -1: none may spill.
    private int _spillAt = -1;
    private int _spilledBytes;

    /// <summary>2 or 3: what the connection negotiated.</summary>
    public int Protocol { get; set; } = protocol;

    /// <summary>The replies are for an entry of cluster level 1. They keep the texts of Redis 7.0, such as doubles of 17 digits.</summary>
    public bool FollowsRedis70 { get; set; }

    /// <summary>The writer throws <see cref="ReplyTooLargeException"/> rather than grow beyond.</summary>
    public int BytesMax { get; set; } = ProtocolLimits.ReplyBytesMax;

    /// <summary>The reply to a write is lost beyond this too. Handlers do not look at it.</summary>
    public int WriteBytesMax { get; set; } = int.MaxValue;

    /// <summary>The reply since <see cref="BeginWrite"/> was too long, so its bytes mean nothing.</summary>
    public bool HasLostWrite => _isLost;

    /// <summary>A handler throws the same rather than write a reply of more items: short ones take longer than their bytes.</summary>
    public int ItemsMax { get; set; } = int.MaxValue;

    /// <summary>Bytes gathered so far.</summary>
    public int Length => _length + _spilledBytes;

    /// <summary>Null: all replies stay in memory.</summary>
    public IReplySpill? Spill { get; set; }

    public bool MaySpill => _spillAt >= 0;

    /// <summary>The position and the length of the part that the <see cref="Spill"/> has, and <see cref="Written"/> lacks.</summary>
    public (int At, int Bytes) Spilled => (_spillAt, _spilledBytes);

    /// <summary>Errors written since the writer was made.</summary>
    public int Errors { get; private set; }

    /// <summary>Counts the <see cref="Errors"/> that came from <see cref="RefuseOverLimit"/>.</summary>
    public int LimitErrors { get; private set; }

    /// <summary>The client that gets the replies; null: nobody does, or another writer passes them on.</summary>
    public IErrorCounter? Client { get; set; }

    public ReadOnlySpan<byte> Written => _buffer.AsSpan(0, _length);

    /// <summary><see cref="Written"/> for an asynchronous send. The writer must not change until that send has ended.</summary>
    public ReadOnlyMemory<byte> WrittenMemory => _buffer.AsMemory(0, _length);

    private int PresentBytesMax => _writeAt < 0 ? BytesMax : Math.Min(BytesMax, WriteBytesMax);

    /// <summary>Forgets what was gathered.</summary>
    public void Reset()
    {
        _length = 0;
        _spilledBytes = 0;
        _spillAt = Math.Min(_spillAt, 0);
        if (_buffer.Length > KeepBytesMax)
        {
            Dispose();
        }
    }

    /// <summary>Takes back everything after <paramref name="length"/>: a handler that must answer an error instead.</summary>
    public void Truncate(int length)
    {
        if (length < _spillAt + _spilledBytes)
        {
            _spillAt = Math.Min(_spillAt, length);
            _spilledBytes = length - _spillAt;
        }

        _length = Math.Min(length - _spilledBytes, _length);
    }

    /// <summary>Says whether the next replies may move to the <see cref="Spill"/>. None has so far.</summary>
    public void AllowSpill(bool isAllowed) => _spillAt = isAllowed ? _length : -1;

    /// <summary>A write's reply follows. If it is too long, the writer loses it and does not throw, because the write must not end in the
    /// middle of its effects.</summary>
    public void BeginWrite() => _writeAt = Length;

    /// <returns>False when the reply was lost. Nothing is left of it.</returns>
    public bool TryEndWrite()
    {
        var isLost = _isLost;
        if (isLost)
        {
            Truncate(_writeAt);
        }

        (_writeAt, _isLost) = (-1, false);
        return !isLost;
    }

    public void Dispose()
    {
        if (_buffer.Length > 0)
        {
            BufferPool.Return(_buffer);
            _buffer = [];
        }

        _length = 0;
    }

    /// <summary><c>+text\r\n</c></summary>
    public void SimpleString(ReadOnlySpan<byte> text) => Line((byte)'+', text);

    public void Ok() => Raw("+OK\r\n"u8);

    /// <summary><c>-text\r\n</c>; the text begins with its code (<c>ERR</c>, <c>MISCONF</c>, ...) and holds no line break.</summary>
    public void Error(ReadOnlySpan<byte> text)
    {
        Client?.CountError(text);
        CountedError(text);
    }

    /// <summary>An error that the client's statistics have already.</summary>
    public void CountedError(ReadOnlySpan<byte> text)
    {
        Errors++;
        Line((byte)'-', text);
    }

    /// <summary>Writes an error, and returns false: so a check can end with it.</summary>
    public bool Refuse(ReadOnlySpan<byte> text)
    {
        Error(text);
        return false;
    }

    /// <summary>As <see cref="Refuse"/>, for a limit of size that Redis lacks. No script expects that error, so a script that meets it is undone.</summary>
    /// <remarks>PERSISTED from cluster level 8 on: the choice between the two methods decides whether a script's writes stay.</remarks>
    public bool RefuseOverLimit(ReadOnlySpan<byte> text)
    {
        LimitErrors++;
        return Refuse(text);
    }

    /// <summary><c>:n\r\n</c></summary>
    public void Integer(long value) => Number((byte)':', value);

    /// <summary><c>$len\r\npayload\r\n</c></summary>
    public void Bulk(ReadOnlySpan<byte> payload)
    {
        var at = _length;
        if (payload.Length >= ShortNumberEnd || _buffer.Length - at < payload.Length + NumberBytesMax)
        {
            BulkThatMayGrow(payload);
            return;
        }

        // The room is checked above. Bounds checks would take more time than the copy.
        ref var start = ref Unsafe.Add(ref MemoryMarshal.GetArrayDataReference(_buffer), at);
        var headerBytes = WriteShortNumber(ref start, (byte)'$', (uint)payload.Length);
        Unsafe.WriteUnaligned(ref Unsafe.Add(ref start, headerBytes + payload.Length), LineEnd);
        _length = at + headerBytes + payload.Length + sizeof(ushort);
        Copy(payload, ref Unsafe.Add(ref start, headerBytes));
    }

    /// <summary>The digits of a number as a bulk string: an argument of a command.</summary>
    public void Bulk(long number) => Bulk(CommandNumbers.Text(number, stackalloc byte[CommandNumbers.TextBytesMax]));

    /// <summary><c>$len\r\n</c>; the caller writes the payload in pieces, and the line end.</summary>
    public void BulkHeader(int length) => Number((byte)'$', length);

    /// <summary>A member of a map: its name, and its value.</summary>
    public void Pair(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        Bulk(name);
        Bulk(value);
    }

    public void Pair(ReadOnlySpan<byte> name, string value) => Pair(name, Encoding.UTF8.GetBytes(value));

    public void Pair(ReadOnlySpan<byte> name, long value)
    {
        Bulk(name);
        Integer(value);
    }

    /// <summary>A value that may be absent.</summary>
    public void BulkOrNull(bool exists, ReadOnlySpan<byte> payload)
    {
        if (exists)
        {
            Bulk(payload);
        }
        else
        {
            Null();
        }
    }

    /// <summary>A number with a fraction: <c>,text</c> in RESP3, a bulk string in RESP2.</summary>
    public void Double(double value)
    {
        Span<byte> text = stackalloc byte[RespDouble.TextBytesMax];
        Double(text[..(FollowsRedis70 ? RespDouble.Format(value, text) : ShortDouble.Write(value, text))]);
    }

    /// <summary>The same for a number that is printed in another way.</summary>
    public void Double(ReadOnlySpan<byte> text)
    {
        if (Protocol == 3)
        {
            Line((byte)',', text);
        }
        else
        {
            Bulk(text);
        }
    }

    /// <summary>No value: <c>$-1</c> in RESP2, <c>_</c> in RESP3.</summary>
    public void Null() => Raw(Protocol == 3 ? "_\r\n"u8 : "$-1\r\n"u8);

    /// <summary>No array: <c>*-1</c> in RESP2, <c>_</c> in RESP3.</summary>
    public void NullArray() => Raw(Protocol == 3 ? "_\r\n"u8 : "*-1\r\n"u8);

    /// <summary><c>*count\r\n</c>; that many replies follow.</summary>
    public void ArrayHeader(long count) => Number((byte)'*', count);

    /// <summary>An array, or a set, of bulk strings.</summary>
    public void Bulks(ReadOnlySpan<byte[]> items, bool isSet = false)
    {
        Number((byte)(isSet && Protocol == 3 ? '~' : '*'), items.Length);
        foreach (var item in items)
        {
            Bulk(item);
        }
    }

    /// <inheritdoc cref="Bulks(ReadOnlySpan{byte[]}, bool)"/>
    public void Bulks(IEnumerable<string> texts, Encoding encoding, bool isSet = false)
    {
        var items = new List<byte[]>();
        foreach (var text in texts)
        {
            items.Add(encoding.GetBytes(text));
        }

        Bulks([.. items], isSet);
    }

    /// <summary>Writes the header of an array whose replies are there already, because nobody knew their number.</summary>
    /// <param name="start">The length before the first of them.</param>
    public void InsertArrayHeader(int start, long count)
    {
        var end = Length;
        ArrayHeader(count);
        MoveBack(end, start);
    }

    /// <summary>Moves the last few bytes to an earlier place, before what stands there.</summary>
    /// <param name="from">The length before they were written: 64 bytes ago at most.</param>
    public void MoveBack(int from, int to)
    {
        if (_isLost)
        {
            return;
        }

        if (to < _spillAt + _spilledBytes && _spilledBytes > 0)
        {
            MoveBackInSpill(from, to);
            return;
        }

        (from, to) = (from - _spilledBytes, to - _spilledBytes);
        Span<byte> moved = stackalloc byte[64];
        var written = _buffer.AsSpan(from, _length - from);
        written.CopyTo(moved);
        _buffer.AsSpan(to, from - to).CopyTo(_buffer.AsSpan(to + written.Length));
        moved[..written.Length].CopyTo(_buffer.AsSpan(to));
    }

    /// <summary>A map of that many pairs: <c>%pairs</c> in RESP3, a flat array of twice as many in RESP2.</summary>
    public void MapHeader(long pairs) => Number((byte)(Protocol == 3 ? '%' : '*'), Protocol == 3 ? pairs : pairs * 2);

    /// <summary>A set: <c>~count</c> in RESP3, an array in RESP2.</summary>
    public void SetHeader(long count) => Number((byte)(Protocol == 3 ? '~' : '*'), count);

    /// <summary>A message that answers no command: <c>&gt;count</c> in RESP3, an array in RESP2.</summary>
    public void PushHeader(long count) => Number((byte)(Protocol == 3 ? '>' : '*'), count);

    /// <summary>Text for people: <c>=len\r\ntxt:...</c> in RESP3, a bulk string in RESP2.</summary>
    public void VerbatimText(ReadOnlySpan<byte> text)
    {
        if (Protocol != 3)
        {
            Bulk(text);
            return;
        }

        Number((byte)'=', text.Length + 4);
        Raw("txt:"u8);
        Raw(text);
        Raw("\r\n"u8);
    }

    /// <summary>A command: an array of strings.</summary>
    public void Command(params ReadOnlySpan<byte[]> words) => Bulks(words);

    /// <inheritdoc cref="Command(ReadOnlySpan{byte[]})"/>
    public void Command(ReadOnlySpan<byte> name, ReadOnlySpan<byte> argument)
    {
        ArrayHeader(2);
        Bulk(name);
        Bulk(argument);
    }

    /// <summary>The command that selects a database.</summary>
    public void Select(int database) => Command("SELECT"u8, CommandNumbers.Text(database, stackalloc byte[CommandNumbers.TextBytesMax]));

    /// <summary>Bytes that are already RESP.</summary>
    public void Raw(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(Reserve(bytes.Length));
        _length += bytes.Length;
    }

    /// <summary>Adds bytes that the caller fills in.</summary>
    /// <returns>False: the reply to a write is lost, and no memory is taken for them.</returns>
    public bool TryExtend(int bytes, out Span<byte> added)
    {
        added = default;
        if (_writeAt >= 0 && _buffer.Length - _length < bytes && !Fits(bytes) && !(TrySpill() && Fits(bytes)))
        {
            Lose();
            return false;
        }

        added = Reserve(bytes)[..bytes];
        _length += bytes;
        return true;
    }

    private void Line(byte type, ReadOnlySpan<byte> text)
    {
        var span = Reserve(text.Length + 3);
        span[0] = type;
        text.CopyTo(span[1..]);
        span[text.Length + 1] = (byte)'\r';
        span[text.Length + 2] = (byte)'\n';
        _length += text.Length + 3;
    }

    /// <summary>Writes the line of a number below <see cref="ShortNumberEnd"/>, and no byte behind it.</summary>
    /// <returns>The line's length.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int WriteShortNumber(ref byte line, byte type, uint number)
    {
        line = type;
        var at = 1;
        if (number >= 10)
        {
            if (number >= 100)
            {
                Unsafe.Add(ref line, at++) = (byte)('0' + (number / 100));
                number %= 100;
            }

            Unsafe.Add(ref line, at++) = (byte)('0' + (number / 10));
            number %= 10;
        }

        Unsafe.Add(ref line, at) = (byte)('0' + number);
        Unsafe.WriteUnaligned(ref Unsafe.Add(ref line, at + 1), LineEnd);
        return at + 1 + sizeof(ushort);
    }

    /// <summary>Most members and fields are so short that two words which overlap copy them faster than a call.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Copy(ReadOnlySpan<byte> source, ref byte target)
    {
        if (source.Length is < sizeof(uint) or > 2 * sizeof(ulong))
        {
            source.CopyTo(MemoryMarshal.CreateSpan(ref target, source.Length));
        }
        else if (source.Length >= sizeof(ulong))
        {
            CopyEnds<ulong>(source, ref target);
        }
        else
        {
            CopyEnds<uint>(source, ref target);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void CopyEnds<TWord>(ReadOnlySpan<byte> source, ref byte target)
        where TWord : unmanaged
    {
        ref var start = ref MemoryMarshal.GetReference(source);
        var last = source.Length - Unsafe.SizeOf<TWord>();
        Unsafe.WriteUnaligned(ref target, Unsafe.ReadUnaligned<TWord>(ref start));
        Unsafe.WriteUnaligned(ref Unsafe.Add(ref target, last), Unsafe.ReadUnaligned<TWord>(ref Unsafe.Add(ref start, last)));
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void BulkThatMayGrow(ReadOnlySpan<byte> payload)
    {
        BulkHeader(payload.Length);
        var span = Reserve(payload.Length + 2);
        payload.CopyTo(span);
        span[payload.Length] = (byte)'\r';
        span[payload.Length + 1] = (byte)'\n';
        _length += payload.Length + 2;
    }

    private void Number(byte type, long value)
    {
        var span = Reserve(NumberBytesMax);
        if ((ulong)value < ShortNumberEnd)
        {
            _length += WriteShortNumber(ref span[0], type, (uint)value);
            return;
        }

        span[0] = type;
        Utf8Formatter.TryFormat(value, span[1..], out var digits);
        span[digits + 1] = (byte)'\r';
        span[digits + 2] = (byte)'\n';
        _length += digits + 3;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<byte> Reserve(int bytes)
    {
        if (_buffer.Length - _length < bytes)
        {
            Grow(bytes);
        }

        return _buffer.AsSpan(_length);
    }

    private bool Fits(int bytes) => (long)_length + bytes <= PresentBytesMax;

    /// <summary>The reply is too long. That of a write is lost, and any other throws.</summary>
    private void Lose()
    {
        if (_writeAt < 0)
        {
            throw new ReplyTooLargeException(BytesMax);
        }

        _isLost = true;
        Truncate(_writeAt);
    }

    /// <summary>Moves the bytes behind the spilled ones to the <see cref="Spill"/>.</summary>
    private bool TrySpill()
    {
        // A position must stay an int, also when the buffer then grows to its limit.
        if (_spillAt < 0 || _isLost || Length > int.MaxValue - PresentBytesMax || !Spill!.TryWrite(_spilledBytes, _buffer.AsSpan(_spillAt.._length)))
        {
            return false;
        }

        _spilledBytes += _length - _spillAt;
        _length = _spillAt;
        return true;
    }

    private void MoveBackInSpill(int from, int to)
    {
        if (!TrySpill() || !Spill!.TryMoveBack(from - _spillAt, to - _spillAt, _spilledBytes))
        {
            Lose();
        }
    }

    private void Grow(int bytes)
    {
        if (_spillAt >= 0 && (_length - _spillAt >= Spill!.FromBytes / 2 || !Fits(bytes)))
        {
            _ = TrySpill();
        }

        if (!Fits(bytes))
        {
            Lose();
        }

        if (_buffer.Length - _length >= bytes)
        {
            return;
        }

        // A last small step would need two buffers of almost the greatest size.
        var most = Math.Min(Math.Max(PresentBytesMax, ProtocolLimits.PooledBufferBytesMax), Array.MaxLength);
        var doubled = Math.Max(firstBytes, (long)_buffer.Length * 2);
        var wanted = doubled > most / 4 * 3 ? most : doubled;
        var capacity = Math.Max(wanted, (long)_length + bytes);

        // The connection takes a copy.
        ReadQuota.Report(ReadMemory.Reply, 2 * capacity);
        var larger = BufferPool.Rent<byte>((int)capacity);
        _buffer.AsSpan(0, _length).CopyTo(larger);
        if (_buffer.Length > 0)
        {
            BufferPool.Return(_buffer);
        }

        _buffer = larger;
    }
}

/// <summary>Replies outgrew <see cref="RespWriter.BytesMax"/>.</summary>
internal sealed class ReplyTooLargeException(int bytesMax) : IOException($"a reply is longer than {bytesMax} bytes");

/// <summary>A client whose errors are counted.</summary>
internal interface IErrorCounter
{
    /// <param name="text">The error without its <c>-</c>.</param>
    void CountError(ReadOnlySpan<byte> text);
}
