using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>Every command the server knows. Immutable; any thread.</summary>
internal sealed class CommandTable
{
    private static Lazy<CommandTable>? s_default;

    private readonly CommandSpec[] _rows;
    private readonly CommandNames _names;
    private readonly CommandNames _ofNodes;

    /// <exception cref="ArgumentException">A row contradicts itself or another one.</exception>
    public CommandTable(params Feature[] features)
    {
        Features = features;
        var byContainer = features.SelectMany(static feature => feature.Commands)
            .ToLookup(static row => row.Name.Split('|') is [var container, _] ? container : "", StringComparer.Ordinal);
        _rows = [.. byContainer[""]];
        foreach (var row in _rows.Where(row => byContainer.Contains(row.Name)))
        {
            // A union, because all tables of a process share the rows.
            row.Subcommands = [.. row.Subcommands.Union(byContainer[row.Name])];
        }

        CommandSpec[] ofNodes = [.. features.SelectMany(static feature => feature.NodeCommands)];
        Array.ForEach(ofNodes, static row => row.IsOfNodes = true);
        _ofNodes = new CommandNames(ofNodes);
        All = [.. _rows.SelectMany(static row => row.Subcommands.Prepend(row))];
        _names = new CommandNames(_rows);
        foreach (var row in _rows)
        {
            CommandRules.Check(row, container: null);
            row.FindWay();
        }
    }

    private CommandTable(CommandTable table, CommandSpec[] further)
    {
        Features = table.Features;
        All = table.All;
        _rows = table._rows;
        _ofNodes = table._ofNodes;
        _names = new CommandNames([.. _rows, .. further]);
    }

    /// <summary>The commands of this program.</summary>
    public static CommandTable Default => (s_default ?? throw new InvalidOperationException("the program has not named its features")).Value;

    public IReadOnlyList<Feature> Features { get; }

    /// <summary>The rows, in the order of the features; subcommands are inside their containers.</summary>
    public ReadOnlySpan<CommandSpec> Rows => _rows;

    /// <summary>The rows, each with its subcommands behind it.</summary>
    public IReadOnlyList<CommandSpec> All { get; }

    /// <summary>Names the features of <see cref="Default"/>. The program calls it before anything else; later calls change nothing.</summary>
    public static void SetDefault(Func<Feature[]> features) => Interlocked.CompareExchange(ref s_default, new(() => new CommandTable(features())), null);

    /// <summary>A table that also finds these rows, and lists them nowhere. They must not enter the log.</summary>
    public CommandTable With(CommandSpec[] further) => new(this, further);

    /// <summary>The counters of <see cref="All"/>.</summary>
    public IEnumerable<CommandStats> Stats => All.Select(static row => row.Stats);

    /// <summary>Finds a command by its name in any letter case. Subcommands are not found here.</summary>
    public bool TryFind(ReadOnlySpan<byte> name, [NotNullWhen(true)] out CommandSpec? spec) =>
        _names.TryFind(name, out spec);

    /// <summary>Finds the row that runs for these arguments: a subcommand's own where there is one. It may be a command that only
    /// nodes give to each other.</summary>
    public bool TryFindRow(CommandArgs args, [NotNullWhen(true)] out CommandSpec? spec) =>
        TryFindForClients(args, out spec) || _ofNodes.TryFind(args[0], out spec);

    /// <summary>The same without the commands of nodes. Words that come from a script or from another server must be looked up here: the
    /// commands of nodes trust their arguments, and a wrong one would stop every node.</summary>
    public bool TryFindForClients(CommandArgs args, [NotNullWhen(true)] out CommandSpec? spec) =>
        _names.TryFind(args[0], out spec) && (spec.SubcommandNames is not { } subcommands || args.Count == 1 || subcommands.TryFind(args[1], out spec));

    /// <summary>The same for a command within a log entry, which knows only the commands of its cluster level.</summary>
    public bool TryFindAtLevel(CommandArgs args, int level, [NotNullWhen(true)] out CommandSpec? spec) =>
        TryFindForClients(args, out spec) && spec.Level <= level;

    /// <summary>Finds a command or, by its full name (<c>config|get</c>), a subcommand.</summary>
    public bool TryFindFull(ReadOnlySpan<byte> name, [NotNullWhen(true)] out CommandSpec? spec)
    {
        var bar = name.IndexOf((byte)'|');
        if (bar < 0)
        {
            return TryFind(name, out spec);
        }

        if (TryFind(name[..bar], out spec) && spec.SubcommandNames is { } names)
        {
            return names.TryFind(name[(bar + 1)..], out spec);
        }

        spec = null;
        return false;
    }

    /// <summary>The row that runs for these arguments (a subcommand's own row where there is one), or null after the error has been written to
    /// <paramref name="reply"/>: unknown name, unknown subcommand, wrong number of arguments.</summary>
    /// <remarks>A row whose arity did not fit has its <see cref="CommandStats.Rejected"/> raised.</remarks>
    public CommandSpec? Resolve(CommandArgs args, RespWriter reply)
    {
        if (!_names.TryFind(args[0], out var spec))
        {
            RefuseUnknown(args, reply);
            return null;
        }

        if (spec.SubcommandNames is { } subcommands && args.Count > 1)
        {
            if (!subcommands.TryFind(args[1], out var subcommand))
            {
                RespError.UnknownSubcommand(reply, args[0], args[1]);
                return null;
            }

            spec = subcommand;
        }

        if (!spec.ArityFits(args.Count))
        {
            Interlocked.Increment(ref spec.Stats.Rejected);
            RespError.WrongArity(reply, spec.Name);
            return null;
        }

        return spec;
    }

    /// <summary><see cref="Resolve"/>, then everything that can be refused before anything is logged or read: keys and values over their limits,
    /// bad options. Null after the error has been written.</summary>
    /// <param name="valueBytesMax">Longest argument a write may carry into the log, in bytes.</param>
    public CommandSpec? Admit(CommandArgs args, RespWriter reply, int valueBytesMax)
    {
        var spec = Resolve(args, reply);
        return spec is null ? null : AdmitResolved(spec, args, reply, valueBytesMax);
    }

    /// <summary>The same for a command that the node itself gives in a client's place. No client can send some of these.</summary>
    /// <inheritdoc cref="Admit"/>
    public CommandSpec? AdmitInner(CommandArgs args, RespWriter reply, int valueBytesMax) =>
        _ofNodes.TryFind(args[0], out var spec) ? AdmitResolved(spec, args, reply, valueBytesMax) : Admit(args, reply, valueBytesMax);

    /// <summary>The second half of <see cref="Admit"/>.</summary>
    public static CommandSpec? AdmitResolved(CommandSpec spec, CommandArgs args, RespWriter reply, int valueBytesMax)
    {
        if (Fits(spec, args, reply, valueBytesMax))
        {
            return spec;
        }

        CountRefusal(spec, args, valueBytesMax);
        return null;
    }

    /// <summary>The limits and the options of a command that was found; false after the error has been written.</summary>
    /// <inheritdoc cref="Admit"/>
    public static bool Fits(CommandSpec spec, CommandArgs args, RespWriter reply, int valueBytesMax, int level = ClusterLevel.OfThisProgram) =>
        FitsLimits(spec, args, reply, valueBytesMax)
        && ((level < Since.MeteredWrites ? spec.Level1.Check ?? spec.Check : spec.Check) is not { } check || check(args, reply));

    private static void RefuseUnknown(CommandArgs args, RespWriter reply)
    {
        if (MissingFamilies.Explain(args[0]) is { } reason)
        {
            RespError.UnknownCommand(reply, args[0], reason);
        }
        else
        {
            RespError.UnknownCommand(reply, args);
        }
    }

    /// <summary>Redis finds a wrong option only when the command runs, so that is a failed call.</summary>
    private static void CountRefusal(CommandSpec spec, CommandArgs args, int valueBytesMax)
    {
        using var nobody = new RespWriter();
        if (FitsLimits(spec, args, nobody, valueBytesMax))
        {
            _ = spec.Stats.Calls.Add();
            Interlocked.Increment(ref spec.Stats.Failed);
        }
        else
        {
            Interlocked.Increment(ref spec.Stats.Rejected);
        }
    }

    /// <summary>A key that the store cannot keep would end every node.</summary>
    private static bool HasLongKey(CommandSpec spec, CommandArgs args)
    {
        foreach (var at in new KeyPositions(spec, args))
        {
            if (args[at].Length > StoreLimits.KeyBytesMax)
            {
                return true;
            }
        }

        var target = KeyPositions.NextTarget(spec, args);
        while (target > 0 && args[target].Length <= StoreLimits.KeyBytesMax)
        {
            target = KeyPositions.NextTarget(spec, args, target);
        }

        return target > 0;
    }

    /// <remarks>No argument is longer than the whole, so two comparisons clear nearly every command.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool FitsLimits(CommandSpec spec, CommandArgs args, RespWriter reply, int valueBytesMax) =>
        (args.Raw.Length <= StoreLimits.KeyBytesMax && args.Raw.Length <= valueBytesMax) || EachArgumentFits(spec, args, reply, valueBytesMax);

    private static bool EachArgumentFits(CommandSpec spec, CommandArgs args, RespWriter reply, int valueBytesMax)
    {
        if (HasLongKey(spec, args))
        {
            return reply.RefuseOverLimit(RespError.KeyTooLong);
        }

        if (!spec.Flags.HasFlag(CommandFlags.Write))
        {
            return true;
        }

        for (var i = 1; i < args.Count; i++)
        {
            if (args[i].Length > valueBytesMax)
            {
                return reply.RefuseOverLimit(RespError.Compose("ERR value is longer than "u8, valueBytesMax, " bytes"u8));
            }
        }

        return true;
    }
}
