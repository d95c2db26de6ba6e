using KvNode.Commands.Table.Level1;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Values;

/// <summary>A type of value in Redis's RDB format: for DUMP and RESTORE, full syncs, and all that moves keys. Any thread.</summary>
/// <remarks>A parameter <c>bytes</c> has the type byte, which is one of <see cref="Encodings"/>, and the value. The bytes may come from anybody.</remarks>
internal interface IRdbCodec
{
    /// <summary>PERSISTED by every Redis. The encodings that it reads; it writes the first.</summary>
    IReadOnlyList<RdbEncoding> Encodings { get; }

    /// <summary>For a module's type: the cluster level that brought it. Below it, its payloads are those of an unknown module.</summary>
    int Level => ClusterLevel.First;

    /// <summary>The codec implements <see cref="TrySplit"/>. Only a type of cluster level 5 or later may do that, because earlier logs have no pieces.</summary>
    bool Splits => false;

    /// <summary>Writes a value, without its type byte.</summary>
    /// <param name="step">Called after each small step. It may take the bytes out of the writer.</param>
    void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step);

    /// <summary>The type byte of a value in a file of this version.</summary>
    /// <param name="gap">The part of the value that this type cannot hold, for people; null: none.</param>
    byte TypeIn(RdbFormat format, KeyspaceView db, ReadOnlySpan<byte> key, out string? gap)
    {
        gap = null;
        return Encodings[0].Type;
    }

    /// <summary>As <see cref="Write"/>, for a result of <see cref="TypeIn"/>.</summary>
    void WriteAs(byte type, RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step) => Write(to, db, key, step);

    /// <summary>Writes a value with its type byte, which may depend on what the value holds and on who reads it.</summary>
    void WritePayload(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, PayloadReader reader)
    {
        RdbWriter.WriteType(to, Encodings[0].Type);
        Write(to, db, key, step: null);
    }

    /// <summary>Says why no Redis may get the key's payload. Another KvNode reads it all the same.</summary>
    /// <param name="step">Called after each small step.</param>
    /// <returns>The error; null: every Redis may.</returns>
    string? RefusalOf(KeyspaceView db, ReadOnlySpan<byte> key, Action? step) => null;

    /// <summary>The error for a payload that is known to be longer than a reply may be; null: it may fit.</summary>
    string? RefusalOfLength(KeyspaceView db, ReadOnlySpan<byte> key, long bytesMax) => null;

    /// <summary>Stores a value at a key that is absent, or adds a further piece of it.</summary>
    /// <returns>False when the bytes are wrong; the caller takes back what was written.</returns>
    bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, RdbRules rules);

    /// <summary>The keys that <see cref="TryStore"/> would link, for <see cref="KeyReach.LinkedKeys"/>. More bytes may follow the value.</summary>
    byte[][] LinkedKeys(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes) => [];

    /// <summary>Names the records beside the key that <see cref="TryStore"/> will read, as a <see cref="Costs.RecordFinder"/> does. More bytes may follow the value.</summary>
    void Warm(KeyspaceView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes)
    {
    }

    /// <summary>Cuts the value of a module into pieces of a bounded size. A file gives a stream in pieces by itself.</summary>
    /// <returns>False when the bytes are wrong. It has then given none.</returns>
    bool TrySplit(ReadOnlySpan<byte> bytes, PieceAction take) => false;

    /// <summary>Stores the next piece of a value, with the result of <see cref="TryStore"/> at the end. The first one makes the key, which is absent.</summary>
    /// <returns>False when the bytes are wrong; the caller removes the key.</returns>
    bool TryStorePiece(WriteView db, ReadOnlySpan<byte> key, ValuePiece piece, ReadOnlySpan<byte> bytes, RdbRules rules) => false;

    /// <summary>Says why <see cref="TryStore"/> has refused the bytes. People read it, and it decides nothing.</summary>
    /// <returns>Null: the codec has no words for it.</returns>
    string? FaultOf(ReadOnlySpan<byte> bytes) => null;

    /// <summary>How much storing would read, right or wrong as the bytes may be. More bytes may follow the value.</summary>
    /// <returns>Bytes of all elements together, and the most elements that there can be.</returns>
    (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes);

    /// <summary>Writes the commands that make the value.</summary>
    /// <returns>False when nothing was written: only RESTORE can bring these bytes.</returns>
    /// <exception cref="RdbFormatException">The bytes are wrong.</exception>
    bool TryRewrite(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, ICommandSink sink) => false;

    /// <summary>A hash that equal values share, in whatever encoding and order a server keeps them.</summary>
    /// <returns>Null when the bytes are wrong, or the type has no digest.</returns>
    UInt128? Digest(ReadOnlySpan<byte> bytes) => null;
}

/// <summary>The server that gets a payload.</summary>
internal enum PayloadReader
{
    /// <summary>Any server may get it, and a KvNode must find the whole value in it.</summary>
    Unknown,

    /// <summary>A KvNode of any release.</summary>
    KvNode,

    /// <summary>A Redis or Valkey that must take the value, also if it cannot hold all of it.</summary>
    OldestRedis,
}

/// <summary>The payloads that <see cref="IRdbCodec.TryStore"/> accepts.</summary>
/// <param name="Level">The cluster level of the log entry.</param>
internal readonly record struct RdbRules(int Level)
{
    /// <summary>The value comes from the full sync of a Redis that the cluster follows. It may unpack to more than a client's may.</summary>
    public bool IsFromSource { get; init; }

    /// <summary>An item replaces the one of its name. Otherwise a name that comes twice is an error.</summary>
    public bool Overwrites { get; init; }

    /// <summary>See <see cref="ListPack.TryRead"/>.</summary>
    public bool TakesShortLengths => Level >= Since.Redis88Payloads;

    public RdbVersion NewestVersion => Level switch
    {
        >= Since.RdbVersion15 => RdbVersion.Newest,
        >= Since.Redis88Payloads => RdbVersion.Redis88,
        _ => RdbVersion.Redis86,
    };

    /// <summary>The longest member, field, or name of a group or a consumer.</summary>
    public int NameBytesMax => ShortNames.BytesMaxAt(Level);
}
