using System.Text;
using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync.Files;

/// <summary>Loads the files of a Redis into an empty store that no node has yet. No log, budget or <c>maxmemory</c> is in its way.</summary>
/// <remarks>The state's clock stays at 0 until the end. So nothing expires meanwhile, as in Redis: a later command may extend a time that has passed.</remarks>
internal sealed class FileLoad : IDisposable
{
    private const ulong Term = 1;
    private const int KindsNamedMax = 100;
    private const string RenameAdvice = ". If that Redis had rename-command, give the node the same setting";
    private const string SkippedCommands = "the node skips such commands, which changes the data: their writes are lost, and keys that they deleted come back";

    private readonly FileLoadOrder _order;
    private readonly Store _store;
    private readonly FileSet _files;
    private readonly ClusterState _state = new(CommandTable.Default);
    private readonly Channels _channels = new();
    private readonly RespWriter _reply = new() { BytesMax = int.MaxValue };
    private readonly RespWriter _rewritten = new() { BytesMax = int.MaxValue };
    private readonly HashSet<string> _named = [with(StringComparer.Ordinal)];
    private long _skipped;
    private bool _hasModuleWrites;
    private WriteView _view;

    // The present batch ends at one of these.
    private long _bufferedEnd;
    private long _positionEnd;

    private FileLoad(FileLoadOrder order, Store store)
    {
        (_order, _store) = (order, store);
        _files = FileSet.Open(order.Path, Path.GetDirectoryName(order.Path)!);
        _view = BeginBatch(position: 0);
    }

    /// <summary>The files that a load from this path reads.</summary>
    public static List<string> PathsOf(string path) => path.EndsWith(AofManifest.Extension, StringComparison.Ordinal) ? [path, .. AofManifest.Read(path)] : [path];

    /// <exception cref="InvalidDataException">A file is damaged, or holds what cannot be stored.</exception>
    /// <exception cref="IOException">A file is truncated or missing, or the disk is full.</exception>
    public static void Run(FileLoadOrder order, Store store)
    {
        using var load = new FileLoad(order, store);
        load.Run();
    }

    public void Dispose()
    {
        _files.Dispose();
        _reply.Dispose();
        _rewritten.Dispose();
    }

    private void Run()
    {
        _view.BeginCommand();
        _order.Settings.Save(_view);
        _state.Load(_view);
        (_state.EntryLevel, _state.EntryTimeMs) = (_order.Level, _order.NowMs);
        _state.BeginReplay(static (_, _) => { });

        var first = _files.Parts[0];
        var commandsAt = !_order.IsAppendOnly || RdbFile.NameBytesOf(first.Head) > 0 ? LoadDump(first) : 0;
        if (_order.IsAppendOnly)
        {
            HideBrokenTail(commandsAt);
            LoadCommands(commandsAt);
        }

        _store.Publish(_store.AppliedIndex + 1, Term, _order.NowMs);
        if (_skipped > 0)
        {
            _order.Warn($"{_skipped} keys or commands are left out");
        }
    }

    /// <returns>The offset behind it.</returns>
    private long LoadDump(FilePart part)
    {
        var input = part.From(0);
        using var file = new RdbFile(input, TransferLimits.SourcePieceBytes, DataType.EncodingOf)
        {
            KeyBytesMax = CommandLimits.KeyBytesMax,
            LibraryBytesMax = CommandLimits.FunctionsBytesMax,
            SplitsStreams = true,
            LongValue = FilePieces.NewLongValue(_order.SpoolDirectory),
            Wants = item => _order.IsAppendOnly || item.ExpireAtMs == 0 || item.ExpireAtMs > _order.NowMs,
        };
        try
        {
            file.Open();
            while (file.MoveNext())
            {
                if ((FullSyncLoader.Problem(file) ?? TryStore(file, input.Taken)) is { } problem)
                {
                    Skip(part.Name, problem, file.UnknownType ?? problem, "the node starts without such keys");
                }

                EndBatchIfFull(input.Taken);
            }
        }
        catch (Exception e) when (FilePart.IsDumpFault(e))
        {
            throw part.ExplainDump(e, input.Taken);
        }

        if (file.ModuleNotes.Count > 0)
        {
            _order.Warn($"data of modules that belongs to no key, such as search indexes, is left out: {string.Join(", ", file.ModuleNotes)}");
        }

        return input.Taken;
    }

    /// <returns>The problem, or null.</returns>
    private string? TryStore(RdbFile file, long position)
    {
        if (file.IsLibrary)
        {
            return TryRun(CommandReader.Parse(CommandArgs.Encode("FUNCTION"u8.ToArray(), "LOAD"u8.ToArray(), file.Value.ToArray())));
        }

        var isStored = true;
        var isGiven = FilePieces.TryGive(file, (piece, bytes, isFirst) =>
        {
            Select(file.Database);
            _view.BeginCommand();
            isStored &= SourceCommands.TryLoad(_view, file.Key, bytes, piece, isFirst, file.ExpireAtMs, _order.Level);
            _view.Meter.EndCommand();
            EndBatchIfFull(position);
        });
        return isGiven && isStored ? null : SourceCommands.ProblemOf(file.Key, file.Value, new RdbRules(_order.Level));
    }

    /// <summary>A crash of Redis leaves a part of a command or of a transaction at the end of the last file. A power loss can leave zeros or other bytes there.</summary>
    private void HideBrokenTail(long commandsAt)
    {
        using var commands = new AofCommands(_files.Parts, commandsAt) { Renames = _order.Renames };
        var bytes = _files.Length;
        try
        {
            while (commands.TryRead(out _, out _))
            {
                _order.Progress(commandsAt, bytes);
            }
        }
        catch (EndOfStreamException) when (_order.AllowsTruncation && commands.IsInLastFile)
        {
            var last = _files.Parts[^1];
            _order.Warn($"{last.Name} is truncated. As in Redis with aof-load-truncated, its last {last.Length - commands.WholeBytes} bytes are left out");
            last.Length = commands.WholeBytes;
        }
        catch (Exception e) when (e is InvalidDataException or EndOfStreamException && commands is { CorruptTailBytes: > 0 and var tail, IsInLastFile: true })
        {
            if (tail >= _order.CorruptTailBytesLimit)
            {
                // Without a sound byte before it, the file is more likely of another kind.
                var advice = tail < bytes ? $". With --aof-load-corrupt-tail-max-size {tail + 1} the node starts, and loses all writes in the file's last {tail} bytes" : "";
                throw new InvalidDataException(e.Message + advice, e);
            }

            var last = _files.Parts[^1];
            _order.Warn($"{e.Message}. As in Redis with aof-load-corrupt-tail-max-size, the file's last {last.Length - commands.WholeBytes} bytes are left out");
            last.Length = commands.WholeBytes;
        }
    }

    private void LoadCommands(long commandsAt)
    {
        var search = new SkippedSearch(_order.Warn);
        using var commands = new AofCommands(_files.Parts, commandsAt) { HasFieldTimes = true, Renames = _order.Renames };
        while (commands.TryRead(out var spec, out var args))
        {
            if (FilePlan.IsScript(spec))
            {
                // Its relative times would count from 1970.
                throw new InvalidDataException($"{commands.Place}: it has a script in the place of its effects; let Redis rewrite the file (BGREWRITEAOF)");
            }

            Select(commands.Database);
            if (spec is not ReadCommand && !search.TrySkip(args))
            {
                Judge(spec, TryRun(WithMoments(args, commands)), commands);
            }

            EndBatchIfFull(commands.Position);
        }
    }

    /// <summary>Decides whether the load goes on after a command.</summary>
    /// <param name="problem">Null: its reply is no error. That of TS.MADD may still have some among its elements.</param>
    private void Judge(CommandSpec? spec, string? problem, AofCommands commands)
    {
        if (!_hasModuleWrites && spec is not null && ModuleRefusals.IsOfModule(spec))
        {
            _hasModuleWrites = true;
            _order.Warn($"{commands.Place}: {ModuleRefusals.DescribeUse(_order.Settings)}");
        }

        if (problem is null)
        {
            if (spec is { Name: "TS.MADD" } && _reply.Written.IndexOf("\n-"u8) >= 0)
            {
                WarnOnce(commands.Place, "KvNode refuses samples of its TS.MADD, and leaves them out" + ModuleRefusals.Advice, kind: spec.Name);
            }
        }
        else if (spec is null || !ModuleRefusals.IsOfModule(spec))
        {
            Skip(commands.Place, spec is null ? problem + RenameAdvice : problem, kind: problem, SkippedCommands);
        }
        else if (ModuleRefusals.FollowsFrom(_order.Settings.Modules, _reply.Written))
        {
            _skipped++;
            WarnOnce(commands.Place, $"{problem}. The node leaves the command out, as a Redis with these settings does", kind: problem);
        }
        else
        {
            Skip(commands.Place, problem + ModuleRefusals.Advice, kind: problem, SkippedCommands);
        }
    }

    private CommandArgs WithMoments(CommandArgs args, AofCommands commands)
    {
        _rewritten.Reset();
        try
        {
            var isRelative = RelativeTimes.TryReplace(args, _order.NowMs, _rewritten) || RelativeTimes.TryReplaceInRestore(args, _order.NowMs, _rewritten);
            return isRelative ? CommandReader.Parse(_rewritten.Written) : args;
        }
        catch (SourceException e)
        {
            throw new InvalidDataException($"{commands.Place}: a time is no number", e);
        }
    }

    /// <returns>The problem, or null.</returns>
    private string? TryRun(CommandArgs args)
    {
        _reply.Reset();
        if (!_state.Table.TryFindForClients(args, out var spec) || spec is not WriteCommand command || command.Level > _order.Level)
        {
            return $"it has the command {AofCommands.NameOf(args)}, which KvNode lacks";
        }

        if (CommandTable.Fits(command, args, _reply, (int)CommandLimits.ValueBytes.Max))
        {
            _view.BeginCommand();
            var cx = new WriteContext(args, _view, _reply) { Level = _order.Level, Channels = _channels, State = _state };
            command.RunAndNotify(ref cx);
            _view.Meter.EndCommand();
        }

        return _reply.Written is [(byte)'-', .. var error] ? $"KvNode refuses its {command.Name}: {Encoding.UTF8.GetString(error).Trim()}" : null;
    }

    private void Select(int database)
    {
        if (database > 0 && _order.IsClusterMode)
        {
            throw new InvalidDataException($"{_order.Path} uses database {database}, and cluster mode has database 0 only");
        }

        if (database >= _state.Databases)
        {
            throw new InvalidDataException($"{_order.Path} uses database {database}, and here are {_state.Databases}: set --databases as for that Redis");
        }

        _view.Database = database;
    }

    /// <param name="kind">Problems of one kind are named once.</param>
    /// <param name="effect">The change of the data if the user lets the node go on.</param>
    private void Skip(string place, string problem, string kind, string effect)
    {
        problem = PrintableText.Of(problem);
        if (!_order.SkipsUnknown)
        {
            throw new InvalidDataException($"{place}: {problem}. With --replicaof-skip-unknown yes {effect}");
        }

        _skipped++;
        WarnOnce(place, problem, kind);
    }

    private void WarnOnce(string place, string problem, string kind)
    {
        if (_named.Count < KindsNamedMax && _named.Add(kind))
        {
            _order.Warn($"{place}: {problem}");
        }
    }

    private void EndBatchIfFull(long position)
    {
        if (_view.BufferedBytes < _bufferedEnd && position < _positionEnd)
        {
            return;
        }

        _store.Publish(_store.AppliedIndex + 1, Term, clockMs: 0);
        _order.Progress(position, _files.Length);
        if (_store.WriteRefusal is { } refusal)
        {
            throw new IOException(refusal);
        }

        _view = BeginBatch(position);
    }

    private WriteView BeginBatch(long position)
    {
        var view = _store.BeginBatch();
        view.Forms = ClusterLevel.FormsAt(_order.Level);
        view.IsWriting = true;
        _bufferedEnd = view.BufferedBytes + TransferLimits.SourceEntryBytes;
        _positionEnd = position + TransferLimits.SourceEntryBytes;
        return view;
    }
}
