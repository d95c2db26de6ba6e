using KvNode.Protocol.Rdb;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Commands.Table.Values;

/// <summary>A type of value: all that code outside the type's folder knows of it. Immutable; any thread.</summary>
/// <remarks>The type's own commands do not come through here. They call the type's struct, so the hot path has no virtual call.</remarks>
internal abstract class DataType
{
    private static readonly DataType?[] s_byTag = new DataType?[16];
    private static readonly (IRdbCodec Codec, RdbEncoding Encoding)?[] s_byRdbType = new (IRdbCodec, RdbEncoding)?[256];

    // The codecs of modules share one type byte, and differ by the id behind it.
    private static readonly List<IRdbCodec> s_ofModules = [];

    /// <summary>How the store keeps a value.</summary>
    public abstract ValueLayout Layout { get; }

    /// <summary>The name that TYPE answers and that SCAN's option TYPE takes.</summary>
    public abstract ReadOnlySpan<byte> Name { get; }

    /// <summary>The rows of its commands, in the order in which COMMAND lists them.</summary>
    public abstract CommandSpec[] Commands { get; }

    /// <summary>Its values as payloads. Null: DUMP, and all that moves keys as payloads, refuses the type by its name.</summary>
    public abstract IRdbCodec? Rdb { get; }

    /// <summary>The row of its HSCAN or the like, which COMMAND lists behind SCAN; null: it has none.</summary>
    public virtual CommandSpec? ScanCommand => null;

    /// <summary>The type of a value that the store has.</summary>
    public static DataType Of(ValueKind tag) => s_byTag[(int)tag] ?? throw ValueLayouts.Unknown(tag);

    /// <summary>The codec that reads a payload; null: there is none.</summary>
    /// <param name="bytes">The type byte and the value.</param>
    public static IRdbCodec? CodecOf(ReadOnlySpan<byte> bytes)
    {
        if (bytes is not [RdbTypes.Module, ..])
        {
            return bytes.IsEmpty ? null : s_byRdbType[bytes[0]]?.Codec;
        }

        foreach (var codec in s_ofModules)
        {
            if (codec.Encodings[0].Fits(bytes))
            {
                return codec;
            }
        }

        return null;
    }

    /// <summary>The meaning of a payload's type byte; null: no codec reads it.</summary>
    public static RdbEncoding? EncodingOf(byte rdbType) => EncodingAt(rdbType, ClusterLevel.OfThisProgram);

    /// <summary>The same with only the modules' types that a cluster level has.</summary>
    public static RdbEncoding? EncodingAt(byte rdbType, int level)
    {
        if (rdbType != RdbTypes.Module)
        {
            return s_byRdbType[rdbType]?.Encoding;
        }

        ulong[] ids = [.. s_ofModules.Where(codec => codec.Level <= level).SelectMany(static codec => codec.Encodings[0].ModuleIds)];
        return ids.Length == 0 ? null : new RdbEncoding(rdbType, RdbForm.Module) { ModuleIds = ids };
    }

    /// <summary>Calls <see cref="Arrive"/> of a key's type. Finding the type costs nothing, because released cluster levels have fixed the price of RENAME and COPY.</summary>
    public static void TellArrival(WriteView db, ReadOnlySpan<byte> key, Arrival arrival, ReadOnlySpan<byte> oldKey = default)
    {
        KeyInfo info;
        using (db.Meter.Pause())
        {
            if (!db.TryGetInfo(key, out info))
            {
                return;
            }
        }

        Of(info.Kind).Arrive(db, key, arrival, oldKey);
    }

    /// <summary>Calls <see cref="ForgetAll"/> of each type, at no cost for the same reason.</summary>
    public static void TellFlush(WriteView db)
    {
        using var paused = db.Meter.Pause();
        foreach (var type in s_byTag)
        {
            type?.ForgetAll(db);
        }
    }

    /// <summary>Lets <see cref="Of"/> find the types. The list of all types calls it, before any other code of this assembly runs.</summary>
    public static void Register(IEnumerable<DataType> types)
    {
        foreach (var type in types)
        {
            Invariant.Check(s_byTag[(int)type.Layout.Tag] is null, "each type of value has a tag of its own");
            s_byTag[(int)type.Layout.Tag] = type;
            if (type.Rdb?.Encodings[0].Type == RdbTypes.Module)
            {
                s_ofModules.Add(type.Rdb);
            }

            foreach (var encoding in type.Rdb?.Encodings.Where(static encoding => encoding.Type != RdbTypes.Module) ?? [])
            {
                Invariant.Check(s_byRdbType[encoding.Type] is null, "one codec reads a type byte");
                s_byRdbType[encoding.Type] = (type.Rdb!, encoding);
            }
        }
    }

    /// <summary>The answer of OBJECT ENCODING: how a Redis with its default settings would hold the value.</summary>
    /// <param name="key">It holds a value of this type.</param>
    public abstract ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key);

    /// <summary>The whole value, if the type keeps it as one text in an item; else null.</summary>
    public virtual StringValue? DocumentOf(KeyspaceView db, ReadOnlySpan<byte> key) => null;

    /// <summary>Writes the commands that make a value at a server that does not have the key. The caller sets the key's expiry.</summary>
    public abstract void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
        where T : IItemSource, allows ref struct;

    /// <summary>May read the items of the present record, in a pass before the one that writes commands.</summary>
    /// <returns>Null: the value needs only one pass.</returns>
    public virtual IRewritePlan? PlanRewrite(ISnapshotRecords record) => null;

    /// <summary>The same for the value of a key in a view.</summary>
    public virtual void Rewrite(KeyspaceView db, ReadOnlySpan<byte> key, ICommandSink sink)
    {
        var items = new StoredItems(this, db, key);
        try
        {
            using var listed = items.List();
            if (listed is null)
            {
                Rewrite(key, ref items, sink);
            }
            else
            {
                RewriteInOrder(key, listed, sink);
            }
        }
        finally
        {
            items.Dispose();
        }
    }

    /// <summary>The same for a value with an order, which the commands repeat. A type that <see cref="ValueLayout.MayHaveOrder"/> overrides it.</summary>
    public virtual void RewriteInOrder(ReadOnlySpan<byte> key, ListedMembers members, ICommandSink sink) => throw new NotSupportedException("the type has no order");

    /// <summary>A server that reads the codec's first encoding would give the value another order.</summary>
    public virtual bool LosesOrderInFile(KeyspaceView db, ReadOnlySpan<byte> key) => false;

    /// <inheritdoc cref="MemberOrder.List(KeyspaceView, ReadOnlySpan{byte}, in ItemsOfKey)"/>
    public virtual ListedMembers? ListInOrder(KeyspaceView db, ReadOnlySpan<byte> key, in ItemsOfKey items) => MemberOrder.List(db, key, items);

    /// <summary>Writes the commands that give the members of a key their times, for a server that has the members. A type that
    /// <see cref="ValueLayout.IsReportedWhole"/> writes its value here.</summary>
    /// <param name="members">Null: all.</param>
    public virtual void RewriteTimes(KeyspaceView db, ReadOnlySpan<byte> key, IReadOnlyList<byte[]>? members, ICommandSink sink)
    {
    }

    /// <summary>Writes the commands for the links that <c>Rewrite</c> has given to <see cref="ICommandSink.Links"/>. The server has all keys of the database.</summary>
    public virtual void RewriteLinks(SortedDictionary<byte[], byte[]> linksByKey, ICommandSink sink)
    {
    }

    /// <summary>Replaces each time of the state's clock in an item. A type that <see cref="ValueLayout.ReportsItems"/> needs it for a move
    /// between shards with different clock offsets.</summary>
    /// <param name="value">Empty: only the name is known.</param>
    public virtual void TranslateTimes(byte kind, Span<byte> name, Span<byte> value, Func<long, long> translate)
    {
    }

    /// <summary>The value has links to other keys, which follow it to a new name. See <see cref="KeyReach.LinkedKeys"/>.</summary>
    public virtual bool HasLinks(KeyspaceView db, ReadOnlySpan<byte> key) => false;

    /// <summary>A value has come to a key by no command of its type. A type that keeps the key's name elsewhere mends that here.</summary>
    /// <param name="oldKey">Only with <see cref="Arrival.Renamed"/>.</param>
    public virtual void Arrive(WriteView db, ReadOnlySpan<byte> key, Arrival arrival, ReadOnlySpan<byte> oldKey)
    {
    }

    /// <summary>Names the records that <see cref="Arrive"/> will read when the value of a key comes to a new one, as a <see cref="Costs.RecordFinder"/> does.</summary>
    public virtual void WarmArrival(KeyspaceView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> newKey)
    {
    }

    /// <summary>FLUSHALL has removed all keys. A type removes its records in the system database.</summary>
    public virtual void ForgetAll(WriteView db)
    {
    }

    /// <summary>Walks all items of one kind, for a copy of the whole value.</summary>
    public virtual ItemCursor Scan(KeyspaceView db, ReadOnlySpan<byte> key, byte kind)
    {
        var items = new Collection(db, key, Layout.Tag);
        return kind == Collection.Member ? MemberOrder.Scan(items) : items.Scan(kind, default);
    }
}

/// <summary>The way by which a value has come to its key.</summary>
internal enum Arrival
{
    Renamed,
    Copied,

    /// <summary>From another shard, which also sends what else has changed.</summary>
    Imported,
}
