using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>Brings a file of keys to a target: each as the payload that it has, or as commands where the target does not know that.</summary>
/// <param name="start">Names the full sync.</param>
/// <param name="copied">Called after each key, with what was read.</param>
/// <param name="holdsFieldTimes">See <see cref="SyncItems.HoldsFieldTimes"/>.</param>
internal sealed class SyncCopy(
    ISyncTarget target, SyncRules rules, SyncRefusals refusals, SyncProgress progress, SyncCheckpoint start, Action copied, bool holdsFieldTimes = false) : IDisposable
{
    private readonly RespWriter _payload = new() { BytesMax = int.MaxValue };
    private readonly SyncItems _items = new(target, refusals) { HoldsFieldTimes = holdsFieldTimes };

    // By the first byte of the payload and the name of a module's type: whether the target takes it.
    private readonly Dictionary<(byte, string), bool> _types = [];
    private SyncCheckpoint _checkpoint = start;
    private bool _holds;
    private bool _hasNamedStreams;

    /// <summary>Hears of each key that is copied.</summary>
    public ExtraKeys? Extra { get; init; }

    /// <summary>For the <see cref="RdbFile.Spool"/> of a file that is copied.</summary>
    public static RdbNodeSpool NewSpool(string directory) => new(() => Spool.CreateFile(directory), TransferLimits.SyncWholeStreamBytesMax);

    public void Dispose()
    {
        _payload.Dispose();
        _items.Dispose();
    }

    /// <param name="flushes">The target loses all its keys first.</param>
    /// <param name="holds">The source's later writes will follow.</param>
    /// <returns>The checkpoint of the last step.</returns>
    /// <exception cref="RdbFormatException">The bytes are wrong.</exception>
    public SyncCheckpoint Run(RdbFile file, bool flushes, bool holds)
    {
        _holds = holds;
        file.Open();
        Begin(flushes);
        AddAll(file);
        return Finish();
    }

    /// <summary>The first step of <see cref="Run"/>, for a caller that has several files.</summary>
    public void Begin(bool flushes)
    {
        // From here on the target does not go on where an earlier sync was.
        Commit();
        if (flushes)
        {
            target.AddForAll(0, "*1\r\n$8\r\nFLUSHALL\r\n"u8);
        }
    }

    /// <summary>Reads an open file to its end.</summary>
    public void AddAll(RdbFile file)
    {
        while (file.MoveNext())
        {
            Add(file);
            copied();
            CommitIfFull();
        }

        foreach (var module in file.ModuleNotes)
        {
            progress.Say($"the module {module} has data that belongs to no key, and no command brings it to the target");
        }
    }

    public void AddLibrary(byte[] source)
    {
        _payload.Reset();
        _payload.Command("FUNCTION"u8.ToArray(), "LOAD"u8.ToArray(), "REPLACE"u8.ToArray(), source);
        target.AddForAll(0, _payload.Written);
    }

    /// <returns>The checkpoint of the last step.</returns>
    public SyncCheckpoint Finish()
    {
        Commit();
        target.Wait();
        copied();
        return _checkpoint;
    }

    public void CommitIfFull()
    {
        if (target.Bytes >= TransferLimits.SyncBatchBytes || target.Count >= TransferLimits.SyncBatchCommands)
        {
            Commit();
        }
    }

    private void Commit() => target.Commit(_checkpoint = _checkpoint with { Offset = _checkpoint.Offset + 1, Places = Extra?.Places.Text ?? "" });

    private void Add(RdbFile file)
    {
        if (file.IsLibrary)
        {
            AddLibrary(file.Value.ToArray());
            return;
        }

        if (!rules.Keys.Has(file.Key))
        {
            progress.KeysLeftOut += file.IsFurtherPiece ? 0 : 1;
            return;
        }

        if (file.OversizeBytes > 0)
        {
            if (!file.IsFurtherPiece)
            {
                refusals.Add("a long key", $"its name has {file.OversizeBytes} bytes, which the target does not take");
            }

            return;
        }

        var database = rules.DatabaseOf(file.Database, target);
        var key = rules.Keys.NameOf(file.Key);
        if (file.IsFurtherPiece)
        {
            _items.Add(database, key, file.Value);
        }
        else
        {
            progress.Keys++;
            Extra?.Add(file.Database, file.Key);
            if (file.Spool is { HasNodes: true } || (RdbTypes.IsStream(file.Value[0]) && file.Value.Length > TransferLimits.SyncWholeStreamBytesMax))
            {
                AddStream(database, key, file.Value, file.Spool is { HasNodes: true } ? file.Spool : null);
            }
            else if (_items.NeedsCommands(file.Value))
            {
                AddByCommands(database, key, file.Value);
            }
            else
            {
                AddValue(database, key, file.Value);
            }
        }

        // A key whose time passes between two pieces would come back.
        if (file.ExpireAtMs != 0 && !file.HasFurtherPieces)
        {
            var time = CommandNumbers.Text(_holds ? SuspendedTtls.Hold(file.ExpireAtMs) : file.ExpireAtMs);
            _items.Begin(database, key).Command("PEXPIREAT"u8.ToArray(), key.ToArray(), time);
            _checkpoint = _checkpoint with { HoldsTimes = _holds };
        }
    }

    private void AddValue(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        _payload.Reset();
        _payload.Raw(value);
        RdbPayload.Close(_payload);
        var type = (value[0], value[0] == RdbTypes.Module ? RdbNames.OfModule(value[1..]) : "");
        if (!_types.TryGetValue(type, out var isTaken))
        {
            // Only the target knows what it takes, so the first value of each type goes alone.
            Commit();
            target.Wait();
            var name = key.ToArray();
            _types[type] = isTaken = refusals.Try(() =>
            {
                Restore(database, name);
                Commit();
                target.Wait();
            });
        }
        else if (isTaken)
        {
            Restore(database, key);
        }

        if (!isTaken && RdbStreamDowngrade.IsNeeded(value))
        {
            AddValue(database, key, RdbStreamDowngrade.Of(value, out var isLossy));
            if (isLossy && !_hasNamedStreams)
            {
                _hasNamedStreams = true;
                progress.Say("the target takes no stream of Redis 8: entries that XNACK has released go to a consumer with an empty name, and IDMP forgets its messages");
            }
        }
        else if (!isTaken)
        {
            _items.Begin(database, key).Command("DEL"u8, key);
            _items.Add(database, key, value);
        }
    }

    private void AddByCommands(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (!RdbTypes.IsStream(value[0]))
        {
            _items.Begin(database, key).Command("DEL"u8, key);
            _items.Add(database, key, value, value[0] == RdbTypes.Module ? CommitIfFull : null);
            return;
        }

        AddStream(database, key, value, spool: null);
    }

    /// <param name="spool">Has the entries that the value lacks.</param>
    private void AddStream(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, RdbNodeSpool? spool)
    {
        AddValue(database, key, StreamCodec.WithoutEntries(value, TransferLimits.SyncWholeStreamBytesMax));
        _items.AddEntries(database, key, value, CommitIfFull, spool);
    }

    private void Restore(int database, ReadOnlySpan<byte> key)
    {
        var command = _items.Begin(database, key);
        command.ArrayHeader(5);
        command.Bulk("RESTORE"u8);
        command.Bulk(key);
        command.Bulk("0"u8);
        command.Bulk(_payload.Written);
        command.Bulk("REPLACE"u8);
    }
}
