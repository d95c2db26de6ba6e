using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>JSON documents, with the commands and the payloads of RedisJSON.</summary>
/// <remarks><code>payload = 07 | the module's id | 05 | the text as a string | 00</code></remarks>
internal sealed class JsonType : DataType, IRdbCodec
{
    /// <summary>PERSISTED.</summary>
    public const ValueKind Tag = ValueLayout.DocumentTag;

    // PERSISTED by Redis: the name ReJSON-RL and version 3.
    private const ulong ModuleId = 0x45E2_5238_DF91_2C03;
    private const byte StringPart = 5;
    private const byte EndPart = 0;

    public override ValueLayout Layout { get; } = new(Tag) { ItemKinds = "m", Packing = ItemPacking.ByName, IsReportedWhole = true };

    public override ReadOnlySpan<byte> Name => "ReJSON-RL"u8;

    public override CommandSpec[] Commands => [.. JsonSetCommands.Table, .. JsonGetCommands.Table, .. JsonChangeCommands.Table, .. JsonInspectCommands.Table];

    public override IRdbCodec? Rdb => this;

    public IReadOnlyList<RdbEncoding> Encodings { get; } = [new(RdbTypes.Module, RdbForm.Module) { ModuleIds = [ModuleId] }];

    public int Level => Since.Json;

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key) => "raw"u8;

    public override StringValue? DocumentOf(KeyspaceView db, ReadOnlySpan<byte> key) => db.Json(key).Find();

    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
    {
        if (!sink.TryPutOffTimes(key) && items.MoveNext() && sink.Begin("JSON.SET"u8, 3, items.ValueLength) is { } command)
        {
            command.Pair(key, "$"u8);
            items.CopyTo(command, items.ValueLength);
        }
    }

    /// <summary>The document follows its entry's transaction, which a Redis without the module would else discard. A new key has missed its TTL there.</summary>
    public override void RewriteTimes(KeyspaceView db, ReadOnlySpan<byte> key, IReadOnlyList<byte[]>? members, ICommandSink sink)
    {
        sink.Write("JSON.SET"u8, key, "$"u8, db.Json(key).Find().Join());
        if (db.TryGetInfo(key, out var info) && info.ExpireAtMs != 0)
        {
            sink.Write("PEXPIREAT"u8, key, db.ClockOffset.ToWall(info.ExpireAtMs));
        }
    }

    public void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step)
    {
        RdbWriter.WriteNumber(to, ModuleId);
        to.Raw([StringPart]);
        RdbWriter.WriteString(to, db.Json(key).Find().Join());
        to.Raw([EndPart]);
        step?.Invoke();
    }

    public bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, RdbRules rules)
    {
        if (rules.Level < Level || !TryRead(bytes, db.Meter, out var text) || db.Exists(key))
        {
            return false;
        }

        db.Json(key).Store(text.Span);
        return true;
    }

    /// <summary>A script of cluster level 1 pays this estimate, and there a module's payload costs nothing. The meter bounds the work.</summary>
    public (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes) => default;

    private static bool TryRead(ReadOnlySpan<byte> bytes, WorkMeter meter, out ReadOnlyMemory<byte> text)
    {
        text = default;
        var reader = new RdbReader(bytes[1..]);
        var hasString = reader.TryReadNumber(out _) && reader.TryReadByte(out var part) && part == StringPart;
        var ahead = reader;
        if (!hasString || !ahead.TrySkipString(out var length) || length > CommandLimits.JsonBytesMax || !ahead.TryReadByte(out var end) || end != EndPart || !ahead.IsAtEnd)
        {
            return false;
        }

        meter.Hold(length);
        using var scratch = new RdbScratch();
        return reader.TryReadString(scratch, out var source) && JsonParser.Parse(source, meter, out text) is null;
    }
}
