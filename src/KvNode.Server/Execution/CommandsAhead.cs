using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>
/// The commands of a batch, one after the other, each with its database selected. Up to 32 are parsed ahead, and the memory of
/// their keys is fetched together: alone, each key costs several cache misses in a row.
/// </summary>
/// <remarks>One thread at a time.</remarks>
internal sealed class CommandsAhead(CommandTable table)
{
    private const int AheadMax = KeyspaceView.ExpectedKeysMax;

    // Of all commands that are parsed ahead. A command with more is parsed alone.
    private const int ArgumentsMax = 1024;

    private readonly Parsed[] _ahead = new Parsed[AheadMax];
    private readonly ArgRange[] _ranges = new ArgRange[ArgumentsMax];
    private ArgRange[] _longRanges = new ArgRange[16];
    private readonly CommandSpec? _select = table.TryFind("SELECT"u8, out var select) ? select : null;
    private int _next;
    private int _count;

    /// <summary>The database that the next command speaks of, unless a SELECT stands before it.</summary>
    public int Database { get; set; }

    /// <summary>For the scripts of the transaction that runs.</summary>
    public SharedScriptBudget ScriptBudget { get; } = new();

    /// <summary>For the reads of that transaction. Only one node runs them, so they must not use the budget of its writes.</summary>
    public WorkMeter ReadMeter { get; } = new();

    /// <summary>Checks that transaction before its first command.</summary>
    public LoggedSlots Slots => field ??= new LoggedSlots(table);

    /// <summary>Another batch: forgets what was parsed of the one before.</summary>
    public void Begin()
    {
        _next = _count = 0;
        Database = 0;
    }

    /// <summary>Takes the next command off the front of what is left of the batch, and selects its database in the view.</summary>
    /// <returns>Null when it is malformed or unknown.</returns>
    public CommandSpec? Next(ref ReadOnlySpan<byte> rest, KeyspaceView view, out CommandArgs args)
    {
        var spec = Take(ref rest, view, out args);
        if (ReferenceEquals(spec, _select))
        {
            Database = DatabaseOf(args);
            spec = Take(ref rest, view, out args);
        }

        if (view.Database != Database)
        {
            view.Database = Database;
        }

        return spec;
    }

    /// <summary>Passes the commands of a transaction that does not run. Other commands have none.</summary>
    public void SkipInner(CommandSpec? spec, scoped CommandArgs args, ref ReadOnlySpan<byte> rest, KeyspaceView view)
    {
        if (spec is TransactionCommand)
        {
            Skip(TransactionHeader.ReadCount(args), ref rest, view);
        }
    }

    /// <summary>Passes so many commands of a transaction.</summary>
    public void Skip(uint count, ref ReadOnlySpan<byte> rest, KeyspaceView view)
    {
        var database = Database;
        for (; count > 0; count--)
        {
            EntryCheck.CheckInner(Next(ref rest, view, out var args), args);
        }

        Database = database;
    }

    /// <summary>Parses one command, whatever its length, and the SELECT before it. Any thread, each with its own ranges.</summary>
    /// <returns>Null when it is malformed or unknown.</returns>
    public CommandSpec? Parse(ref ReadOnlySpan<byte> rest, ref ArgRange[] ranges, out CommandArgs args)
    {
        var database = 0;
        return Parse(ref rest, ref ranges, ref database, out args);
    }

    /// <summary>The same, and follows that SELECT.</summary>
    public CommandSpec? Parse(ref ReadOnlySpan<byte> rest, ref ArgRange[] ranges, scoped ref int database, out CommandArgs args)
    {
        var spec = ParseOne(ref rest, ref ranges, out args);
        if (!ReferenceEquals(spec, _select))
        {
            return spec;
        }

        database = DatabaseOf(args);
        return ParseOne(ref rest, ref ranges, out args);
    }

    /// <summary>The database that a SELECT names.</summary>
    public static int DatabaseOf(CommandArgs args) =>
        args.Count == 2 && DatabaseNumber.TryParse(args[1], out var database)
            ? database
            : throw new InvalidDataException("a log entry selects a database that there is not");

    private CommandSpec? Take(ref ReadOnlySpan<byte> rest, KeyspaceView view, out CommandArgs args)
    {
        if (_next == _count)
        {
            ParseAhead(rest, view);
            if (_count == 0)
            {
                return ParseOne(ref rest, ref _longRanges, out args);
            }
        }

        ref readonly var parsed = ref _ahead[_next];
        args = new CommandArgs(rest[..parsed.Bytes], _ranges.AsSpan(parsed.FirstRange, parsed.Arguments));
        rest = rest[parsed.Bytes..];
        _next++;
        return parsed.Command;
    }

    private CommandSpec? ParseOne(ref ReadOnlySpan<byte> rest, ref ArgRange[] ranges, out CommandArgs args)
    {
        if (!CommandReader.TryParse(rest, ref ranges, out args, out var consumed))
        {
            return null;
        }

        rest = rest[consumed..];
        return table.TryFindRow(args, out var command) ? command : null;
    }

    private void ParseAhead(ReadOnlySpan<byte> rest, KeyspaceView view)
    {
        _next = _count = 0;
        var ranges = 0;
        while (_count < AheadMax && CommandReader.TryParse(rest, _ranges.AsSpan(ranges), out var args, out var consumed) &&
            table.TryFindRow(args, out var command))
        {
            _ahead[_count++] = new Parsed(command, ranges, args.Count, consumed);
            ranges += args.Count;
            rest = rest[consumed..];

            // A script's keys follow their count.
            var first = command is { Keys.First: 0, KeyRules.CountAt: > 0 } ? command.KeyRules.CountAt + 1 : command.Keys.First;
            if (first > 0 && first < args.Count)
            {
                view.Expect(args[first], isRead: command.Cost.IsBlind is null);
                if (view.ExpectsMembers)
                {
                    view.ExpectMember(args[args.Count - 1]);
                }
            }
        }

        view.FetchExpected();
    }

    private readonly record struct Parsed(CommandSpec Command, int FirstRange, int Arguments, int Bytes);
}
