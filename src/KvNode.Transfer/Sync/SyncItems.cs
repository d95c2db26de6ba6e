using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Hashes;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Sync;

/// <summary>Brings a value to a target as the commands that every Redis knows.</summary>
internal sealed class SyncItems(ISyncTarget target, SyncRefusals refusals) : ICommandSink, IDisposable
{
    private const int ItemsMax = 100;

    private readonly RdbScratch _packed = new();

    // Of the value that is being written.
    private int _database;
    private int _slot;
    private Action? _added;

    // The last command; null: it is closed. One that takes items gets its header when it has all of them.
    private RespWriter? _open;
    private int _openAt;
    private int _items;
    private int _words;

    /// <summary>The offset in the source's stream of the write that the commands stand for; by default they are no part of the stream.</summary>
    public long Offset { get; init; } = long.MaxValue;

    /// <summary>Fields get the times of <see cref="SuspendedFieldTtls"/>.</summary>
    public bool HoldsFieldTimes { get; init; }

    public CommandDialect Dialect => CommandDialect.Oldest;

    public void Dispose() => _packed.Dispose();

    /// <summary>The caller writes one command.</summary>
    public RespWriter Begin(int database, ReadOnlySpan<byte> key) => target.Begin(database, ClusterSlots.Of(key), Offset);

    public static bool HasFieldTimes(ReadOnlySpan<byte> value) => !value.IsEmpty && DataType.CodecOf(value) is TimedHashCodec;

    /// <summary>RESTORE must not bring this value: it is <see cref="AmbiguousValues">ambiguous</see>, the target would drop fields whose times have passed,
    /// or the payload may be longer than the target allows.</summary>
    public bool NeedsCommands(ReadOnlySpan<byte> value) => (HoldsFieldTimes && HasFieldTimes(value)) || AmbiguousValues.IsOne(value, _packed) || IsLongModuleValue(value);

    /// <summary>Adds elements to what the target has of the key.</summary>
    /// <param name="added">Called after each command.</param>
    public void Add(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload, Action? added = null)
    {
        if (!TryAdd(database, key, payload, added))
        {
            refusals.Add(RdbNames.OfValue(payload), "the target does not take it");
        }
    }

    /// <summary>Makes a key that the target does not have.</summary>
    /// <param name="added">Called after each command.</param>
    /// <returns>False: only RESTORE can bring this value, and it may.</returns>
    public bool TryMake(int database, byte[] key, ReadOnlySpan<byte> value, Action? added = null)
    {
        if (!RdbTypes.IsStream(value[0]))
        {
            return TryAdd(database, key, value, added);
        }

        if (!target.HasNewestStreams && RdbStreamDowngrade.IsNeeded(value))
        {
            value = RdbStreamDowngrade.Of(value, out var isLossy);
            if (isLossy)
            {
                refusals.Add("XNACK or IDMP in a stream", "the target does not know them");
            }
        }

        var isAmbiguous = NeedsCommands(value);
        using var payload = new RespWriter { BytesMax = int.MaxValue };
        payload.Raw(isAmbiguous ? StreamCodec.WithoutEntries(value, TransferLimits.SyncWholeStreamBytesMax) : value);
        RdbPayload.Close(payload);
        Begin(database, key).Command("RESTORE"u8.ToArray(), key, "0"u8.ToArray(), payload.Written.ToArray());
        if (isAmbiguous)
        {
            AddEntries(database, key, value, added);
        }

        return true;
    }

    /// <summary>Adds the entries of a stream, and long lists of pending ones, to what the target has got of <see cref="StreamCodec.WithoutEntries"/>.</summary>
    /// <param name="added">Called after each command.</param>
    /// <param name="spool">Has the entries that the value lacks.</param>
    public void AddEntries(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Action? added, RdbNodeSpool? spool = null)
    {
        Open(database, key, added);
        StreamCodec.RewritePending(key, value, TransferLimits.SyncWholeStreamBytesMax, this);
        foreach (var piece in spool?.ReadPieces() ?? [])
        {
            StreamCodec.RewriteNodes(key, piece, this);
        }

        StreamCodec.RewriteEntries(key, value, this);
        Close();
    }

    /// <summary>Writes a RESTORE of the source as other commands if its value is ambiguous, or newer than some targets.</summary>
    /// <param name="key">Its name at the target.</param>
    /// <returns>False: the target can get the command as it is.</returns>
    public bool TryReplaceRestore(int database, ReadOnlySpan<byte> key, CommandArgs args)
    {
        if (args.Count < 4 || !RdbPayload.TryOpen(args[3], out var value, RdbVersion.Newest) || value.IsEmpty || !(NeedsCommands(value) || RdbPayload.IsNewerThanRedis7(args[3])))
        {
            return false;
        }

        Begin(database, key).Command("DEL"u8, key);
        if (!TryMake(database, key.ToArray(), value))
        {
            return NeedsCommands(value) ? throw new RdbFormatException("a value is damaged") : false;
        }

        if (!args[2].SequenceEqual("0"u8))
        {
            Begin(database, key).Command((args.HasWord(4, "ABSTTL"u8) ? "PEXPIREAT"u8 : "PEXPIRE"u8).ToArray(), key.ToArray(), args[2].ToArray());
        }

        return true;
    }

    /// <summary>The values come from payloads, which have wall time.</summary>
    ClockOffset ICommandSink.ClockOffset => default;

    long ICommandSink.TimeOfField(long timeMs) => HoldsFieldTimes ? SuspendedFieldTtls.Hold(timeMs) : timeMs;

    RespWriter ICommandSink.Begin(ReadOnlySpan<byte> name, int arguments, long bytes)
    {
        var command = BeginNext();
        command.ArrayHeader(1 + arguments);
        command.Bulk(name);
        return command;
    }

    RespWriter ICommandSink.BeginItem(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, int words, long bytes, long count)
    {
        if (_items is 0 or ItemsMax)
        {
            BeginNext().Pair(name, key);
        }

        _items++;
        _words += words;
        return _open!;
    }

    /// <summary>A file gives other long values in pieces, but that of a module whole.</summary>
    private static bool IsLongModuleValue(ReadOnlySpan<byte> value) =>
        value.Length > TransferLimits.SyncWholeModuleValueBytesMax && DataType.CodecOf(value) is { Splits: true };

    /// <returns>False: there are no commands for this type.</returns>
    private bool TryAdd(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload, Action? added = null)
    {
        Open(database, key, added);
        var isAdded = DataType.CodecOf(payload)?.TryRewrite(key, payload, this) == true;
        Close();
        return isAdded;
    }

    private void Open(int database, ReadOnlySpan<byte> key, Action? added) =>
        (_database, _slot, _added, _open, _items, _words) = (database, ClusterSlots.Of(key), added, null, 0, 0);

    private RespWriter BeginNext()
    {
        Close();
        _open = target.Begin(_database, _slot, Offset);
        _openAt = _open.Length;
        return _open;
    }

    private void Close()
    {
        if (_open is null)
        {
            return;
        }

        if (_items > 0)
        {
            _open.InsertArrayHeader(_openAt, 2 + _words);
        }

        (_open, _items, _words) = (null, 0, 0);
        _added?.Invoke();
    }
}
