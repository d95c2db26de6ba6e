using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage;

namespace KvNode.Commands.Scripting;

/// <summary>Scripts in Lua, and the sources that all nodes keep.</summary>
internal static class ScriptCommands
{
    private const int KeyCountAt = 2;

    private const CommandFlags OfRuns = CommandFlags.NoScript | CommandFlags.Stale | CommandFlags.SkipMonitor
        | CommandFlags.NoMandatoryKeys | CommandFlags.MovableKeys | CommandFlags.AnyKey;

    public static CommandSpec[] Table { get; } =
    [
        RunRow("EVAL", "script", "2.6.0", "Runs a script in Lua, in one atomic step.", static (ref cx) => Run(ref cx, isNamed: false), SourceFits),
        RunRow("EVALSHA", "sha1", "2.6.0", "Runs a script that all nodes know, by the SHA-1 of its source.",
            static (ref cx) => Run(ref cx, isNamed: true), KeysFit),
        ReadRow("EVAL_RO", "script", "Runs a script that only reads.", static (ref cx) => Run(ref cx, isNamed: false), SourceFits),
        ReadRow("EVALSHA_RO", "sha1", "Runs a script that only reads, by the SHA-1 of its source.", static (ref cx) => Run(ref cx, isNamed: true), KeysFit),
        new ContainerCommand("SCRIPT", "scripting", "Sources that all nodes know.")
        {
            Since = "2.6.0",
            Subcommands = Subcommands(),
        },
    ];

    /// <summary>The cost of a script that reads, so that it runs on a thread of its own.</summary>
    private const long LongRead = CommandLimits.PromptCostMax + 1;

    public static ReadOnlySpan<byte> NoScript => "NOSCRIPT No matching script. Please use EVAL."u8;

    public static ReadOnlySpan<byte> NothingRuns => "NOTBUSY No scripts in execution right now."u8;

    public static ReadOnlySpan<byte> MayWrite => "ERR Can not execute a script with write flag using *_ro command."u8;

    public static byte[] TooLong => RespError.Compose("ERR a script has at most "u8, CommandLimits.ScriptBytesMax, " bytes"u8);

    /// <summary>The same call as a read, if this node knows that the script only reads, and that all nodes keep its source.</summary>
    /// <returns>The raw command, or null.</returns>
    public static byte[]? AsRead(CommandSpec spec, CommandArgs args, ScriptRunner scripts, KeyspaceView view)
    {
        var known = spec.Name switch
        {
            "EVAL" when args[1].StartsWith("#!"u8) => scripts.FindScript(ScriptName.Of(args[1]).Digits),
            "EVALSHA" => scripts.FindScript(args[1]) ?? (ScriptName.Parse(args[1]) is { } name ? scripts.FindScript(name.Digits) : null),
            _ => null,
        };
        return known?.Script?.Flags.HasFlag(ScriptFlags.NoWrites) == true && ScriptStore.TryFind(view, known.Name, out _) ? ReadForm.Rename(spec, args) : null;
    }

    /// <summary>Whether the script or the function of EVAL, EVALSHA or FCALL has the flag <c>no-writes</c>. Nothing is compiled for the answer.</summary>
    public static bool DeclaresNoWrites(CommandSpec spec, CommandArgs args, KeyspaceView view) => (spec.Name switch
    {
        "EVAL" => Script.FlagsOf(args[1]),
        "EVALSHA" when TryFindSource(view, args[1], out var source) => Script.FlagsOf(source),
        "FCALL" => FunctionStore.FlagsOf(view, args[1]),
        _ => ScriptFlags.None,
    }).HasFlag(ScriptFlags.NoWrites);

    /// <summary>The row of a command that runs a script or a function, which may write.</summary>
    /// <param name="named">The word for its first argument.</param>
    public static WriteCommand RunRow(string name, string named, string since, string summary, WriteHandler run, ArgumentCheck? check = null) =>
        new(name, -3, KeySpec.None, OfRuns, "scripting", summary, run)
        {
            Syntax = SyntaxOf(named),
            Complexity = ComplexityOf(named),
            Since = since,
            HiddenFlags = CommandFlags.Write,
            Cost = new() { AppliesSlowly = true, Work = CommandCost.OfScript, Records = RecordFinders.OfScript },
            LogForm = RunAsCommands.LogForm,
            KeyRules = new() { CountAt = KeyCountAt, Notes = NotesOf(named, "RW and UPDATE") },
            Check = check,
            Event = KeyEvent.None,
            Space = SpaceUse.Delegates,
        };

    /// <summary>The same for one that only reads.</summary>
    /// <inheritdoc cref="RunRow"/>
    public static ReadCommand ReadRow(string name, string named, string summary, ReadHandler run, ArgumentCheck? check = null) =>
        new(name, -3, KeySpec.None, OfRuns, "scripting", summary, run)
        {
            Syntax = SyntaxOf(named),
            Complexity = ComplexityOf(named),
            Since = "7.0.0",
            Cost = new() { Work = static (_, _) => LongRead, Records = RecordFinders.OfScript },
            LogForm = RunAsCommands.ReadForm,
            KeyRules = new() { CountAt = KeyCountAt, Notes = NotesOf(named, "RO and ACCESS") },
            Check = check,
        };

    private static string SyntaxOf(string named) => $"{named} numkeys [key [key ...]] [arg [arg ...]]";

    private static string ComplexityOf(string named) => $"Depends on the {(named == "function" ? named : "script")} that is executed.";

    private static string NotesOf(string named, string access) =>
        named == "sha1" ? "" : $"We cannot tell how the keys will be used so we assume the worst, {access}";

    private static CommandSpec[] Subcommands() =>
    [
        new WriteCommand("SCRIPT|LOAD", 3, KeySpec.None, CommandFlags.NoScript | CommandFlags.Stale | CommandFlags.AnyKey, "scripting",
            "Keeps a script for EVALSHA until SCRIPT FLUSH, and returns the SHA-1 of its source.", Load)
        {
            Syntax = "script",
            Complexity = "O(N) with N being the length in bytes of the script body.",
            HiddenFlags = CommandFlags.Write,
            Cost = new() { AppliesSlowly = true, Work = CommandCost.OfScript },
            Tips = ["request_policy:all_nodes", "response_policy:all_succeeded"],
            Check = static (args, reply) => IsShort(args[2], reply),
            Event = KeyEvent.None,
            Space = SpaceUse.Registers,
            Routing = new() { Crossing = Crossing.Scripts },
        },
        new ReadCommand("SCRIPT|EXISTS", -3, KeySpec.None, CommandFlags.NoScript, "scripting", "Says of each SHA-1 whether EVALSHA would find it.", Exist)
        {
            Syntax = "sha1 [sha1 ...]",
            Complexity = "O(N) with N being the number of scripts to check (so checking a single script is an O(1) operation).",
            HiddenFlags = CommandFlags.ReadOnly,
            Tips = ["request_policy:all_shards", "response_policy:agg_logical_and"],
            Routing = new() { Crossing = Crossing.ScriptLookup },
        },
        new ReadCommand("SCRIPT|SHOW", 3, KeySpec.None, CommandFlags.NoScript | CommandFlags.Stale, "scripting", "Returns the source that has a SHA-1.", Show)
        {
            Syntax = "sha1",
            Since = "8.0.0",
            Level = Since.Redis8Commands,
            HiddenFlags = CommandFlags.ReadOnly,
            Routing = new() { Crossing = Crossing.ScriptLookup },
        },
        new WriteCommand("SCRIPT|FLUSH", -2, KeySpec.None, CommandFlags.NoScript | CommandFlags.AnyKey | CommandFlags.Slow, "scripting",
            "Forgets all scripts.", Flush)
        {
            Syntax = "[ASYNC | SYNC]",
            Complexity = "O(N) with N being the number of scripts in cache",
            HiddenFlags = CommandFlags.Write,
            Tips = ["request_policy:all_nodes", "response_policy:all_succeeded"],
            Check = FlushOptionsFit,
            Event = KeyEvent.None,
            Budget = BudgetRule.Exempt,
            Space = SpaceUse.Frees,
            Routing = new() { Crossing = Crossing.Scripts },
        },
        new LocalCommand("SCRIPT|KILL", 2, CommandFlags.NoScript | CommandFlags.AllowBusy, "scripting",
            "Answers that no script is running: a script that takes too long ends by itself.",
            static (ref cx) => cx.Reply.Error(NothingRuns))
        {
            Tips = ["request_policy:all_shards", "response_policy:one_succeeded"],
        },
        CommandHelp.Row("SCRIPT", "scripting", "5.0.0"),
    ];

    private static void Run(ref WriteContext cx, bool isNamed)
    {
        if (Find(cx.Args, cx.Db, cx.State.Scripts, cx.ScriptBudget?.Writes, cx.Reply, isNamed) is { Script: { } script } compiled)
        {
            if (!isNamed)
            {
                var evicted = ScriptStore.Add(cx.Db, compiled.Name.Hash, cx.Args[1], isLoaded: false);
                cx.Stats?.EvictedScripts += evicted;
            }

            cx.State.Scripts.Run(script, cx);
        }
    }

    private static void Run(ref ReadContext cx, bool isNamed)
    {
        var local = cx.State.Scripts.ReadSources;
        if (Find(cx.Args, cx.Db, cx.State.Scripts, cx.ScriptBudget?.Reads, cx.Reply, isNamed, local) is { Script: { } script, Name: var name })
        {
            if (!isNamed && local.Find(name.Digits) is null)
            {
                local.Add(name.Digits, cx.Args[1].ToArray(), cx.Args[1].Length + ScriptStore.RecordBytes);
            }

            if (script.HasHeader && !script.Flags.HasFlag(ScriptFlags.NoWrites))
            {
                cx.Reply.Error(MayWrite);
                return;
            }

            cx.State.Scripts.Run(script, cx);
        }
    }

    /// <summary>Null after the error has been written.</summary>
    /// <param name="local">Further sources, for a script that no other node runs.</param>
    private static CompiledScript? Find(
        CommandArgs args, KeyspaceView view, ScriptRunner scripts, ScriptUse? used, RespWriter reply, bool isNamed, ScriptCache<byte[]>? local = null)
    {
        if (!isNamed)
        {
            return SourceFits(args, reply) ? Compile(scripts, view, used, reply, ScriptName.Of(args[1]), args[1]) : null;
        }

        if (!KeysFit(args, reply))
        {
            return null;
        }

        // The store decides whether the script exists, and is asked for each call: other nodes have compiled other scripts.
        var known = scripts.FindScript(args[1]);
        if ((known?.Name ?? ScriptName.Parse(args[1])) is not { } name
            || (!ScriptStore.TryFind(view, name, out var source) && (source = local?.Find(name.Digits)).IsEmpty))
        {
            reply.Error(NoScript);
            return null;
        }

        return Compile(scripts, view, used, reply, name, source, known);
    }

    /// <inheritdoc cref="Find"/>
    /// <param name="known">The compiled source, if the caller has found it.</param>
    private static CompiledScript? Compile(
        ScriptRunner scripts, KeyspaceView view, ScriptUse? used, RespWriter reply, ScriptName name, ReadOnlySpan<byte> source,
        CompiledScript? known = null)
    {
        if (view.IsPrompt && (known ??= scripts.FindScript(name.Digits)) is null)
        {
            throw new LongWalkException("a script must be compiled");
        }

        // Some node may have to compile it again.
        view.Meter.AddExemptWork(source.Length);
        var error = used?.AddSource(view, name.Text, source.Length, reply) ?? (known ??= scripts.Compile(name, source)).Error;
        if (error is null)
        {
            return known;
        }

        reply.Error(error);
        return null;
    }

    public static bool TryFindSource(KeyspaceView view, ReadOnlySpan<byte> digits, out ReadOnlySpan<byte> source)
    {
        source = default;
        return ScriptName.Parse(digits) is { } name && ScriptStore.TryFind(view, name, out source);
    }

    /// <summary>The values of KEYS and ARGV. <see cref="KeysFit"/> has checked their number.</summary>
    public static ReadOnlySpan<byte[]> KeysOf(CommandArgs args, ScriptWords copies, out ReadOnlySpan<byte[]> arguments)
    {
        _ = CommandNumbers.TryParseInt(args[KeyCountAt], out var count);
        var words = copies.Copy(args, KeyCountAt + 1);
        arguments = words[count..];
        return words[..count];
    }

    private static bool SourceFits(CommandArgs args, RespWriter reply) => IsShort(args[1], reply) && KeysFit(args, reply);

    /// <summary>False after the error has been written.</summary>
    public static bool IsShort(ReadOnlySpan<byte> source, RespWriter reply) =>
        source.Length <= CommandLimits.ScriptBytesMax || reply.Refuse(TooLong);

    /// <inheritdoc cref="IsShort"/>
    public static bool KeysFit(CommandArgs args, RespWriter reply) =>
        !CommandNumbers.TryParse(args[KeyCountAt], out var count) ? reply.Refuse(RespError.NotInteger)
        : count > args.Count - KeyCountAt - 1 ? reply.Refuse("ERR Number of keys can't be greater than number of args"u8)
        : count >= 0 || reply.Refuse("ERR Number of keys can't be negative"u8);

    private static void Load(ref WriteContext cx)
    {
        var source = cx.Args[2];
        if (IsShort(source, cx.Reply) && Compile(cx.State.Scripts, cx.Db, cx.ScriptBudget?.Writes, cx.Reply, ScriptName.Of(source), source) is { Name: var name })
        {
            _ = ScriptStore.Add(cx.Db, name.Hash, source, isLoaded: true);
            cx.Reply.Bulk(name.Digits);
        }
    }

    private static void Exist(ref ReadContext cx)
    {
        cx.Reply.ArrayHeader(cx.Args.Count - 2);
        for (var i = 2; i < cx.Args.Count; i++)
        {
            cx.Reply.Integer(TryFindSource(cx.Db, cx.Args[i], out _) ? 1 : 0);
        }
    }

    private static void Show(ref ReadContext cx)
    {
        if (TryFindSource(cx.Db, cx.Args[2], out var source))
        {
            cx.Db.Meter.Read(source.Length);
            cx.Reply.Bulk(source);
        }
        else
        {
            cx.Reply.Error("NOSCRIPT No matching script."u8);
        }
    }

    private static void Flush(ref WriteContext cx)
    {
        if (FlushOptionsFit(cx.Args, cx.Reply))
        {
            ScriptStore.Clear(cx.Db);
            cx.State.Scripts.ReadSources.Clear();
            cx.Reply.Ok();
        }
    }

    /// <summary>The command has no option, or one that says when the memory is freed.</summary>
    public static bool NamesFlushMode(CommandArgs args) =>
        args.Count == 2
        || (args.Count == 3 && (Ascii.EqualsIgnoreCase(args[2], "ASYNC"u8) || Ascii.EqualsIgnoreCase(args[2], "SYNC"u8)));

    private static bool FlushOptionsFit(CommandArgs args, RespWriter reply) =>
        NamesFlushMode(args) || reply.Refuse("ERR SCRIPT FLUSH only support SYNC|ASYNC option"u8);
}
