using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Resp;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>Brings the writes of a source to a target.</summary>
/// <param name="checkpoint">The target has everything up to here.</param>
/// <param name="goal">Nobody wants more than what the source had written up to this offset.</param>
internal sealed class SyncWrites(ISyncTarget target, SyncRules rules, SyncRefusals refusals, SyncProgress progress, SyncCheckpoint checkpoint, long goal)
    : IStreamTarget, IDisposable
{
    private readonly RespWriter _rewritten = new();
    private readonly SkippedSearch _search = new(progress.Say);
    private SyncCheckpoint _checkpoint = checkpoint;

    // Null: the target has not been asked since the last commit.
    private bool? _mayExpireKeys;

    /// <summary>Null: the source cannot be asked for single keys.</summary>
    public SyncRepairs? Repairs { get; init; }

    /// <summary>Null: the source is a file.</summary>
    public SourceFlushes? Flushes { get; init; }

    /// <summary>Null: the source is a file.</summary>
    public TargetPlaces? Places { get; init; }

    /// <summary>The target has not caught up since its full sync, so another one would be no better.</summary>
    public bool IsFresh { get; set; } = true;

    /// <summary>The one that was sent last, with the doubts since.</summary>
    public SyncCheckpoint Checkpoint => _checkpoint;

    /// <summary>Makes sure that a silent source is still there.</summary>
    public Action? CheckSource { get; init; }

    /// <summary>The source had written so much when this began. A pause of the stream before that does not mean that the target has caught up.</summary>
    public long SourceOffset { get; init; }

    /// <summary>The commands before this offset are <see cref="TrailingKeys"/>, which the progress counts as keys.</summary>
    public long CopyEnd { get; init; } = long.MinValue;

    /// <inheritdoc cref="SyncItems.HoldsFieldTimes"/>
    public bool HoldsFieldTimes { get; init; }

    public bool IsFull => target.Bytes >= TransferLimits.SyncBatchBytes || target.Count >= TransferLimits.SyncBatchCommands;

    /// <summary>Behind the last command that was added.</summary>
    public SlotImports Imports
    {
        get => SlotImports.Parse(_checkpoint.Imports);
        set => _checkpoint = _checkpoint with { Imports = value.ToString() };
    }

    public void Dispose() => _rewritten.Dispose();

    /// <summary>Sends a full batch. No command of the stream may have been added since the last commit.</summary>
    public void SendIfFull()
    {
        if (IsFull)
        {
            Send(_checkpoint.Offset, _checkpoint.Database);
        }
    }

    public void Add(CommandSpec? spec, CommandArgs args, int database, long offset)
    {
        if (!(target.IsRedis && rules.ArePlain) && _search.TrySkip(args))
        {
            return;
        }

        progress.Commands += offset >= CopyEnd ? 1 : 0;
        _ = AddRepairs(offset, database);
        RequestIfExpired(spec, args, database, offset);
        _rewritten.Reset();
        if (SuspendedTtls.TryReplace(args, _checkpoint.HoldsTimes, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), _rewritten))
        {
            args = CommandReader.Parse(_rewritten.Written);
        }

        if ((spec is null || SkippedSearch.Covers(args)) && rules.ArePlain && !target.IsCluster)
        {
            // It may be a command of a module. Nobody has to know its keys here.
            target.Begin(database, 0, offset).Raw(args.Raw);
            return;
        }

        var isFlushByKey = false;
        var refusal = spec is null ? "nobody knows its keys" : Refusal(spec, args, database, out isFlushByKey);
        if (spec is null || refusal is not null)
        {
            refusals.Add(Encoding.Latin1.GetString(args[0]).ToUpperInvariant(), refusal!);
            return;
        }

        AddPlaces(spec, args, database);
        var databaseOfSource = database;
        database = rules.DatabaseOf(database, target);
        if (spec.Name == "RESTORE" && TryReplaceRestore(args, database, offset))
        {
            return;
        }

        if (isFlushByKey)
        {
            FlushByKey(Flushes!, isAll: spec.Name == "FLUSHALL", databaseOfSource, offset);
        }
        else if (spec.Flags.HasFlag(CommandFlags.AnyKey) || spec.Name.StartsWith("FUNCTION", StringComparison.Ordinal))
        {
            if (target is { IsCluster: true, Count: > 0 })
            {
                // The nodes get it one after the other, so everything before it has to be there.
                Send(offset, databaseOfSource);
            }

            target.AddForAll(database, args.Raw);
        }
        else if (spec.Name == "SPUBLISH")
        {
            // A shard channel has a slot, and is no key for the rules.
            target.Begin(database, ClusterSlots.Of(args[1]), offset).Raw(args.Raw);
        }
        else if (rules.Keys.IsPlain && !target.IsCluster)
        {
            AddPlain(spec, args, database, offset);
        }
        else
        {
            AddByKeys(spec, args, database, offset);
        }
    }

    public bool Commit(long offset, int database, bool waits)
    {
        _mayExpireKeys = null;
        var isNew = AddRepairs(offset, database) || offset != _checkpoint.Offset;
        if (isNew)
        {
            // The target has all earlier ones when it gets this one.
            var earlier = _checkpoint.Offset;
            Send(offset, database);
            if (earlier != progress.Offset)
            {
                progress.Confirm(earlier);
            }
        }

        if (!waits && offset < goal)
        {
            return true;
        }

        target.Wait();
        if (!isNew)
        {
            target.Check();
            CheckSource?.Invoke();
        }

        if (offset >= SourceOffset)
        {
            IsFresh = false;
            ReleaseTimes();
            Repair(offset, database, isLast: offset >= goal);
        }

        progress.Confirm(offset);
        return offset < goal || progress.IsRepairing;
    }

    private void Send(long offset, int database)
    {
        if (Places is not null && Places.Text != _checkpoint.Places)
        {
            // A new place may have keys that the source lacks.
            _checkpoint = _checkpoint with { Places = Places.Text, IsSharedElsewhere = false };
        }

        target.Commit(_checkpoint = _checkpoint with { Offset = offset, Database = database, Step = offset == _checkpoint.Offset ? _checkpoint.Step + 1 : 0 });
    }

    private void AddPlaces(CommandSpec spec, CommandArgs args, int database)
    {
        if (Places is null)
        {
            return;
        }

        var keys = CommandKeys.Of(spec, args);
        if (spec.Reach.DatabasesAt?.Invoke(args) is [var otherAt] && keys is [.., var last])
        {
            // MOVE and COPY write their last key to another database.
            Places.Add(NumberOf(args[otherAt]), args[last.At]);
            return;
        }

        foreach (var key in keys)
        {
            Places.Add(database, args[key.At]);
        }
    }

    private static int NumberOf(ReadOnlySpan<byte> database) => CommandNumbers.TryParse(database, out var number) && number is >= 0 and <= int.MaxValue ? (int)number
        : throw new SourceException("its stream is damaged: a command names no database");

    private void ReleaseTimes()
    {
        if (_checkpoint.HoldsTimes)
        {
            SuspendedTtls.Release(target, isFinal: false);
            target.Commit(_checkpoint = _checkpoint with { HoldsTimes = false });
            target.Wait();
        }
    }

    /// <remarks>The flush may be a part of a transaction whose earlier writes go out first. After a crash, the stream would repeat those in other
    /// databases. So the checkpoints allow no resume until the deletions are sent. A cluster has only one database, and needs no such care.</remarks>
    private void FlushByKey(SourceFlushes flushes, bool isAll, int database, long offset)
    {
        var id = _checkpoint.Id;
        if (!flushes.AreBySlot && !target.IsCluster)
        {
            _checkpoint = _checkpoint with { Id = "" };
        }

        Send(offset, database);
        target.Wait();
        var hasSpared = flushes.DeleteOwn(isAll ? null : database, offset, SendIfFull);
        if (hasSpared && !_checkpoint.IsShared)
        {
            _checkpoint = _checkpoint with { IsShared = true, IsSharedElsewhere = true };
        }

        _checkpoint = _checkpoint with { Id = id };
    }

    /// <summary>A target that is late may have deleted a key by its clock. An earlier write, such as HSET, has then made a new one there, and no
    /// reply tells that from a key that is new at the source too. A stream's times of hash fields are not held.</summary>
    private void RequestIfExpired(CommandSpec? spec, CommandArgs args, int database, long offset)
    {
        var isLate = offset < SourceOffset || progress.IsLate;
        var mayLackKeys = isLate && !_checkpoint.HoldsTimes;
        if ((mayLackKeys && SuspendedTtls.ChangesTime(args)) || (isLate && SuspendedTtls.ChangesFieldTime(args)))
        {
            Reread(new SourceKey(database, Encoding.Latin1.GetString(args[1])), offset);
        }
        else if (spec is not null && (mayLackKeys || Repairs?.IsSettledAt(offset) == false) && ExpiryRisk.KeysOfTransfer(spec, args, database) is { } keys)
        {
            RequestResults(keys, mayLackKeys, offset);
        }
    }

    /// <summary>A wrong value also spreads from a key that is still to be read anew.</summary>
    private void RequestResults(List<(SourceKey Key, bool IsWritten)> keys, bool mayLackKeys, long offset)
    {
        if (!keys.TrueForAll(named => IsWanted(named.Key)))
        {
            // The target does not get this command.
            return;
        }

        // Without repairs the remedy is a full sync, which is worth a question to the target.
        var mayBeWrong = Repairs is { } repairs ? mayLackKeys || keys.Exists(named => repairs.MayAwait(named.Key)) : (_mayExpireKeys ??= target.MayExpireKeys());
        foreach (var (key, _) in keys.Where(named => mayBeWrong && named.IsWritten))
        {
            Reread(key, offset);
        }
    }

    private bool IsWanted(SourceKey key) => rules.Keys.Has(Encoding.Latin1.GetBytes(key.Name));

    private void Reread(SourceKey key, long offset)
    {
        if (!IsWanted(key))
        {
            return;
        }

        if (Repairs is not null)
        {
            Repairs.Request(key, stranger: null, offset);
        }
        else if (!IsFresh)
        {
            _checkpoint = _checkpoint with { MayHaveExpired = true };
            progress.Doubt = _checkpoint.Doubt;
        }
    }

    /// <summary>Serves requests until none is left, or until the stream has to catch up with the keys that were read.</summary>
    private void Repair(long offset, int database, bool isLast)
    {
        while ((progress.IsRepairing = Repairs?.Fetch(offset, isLast) == true) && (AddRepairs(offset, database) || target.Count > 0))
        {
            Send(offset, database);
            target.Wait();
        }
    }

    /// <summary>Adds the keys that were read at the source when its stream ended here.</summary>
    /// <returns>False: there are none.</returns>
    private bool AddRepairs(long offset, int database)
    {
        var isDue = Repairs?.IsDue(offset) == true;
        if (isDue)
        {
            AddDue(Repairs!, offset, database);
        }

        return isDue;
    }

    private void AddDue(SyncRepairs repairs, long offset, int database)
    {
        while (repairs.IsDue(offset))
        {
            repairs.AddNext(added: () =>
            {
                if (IsFull)
                {
                    Send(offset, database);
                }
            });
        }
    }

    /// <returns>Null: the target can do the same.</returns>
    private string? Refusal(CommandSpec spec, CommandArgs args, int database, out bool isFlushByKey)
    {
        isFlushByKey = false;
        return spec.Name switch
        {
            "EVAL" or "EVALSHA" when !NewerStreamChanges.IsOne(args) => "a script may do something else at the target",
            "FLUSHALL" or "FLUSHDB" or "SWAPDB" when !rules.Keys.IsPlain => "the target may have other keys too",
            "FLUSHALL" or "SWAPDB" when rules.Databases.Count > 0 => "the target has other databases",
            "FLUSHALL" => Flushes?.JudgeFlush(_checkpoint, database: null, out isFlushByKey),
            "FLUSHDB" => Flushes?.JudgeFlush(_checkpoint, database, out isFlushByKey),
            "SWAPDB" => Flushes?.JudgeSwap(_checkpoint, NumberOf(args[1]), NumberOf(args[2])),
            _ => rules.Databases.Count > 0 && spec.Reach.LeavesDatabase?.Invoke(args) == true ? "the target has other databases" : null,
        };
    }

    private bool TryReplaceRestore(CommandArgs args, int database, long offset)
    {
        using var items = new SyncItems(target, refusals) { Offset = offset, HoldsFieldTimes = HoldsFieldTimes };
        return args.Count > 1 && rules.Keys.Has(args[1]) && items.TryReplaceRestore(database, rules.Keys.NameOf(args[1]), args);
    }

    private void AddPlain(CommandSpec spec, CommandArgs args, int database, long offset)
    {
        foreach (var at in new KeyPositions(spec, args))
        {
            if (SyncKeys.IsNote(args[at]))
            {
                return;
            }
        }

        target.Begin(database, 0, offset).Raw(args.Raw);
    }

    private void AddByKeys(CommandSpec spec, CommandArgs args, int database, long offset)
    {
        var keys = CommandKeys.Of(spec, args);
        var (wanted, slot, isOneSlot) = (0, 0, true);
        foreach (var named in keys)
        {
            var slotOfKey = target.IsCluster ? SlotOf(args[named.At]) : 0;
            isOneSlot &= wanted == 0 || slotOfKey == slot;
            slot = slotOfKey;
            wanted += rules.Keys.Has(args[named.At]) ? 1 : 0;
        }

        if (keys.Count > 0 && wanted == 0)
        {
            return;
        }

        var isWhole = wanted == keys.Count && isOneSlot;
        if (isWhole)
        {
            Write(target.Begin(database, slot, offset), args, keys);
        }
        else if (spec.Name is "DEL" or "UNLINK" or "MSET")
        {
            AddEach(spec, args, database, offset);
        }
        else
        {
            refusals.Add(spec.Name, wanted == keys.Count ? "its keys are in several slots" : "some of its keys are copied, and others are not");
        }
    }

    private int SlotOf(ReadOnlySpan<byte> key) => ClusterSlots.Of(rules.Keys.NameOf(key));

    private void Write(RespWriter command, CommandArgs args, List<CommandKeys.Place> keys)
    {
        var next = 0;
        command.ArrayHeader(args.Count);
        for (var i = 0; i < args.Count; i++)
        {
            var isKey = next < keys.Count && keys[next].At == i;
            next += isKey ? 1 : 0;
            command.Bulk(isKey ? rules.Keys.NameOf(args[i]) : args[i]);
        }
    }

    /// <summary>Adds a command for each of the keys.</summary>
    private void AddEach(CommandSpec spec, CommandArgs args, int database, long offset)
    {
        var hasValues = spec.Name == "MSET";
        for (var i = 1; i < args.Count; i += hasValues ? 2 : 1)
        {
            if (!rules.Keys.Has(args[i]))
            {
                continue;
            }

            var command = target.Begin(database, SlotOf(args[i]), offset);
            command.ArrayHeader(hasValues ? 3 : 2);
            command.Bulk(hasValues ? "SET"u8 : "DEL"u8);
            command.Bulk(rules.Keys.NameOf(args[i]));
            if (hasValues)
            {
                command.Bulk(args[i + 1]);
            }
        }
    }
}
