using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage;

namespace KvNode.Commands.Scripting;

/// <summary>Libraries of functions in Lua, which all nodes keep, and the calls of their functions.</summary>
internal static class FunctionCommands
{
    private const int KeyCountAt = 2;
    private const string Engine = "LUA";

    private const CommandFlags OfChanges = CommandFlags.NoScript | CommandFlags.AnyKey;

    private static readonly string[] OfShards = ["request_policy:all_shards", "response_policy:all_succeeded"];

    // A function runs with the rights of its caller. So a user who replaces one reaches the keys of all who call it.
    private static readonly KeyReach OfAllCallers = new() { Strict = static _ => StrictNeed.AllData };

    public static CommandSpec[] Table { get; } =
    [
        ScriptCommands.RunRow("FCALL", "function", "7.0.0", "Calls a function of a library, in one atomic step.", Call),
        ScriptCommands.ReadRow("FCALL_RO", "function", "Calls a function that only reads.", Call),
        new ContainerCommand("FUNCTION", "scripting", "Libraries of functions that all nodes know.")
        {
            Since = "7.0.0",
            Subcommands = [.. Changes(), .. Questions()],
        },
    ];

    public static byte[] LibraryExists(string name) => Encoding.Latin1.GetBytes($"ERR Library '{name}' already exists");

    private static CommandSpec[] Changes() =>
    [
        new WriteCommand("FUNCTION|LOAD", -3, KeySpec.None, OfChanges | CommandFlags.DenyOutOfSpace, "scripting",
            "Keeps a library, and returns its name.", Replicated(Load))
        {
            Syntax = "[REPLACE] function-code",
            Complexity = "O(1) (considering compilation time is redundant)",
            Cost = new() { AppliesSlowly = true, Work = CommandCost.OfScript },
            Reach = OfAllCallers,
            Tips = OfShards,
            Check = static (args, reply) => ScriptCommands.IsShort(args[^1], reply),
            Event = KeyEvent.None,
            Routing = new() { Crossing = Crossing.Functions },
        },
        new WriteCommand("FUNCTION|DELETE", 3, KeySpec.None, OfChanges, "scripting", "Deletes a library.", Replicated(Delete))
        {
            Syntax = "library-name",
            Cost = new() { AppliesSlowly = true },
            Reach = OfAllCallers,
            Tips = OfShards,
            Event = KeyEvent.None,
            Space = SpaceUse.Frees,
            Routing = new() { Crossing = Crossing.Functions },
        },
        new WriteCommand("FUNCTION|FLUSH", -2, KeySpec.None, OfChanges, "scripting", "Deletes all libraries.", Replicated(Flush))
        {
            Syntax = "[ASYNC | SYNC]",
            Complexity = "O(N) where N is the number of functions deleted",
            Cost = new() { AppliesSlowly = true },
            Reach = OfAllCallers,
            Tips = OfShards,
            Event = KeyEvent.None,
            Space = SpaceUse.Frees,
            Routing = new() { Crossing = Crossing.Functions },
        },
        new WriteCommand("FUNCTION|RESTORE", -3, KeySpec.None, OfChanges | CommandFlags.DenyOutOfSpace, "scripting",
            "Keeps the libraries that FUNCTION DUMP returned, here or at a Redis.", Replicated(FunctionPayload.Restore))
        {
            Syntax = "serialized-value [FLUSH | APPEND | REPLACE]",
            Complexity = "O(N) where N is the number of functions on the payload",
            Cost = new() { AppliesSlowly = true, Work = CommandCost.OfScript },
            Reach = OfAllCallers,
            Tips = OfShards,
            Event = KeyEvent.None,
            Routing = new() { Crossing = Crossing.Functions },
        },
    ];

    private static CommandSpec[] Questions() =>
    [
        new ReadCommand("FUNCTION|DUMP", 2, KeySpec.None, CommandFlags.NoScript, "scripting",
            "Returns all libraries in Redis's own format, for FUNCTION RESTORE.", FunctionPayload.Dump)
        {
            Complexity = "O(N) where N is the number of functions",
            HiddenFlags = CommandFlags.ReadOnly,
            Cost = new() { Work = CostOfAll },
        },
        new ReadCommand("FUNCTION|LIST", -2, KeySpec.None, CommandFlags.NoScript, "scripting",
            "Describes the libraries and their functions.", List)
        {
            Syntax = "[LIBRARYNAME library-name-pattern] [WITHCODE]",
            Complexity = "O(N) where N is the number of functions",
            HiddenFlags = CommandFlags.ReadOnly,
            Cost = new() { Work = CostOfAll },
            Tips = ["nondeterministic_output_order"],
        },
        new ReadCommand("FUNCTION|STATS", 2, KeySpec.None, CommandFlags.NoScript | CommandFlags.AllowBusy, "scripting",
            "Counts the libraries and their functions.", Count)
        {
            HiddenFlags = CommandFlags.ReadOnly,
            Tips = ["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
        },
        new LocalCommand("FUNCTION|KILL", 2, CommandFlags.NoScript | CommandFlags.AllowBusy, "scripting",
            "Answers that no script is running: a function that takes too long ends by itself.",
            static (ref cx) => cx.Reply.Error(ScriptCommands.NothingRuns))
        {
            Tips = ["request_policy:all_shards", "response_policy:one_succeeded"],
        },
        CommandHelp.Row("FUNCTION", "scripting", "7.0.0"),
    ];

    /// <summary>Plain replicas get what the command changes.</summary>
    private static WriteHandler Replicated(WriteHandler change) => (ref cx) =>
    {
        if (cx.Level >= Since.ReplicatedFunctions)
        {
            using var paused = cx.Db.Meter.Pause();
            cx.State.Sink?.WatchFunctions(cx.Db);
        }

        // The meter does not see how long a library takes to load.
        cx.Db.Meter.AddExemptWork(CommandLimits.BatchLoadMax);
        var errors = cx.Reply.Errors;
        change(ref cx);
        cx.Db.NameChanges(errors == cx.Reply.Errors ? 1 : 0);
    };

    private static long CostOfAll(CommandArgs args, KeyspaceView view) => FunctionStore.Totals(view).Bytes;

    private static void Call(ref WriteContext cx)
    {
        if (Find(cx.Args, cx.Db, cx.State.Scripts, cx.ScriptBudget?.Writes, cx.Reply) is { } function)
        {
            cx.State.Scripts.Run(function, cx);
        }
    }

    private static void Call(ref ReadContext cx)
    {
        if (Find(cx.Args, cx.Db, cx.State.Scripts, cx.ScriptBudget?.Reads, cx.Reply) is not { } function)
        {
            return;
        }

        if (!function.Flags.HasFlag(ScriptFlags.NoWrites))
        {
            cx.Reply.Error(ScriptCommands.MayWrite);
            return;
        }

        cx.State.Scripts.Run(function, cx);
    }

    /// <summary>Null after the error has been written.</summary>
    private static IRunnable? Find(CommandArgs args, KeyspaceView view, ScriptRunner scripts, ScriptUse? used, RespWriter reply)
    {
        if (!FunctionStore.TryFind(view, args[1], out var sha1, out var name, out var levelOfLoad))
        {
            reply.Error("ERR Function not found"u8);
            return null;
        }

        if (!CommandNumbers.TryParse(args[KeyCountAt], out _))
        {
            reply.Error("ERR Bad number of keys provided"u8);
            return null;
        }

        if (!ScriptCommands.KeysFit(args, reply))
        {
            return null;
        }

        if (used?.AddSource(view, sha1, FunctionStore.SourceOf(view, name).Length, reply) is { } refusal)
        {
            reply.Error(refusal);
            return null;
        }

        // Only a node that has forgotten the library reads its source.
        using var paused = view.Meter.Pause();
        var library = scripts.FindLibrary(sha1, levelOfLoad);
        if (library is null && view.IsPrompt)
        {
            throw new LongWalkException("a library must be loaded");
        }

        library ??= scripts.Reload(FunctionStore.SourceOf(view, name), levelOfLoad);
        return library.Find(Encoding.Latin1.GetString(args[1]))!;
    }

    /// <summary>The limits of what a write loads.</summary>
    public static ScriptSettings BudgetOf(in WriteContext cx)
    {
        var ofCluster = ClusterSettings.In(cx.Db);
        var settings = ofCluster.ForScripts with
        {
            StepsMax = WorkBudget.StepsOf(ofCluster, CommandUser.BudgetMsOf(cx)),
            FollowsRedis70 = cx.Level < Since.Redis74Replies,
            HasFullPrices = cx.Level >= Since.FullPrices,
            LacksJsonArrayMarks = cx.Level < Since.JsonArrayMarks,
        };
        settings = cx.State.EntryMemory.Limit(settings);
        return cx.ScriptBudget?.Writes.Limit(settings) ?? settings;
    }

    /// <inheritdoc cref="ScriptRunner.Load"/>
    public static FunctionLibrary? Load(in WriteContext cx, ReadOnlySpan<byte> source, ref ScriptSettings budget, out byte[] error)
    {
        var used = cx.ScriptBudget?.Writes;
        if (used?.AddSource(cx.Db, name: null, source.Length, cx.Reply) is { } refusal)
        {
            error = refusal;
            return null;
        }

        var steps = budget.StepsMax;
        var library = cx.State.Scripts.Load(source, ref budget, out error, ClientInfo.Behind(cx.Reply));
        used?.Steps += steps - budget.StepsMax;
        return library;
    }

    private static void Load(ref WriteContext cx)
    {
        var replaces = false;
        for (var i = 2; i < cx.Args.Count - 1; i++)
        {
            if (!Ascii.EqualsIgnoreCase(cx.Args[i], "REPLACE"u8))
            {
                RespError.Quoting(cx.Reply, "ERR Unknown option given: "u8, cx.Args[i], isQuoted: false);
                return;
            }

            replaces = true;
        }

        var source = cx.Args[^1];
        var budget = BudgetOf(cx);
        if (!ScriptCommands.IsShort(source, cx.Reply))
        {
            return;
        }

        var exists = FunctionLibrary.NameOf(source) is { } name && FunctionStore.Exists(cx.Db, name);
        if (exists && !replaces)
        {
            cx.Reply.Error(LibraryExists(FunctionLibrary.NameOf(source)!));
            return;
        }

        if (Load(cx, source, ref budget, out var error) is not { } library)
        {
            cx.Reply.Error(error);
            return;
        }

        var mark = cx.Db.Mark();
        if (exists)
        {
            FunctionStore.Remove(cx.Db, library.Name);
        }

        if (FunctionStore.Add(cx.Db, library, source) is { } refusal)
        {
            cx.Db.UndoTo(mark);
            cx.Reply.Error(refusal);
            return;
        }

        cx.Reply.Bulk(Encoding.Latin1.GetBytes(library.Name));
    }

    private static void Delete(ref WriteContext cx)
    {
        var name = Encoding.Latin1.GetString(cx.Args[2]);
        if (!FunctionStore.Exists(cx.Db, name))
        {
            cx.Reply.Error("ERR Library not found"u8);
            return;
        }

        FunctionStore.Remove(cx.Db, name);
        cx.Reply.Ok();
    }

    private static void Flush(ref WriteContext cx)
    {
        if (cx.Args.Count > 3)
        {
            RespError.WrongSubcommandArity(cx.Reply, cx.Args[0], cx.Args[1]);
        }
        else if (!ScriptCommands.NamesFlushMode(cx.Args))
        {
            cx.Reply.Error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"u8);
        }
        else
        {
            FunctionStore.Clear(cx.Db);
            cx.Reply.Ok();
        }
    }

    private static void List(ref ReadContext cx)
    {
        CommandGlob? wanted = null;
        var withCode = false;
        for (var i = 2; i < cx.Args.Count; i++)
        {
            if (!withCode && Ascii.EqualsIgnoreCase(cx.Args[i], "WITHCODE"u8))
            {
                withCode = true;
            }
            else if (wanted is not null || !Ascii.EqualsIgnoreCase(cx.Args[i], "LIBRARYNAME"u8))
            {
                RespError.Quoting(cx.Reply, "ERR Unknown argument "u8, cx.Args[i], isQuoted: false);
                return;
            }
            else if (++i == cx.Args.Count)
            {
                cx.Reply.Error("ERR library name argument was not given"u8);
                return;
            }
            else if (CommandGlob.Fits(cx.Args[i], cx.Reply))
            {
                wanted = new CommandGlob(cx.Args[i]);
            }
            else
            {
                return;
            }
        }

        var names = FunctionStore.Names(cx.Db).FindAll(name => wanted?.Matches(name) ?? true);
        cx.Reply.ArrayHeader(names.Count);
        foreach (var name in names)
        {
            Describe(ref cx, name, withCode);
        }
    }

    private static void Describe(ref ReadContext cx, string library, bool withCode)
    {
        var reply = cx.Reply;
        var functions = FunctionStore.FunctionsOf(cx.Db, library);
        reply.MapHeader(withCode ? 4 : 3);
        reply.Pair("library_name"u8, Encoding.Latin1.GetBytes(library));
        reply.Pair("engine"u8, Encoding.Latin1.GetBytes(Engine));
        reply.Bulk("functions"u8);
        reply.ArrayHeader(functions.Count);
        foreach (var function in functions)
        {
            reply.MapHeader(3);
            reply.Pair("name"u8, Encoding.Latin1.GetBytes(function.Name));
            reply.Bulk("description"u8);
            reply.BulkOrNull(function.Description is not null, function.Description);

            reply.Bulk("flags"u8);
            reply.SetHeader(function.FlagNames.Count);
            foreach (var flag in function.FlagNames)
            {
                reply.SimpleString(Encoding.Latin1.GetBytes(flag));
            }
        }

        if (withCode)
        {
            reply.Pair("library_code"u8, FunctionStore.SourceOf(cx.Db, library));
        }
    }

    private static void Count(ref ReadContext cx)
    {
        var (libraries, functions, _) = FunctionStore.Totals(cx.Db);
        cx.Reply.MapHeader(2);
        cx.Reply.Bulk("running_script"u8);
        cx.Reply.Null();
        cx.Reply.Bulk("engines"u8);
        cx.Reply.MapHeader(1);
        cx.Reply.Bulk(Encoding.Latin1.GetBytes(Engine));
        cx.Reply.MapHeader(2);
        cx.Reply.Pair("libraries_count"u8, libraries);
        cx.Reply.Pair("functions_count"u8, functions);
    }
}
