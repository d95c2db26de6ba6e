using System.Globalization;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Streams in Redis's RDB format. <see cref="RdbStreamWriter"/> describes it.</summary>
internal sealed class StreamCodec : IRdbCodec
{
    /// <summary>The text of <see cref="RefusalOf"/> begins so.</summary>
    public const string Ambiguous = "ERR Redis's format cannot hold this stream safely";

    public IReadOnlyList<RdbEncoding> Encodings { get; } =
    [
        new(RdbTypes.Stream, RdbForm.Stream),
        new(RdbTypes.FirstStream, RdbForm.Stream),
        new(RdbTypes.StreamWithActiveTimes, RdbForm.Stream),
        new(RdbTypes.StreamWithProducers, RdbForm.Stream),
        new(RdbTypes.StreamWithReleasedEntries, RdbForm.Stream),
    ];

    public void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step) => WriteAs(RdbTypes.Stream, to, db, key, step);

    public byte TypeIn(RdbFormat format, KeyspaceView db, ReadOnlySpan<byte> key, out string? gap)
    {
        var stream = db.Stream(key);
        var needed = RdbStreamWriter.TypeOf(ref stream);
        gap = needed == RdbTypes.StreamWithReleasedEntries && needed > format.StreamType ? "the state of IDMP and XNACK in streams" : null;
        return Math.Min(needed, format.StreamType);
    }

    public void WriteAs(byte type, RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step)
    {
        var stream = db.Stream(key);
        RdbStreamWriter.Write(to, ref stream, type, isPacked: true, step);
    }

    /// <summary>Only a stream that uses XNACK or IDMP needs Redis 8.8. Active times alone must not keep a stream from Redis 7.0.</summary>
    public void WritePayload(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, PayloadReader reader)
    {
        var stream = db.Stream(key);
        var needed = reader == PayloadReader.OldestRedis ? RdbTypes.Stream : RdbStreamWriter.TypeOf(ref stream);
        var type = reader == PayloadReader.Unknown && needed == RdbTypes.StreamWithActiveTimes ? RdbTypes.Stream : needed;
        RdbWriter.WriteType(to, type);
        RdbStreamWriter.Write(to, ref stream, type, isPacked: false, written: null);
        if (type != needed)
        {
            RdbStreamWriter.WriteActiveTimes(to, stream);
        }
    }

    /// <summary>Looks for an entry that no payload can bring to every server, see <see cref="ListPack.IsAmbiguous"/>.</summary>
    public string? RefusalOf(KeyspaceView db, ReadOnlySpan<byte> key, Action? step)
    {
        using var entries = db.Stream(key).Scan(default, StreamId.Last);
        while (entries.MoveNext())
        {
            step?.Invoke();
            var fields = new StreamFields(entries.Value);
            for (var i = fields.Words; i > 0; i--)
            {
                if (fields.Next().Length is var bytes && ListPack.IsAmbiguousText(bytes))
                {
                    var id = entries.Id;
                    return string.Create(
                        CultureInfo.InvariantCulture,
                        $"{Ambiguous}: entry {id.Ms}-{id.Number} has a field or value of {bytes} bytes, and versions of Redis disagree on that size. 'kvnode sync' copies it");
                }
            }
        }

        return null;
    }

    public bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, RdbRules rules)
    {
        var stream = db.Stream(key);
        var isStored = new RdbStreamReader(bytes, rules, db.Meter, db.ClockOffset).TryStore(ref stream);
        stream.Dispose();
        if (isStored && rules.Level >= Since.ExactReplicas)
        {
            StreamRewrite.Mend(db, key);
        }

        return isStored;
    }

    public bool TryStorePiece(WriteView db, ReadOnlySpan<byte> key, ValuePiece piece, ReadOnlySpan<byte> bytes, RdbRules rules) =>
        new RdbStreamLoad(bytes[0], rules).TryStore(db, key, piece, bytes);

    public (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes) => RdbStreamEntries.Measure(bytes);

    /// <summary>The stream of a payload without its entries, which <see cref="RewriteEntries"/> adds. So its groups keep all their pending
    /// entries.</summary>
    /// <param name="groupBytesMax">Longer groups lack the pending entries of their consumers, which <see cref="RewritePending"/> adds.</param>
    /// <exception cref="RdbFormatException">The bytes are wrong.</exception>
    public static byte[] WithoutEntries(ReadOnlySpan<byte> bytes, int groupBytesMax = int.MaxValue)
    {
        var (_, _, entriesAdded, groupBytes) = ReadEntries(bytes, default, sink: null);
        using var empty = new RespWriter { BytesMax = int.MaxValue };

        // Zeros for the nodes, the length and all ids.
        empty.Raw([bytes[0], .. new byte[HasCounters(bytes) ? 8 : 4]]);
        if (HasCounters(bytes))
        {
            RdbWriter.WriteNumber(empty, entriesAdded);
        }

        if (groupBytes <= groupBytesMax)
        {
            empty.Raw(bytes[^groupBytes..]);
        }
        else
        {
            new RdbStreamPending(bytes[0], bytes[^groupBytes..]).WriteWithout(empty);
        }

        return empty.Written.ToArray();
    }

    /// <summary>Writes as commands what <see cref="WithoutEntries"/> has left out of the groups. They must come before the entries.</summary>
    /// <exception cref="RdbFormatException">The bytes are wrong.</exception>
    public static void RewritePending(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, int groupBytesMax, ICommandSink sink)
    {
        if (bytes.Length > groupBytesMax && ReadEntries(bytes, default, sink: null).GroupBytes is var groupBytes && groupBytes > groupBytesMax)
        {
            new RdbStreamPending(bytes[0], bytes[^groupBytes..]).Rewrite(key, sink);
        }
    }

    /// <summary>Writes the entries and the ids of a payload as commands.</summary>
    /// <exception cref="RdbFormatException">The bytes are wrong.</exception>
    public static void RewriteEntries(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, ICommandSink sink)
    {
        var (lastId, greatestDeletedId, entriesAdded, _) = ReadEntries(bytes, key, sink);
        if (HasCounters(bytes))
        {
            sink.SetIds(key, lastId, (long)entriesAdded, greatestDeletedId);
        }
        else
        {
            sink.SetLastId(key, lastId);
        }
    }

    /// <summary>Writes the entries of a piece of the kind <see cref="ValuePiece.Nodes"/> as commands.</summary>
    /// <exception cref="RdbFormatException">The bytes are wrong.</exception>
    public static void RewriteNodes(ReadOnlySpan<byte> key, ReadOnlySpan<byte> piece, ICommandSink sink)
    {
        using var entries = new RdbStreamEntries(piece, new RdbRules(ClusterLevel.OfThisProgram) { IsFromSource = true });
        while (entries.MoveNext())
        {
            sink.AddEntry(key, entries.Id, entries.Fields);
        }

        if (!entries.IsComplete)
        {
            throw new RdbFormatException("a stream is damaged");
        }
    }

    private static bool HasCounters(ReadOnlySpan<byte> bytes) => bytes[0] != RdbTypes.FirstStream;

    /// <param name="sink">Null: the entries are only passed over.</param>
    /// <returns>The numbers behind the entries, and the length of the groups behind those.</returns>
    private static (StreamId LastId, StreamId GreatestDeletedId, ulong EntriesAdded, int GroupBytes) ReadEntries(
        ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> key, ICommandSink? sink)
    {
        using var entries = new RdbStreamEntries(bytes, new RdbRules(ClusterLevel.OfThisProgram) { IsFromSource = true });
        while (entries.MoveNext())
        {
            sink?.AddEntry(key, entries.Id, entries.Fields);
        }

        // Length, last id; then first id, greatest deleted id, and the entries ever added.
        var rest = entries.Rest;
        var numbers = new ulong[8];
        for (var i = 0; i < (HasCounters(bytes) ? 8 : 3); i++)
        {
            numbers[i] = entries.IsComplete && rest.TryReadNumber(out var number) ? number : throw new RdbFormatException("a stream is damaged");
        }

        return (new StreamId(numbers[1], numbers[2]), new StreamId(numbers[5], numbers[6]), numbers[7], rest.BytesLeft);
    }
}
