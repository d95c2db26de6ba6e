using System.Globalization;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>Writes the commands of one log entry as a transaction, and those of Bloom filters and time series behind it.</summary>
/// <remarks>A Redis without a module discards a transaction that has one of its commands, and so would lose the writes of all other types. It goes on after
/// such a command alone. So the commands are sorted into stages: an even stage is a transaction, and an odd one has the commands of modules.
/// A core command moves ahead of those only if it shares no key with them. For example, <c>TS.ADD t; PEXPIREAT t; SET a; SET b</c> becomes
/// <c>MULTI SET a; SET b EXEC; TS.ADD t; MULTI PEXPIREAT t EXEC</c>. The order is a part of the log's meaning, because all nodes give replicas the same bytes.</remarks>
internal sealed class ReplicaTransaction
{
    private readonly List<Staged> _commands = [];

    // The last stage that has a command of a key. The database does not count, so MOVE needs no rule.
    private readonly SortedDictionary<byte[], int> _stageOfKey = new(KeyComparer.Instance);
    private int _lastStage;

    // The stage of the last command that touches all keys.
    private int _floor;

    /// <summary>The bytes that <see cref="Write"/> adds to commands of which none is a module's.</summary>
    public static int FrameBytes => Multi.Length + Exec.Length;

    private static ReadOnlySpan<byte> Multi => "*1\r\n$5\r\nMULTI\r\n"u8;

    private static ReadOnlySpan<byte> Exec => "*1\r\n$4\r\nEXEC\r\n"u8;

    /// <param name="commands">From a <see cref="ChangeWriter"/>: they begin and end in database 0.</param>
    /// <param name="hasModuleCommand">False spares a look at each command.</param>
    public static void Write(ReadOnlySpan<byte> commands, bool hasModuleCommand, CopyPiece write)
    {
        if (hasModuleCommand && Stage(commands) is { _lastStage: > 0 } staged)
        {
            staged.WriteStages(commands, write);
            return;
        }

        write(Multi);
        write(commands);
        write(Exec);
    }

    /// <summary>JSON does not count, because <see cref="PendingTimes"/> writes its commands later.</summary>
    public static bool IsOfModule(ReadOnlySpan<byte> name) => name is [(byte)'B', (byte)'F', (byte)'.', ..] or [(byte)'T', (byte)'S', (byte)'.', ..];

    private static int TransactionFrom(int stage) => stage + (stage % 2);

    private static ReadOnlySpan<byte> KeyOf(CommandArgs args)
    {
        if (args[0].SequenceEqual("EVAL"u8))
        {
            return args[3];
        }

        return args[0].SequenceEqual("XGROUP"u8) ? args[2] : args[1];
    }

    private static void WriteSelect(int database, CopyPiece write)
    {
        using var command = new RespWriter();
        command.Select(database);
        write(command.Written);
    }

    private static void WriteDeletions(CommandArgs args, int first, int last, CopyPiece write)
    {
        for (var i = first; i <= last; i++)
        {
            write(CommandArgs.Encode("DEL"u8.ToArray(), args[i].ToArray()));
        }
    }

    private static ReplicaTransaction Stage(ReadOnlySpan<byte> commands)
    {
        var transaction = new ReplicaTransaction();
        ArgRange[] scratch = [];
        var database = 0;
        for (var at = 0; at < commands.Length;)
        {
            var isWhole = CommandReader.TryParse(commands[at..], ref scratch, out var args, out var length);
            Invariant.Check(isWhole, "the changes of an entry are whole commands");
            if (args[0].SequenceEqual("SELECT"u8))
            {
                database = int.Parse(args[1], CultureInfo.InvariantCulture);
            }
            else
            {
                transaction.Add(args, database, at..(at + length));
            }

            at += length;
        }

        return transaction;
    }

    private void Add(CommandArgs args, int database, Range bytes)
    {
        if (!args[0].SequenceEqual("DEL"u8))
        {
            _commands.Add(new Staged(StageOf(args), database, bytes, DeletedKeys: null));
            return;
        }

        // One DEL has the keys of several writes, and those that no module has touched belong in the first transaction.
        // Neighbors of one stage share a record, because a PDEL may have millions of keys.
        for (var i = 1; i < args.Count; i++)
        {
            var stage = StageOfCore(args[i].ToArray());
            if (i > 1 && _commands[^1] is { DeletedKeys: var (first, _) } last && last.Stage == stage)
            {
                _commands[^1] = last with { DeletedKeys = (first, i) };
            }
            else
            {
                _commands.Add(new Staged(stage, database, bytes, (i, i)));
            }
        }
    }

    private int StageOf(CommandArgs args)
    {
        var name = args[0];
        if (IsOfModule(name))
        {
            _lastStage |= 1;
            _stageOfKey[args[1].ToArray()] = _lastStage;

            // The command of a rule also names the destination.
            if (name.EndsWith("RULE"u8))
            {
                _stageOfKey[args[2].ToArray()] = _lastStage;
            }

            return _lastStage;
        }

        // A message must not tell of a write that the replica does not have yet.
        if (name.SequenceEqual("PUBLISH"u8))
        {
            _lastStage = TransactionFrom(_lastStage);
            return _lastStage;
        }

        // FLUSHDB and FLUSHALL have no argument.
        if (args.Count == 1 || name.SequenceEqual("SWAPDB"u8))
        {
            _lastStage = TransactionFrom(_lastStage);
            _floor = _lastStage;
            return _floor;
        }

        if (name.SequenceEqual("RENAME"u8))
        {
            return StageOfCore(args[1].ToArray(), args[2].ToArray());
        }

        return StageOfCore(KeyOf(args).ToArray());
    }

    private int StageOfCore(params ReadOnlySpan<byte[]> keys)
    {
        var stage = _floor;
        foreach (var key in keys)
        {
            stage = Math.Max(stage, TransactionFrom(_stageOfKey.GetValueOrDefault(key)));
        }

        // No later command goes below the floor, so a key there needs no note.
        foreach (var key in stage == _floor ? [] : keys)
        {
            _stageOfKey[key] = stage;
        }

        _lastStage = Math.Max(_lastStage, stage);
        return stage;
    }

    private void WriteStages(ReadOnlySpan<byte> commands, CopyPiece write)
    {
        foreach (var stage in _commands.GroupBy(static command => command.Stage).OrderBy(static stage => stage.Key))
        {
            var isTransaction = stage.Key % 2 == 0;
            var database = 0;
            write(isTransaction ? Multi : default);
            foreach (var command in stage)
            {
                if (command.Database != database)
                {
                    database = command.Database;
                    WriteSelect(database, write);
                }

                if (command.DeletedKeys is var (first, last))
                {
                    WriteDeletions(CommandReader.Parse(commands[command.Bytes]), first, last, write);
                }
                else
                {
                    write(commands[command.Bytes]);
                }
            }

            if (database != 0)
            {
                WriteSelect(0, write);
            }

            write(isTransaction ? Exec : default);
        }
    }

    /// <param name="DeletedKeys">Not null: the command is a DEL, and each of these arguments becomes a DEL of its own.</param>
    private readonly record struct Staged(int Stage, int Database, Range Bytes, (int First, int Last)? DeletedKeys);
}
