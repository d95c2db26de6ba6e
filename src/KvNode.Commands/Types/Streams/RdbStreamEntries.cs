using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>The entries of a stream in a payload, one after the other. <see cref="RdbStreamWriter"/> describes their nodes.</summary>
/// <remarks>The bytes may come from anybody. <see cref="MoveNext"/> returns false when they are wrong, and <see cref="IsComplete"/> stays false.</remarks>
internal ref struct RdbStreamEntries : IDisposable
{
    /// <summary>A node of a Redis stream names the fields once, and has 100 entries unless somebody has set another number.</summary>
    private const int NamesRepeatedInRedisMax = 1000;

    private const int DeletedFlag = 1;
    private const int SameFieldsFlag = 2;

    // A shorter entry has no room for its numbers.
    private const int EntryBytesMin = 10;

    // For the meter: so many bytes of a node are unpacked and read in one step.
    private const int BytesPerStep = 2;

    private readonly RdbScratch _scratch = new();
    private readonly RdbScratch _packed = new();
    private readonly RespWriter _entry = new();
    private readonly bool _takesShortLengths;
    private readonly WorkMeter? _meter;

    // The entries may be so many times as long as the unpacked payload, and CommandLimits.WriteCostMax more.
    private readonly int _namesRepeatedMax;
    private RdbReader _reader;

    // -1: their number is damaged.
    private long _nodesLeft;

    // Entries can repeat long names of fields that stand in the payload once.
    private long _bytesLeft = CommandLimits.WriteCostMax;

    // The rest of the present node, and the id that its entries are relative to.
    private ReadOnlySpan<byte> _elements = [0xFF];
    private long _entriesLeft;
    private StreamId _first;

    // The fields that stand in the node once. They can be millions, so each entry reads them again.
    private ReadOnlySpan<byte> _shared;
    private long _sharedCount;

    /// <param name="bytes">The type and the value.</param>
    /// <param name="meter">Of a write. It pays for deleted entries too, which are unpacked and never stored.</param>
    public RdbStreamEntries(ReadOnlySpan<byte> bytes, RdbRules rules, WorkMeter? meter = null)
    {
        _meter = meter;
        _reader = new RdbReader(bytes[1..]);
        _nodesLeft = _reader.TryReadCount(out var nodes) ? nodes : -1;
        _namesRepeatedMax = rules.IsFromSource || rules.Level >= Since.Redis88Payloads ? NamesRepeatedInRedisMax : 1;
        _takesShortLengths = rules.TakesShortLengths;
    }

    public StreamId Id { get; private set; }

    /// <summary>The entry as <see cref="StreamFields"/> reads it.</summary>
    public readonly ReadOnlySpan<byte> Fields => _entry.Written;

    /// <summary>All nodes were read, and are right.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>Reads what stands behind the nodes, once they are complete.</summary>
    public readonly RdbReader Rest => _reader;

    /// <inheritdoc cref="IRdbCodec.Measure"/>
    /// <remarks>Each node says how many entries it has, and no other number of them can be read.</remarks>
    public static (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes)
    {
        using var packed = new RdbScratch();
        using var number = new RdbScratch();
        var reader = new RdbReader(bytes[1..]);
        var (textBytes, entries) = (0L, 0L);
        _ = reader.TryReadCount(out var nodes);
        for (; nodes > 0 && textBytes <= CommandLimits.WriteCostMax && reader.TrySkipString(out _) && reader.TryReadString(packed, out var blob); nodes--)
        {
            textBytes += blob.Length;
            if (ListPack.TryOpen(blob, out var elements, out _) && TryReadNumber(ref elements, number, out var present)
                && TryReadNumber(ref elements, number, out var deleted))
            {
                entries += Math.Clamp(present, 0, blob.Length / EntryBytesMin) + Math.Clamp(deleted, 0, blob.Length / EntryBytesMin);
            }
        }

        // Groups, their consumers and what these have not confirmed stand behind the nodes.
        return (textBytes + reader.BytesLeft, entries + (reader.BytesLeft / EntryBytesMin));
    }

    public readonly void Dispose()
    {
        _scratch.Dispose();
        _packed.Dispose();
        _entry.Dispose();
    }

    /// <summary>Goes to the next entry that is not deleted.</summary>
    public bool MoveNext()
    {
        while (true)
        {
            if (_entriesLeft <= 0)
            {
                IsComplete = _elements.Length == 1 && _nodesLeft == 0;
                if (_elements.Length != 1 || _nodesLeft <= 0 || !TryOpenNode())
                {
                    return false;
                }
            }
            else if (!TryReadEntry(out var id, out var isDeleted) || (!isDeleted && id <= Id))
            {
                return false;
            }
            else if (!isDeleted)
            {
                Id = id;
                return true;
            }
        }
    }

    private static bool TryReadNumber(scoped ref ReadOnlySpan<byte> elements, RdbScratch scratch, out long number)
    {
        // No number is long enough to be ambiguous.
        number = 0;
        return ListPack.TryRead(ref elements, scratch, takesShortLengths: false, out var text) && CommandNumbers.TryParse(text, out number);
    }

    private bool TryReadNumber(out long number) => TryReadNumber(ref _elements, _scratch, out number);

    private readonly bool TryReadWord(scoped ref ReadOnlySpan<byte> elements, out ReadOnlySpan<byte> word) =>
        ListPack.TryRead(ref elements, _scratch, _takesShortLengths, out word);

    private bool TryOpenNode()
    {
        _nodesLeft--;
        if (!_reader.TryReadString(_scratch, out var name) || name.Length != StreamId.Bytes)
        {
            return false;
        }

        _first = StreamId.Read(name);
        if (!_reader.TryReadString(_packed, out var blob) || !ListPack.TryOpen(blob, out _elements, out _))
        {
            return false;
        }

        // Only by what was really unpacked: a payload can announce any length.
        _bytesLeft += (long)blob.Length * _namesRepeatedMax;
        _meter?.Compute(blob.Length / BytesPerStep);
        if (!TryReadNumber(out var entries) || !TryReadNumber(out var deleted) || !TryReadNumber(out _sharedCount)
            || entries < 0 || deleted < 0 || _sharedCount < 0)
        {
            return false;
        }

        _entriesLeft = entries + deleted;
        _shared = _elements;
        for (var left = _sharedCount; left > 0; left--)
        {
            if (!TryReadWord(ref _elements, out _))
            {
                return false;
            }
        }

        return TryReadNumber(out var end) && end == 0;
    }

    private bool TryReadEntry(out StreamId id, out bool isDeleted)
    {
        (id, isDeleted) = (default, false);
        _entriesLeft--;
        if (!TryReadNumber(out var flags) || !TryReadNumber(out var ms) || !TryReadNumber(out var number))
        {
            return false;
        }

        var hasOwnFields = (flags & SameFieldsFlag) == 0;
        var count = _sharedCount;
        if ((hasOwnFields && !TryReadNumber(out count)) || count < 1 || count > _elements.Length)
        {
            return false;
        }

        _entry.Reset();
        Append(2 * (int)count);
        var shared = _shared;
        for (var i = 0L; i < 2 * count; i++)
        {
            var isShared = !hasOwnFields && i % 2 == 0;
            if (!(isShared ? TryReadWord(ref shared, out var word) : TryReadWord(ref _elements, out word))
                || _entry.Length + StreamFields.BytesOf(word.Length) > Math.Min(_bytesLeft, StreamValue.EntryBytesMax))
            {
                return false;
            }

            Append(word.Length);
            _entry.Raw(word);
        }

        _bytesLeft -= _entry.Length;
        _meter?.Visit(_entry.Length, count);
        id = new StreamId(_first.Ms + unchecked((ulong)ms), _first.Number + unchecked((ulong)number));
        isDeleted = (flags & DeletedFlag) != 0;
        return TryReadNumber(out _) || isDeleted;
    }

    private readonly void Append(int number)
    {
        Span<byte> bytes = stackalloc byte[StreamFields.NumberBytesMax];
        _entry.Raw(bytes[..StreamFields.WriteNumber(bytes, number)]);
    }
}
