using System.Buffers.Binary;
using System.Globalization;
using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>
/// Redis's file of all keys, one after the other, in bounded memory: a long collection comes in pieces. The bytes may come from anybody.
/// <code>
/// REDIS and 4 digits, or VALKEY and 3: the version | part ... | FF | CRC-64 8, from version 5 on; 0: not computed
/// part  = FA name value | FE database | FB keys expiring | F4 slot keys expiring | F5 library | F7 data of a module
///       | FC milliseconds 8 | FD seconds 4 | F8 idle | F9 frequency 1      of the next key
///       | type 1 | key | value
/// </code>
/// </summary>
/// <param name="encodingOf">The meaning of a type byte; null: this program has no such type of value.</param>
internal sealed class RdbFile(RdbInput input, int pieceBytes, Func<byte, RdbEncoding?> encodingOf) : IDisposable
{
    private const int VersionWithChecksum = 5;

    // The notes that this class looks at are far shorter.
    private const int NoteBytesMax = 1024 * 1024;

    private readonly RespWriter _key = new();
    private readonly RespWriter _value = new();
    private readonly RespWriter _body = new();
    private readonly RespWriter _raw = new();
    private readonly RdbScratch _scratch = new();
    private readonly List<string> _moduleNotes = [];
    private int _version;
    private bool _isValkey;
    private byte _type;
    private RdbEncoding? _encoding;
    private long _unitsLeft;

    // Null: no stream is being read in pieces.
    private IEnumerator<ValuePiece>? _streamPieces;

    /// <summary>Values that this program does not have come as they are. Otherwise only their keys come, in bounded memory.</summary>
    public bool CopiesUnknown { get; init; }

    /// <summary>Streams come as <see cref="ValuePiece"/>s, which are no payloads. Otherwise each stream comes whole.</summary>
    public bool SplitsStreams { get; init; }

    /// <summary>While it <see cref="RdbNodeSpool.HasNodes"/>, they are those of the stream in hand, and <see cref="Value"/> has none. The file disposes it.</summary>
    public RdbNodeSpool? Spool { get; init; }

    /// <summary>Gets a long value of a module, and a long stream that comes whole. Without it they are in memory. The file disposes it.</summary>
    public RdbLongValue? LongValue { get; init; }

    /// <summary>Only the type and the id of a module's value come, in bounded memory.</summary>
    public bool SkipsModules { get; init; }

    public ValuePiece Piece { get; private set; }

    /// <summary>A value or a piece that is longer in the file ends the reading with a <see cref="ReplyTooLargeException"/>.</summary>
    public int ValueBytesMax
    {
        init => _value.BytesMax = _body.BytesMax = value;
    }

    /// <summary>A longer key is known by its stated length and cut off, because a compressed one can be 88 times as long as its bytes in the file.</summary>
    public long KeyBytesMax { get; init; } = long.MaxValue;

    /// <summary>The same for the source of a library.</summary>
    public long LibraryBytesMax { get; init; } = long.MaxValue;

    /// <summary>The length of the key or the library in hand if it exceeds its bound, so that only its beginning is here. Else 0.</summary>
    public long OversizeBytes { get; private set; }

    /// <summary>Decides about the key or library in hand; null: all are wanted.</summary>
    public Func<RdbFile, bool>? Wants { get; init; }

    /// <summary>The first modules whose own data, which belongs to no key, was passed over.</summary>
    public IReadOnlyList<string> ModuleNotes => _moduleNotes;

    /// <summary>The database of the key in hand.</summary>
    public int Database { get; private set; }

    /// <summary>The key; empty for a library of functions.</summary>
    public ReadOnlySpan<byte> Key => _key.Written;

    /// <summary>Type and value as in a payload of DUMP, without its footer; for a library its source.</summary>
    public ReadOnlySpan<byte> Value => LongValue is { Bytes: { IsEmpty: false } bytes } ? bytes : _value.Written;

    public bool IsLibrary { get; private set; }

    /// <summary>The name of the value's type if this program does not have it; else null.</summary>
    public string? UnknownType { get; private set; }

    /// <summary>A file that its server wrote during the atomic import of slots is an error: it has a part of their keys.</summary>
    public bool RefusesImport { get; init; }

    /// <summary>These are further elements of the key before.</summary>
    public bool IsFurtherPiece { get; private set; }

    /// <summary>Further elements of this key follow.</summary>
    public bool HasFurtherPieces => _unitsLeft > 0 || Piece is not (ValuePiece.None or ValuePiece.End);

    /// <summary>Milliseconds since 1970; 0: never.</summary>
    public long ExpireAtMs { get; private set; }

    /// <summary>The database that the stream after the file speaks of first.</summary>
    public int StreamDatabase { get; private set; }

    /// <summary>The length of the name with which such a file begins; 0: these bytes begin otherwise.</summary>
    public static int NameBytesOf(ReadOnlySpan<byte> head) => head.StartsWith("REDIS"u8) ? 5 : head.StartsWith("VALKEY"u8) ? 6 : 0;

    public void Dispose()
    {
        _key.Dispose();
        _value.Dispose();
        _body.Dispose();
        _raw.Dispose();
        _scratch.Dispose();
        _streamPieces?.Dispose();
        Spool?.Dispose();
        LongValue?.Dispose();
    }

    /// <summary>Reads the beginning.</summary>
    /// <exception cref="RdbFormatException">It is no such file, or of an unknown version.</exception>
    public void Open()
    {
        Span<byte> head = stackalloc byte[9];
        input.BeginChecksum();
        input.Read(head);
        if (NameBytesOf(head) is not (> 0 and var name) || !int.TryParse(head[name..], NumberStyles.None, CultureInfo.InvariantCulture, out _version))
        {
            throw new RdbFormatException("these are not the keys of a Redis");
        }

        _isValkey = head.StartsWith("VALKEY"u8);
        if (_version < 1 || !RdbPayload.Knows(_version, RdbVersion.Newest))
        {
            throw new RdbFormatException($"the keys are in version {_version} of {(_isValkey ? "Valkey" : "Redis")}'s format, which is not known");
        }
    }

    /// <summary>Goes to the next key, the next piece of a long one, or the next library; false at the end.</summary>
    /// <exception cref="RdbFormatException">The bytes are wrong, or hold what this program does not have.</exception>
    public bool MoveNext()
    {
        while (ReadNext())
        {
            if (Wants?.Invoke(this) != false)
            {
                return true;
            }
        }

        return false;
    }

    private bool ReadNext()
    {
        IsFurtherPiece = HasFurtherPieces;
        if (IsFurtherPiece)
        {
            ReadPiece();
            return true;
        }

        (ExpireAtMs, IsLibrary, UnknownType) = (0, false, null);
        (Piece, _streamPieces) = (ValuePiece.None, null);
        Spool?.Clear();
        LongValue?.Dispose();
        while (true)
        {
            var part = input.ReadByte();
            switch (part)
            {
                case 0xFF:
                    CheckEnd();
                    return false;
                case 0xFE:
                    Database = (int)Math.Min(ReadLength(), int.MaxValue);
                    break;
                case 0xFD:
                    ExpireAtMs = 1000 * (long)input.ReadLittleEndian(sizeof(uint));
                    break;
                case 0xFC:
                    ExpireAtMs = (long)input.ReadLittleEndian(sizeof(ulong));
                    break;
                case 0xFB:
                    Skip(numbers: 2);
                    break;
                case 0xF4:
                    Skip(numbers: 3);
                    break;
                case 0xF8:
                    Skip(numbers: 1);
                    break;
                case 0xF9:
                    _ = input.ReadByte();
                    break;
                case 0xFA:
                    ReadNote();
                    break;
                case 0xF5:
                    IsLibrary = true;
                    _key.Reset();
                    OversizeBytes = ReadText(_value, LibraryBytesMax);
                    return true;
                case 0xF7:
                    SkipModuleNote();
                    break;
                case 0xF6:
                    throw new RdbFormatException("they hold a function in the form of a release candidate of Redis 7.0");
                case 0xF2 when !_isValkey:
                    throw new RdbFormatException("they hold hash templates of Redis 8.10 (opcode 242), which are not known");
                case 0xF3:
                    throw _isValkey ? RdbFormatException.OfImport() : new RdbFormatException("they hold data that a module has attached to a key (opcode 243)");
                default:
                    _type = part;
                    OversizeBytes = ReadText(_key, KeyBytesMax);
                    ReadValue();
                    return true;
            }
        }
    }

    private void Skip(int numbers)
    {
        for (; numbers > 0; numbers--)
        {
            _ = ReadLength();
        }
    }

    private void CheckEnd()
    {
        var expected = input.EndChecksum();
        if (_version >= VersionWithChecksum && input.ReadLittleEndian(sizeof(ulong)) is not 0 and var checksum && checksum != expected)
        {
            throw new RdbFormatException("their checksum is wrong");
        }
    }

    private void ReadNote()
    {
        _ = ReadText(_key, NoteBytesMax);
        _ = ReadText(_value, NoteBytesMax);
        if (_key.Written.SequenceEqual("repl-stream-db"u8) && int.TryParse(_value.Written, NumberStyles.None, CultureInfo.InvariantCulture, out var database))
        {
            StreamDatabase = database;
        }
        else if (RefusesImport && _key.Written.SequenceEqual("cluster-asm-task"u8) && _value.Written.IndexOf(":import:"u8) >= 0)
        {
            throw RdbFormatException.OfImport();
        }
    }

    private void SkipModuleNote()
    {
        const int NotesMax = 20;
        _value.Reset();
        _ = CopyLength(_value);
        if (RdbNames.OfModule(_value.Written) is var name && _moduleNotes.Count < NotesMax && !_moduleNotes.Contains(name))
        {
            _moduleNotes.Add(name);
        }

        CopyModuleParts(keeps: false);
    }

    private void ReadValue()
    {
        if (_type is >= 29 and <= 32 && _version == (int)RdbVersion.Newest)
        {
            throw new RdbFormatException($"they hold a hash with a template of Redis 8.10 (type {_type}), which is not known");
        }

        if (_type == 23 || (_type == 22 && !_isValkey))
        {
            throw new RdbFormatException($"they hold a hash in the form of a release candidate of Redis 7.4 (type {_type})");
        }

        _encoding = encodingOf(_type);
        _value.Reset();
        _value.Raw([_type]);
        switch (_encoding?.Form)
        {
            case RdbForm.String or RdbForm.ZipMap or RdbForm.ZipList or RdbForm.ListPack or RdbForm.IntSet:
                CopyString(_value);
                break;
            case RdbForm.Strings or RdbForm.TextScores or RdbForm.BinaryScores or RdbForm.ZipLists or RdbForm.ListPacks:
                _unitsLeft = ReadLength();
                ReadPiece();
                break;
            case RdbForm.TimedFields:
                ReadTimedFields();
                break;
            case RdbForm.Stream when SplitsStreams:
                _streamPieces = new RdbStreamPieces(this, input, _value, _body, pieceBytes).Read().GetEnumerator();
                ReadPiece();
                break;
            case RdbForm.Stream:
                CopyStream();
                LongValue?.End(_value);
                break;
            case RdbForm.Module:
            case null when _type is RdbTypes.Module or RdbTypes.Array:
                CopyUnknown();
                LongValue?.End(_value);
                break;
            default:
                throw new RdbFormatException(_type == 6 ? "they hold values of a module in the form of a release candidate of Redis 4.0"
                    : $"they hold values of type {_type}, which is not known");
        }
    }

    private void ReadTimedFields()
    {
        input.CopyTo(_value, RdbTimedFields.HeadBytes(_type));
        if (_type == RdbTypes.PackedTimedHash)
        {
            CopyString(_value);
            return;
        }

        _unitsLeft = ReadLength();
        ReadPiece();
    }

    /// <summary>Copies elements of a collection until they are enough, with their number before them.</summary>
    private void ReadPiece()
    {
        if (_streamPieces is not null)
        {
            _ = _streamPieces.MoveNext();
            Piece = _streamPieces.Current;
            return;
        }

        _body.Reset();
        var units = 0L;
        for (; _unitsLeft > 0 && _body.Length < pieceBytes; units++, _unitsLeft--)
        {
            CopyUnit(_encoding!.Value);
        }

        // Each piece has the type, and the least time if there is one.
        _value.Truncate(1 + (_encoding!.Value.Form == RdbForm.TimedFields ? RdbTimedFields.HeadBytes(_type) : 0));
        RdbWriter.WriteLength(_value, units);
        _value.Raw(_body.Written);
    }

    private void CopyUnit(RdbEncoding encoding)
    {
        if (encoding.Form == RdbForm.ListPacks || encoding.Type == RdbTypes.TimedHash)
        {
            _ = CopyLength(_body);
        }

        CopyString(_body);
        switch (encoding.Form)
        {
            case RdbForm.TextScores:
                var length = input.ReadByte();
                _body.Raw([length]);
                input.CopyTo(_body, length >= 253 ? 0 : length);
                break;
            case RdbForm.Strings when encoding.Width == 2:
                CopyString(_body);
                break;
            case RdbForm.BinaryScores:
                input.CopyTo(_body, sizeof(double));
                break;
            case RdbForm.TimedFields:
                CopyString(_body);
                input.CopyTo(_body, encoding.Type == RdbTypes.ValkeyTimedHash ? sizeof(long) : 0);
                break;
        }
    }

    private void CopyNodes()
    {
        for (var nodes = CopyLength(_value); nodes > 0; nodes--)
        {
            CopyString(_value);
            CopyString(_value);
        }
    }

    private void CopyOrSpoolNodes(RdbNodeSpool spool)
    {
        _body.Reset();
        var count = 0L;
        for (var left = ReadLength(); left > 0; left--)
        {
            CopyString(_body);
            CopyString(_body);
            count++;
            var isFull = spool.HasNodes ? _body.Length >= pieceBytes || left == 1 : _body.Length > spool.WholeBytesMax;
            if (isFull)
            {
                spool.Add(_type, count, _body.Written);
                _body.Reset();
                count = 0;
            }
        }

        RdbWriter.WriteLength(_value, count);
        _value.Raw(_body.Written);
    }

    private void CopyStream()
    {
        if (Spool is null)
        {
            CopyNodes();
        }
        else
        {
            CopyOrSpoolNodes(Spool);
        }

        Action spill = Spill;

        // Length and last id; since version 19 the first id, the greatest deleted one, and the entries ever added.
        CopyLengths(_type == RdbTypes.FirstStream ? 3 : 8);
        for (var groups = CopyLength(_value); groups > 0; groups--)
        {
            CopyString(_value);
            CopyLengths(_type == RdbTypes.FirstStream ? 2 : 3);
            for (var pending = CopyLength(_value); pending > 0; pending--)
            {
                input.CopyTo(_value, 24, spill);
                _ = CopyLength(_value);
            }

            for (var consumers = CopyLength(_value); consumers > 0; consumers--)
            {
                CopyString(_value);
                input.CopyTo(_value, _type >= RdbTypes.StreamWithActiveTimes ? 2 * sizeof(long) : sizeof(long));
                input.CopyTo(_value, 16 * CopyLength(_value), spill);
            }

            if (_type == RdbTypes.StreamWithReleasedEntries)
            {
                input.CopyTo(_value, 16 * CopyLength(_value), spill);
            }
        }

        if (_type >= RdbTypes.StreamWithProducers)
        {
            CopyProducers();
        }
    }

    /// <summary>Copies what a stream keeps for XADD with IDMP: two settings, the producers with their messages, and two counters.</summary>
    private void CopyProducers()
    {
        CopyLengths(2);
        for (var producers = CopyLength(_value); producers > 0; producers--)
        {
            CopyString(_value);
            for (var messages = CopyLength(_value); messages > 0; messages--)
            {
                CopyString(_value);
                CopyLengths(2);
            }
        }

        CopyLengths(2);
    }

    /// <summary>Copies a value of a module, or an array.</summary>
    private void CopyUnknown()
    {
        // The id of the module, or the number of elements.
        var count = CopyLength(_value);
        UnknownType = _encoding is not { } known ? RdbNames.OfValue(_value.Written) : known.Fits(_value.Written) ? null : known.NameOf(_value.Written);
        if (_type == RdbTypes.Module)
        {
            CopyModuleParts(!SkipsModules && (CopiesUnknown || UnknownType is null));
        }
        else
        {
            CopyArray(count);
        }
    }

    /// <summary><code>0, or 1 and the index of the last insert | (index, tag, value)...</code></summary>
    private void CopyArray(long elements)
    {
        CopyLengths(CopyLength(_value) is <= 1 and var inserts ? (int)inserts : throw new RdbFormatException("an array is damaged"));
        for (; elements > 0; elements--)
        {
            var target = TargetOfUnknown(CopiesUnknown);
            _ = CopyLength(target);
            switch (CopyLength(target))
            {
                case 0 or 3:
                    CopyString(target);
                    break;
                case 1 or 2:
                    input.CopyTo(target, sizeof(long));
                    break;
                default:
                    throw new RdbFormatException("an array is damaged");
            }
        }
    }

    /// <summary>Copies parts until the one that ends them. Each says of which kind it is.</summary>
    private void CopyModuleParts(bool keeps)
    {
        Action step = keeps ? Spill : _body.Reset;
        while (TargetOfUnknown(keeps) is var target && CopyLength(target) is not 0 and var kind)
        {
            switch (kind)
            {
                case 1 or 2:
                    _ = CopyLength(target);
                    break;
                case 3 or 4:
                    input.CopyTo(target, kind == 3 ? sizeof(float) : sizeof(double));
                    break;
                case 5:
                    CopyString(target, step);
                    break;
                default:
                    throw new RdbFormatException("data of a module is damaged");
            }
        }
    }

    /// <param name="keeps">Otherwise the next part replaces the one before.</param>
    private RespWriter TargetOfUnknown(bool keeps)
    {
        _body.Reset();
        return keeps ? _value : _body;
    }

    private void Spill() => LongValue?.TakeIfLong(_value);

    private void CopyLengths(int count)
    {
        for (; count > 0; count--)
        {
            _ = CopyLength(_value);
        }
    }

    /// <returns>The length of a text that exceeds the bound and is cut off; else 0.</returns>
    private long ReadText(RespWriter target, long bytesMax)
    {
        _raw.Reset();
        target.Reset();
        var (storedBytes, textBytes) = CopyStringHead(_raw);
        if (textBytes > bytesMax)
        {
            ReadBeginning(target, (int)bytesMax, storedBytes, isCompressed: _raw.Written[0] == 0xC3);
            return textBytes;
        }

        // LZF takes at most two bytes for one.
        if (storedBytes / 2 <= textBytes)
        {
            input.CopyTo(_raw, storedBytes);
        }

        if (!new RdbReader(_raw.Written).TryReadString(_scratch, out var text))
        {
            throw new RdbFormatException("a string is damaged");
        }

        target.Raw(text);
        return 0;
    }

    /// <summary>Skips the rest of the string. Filters of keys need only the beginning.</summary>
    private void ReadBeginning(RespWriter target, int count, long storedBytes, bool isCompressed)
    {
        var roomBytes = count + Lzf.RunBytesMax;
        var takenBytes = Math.Min(storedBytes, isCompressed ? 2L * roomBytes : count);
        _raw.Reset();
        input.CopyTo(isCompressed ? _raw : target, takenBytes);
        if (isCompressed)
        {
            var room = _scratch.Take(roomBytes);
            room.Clear();
            _ = Lzf.TryDecompress(_raw.Written, room);
            target.Raw(room[..count]);
        }

        input.CopyTo(_raw, storedBytes - takenBytes, _raw.Reset);
    }

    /// <summary>Copies a string in whatever form it has.</summary>
    /// <inheritdoc cref="RdbInput.CopyTo" path="/param[@name='step']"/>
    internal void CopyString(RespWriter target, Action? step = null) => input.CopyTo(target, CopyStringHead(target).StoredBytes, step);

    /// <returns>The number of bytes that follow, and their number after decompression.</returns>
    private (long StoredBytes, long TextBytes) CopyStringHead(RespWriter target)
    {
        input.Fill();
        var first = input.Buffered[0];
        if (first < 0xC0)
        {
            var length = CopyLength(target);
            return (length, length);
        }

        input.CopyTo(target, 1);
        return first switch
        {
            0xC0 or 0xC1 or 0xC2 => (1L << (first & 3), 1L << (first & 3)),
            0xC3 => (CopyLength(target), CopyLength(target)),
            _ => throw new RdbFormatException("a string is in a form that is not known"),
        };
    }

    internal long ReadLength()
    {
        _raw.Reset();
        return CopyLength(_raw);
    }

    internal long CopyLength(RespWriter target)
    {
        var first = input.ReadByte();
        target.Raw([first]);
        if (first < 0x40)
        {
            return first;
        }

        var further = first < 0x80 ? 1 : first == 0x80 ? sizeof(uint) : first == 0x81 ? sizeof(ulong) : throw new RdbFormatException("a length is damaged");
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        bytes.Clear();
        input.Read(bytes[^further..]);
        target.Raw(bytes[^further..]);
        var number = BinaryPrimitives.ReadInt64BigEndian(bytes);
        return first < 0x80 ? ((first & 0x3F) * 256) + number : number >= 0 ? number : long.MaxValue;
    }
}

/// <summary>The bytes are not what a Redis writes, or hold what this program does not have.</summary>
internal sealed class RdbFormatException(string message) : Exception(message)
{
    /// <summary>The server was importing slots. Its next file may be right.</summary>
    public bool IsOfImport { get; private init; }

    public static RdbFormatException OfImport() => new("the server wrote its keys while it imported slots; copy them after that migration") { IsOfImport = true };
}
