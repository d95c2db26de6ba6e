using System.Buffers;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync.Files;

/// <summary>The result of a first pass over the files, which finds all damage before anything is written.</summary>
/// <remarks>FLUSHALL, FLUSHDB and SWAPDB in a file concern the file's keys, and must not hit the other keys of the target. So the plan says which
/// commands a later flush makes void, and in which database each key ends up.</remarks>
internal sealed class FilePlan
{
    // redis-cli --rdb cannot cut this mark off when it writes to a pipe.
    private const int EndMarkBytes = 40;

    private static readonly SearchValues<byte> HexDigits = SearchValues.Create("0123456789abcdef"u8);

    private readonly DatabaseSwaps _swaps = new();

    // By the first number of a database: the position of its last FLUSHDB. Positions count from the dump, which is 0.
    private readonly Dictionary<int, long> _flushedAt = [];
    private readonly HashSet<int> _dumpDatabases = [];
    private long _allFlushedAt = -1;
    private long _functionsFlushedAt = -1;
    private bool _hasLibraries;
    private bool _hasScripts;

    // Since the last FLUSHALL, a command has used two databases, or may have.
    private bool _hasCrossed;

    private FilePlan()
    {
    }

    public bool HasDump { get; private set; }

    /// <summary>The offset of the first command in the first file.</summary>
    public long CommandsAt { get; private set; }

    public bool HasCommands { get; private set; }

    /// <summary>Some keys of the dump expire.</summary>
    public bool HasDumpTimes { get; private set; }

    /// <summary>Some fields of the dump expire.</summary>
    public bool HasDumpFieldTimes { get; private set; }

    /// <summary>The first type in the dump that KvNode does not have; null: there is none.</summary>
    public string? UnknownType { get; private set; }

    /// <summary>Earlier commands may have carried keys out of a database that is flushed later. So they count, and the target gets the FLUSHDB.</summary>
    public bool SendsFlushDb { get; private set; }

    /// <summary>The files flush or swap something.</summary>
    public bool HasFlushesOrSwaps => _allFlushedAt >= 0 || _functionsFlushedAt >= 0 || _flushedAt.Count > 0 || _swaps.HasAny;

    /// <summary>The target gets libraries of the dump.</summary>
    public bool HasLibraries => _hasLibraries && KeepsFunctions(0);

    /// <summary>The databases of the dump whose keys the target gets.</summary>
    public IEnumerable<int> DumpDatabases => _dumpDatabases.Where(database => Keeps(database, 0));

    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    /// <exception cref="EndOfStreamException">A file is truncated.</exception>
    public static FilePlan Read(FileSet files, SyncKeys keys)
    {
        var plan = new FilePlan { HasDump = RdbFile.NameBytesOf(files.Parts[0].Head) > 0 };
        if (plan.HasDump)
        {
            plan.ReadDump(files.Parts[0], keys);
        }

        using var commands = new AofCommands(files.Parts, plan.CommandsAt);
        while (commands.TryRead(out var spec, out var args))
        {
            plan.Note(commands, spec, args);
        }

        return plan._hasScripts && plan._swaps.HasAny
            ? throw new SyncException("the file has scripts and SWAPDB, so the databases of its keys are not known; let Redis rewrite it (BGREWRITEAOF)")
            : plan;
    }

    public static bool IsScript(CommandSpec? spec) => spec?.Name is "EVAL" or "EVALSHA" or "FCALL";

    /// <summary>The argument that names the second database of MOVE or COPY; 0: there is none.</summary>
    public static int OtherDatabaseAt(CommandSpec? spec, CommandArgs args)
    {
        for (var i = 3; spec?.Name == "COPY" && i + 1 < args.Count; i++)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "DB"u8))
            {
                return i + 1;
            }
        }

        return spec?.Name == "MOVE" ? 2 : 0;
    }

    /// <summary>No later flush removes what is written here.</summary>
    /// <param name="database">Its first number, see <see cref="DatabaseSwaps"/>.</param>
    public bool Keeps(int database, long position) => position > _allFlushedAt && (SendsFlushDb || position > _flushedAt.GetValueOrDefault(database, -1));

    public bool KeepsFunctions(long position) => position >= _functionsFlushedAt;

    /// <summary>The number that a database has at the end of the files.</summary>
    public int LastNumberOf(int database) => _swaps.NumberOf(database);

    private void ReadDump(FilePart part, SyncKeys keys)
    {
        var input = part.From(0);
        using var file = new RdbFile(input, TransferLimits.SourcePieceBytes, DataType.EncodingOf)
        {
            KeyBytesMax = TransferLimits.SyncKeyBytesMax,
            SplitsStreams = true,
            SkipsModules = true,
        };
        try
        {
            file.Open();
            while (file.MoveNext())
            {
                _hasLibraries |= file.IsLibrary;
                if (!file.IsLibrary && keys.Has(file.Key))
                {
                    _ = _dumpDatabases.Add(file.Database);
                    HasDumpTimes |= file.ExpireAtMs != 0;
                    HasDumpFieldTimes |= file.UnknownType is null && SyncItems.HasFieldTimes(file.Value);
                    UnknownType ??= file.UnknownType;
                }
            }
        }
        catch (Exception e) when (FilePart.IsDumpFault(e))
        {
            throw part.ExplainDump(e, input.Taken);
        }

        var hasEndMark = part.Length - input.Taken == EndMarkBytes && !part.Read(input.Taken, EndMarkBytes).AsSpan().ContainsAnyExcept(HexDigits);
        CommandsAt = hasEndMark ? part.Length : input.Taken;
    }

    private void Note(AofCommands commands, CommandSpec? spec, CommandArgs args)
    {
        HasCommands = true;
        _hasScripts |= IsScript(spec);
        _hasCrossed |= IsScript(spec) || OtherDatabaseAt(spec, args) > 0;
        switch (spec?.Name)
        {
            case "FLUSHALL":
                (_allFlushedAt, _hasCrossed, SendsFlushDb) = (commands.Position, false, false);
                break;
            case "FLUSHDB":
                _flushedAt[_swaps.At(commands.Database)] = commands.Position;
                SendsFlushDb |= _hasCrossed;
                break;
            case "SWAPDB":
                _swaps.Swap(commands.DatabaseIn(args[1]), commands.DatabaseIn(args[2]));
                break;
            case "FUNCTION|FLUSH":
            case "FUNCTION|RESTORE" when args.HasWord(3, "FLUSH"u8):
                _functionsFlushedAt = commands.Position;
                break;
        }
    }
}

/// <summary>Follows SWAPDB. A database is known by its first number, which it had before all swaps.</summary>
internal sealed class DatabaseSwaps
{
    private readonly Dictionary<int, int> _firstNumbers = [];
    private readonly Dictionary<int, int> _numbers = [];

    public bool HasAny => _numbers.Count > 0;

    /// <summary>The database that has this number now.</summary>
    public int At(int number) => _firstNumbers.GetValueOrDefault(number, number);

    public int NumberOf(int database) => _numbers.GetValueOrDefault(database, database);

    public void Swap(int one, int other)
    {
        (_firstNumbers[one], _firstNumbers[other]) = (At(other), At(one));
        (_numbers[At(one)], _numbers[At(other)]) = (one, other);
    }
}
