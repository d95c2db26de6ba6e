using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Keys;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Strings;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Transfer.Codis;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Replicas;

/// <summary>Takes the next bytes of a full sync, and may wait until the replica has taken them.</summary>
internal delegate void CopyPiece(ReadOnlySpan<byte> bytes);

/// <summary>The data of a view as an RDB file. Every Redis reads it unless it has functions or newer types, such as streams.
/// A replica of any version gets these as commands instead: <see cref="WriteCommands"/>.</summary>
/// <remarks>It holds one piece of a value in memory.
/// <code>
/// REDIS0006, REDIS0010, or with times of fields REDIS0012
/// each library:             F5, source
/// each database with keys:  FE, number
/// each key:                 [FC, when it expires 8, little-endian] | type 1 | key | value
/// FF | CRC-64 "Jones" 8 of all before it, little-endian
/// </code></remarks>
/// <param name="isReal">False: the bytes are only counted, and the checksum may be wrong. This run finds what cannot be written.</param>
internal sealed class FullSyncWriter(KeyspaceView view, CopyPiece send, bool isReal) : IDisposable
{
    private const byte DatabaseMark = 0xFE;
    private const byte ExpiryMark = 0xFC;
    private const byte EndMark = 0xFF;

    // Of a key, in a message.
    private const int NameBytesMax = 100;

    private readonly RespWriter _piece = new() { BytesMax = int.MaxValue };
    private readonly Crc64 _checksum = new(RdbPayload.Jones);
    private readonly HashSet<string> _gaps = new(StringComparer.Ordinal);
    private long _bytes;

    /// <summary>The file has only the keys of these slots; null: all.</summary>
    public SlotSet? Slots { get; init; }

    /// <summary>The parts of which the file has got something.</summary>
    public CopyParts Found { get; private set; }

    /// <summary>The error that says why nobody may get the file; null: there is none.</summary>
    public string? Refusal { get; private set; }

    /// <summary>The version of the file; null: the oldest one that holds the parts.</summary>
    public RdbFormat? Format { get; init; }

    private byte[] Fields { get; init; } = [];

    /// <summary>Writes all that a file of this version can hold, in one run. A shard's file has the keys that it serves.</summary>
    /// <param name="fields">Encoded auxiliary fields, which follow the version.</param>
    /// <returns>A phrase for each kind of data that the file lacks, or that not every server of its version loads.</returns>
    /// <exception cref="InvalidDataException">No file may have one of the values.</exception>
    public static HashSet<string> Export(KeyspaceView view, RdbFormat format, byte[] fields, CopyPiece send)
    {
        using var writer = new FullSyncWriter(view, send, isReal: true) { Format = format, Fields = fields, Slots = SlotTable.In(view)?.SlotsIn(SlotState.Served) };
        var parts = CopyParts.Keys | CopyParts.NewerKeys | (format.HasFieldTimes ? CopyParts.FieldTimes : CopyParts.None);
        _ = writer.WriteFile(format.HasFunctions ? parts | CopyParts.Functions : parts);
        if (!format.HasFunctions && FunctionStore.Names(view).Count > 0)
        {
            _ = writer._gaps.Add("lacks functions");
        }

        return writer.Refusal is { } refusal ? throw new InvalidDataException(refusal["ERR ".Length..]) : writer._gaps;
    }

    /// <summary>A file of this version can have the view's functions and the TTLs of its hash fields.</summary>
    public static bool Holds(RdbFormat format, KeyspaceView view)
    {
        foreach (var database in format.HasFieldTimes ? [] : view.ListDatabases())
        {
            view.Database = database;
            if (view.TimedCounts.Keys > 0)
            {
                return false;
            }
        }

        return format.HasFunctions || FunctionStore.Names(view).Count == 0;
    }

    public void Dispose() => _piece.Dispose();

    /// <param name="parts">They decide the version, so the real run asks only for what the counting one has <see cref="Found"/>.</param>
    /// <returns>The length of the file.</returns>
    public long WriteFile(CopyParts parts)
    {
        _piece.Raw((Format ?? OldestFormatOf(parts)).Head);
        _piece.Raw(Fields);
        if (parts.HasFlag(CopyParts.Functions))
        {
            var names = FunctionStore.Names(view);
            FunctionPayload.Write(_piece, view, names);
            Found |= names.Count > 0 ? CopyParts.Functions : CopyParts.None;
        }

        foreach (var database in (parts & ~CopyParts.Functions) == CopyParts.None ? [] : view.ListDatabases())
        {
            view.Database = database;
            WriteDatabase(parts);
        }

        _piece.Raw([EndMark]);
        Send();
        Span<byte> checksum = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(checksum, _checksum.GetCurrentHashAsUInt64());
        send(checksum);
        return _bytes + checksum.Length;
    }

    /// <summary>Writes the commands that make the values of newer types, the times of fields, the order of some sets, and the functions.</summary>
    /// <remarks>With <see cref="Slots"/> they begin with a <see cref="SlotNote"/>, and name each hidden key by a DEL.</remarks>
    /// <returns>Their bytes.</returns>
    public long WriteCommands()
    {
        var bytes = 0L;
        var links = new PendingLinks();
        using var commands = new ChangeWriter { Sent = Take, ClockOffset = view.ClockOffset, Links = links };
        if (Slots is not null)
        {
            Take(SlotNote.Of(SlotTable.In(view)).Encode());
        }

        foreach (var database in view.ListDatabases())
        {
            view.Database = database;
            using var keys = view.Scan();
            while (keys.MoveNext())
            {
                var part = PartOf(keys.Info.Kind);
                if (IsLeftOut(keys.Key))
                {
                    commands.Remove(database, keys.Key);
                }
                else if (part == CopyParts.NewerKeys || (keys.HasOrder && DataType.Of(keys.Info.Kind).LosesOrderInFile(view, keys.Key)))
                {
                    commands.SetWhole(view, keys.Key);
                }
                else if (part == CopyParts.FieldTimes)
                {
                    DataType.Of(keys.Info.Kind).RewriteTimes(view, keys.Key, members: null, commands.In(database));
                }
            }

            links.Write(commands.In(database));
        }

        _ = commands.End();
        Take(commands.Written);
        Take(ReplicaFunctions.None.ChangesTo(view));
        return bytes;

        void Take(ReadOnlySpan<byte> piece)
        {
            bytes += piece.Length;
            send(piece);
        }
    }

    private static RdbFormat OldestFormatOf(CopyParts parts) => parts switch
    {
        CopyParts.None or CopyParts.Keys => new RdbFormat(6),
        _ when parts.HasFlag(CopyParts.FieldTimes) => RdbFormat.Redis74,
        _ => RdbFormat.Redis7,
    };

    private static CopyParts PartOf(ValueKind kind) => kind == ItemTimes.Tag ? CopyParts.FieldTimes
        : DataType.Of(kind).Rdb?.Encodings[0].Type <= RdbTypes.OldestMax ? CopyParts.Keys : CopyParts.NewerKeys;

    private bool IsLeftOut(ReadOnlySpan<byte> key) => Slots?.ContainsKey(SpreadRule.In(view), view.Database, key) == false;

    private void WriteDatabase(CopyParts parts)
    {
        var isFirst = true;
        var step = Step;
        using var keys = view.Scan();
        while (Refusal is null && keys.MoveNext())
        {
            var info = keys.Info;
            info = parts.HasFlag(CopyParts.FieldTimes) ? info : info with { Kind = view.Layouts[info.Kind].PlainTag };
            var part = PartOf(info.Kind);
            if ((parts & part) == CopyParts.None || IsLeftOut(keys.Key))
            {
                continue;
            }

            Found |= part;
            if (isFirst)
            {
                _piece.Raw([DatabaseMark]);
                RdbWriter.WriteLength(_piece, view.Database);
                isFirst = false;
            }

            WriteKey(keys, info, step);
            SendIfLong();
        }
    }

    private void WriteKey(KeyCursor key, in KeyInfo info, Action step)
    {
        if ((!isReal || Format is not null) && ValueDump.RefusalOf(view, key.Key, info.Kind, step) is { } refusal)
        {
            Refusal = $"{refusal}. Its key is '{MoveAddress.NameOf(key.Key[..Math.Min(key.Key.Length, NameBytesMax)].ToArray())}', in database {view.Database}";
            return;
        }

        if (info.ExpireAtMs != 0)
        {
            Span<byte> time = stackalloc byte[1 + sizeof(long)];
            time[0] = ExpiryMark;
            BinaryPrimitives.WriteInt64LittleEndian(time[1..], view.ClockOffset.ToWall(info.ExpireAtMs));
            _piece.Raw(time);
        }

        var codec = DataType.Of(info.Kind).Rdb!;
        var type = Format is { } format ? ChooseType(format, codec, key, info.Kind) : codec.Encodings[0].Type;
        RdbWriter.WriteType(_piece, type);
        RdbWriter.WriteString(_piece, key.Key);
        if (info.Kind == ValueKind.String)
        {
            // The walk has the value at hand, so no lookup is needed.
            StringType.Write(_piece, key.Value, step);
        }
        else
        {
            codec.WriteAs(type, _piece, view, key.Key, step);
        }
    }

    /// <summary>Also notes the gaps. A key stays in the file even if the server cannot load it, because the file may be the only backup.</summary>
    /// <param name="kind">As the value is written.</param>
    private byte ChooseType(RdbFormat format, IRdbCodec codec, KeyCursor key, ValueKind kind)
    {
        var type = codec.TypeIn(format, view, key.Key, out var gap);
        if (kind != key.Info.Kind && key.Info.Kind == ItemTimes.Tag)
        {
            gap = "the TTLs of hash fields";
        }

        if (gap is not null)
        {
            _ = _gaps.Add($"lacks {gap}");
        }
        else if (type == RdbTypes.Module || (RdbTypes.IsStream(type) && !format.HasStreams))
        {
            _ = _gaps.Add($"needs a server with the type {Encoding.ASCII.GetString(DataType.Of(kind).Name)}");
        }

        return type;
    }

    /// <summary>Some steps write nothing. The receiver hears of them too, so that it can keep its connection alive.</summary>
    private void Step()
    {
        send(default);
        SendIfLong();
    }

    private void SendIfLong()
    {
        if (_piece.Length >= CommandLimits.ReplyChunkBytes)
        {
            Send();
        }
    }

    private void Send()
    {
        if (isReal)
        {
            _checksum.Append(_piece.Written);
        }

        _bytes += _piece.Length;
        send(_piece.Written);
        _piece.Reset();
    }
}
