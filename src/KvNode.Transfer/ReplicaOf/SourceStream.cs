using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Stores the writes of a source.</summary>
internal interface IStreamTarget
{
    /// <summary>Enough is gathered to be stored.</summary>
    bool IsFull { get; }

    /// <summary>Adds a command.</summary>
    /// <param name="spec">Null: KvNode has no such command.</param>
    /// <param name="offset">The offset before the command, or before the transaction in which it is.</param>
    /// <exception cref="SourceException">It cannot be stored.</exception>
    void Add(CommandSpec? spec, CommandArgs args, int database, long offset);

    /// <summary>Stores what was added, and the offset behind it. While the source is silent, it is called once a second.</summary>
    /// <param name="database">The one that the stream speaks of there.</param>
    /// <param name="waits">Returns when it is stored.</param>
    /// <returns>False: that was enough.</returns>
    bool Commit(long offset, int database, bool waits);
}

/// <summary>The writes of a source, as it sends them to its replicas.</summary>
/// <param name="offset">The offset at which they begin.</param>
/// <param name="database">The one that the stream speaks of there.</param>
internal sealed class SourceStream(PsyncConnection connection, long offset, int database, IStreamTarget target, Func<long> timeMs) : IDisposable
{
    private static readonly TimeSpan IdlePause = TimeSpan.FromSeconds(1);

    private readonly RespWriter _rewritten = new();
    private long _taken = offset;

    // Up to here all commands are whole, and so are transactions.
    private long _offset = offset;
    private int _database = database;
    private bool _isWithinTransaction;

    /// <summary>The target has TTLs of hash fields.</summary>
    public bool HasFieldTimes { get; init; }

    /// <summary>A longer command is not kept: <see cref="LongWriteException"/>.</summary>
    public int CommandBytesMax { get; init; } = int.MaxValue;

    /// <summary>Hears that the source is a shard of KvNode whose slots have changed.</summary>
    public Action<SlotNote>? SlotsChanged { get; init; }

    /// <summary>Null: nobody compares the settings of the two servers.</summary>
    public ModuleSettingsCheck? Modules { get; init; }

    /// <summary>Null: the stream does not begin with the rest of a full sync.</summary>
    public TrailingKeys? Trailing { get; init; }

    public void Dispose() => _rewritten.Dispose();

    /// <summary>Stores what comes until the connection ends, or until it is enough.</summary>
    /// <exception cref="SourceException">The source has sent what cannot be stored.</exception>
    public void Run()
    {
        using var reader = new CommandReader(new RespLimits { ValueBytesMax = (int)Math.Min(CommandLimits.ValueBytes.Max, CommandBytesMax), CommandBytesMax = CommandBytesMax });
        while (true)
        {
            var isIdle = connection.IsIdle;
            if (!_isWithinTransaction && (isIdle || target.IsFull) && !target.Commit(_offset, _database, waits: isIdle))
            {
                return;
            }

            Modules?.Poll();
            if (isIdle && !connection.WaitForInput(IdlePause))
            {
                continue;
            }

            connection.Input.Fill();
            var status = reader.TryRead(connection.Input.Buffered, out var taken, out var args);
            _taken += taken;
            if (status == ReadStatus.Command)
            {
                TakePlain(args);
                _offset = _isWithinTransaction ? _offset : _taken;
                Trailing?.Reach(_taken);
            }
            else if (status == ReadStatus.TooLarge)
            {
                throw new LongWriteException(CommandBytesMax);
            }
            else if (status != ReadStatus.NeedMore)
            {
                throw new SourceException($"its stream is damaged: {Encoding.Latin1.GetString(reader.Error)}");
            }

            connection.Input.Take(taken);
        }
    }

    private void TakePlain(CommandArgs args)
    {
        if (PlainCommands.Of(args, HasFieldTimes) is not { } commands)
        {
            Take(args);
            return;
        }

        foreach (var command in commands)
        {
            Take(CommandReader.Parse(command));
        }
    }

    private void TakeSlots(SlotNote note)
    {
        // A replica that does not follow slots copies this one shard, whatever its keys are.
        if (note.HasAnchor && SlotsChanged is not null)
        {
            throw new SourceException(SlotNote.SpreadRefusal);
        }

        SlotsChanged?.Invoke(note);
    }

    private void Take(CommandArgs args)
    {
        _ = CommandTable.Default.TryFindForClients(args, out var spec);
        switch (spec?.Name)
        {
            case "PING":
                if (SlotNote.Parse(args) is { } note)
                {
                    TakeSlots(note);
                }

                break;
            case "PUBLISH" when args.Count > 1 && args[1].SequenceEqual("__sentinel__:hello"u8):
                // Sentinels of the target would take it for news of their own master, and make the target a replica of the source.
                break;
            case "SELECT":
                _database = args.Count == 2 && CommandNumbers.TryParse(args[1], out var number) && number is >= 0 and <= int.MaxValue ? (int)number
                    : throw new SourceException("its stream is damaged: it selects no database");
                break;
            case "MULTI":
                _isWithinTransaction = true;
                break;
            case "EXEC":
                _isWithinTransaction = false;
                break;
            case "REPLCONF":
                // It asks how far this is, without this question.
                _ = target.Commit(_offset, _database, waits: true);
                connection.Acknowledge(_offset);
                break;
            default:
                Modules?.Note(spec);
                Trailing?.Add(spec, args);
                _rewritten.Reset();
                target.Add(spec, RelativeTimes.TryReplace(args, timeMs(), _rewritten) ? CommandReader.Parse(_rewritten.Written) : args, _database, _offset);
                break;
        }
    }
}
