using System.Buffers.Binary;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records;

/// <summary>The names of an index's records, which are the fields of one hash. A document has a number from 1 on, and keeps it until it goes.</summary>
/// <remarks>PERSISTED. Names are big-endian, and values <see cref="Packed"/>. The last five are postings.
/// <code>
/// 's'                                -> see IndexState
/// 'p'                                -> the sweep's next key; absent without a sweep
/// 'e'                                -> the key of the last failure, its reason
/// 'k' key                            -> number (0: a failure), words, and for each posting in order its name without the number, its value
/// 'd' number 6                       -> key, and for each short value to sort by: field, value. From cluster level 4 on, the stamp is the first of these
/// 'v' field 2, number 6              -> the floats, little-endian
/// 'b' field 2, block 6               -> see SignCodes
/// 'r' field 2                        -> see CodeState. This and the next three are of cluster level 4
/// 'q' field 2, number 6              -> '1', a mark: the vector was written after its block
/// 'o' field 2, see CodeBlock.NameOf  -> a CodeBlock of bytes
/// 'h' field 2, see CodeBlock.NameOf  -> a CodeBlock of signs
/// 'u'                                -> see StatisticsState. This and the next four are the statistics
/// 'l' block 6                        -> see Norms
/// 'c' a posting's name up to its 00  -> the documents that have this tag, or this word that is its own stem
/// 'f' stem, 00, 'w' word, 00         -> the documents that have this word, which is a form of the stem
/// 'f' stem, 00                       -> the sum of these, less the documents that have a form in a stemmed field; absent for 0
/// 'a'                                -> see SegmentState. This and the next five are of cluster level 5
/// 'x' number 6                       -> see WordSequence
/// 'z' segment 6                      -> the segment's documents, and the name of each posting that has a block
/// 'y' 'w' word, 00, segment 6        -> a block: for each posting in order the low byte of its number, its value
/// 'j' segment 6                      -> see SegmentMarks
/// 'i' time 6, segment 6              -> '1': the segment has so many marks that a step must pack it again
/// 't' field 2, tag, 00, number 6     -> nothing
/// 'n' field 2, score 8, 00, number 6 -> nothing
/// 'g' field 2, cell 8, 00, number 6  -> nothing
/// 'm' field 2, 00, number 6          -> nothing: the document lacks the field
/// 'w' word, 00, number 6             -> a lower bound of the document's words (exact below level 4), and for each field that has this one: field, count
/// </code></remarks>
internal static class Items
{
    public const byte ByKey = (byte)'k';
    public const byte Row = (byte)'d';
    public const byte Vector = (byte)'v';
    public const byte Signs = (byte)'b';
    public const byte CodeState = (byte)'r';
    public const byte Mark = (byte)'q';
    public const byte ByteBlock = (byte)'o';
    public const byte SignBlock = (byte)'h';
    public const byte Tag = (byte)'t';
    public const byte Numeric = (byte)'n';
    public const byte Geo = (byte)'g';
    public const byte Missing = (byte)'m';
    public const byte Word = (byte)'w';
    public const byte Norms = (byte)'l';
    public const byte Count = (byte)'c';
    public const byte Forms = (byte)'f';
    public const byte Sequence = (byte)'x';
    public const byte Segment = (byte)'z';
    public const byte PostingBlock = (byte)'y';
    public const byte SegmentMarks = (byte)'j';
    public const byte StaleSegment = (byte)'i';
    public const int NumberBytes = 6;
    public const int StampBytes = 3;

    public static ReadOnlySpan<byte> State => "s"u8;

    public static ReadOnlySpan<byte> Statistics => "u"u8;

    public static ReadOnlySpan<byte> Segments => "a"u8;

    public static ReadOnlySpan<byte> Sweep => "p"u8;

    public static ReadOnlySpan<byte> LastFailure => "e"u8;

    public static byte[] Of(byte kind, Field field) => [kind, (byte)(field.Number >> 8), (byte)field.Number];

    /// <summary>Says that a document's records cover all fields of the schema, as they may not after FT.ALTER. It stands in the row as a field
    /// without a value, whose number no schema has.</summary>
    public static int StampOf(Schema schema) => SearchLimits.FieldsMax + schema.Fields.Length;

    public static int FieldOf(ReadOnlySpan<byte> name) => BinaryPrimitives.ReadUInt16BigEndian(name[1..]);

    /// <summary>Makes a name that ends with a number, in place of the target's content.</summary>
    public static ReadOnlySpan<byte> Numbered(this List<byte> target, scoped ReadOnlySpan<byte> start, long number)
    {
        Span<byte> digits = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(digits, number);
        target.Clear();
        target.AddRange(start);
        target.AddRange(digits[^NumberBytes..]);
        return target.AsSpan();
    }

    /// <summary>The same for the record of a key.</summary>
    public static ReadOnlySpan<byte> OfKey(this List<byte> target, scoped ReadOnlySpan<byte> key)
    {
        target.Clear();
        target.Add(ByKey);
        target.AddRange(key);
        return target.AsSpan();
    }

    public static long NumberOf(ReadOnlySpan<byte> name) =>
        ((long)BinaryPrimitives.ReadUInt16BigEndian(name[^NumberBytes..]) << 32) | BinaryPrimitives.ReadUInt32BigEndian(name[^sizeof(uint)..]);

    /// <summary>The first name behind all that begin so.</summary>
    public static byte[] EndOf(ReadOnlySpan<byte> start) => KeyRange.EndOf(start)!;
}

/// <summary>The counters of an index. PERSISTED: <see cref="Packed"/> numbers, in this order.</summary>
/// <param name="Failures">Keys that are left out for a wrong field.</param>
/// <param name="Words">Of all documents.</param>
/// <param name="ReadyFields">Queries know the first so many fields. A backfill is at work on the others.</param>
/// <param name="IsDropping">The sweep deletes the documents, and then the index.</param>
internal readonly record struct IndexState(long LastNumber, long Documents, long Failures, long Words, int ReadyFields, bool IsDropping)
{
    public static IndexState Read(ReadOnlySpan<byte> stored)
    {
        var record = new Packed(stored);
        return new IndexState(record.Number(), record.Number(), record.Number(), record.Number(), (int)record.Number(), record.Number() != 0);
    }

    public ReadOnlySpan<byte> Write(List<byte> target)
    {
        target.Clear();
        foreach (var number in (ReadOnlySpan<long>)[LastNumber, Documents, Failures, Words, ReadyFields, IsDropping ? 1 : 0])
        {
            target.AddNumber(number);
        }

        return target.AsSpan();
    }
}
