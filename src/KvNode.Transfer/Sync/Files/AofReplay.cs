using System.IO.Hashing;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync.Files;

/// <summary>One pass that brings the commands of append-only files to a target, as the plan says.</summary>
/// <remarks>Keys and fields get held times of expiry.</remarks>
/// <param name="checkpoint">The last one that the target has got.</param>
internal sealed class AofReplay(FileSet files, FilePlan plan, ISyncTarget target, SyncRules rules, SyncRefusals refusals, SyncProgress progress, SyncCheckpoint checkpoint)
    : IDisposable
{
    private static readonly CommandSpec Delete = CommandTable.Default.TryFindFull("DEL"u8, out var spec) ? spec : throw new InvalidOperationException("no DEL");

    private readonly AofCommands _commands = new(files.Parts, plan.CommandsAt) { HasFieldTimes = target.HasFieldTimes };
    private readonly SyncWrites _writes = new(target, rules, refusals, progress, checkpoint with { HoldsTimes = true }, goal: long.MaxValue) { HoldsFieldTimes = true };
    private readonly DatabaseSwaps _swaps = new();
    private readonly RespWriter _rewritten = new() { BytesMax = int.MaxValue };

    // Keys that were deleted a short while ago. A hot key costs one DEL, and not one for each command.
    private readonly HashSet<UInt128> _deleted = [];

    private delegate void Step(CommandSpec? spec, CommandArgs args, int database);

    public FileTimes Times { get; } = new(files.IsIncrement);

    // Every checkpoint is greater than those before it.
    private long Offset => checkpoint.Offset + _commands.Position;

    public void Dispose()
    {
        _commands.Dispose();
        _writes.Dispose();
        _rewritten.Dispose();
    }

    /// <summary>Deletes each key that a command names. Redis applies the commands to an empty server, and INCR or RPUSH must not add to an older value.</summary>
    /// <returns>The checkpoint that the target has.</returns>
    public SyncCheckpoint DeleteKeys() => Run(DeleteKeys, keepsTransactions: false);

    /// <inheritdoc cref="DeleteKeys()" path="/returns"/>
    public SyncCheckpoint Apply() => Run(Apply, keepsTransactions: true);

    private SyncCheckpoint Run(Step step, bool keepsTransactions)
    {
        while (_commands.TryRead(out var spec, out var args))
        {
            if (_writes.IsFull && !(keepsTransactions && _commands.ContinuesTransaction))
            {
                _ = _writes.Commit(Offset - 1, database: 0, waits: false);
            }

            var database = _swaps.At(_commands.Database);
            if (spec?.Name == "SWAPDB")
            {
                _swaps.Swap(_commands.DatabaseIn(args[1]), _commands.DatabaseIn(args[2]));
            }
            else if (Counts(spec, database))
            {
                step(spec, args, plan.LastNumberOf(database));
            }
        }

        _ = _writes.Commit(Offset + 1, database: 0, waits: false);
        target.Wait();
        return checkpoint with { Offset = Offset + 1 };
    }

    private bool Counts(CommandSpec? spec, int database) => spec?.Name switch
    {
        "FUNCTION|FLUSH" or "SCRIPT|FLUSH" => false,
        "FUNCTION|LOAD" or "FUNCTION|DELETE" or "FUNCTION|RESTORE" => plan.KeepsFunctions(_commands.Position),
        "SCRIPT|LOAD" => true,

        // A later EVALSHA may need the script.
        "EVAL" => true,
        _ => plan.Keeps(database, _commands.Position),
    };

    private int OtherDatabaseIn(ReadOnlySpan<byte> word) => plan.LastNumberOf(_swaps.At(_commands.DatabaseIn(word)));

    private void DeleteKeys(CommandSpec? spec, CommandArgs args, int database)
    {
        if (spec is null || (spec.Name == "EVAL" && IsVoid()))
        {
            return;
        }

        var keys = CommandKeys.Of(spec, args);
        var otherAt = FilePlan.OtherDatabaseAt(spec, args);
        for (var i = 0; i < keys.Count; i++)
        {
            // MOVE has its key in both databases, and COPY its second one in the other.
            var isInOther = otherAt > 0 && i == keys.Count - 1;
            if (!isInOther || i == 0)
            {
                DeleteKey(args[keys[i].At], database);
            }

            if (isInOther)
            {
                DeleteKey(args[keys[i].At], OtherDatabaseIn(args[otherAt]));
            }
        }
    }

    private void DeleteKey(ReadOnlySpan<byte> key, int database)
    {
        if (_deleted.Count == TransferLimits.SyncDeletedKeysMax)
        {
            _deleted.Clear();
        }

        if (_deleted.Add(XxHash128.HashToUInt128(key, seed: database)))
        {
            _rewritten.Reset();
            _rewritten.Command("DEL"u8, key);
            _writes.Add(Delete, CommandReader.Parse(_rewritten.Written), database, Offset);
        }
    }

    private bool IsVoid() => !plan.Keeps(_swaps.At(_commands.Database), _commands.Position);

    private void Apply(CommandSpec? spec, CommandArgs args, int database)
    {
        progress.Bytes = _commands.Position;
        var takesScripts = rules.ArePlain && !target.IsCluster;
        if (spec?.Name == "EVAL" && IsVoid())
        {
            if (takesScripts)
            {
                target.Begin(database, 0, Offset).Command("SCRIPT"u8.ToArray(), "LOAD"u8.ToArray(), args[1].ToArray());
            }
        }
        else if (FilePlan.IsScript(spec) && takesScripts)
        {
            // Redis before 7 may log a script instead of its effects, and runs it again when it loads the file.
            progress.Commands++;
            target.Begin(database, 0, Offset).Raw(args.Raw);
        }
        else
        {
            _rewritten.Reset();
            Rewrite(spec, args);
            _writes.Add(spec, _rewritten.Length > 0 ? CommandReader.Parse(_rewritten.Written) : args, database, Offset);
        }
    }

    /// <summary>Writes the command as the target needs it, or nothing if it can stay.</summary>
    private void Rewrite(CommandSpec? spec, CommandArgs args)
    {
        if (FilePlan.OtherDatabaseAt(spec, args) is > 0 and var otherAt)
        {
            Replace(args, otherAt, CommandNumbers.Text(OtherDatabaseIn(args[otherAt])));
        }
        else if (spec?.Name == "FUNCTION|LOAD")
        {
            _rewritten.Command("FUNCTION"u8.ToArray(), "LOAD"u8.ToArray(), "REPLACE"u8.ToArray(), args[^1].ToArray());
        }
        else if (spec?.Name == "FUNCTION|RESTORE")
        {
            _rewritten.Command("FUNCTION"u8.ToArray(), "RESTORE"u8.ToArray(), args[2].ToArray(), "REPLACE"u8.ToArray());
        }
        else
        {
            _ = Times.TryHold(args, _rewritten);
        }
    }

    private void Replace(CommandArgs args, int at, ReadOnlySpan<byte> word)
    {
        _rewritten.ArrayHeader(args.Count);
        for (var i = 0; i < args.Count; i++)
        {
            _rewritten.Bulk(i == at ? word : args[i]);
        }
    }
}
