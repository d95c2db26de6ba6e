using System.IO.Hashing;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>A write in the log that will probably serve clients of this node.</summary>
/// <param name="Kind">Null: any type.</param>
/// <param name="Guess">Its slot in <see cref="PushGuesses"/>; null for a command that is known to push.</param>
internal readonly record struct LoggedPush(WaitedKey Key, ulong Index, ValueKind? Kind, int Elements, int? Guess = null);

/// <summary>Finds pushes to waited keys in entries that are not committed yet. The lock of <see cref="WaitingClients"/> guards it.</summary>
/// <remarks>They are hints. A push that it misses wakes its clients when it is applied, and a wrong one costs a pop that finds nothing.</remarks>
/// <param name="find">Gets a database and a key. Null: nobody waits for it.</param>
internal sealed class LoggedPushes(CommandTable table, Func<int, ReadOnlySpan<byte>, WaitedKey?> find)
{
    private ArgRange[] _ranges = new ArgRange[16];
    private ulong _lastIndex;
    private ulong _unknownAt;

    public PushGuesses Guesses { get; } = new();

    /// <summary>In the order of the log.</summary>
    public List<LoggedPush> Found { get; } = [];

    public ulong LastIndex => Volatile.Read(ref _lastIndex);

    /// <summary>The last entry that may write any key.</summary>
    public ulong UnknownAt
    {
        get => Volatile.Read(ref _unknownAt);
        private set => Volatile.Write(ref _unknownAt, value);
    }

    /// <summary>Needs no lock. A client that comes meanwhile either sees this index, or is seen by the caller's next read.</summary>
    public void BeginEntry(ulong index)
    {
        if (Interlocked.Exchange(ref _lastIndex, index) != index - 1)
        {
            UnknownAt = index - 1;
        }
    }

    /// <param name="arePopsCounted">Each blocking pop in the payload is that of a <see cref="Waiter"/> of this node.</param>
    public void Read(ReadOnlySpan<byte> payload, bool arePopsCounted)
    {
        try
        {
            // A push with a verdict may be refused.
            var isPlain = payload.Length <= Limits.PreviewedBytesMax && EntryHeader.Read(payload) is { Count: <= Limits.PreviewedCommandsMax, HasVerdicts: false };
            if (!isPlain || !TryRead(EntryHeader.CommandsOf(payload), arePopsCounted))
            {
                UnknownAt = LastIndex;
            }
        }
        catch (Exception e) when (e is InvalidDataException or OverflowException)
        {
            // The applier reports it, unless the operator has it skipped.
            UnknownAt = LastIndex;
        }
    }

    private static bool MayWriteUnnamedKeys(CommandSpec spec) => spec.RunsScript || spec.Reach.LeavesDatabase is not null || spec.KeyRules.TargetWordFrom > 0
        || spec.Reach.InnerCommandAt > 0 || spec.IsOfNodes || !(spec.HasKeys || spec.Flags.HasFlag(CommandFlags.PubSub));

    private bool TryRead(ReadOnlySpan<byte> rest, bool arePopsCounted)
    {
        var (database, outerDatabase, queued, mayAbort) = (0, 0, 0u, false);
        for (var commands = 0; commands < Limits.PreviewedCommandsMax && !rest.IsEmpty; commands++)
        {
            if (!CommandReader.TryParse(rest, ref _ranges, out var args, out var consumed) || !table.TryFindRow(args, out var spec))
            {
                return false;
            }

            rest = rest[consumed..];
            if (spec is LocalCommand)
            {
                database = CommandsAhead.DatabaseOf(args);
                continue;
            }

            if (spec is TransactionCommand)
            {
                queued = TransactionHeader.ReadCount(args);
                mayAbort = TransactionHeader.HasWatches(args);
                outerDatabase = database;
                continue;
            }

            if (spec is WriteCommand && spec.Group.Values != GroupValues.Strings && spec.ArityFits(args.Count))
            {
                var sent = RunAsCommands.SentBy(spec, ref args);
                NoteWrite(sent, args, database, arePopsCounted, mayAbort: mayAbort && queued > 0);
            }

            if (queued > 0 && --queued == 0)
            {
                database = outerDatabase;
            }
        }

        return rest.IsEmpty;
    }

    private void NoteWrite(CommandSpec spec, CommandArgs args, int database, bool arePopsCounted, bool mayAbort)
    {
        if (MayWriteUnnamedKeys(spec))
        {
            UnknownAt = LastIndex;
        }

        // Such a pop takes the one element that was counted for it.
        var isCountedPop = arePopsCounted && spec is { Wait: not null, Keys.First: > 0 };
        foreach (var at in new KeyPositions(spec, args))
        {
            if ((isCountedPop && at == spec.Keys.First) || find(database, args[at]) is not { } key)
            {
                continue;
            }

            var push = PushOf(spec, args, at, key);
            key.LoggedAt = LastIndex;
            key.Guess = push.Guess;
            if (spec.Routing.Pushes is not { IsExact: true } || mayAbort)
            {
                key.UncountedAt = LastIndex;
            }

            if (push.Elements > 0 && Found.Count < Limits.LoggedPushesMax)
            {
                Found.Add(push);
            }
        }
    }

    private LoggedPush PushOf(CommandSpec spec, CommandArgs args, int at, WaitedKey key)
    {
        var isScript = spec.RunsScript;
        if (isScript || spec.KeyRules.FurtherAccess != KeyAccess.None)
        {
            var guess = PushGuesses.SlotOf(XxHash3.HashToUInt64(args[isScript ? 1 : 0], seed: at));
            return new LoggedPush(key, LastIndex, Kind: null, Guesses.IsLikely(guess) ? 1 : 0, guess);
        }

        return new LoggedPush(key, LastIndex, spec.Routing.Pushes?.Kind, spec.Routing.Pushes?.Count(args) ?? 0);
    }
}
