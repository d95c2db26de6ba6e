using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary><c>redis</c></summary>
internal static class RedisLibrary
{
    /// <summary>The sum of the flags AOF and REPLICA.</summary>
    private const int ReplicateAll = 3;

    /// <summary>The price of a command beside its bytes and <see cref="IScriptHost.LastCallSteps"/>.</summary>
    private const int CommandSteps = 50;

    private const int DigestSteps = 50;

    private static readonly (string Name, LuaValue Value)[] Functions =
    [
        ("REPL_NONE", 0),
        ("REPL_AOF", 1),
        ("REPL_SLAVE", 2),
        ("REPL_REPLICA", 2),
        ("REPL_ALL", ReplicateAll),
        ("acl_check_cmd", LibraryTable.Function(CheckPermission)),
        ("call", LibraryTable.Function(Call)),
        ("error_reply", LibraryTable.Function(ErrorReply)),
        ("log", LibraryTable.Function(Log)),
        ("pcall", LibraryTable.Function(ProtectedCall)),
        ("set_repl", LibraryTable.Function(SetReplication)),
        ("setresp", LibraryTable.Function(SetProtocol)),
        ("sha1hex", LibraryTable.Function(Sha1)),
        ("status_reply", LibraryTable.Function(StatusReply)),
    ];

    /// <summary>For functions of a library.</summary>
    public static LuaTable MakeTableOfFunctions(Version version) => LibraryTable.Make([.. Constants(version), .. Functions]);

    /// <summary>For scripts: with the functions for Redis's debugger, which does not exist here.</summary>
    public static LuaTable MakeTableOfScripts(Version version) => LibraryTable.Make(
    [
        .. Constants(version), .. Functions,
        ("breakpoint", LibraryTable.Function(static (in arguments) => false)),
        ("debug", LibraryTable.Function(static (in arguments) => arguments.Machine.Return([]))),
        ("replicate_commands", LibraryTable.Function(static (in arguments) => true)),
    ]);

    /// <summary>For a function library while it is loaded: it may only register its functions and log.</summary>
    public static LuaTable MakeTableOfLoading(Version version, NativeCode register, LuaTable metatable) => LibraryTable.Make(
        metatable, [.. Constants(version), ("log", LibraryTable.Function(Log)), ("register_function", LibraryTable.Function(register))]);

    /// <summary>An error of a function of this library: a table, without a place in its text.</summary>
    public static LuaException Error(in Arguments arguments, string problem) =>
        arguments.Machine.PlainError(ErrorTable.Of(arguments.Machine, problem));

    private static (string Name, LuaValue Value)[] Constants(Version version) =>
    [
        ("LOG_DEBUG", (int)ScriptLogLevel.Debug),
        ("LOG_VERBOSE", (int)ScriptLogLevel.Verbose),
        ("LOG_NOTICE", (int)ScriptLogLevel.Notice),
        ("LOG_WARNING", (int)ScriptLogLevel.Warning),
        ("REDIS_VERSION", LibraryTable.Text(version.ToString())),
        ("REDIS_VERSION_NUM", (version.Major << 16) | (version.Minor << 8) | version.Build),
    ];

    private static LuaValue Call(in Arguments arguments)
    {
        var reply = ProtectedCall(arguments);
        return reply.Reference is LuaTable table && !table[ErrorTable.Error].IsNil ? throw arguments.Machine.PlainError(reply) : reply;
    }

    private static LuaValue ProtectedCall(in Arguments arguments)
    {
        var machine = arguments.Machine;
        if (TryWriteCommand(arguments) is { } problem)
        {
            return ErrorTable.Of(machine, problem);
        }

        var command = machine.Commands.Command;
        machine.Spend(CommandSteps);
        var reply = machine.CallHost(command);
        if (reply.IsEmpty)
        {
            Budget.ThrowOutOfMemory();
        }

        machine.Spend(machine.Host.LastCallSteps);
        machine.SpendOnScan(reply.Length);
        return new ReplyReader(machine, reply).Read();
    }

    /// <summary>Returns what is wrong with the arguments, or null.</summary>
    private static string? TryWriteCommand(in Arguments arguments)
    {
        var machine = arguments.Machine;
        if (arguments.Count == 0)
        {
            return "Please specify at least one argument for this redis lib call";
        }

        machine.Commands.Begin(machine, arguments.Count);
        Span<byte> digits = stackalloc byte[NumberFormatter.BytesMax];
        foreach (ref readonly var value in arguments.Values)
        {
            if (value.Reference is LuaString text)
            {
                machine.Commands.Append(machine, text.Bytes);
            }
            else if (value.IsNumber)
            {
                machine.Spend(NumberFormatter.Steps);
                var length = machine.FollowsRedis70
                    ? NumberFormatter.WriteGeneral(value.Number, NumberFormatter.ExactDigits, digits)
                    : ShortDouble.Write(value.Number, digits);
                machine.Commands.Append(machine, digits[..length]);
            }
            else
            {
                return "Lua redis lib command arguments must be strings or integers";
            }
        }

        return null;
    }

    private static LuaValue CheckPermission(in Arguments arguments)
    {
        if (TryWriteCommand(arguments) is { } problem)
        {
            throw Error(arguments, problem);
        }

        var machine = arguments.Machine;
        machine.Spend(CommandSteps);
        var isPermitted = machine.ReachHost().IsPermitted(machine.Commands.Command);
        machine.Spend(machine.Host.LastCallSteps);
        return isPermitted ?? throw Error(arguments, "Invalid command passed to redis.acl_check_cmd()");
    }

    private static LuaValue ErrorReply(in Arguments arguments)
    {
        if (arguments.Count != 1 || arguments[1].Reference is not LuaString text)
        {
            return ErrorTable.Of(arguments.Machine, "wrong number or type of arguments");
        }

        arguments.Machine.SpendOnBytes(text.Length);
        var message = BytesOfC(text);
        return ErrorTable.OfField(
            arguments.Machine, ErrorTable.Error, ErrorTable.WithCode(arguments.Machine, message.StartsWith((byte)'-') ? message[1..] : message));
    }

    private static LuaValue StatusReply(in Arguments arguments) => arguments.Count == 1 && arguments[1].Reference is LuaString
        ? ErrorTable.OfField(arguments.Machine, ErrorTable.Status, arguments[1])
        : ErrorTable.Of(arguments.Machine, "wrong number or type of arguments");

    /// <summary>Redis reads some strings up to their first zero byte only.</summary>
    private static ReadOnlySpan<byte> BytesOfC(LuaString text)
    {
        var end = text.Bytes.AsSpan().IndexOf((byte)0);
        return end < 0 ? text.Bytes : text.Bytes.AsSpan(0, end);
    }

    private static LuaValue Log(in Arguments arguments)
    {
        if (arguments.Count < 2)
        {
            throw Error(arguments, "redis.log() requires two arguments or more.");
        }

        if (!arguments[1].IsNumber)
        {
            throw Error(arguments, "First argument must be a number (log level).");
        }

        var level = arguments.Integer(1);
        if (level is < (int)ScriptLogLevel.Debug or > (int)ScriptLogLevel.Warning)
        {
            throw Error(arguments, "Invalid debug level.");
        }

        var message = new ByteBuilder(arguments.Machine);
        foreach (ref readonly var value in arguments.Values[1..])
        {
            if (!arguments.Machine.TryGetText(value, out var text))
            {
                continue;
            }

            message.Append(message.Length > 0 ? " "u8 : []);
            message.Append(text.Bytes);
        }

        if (!arguments.Machine.IsReloading)
        {
            arguments.Machine.ReachHost().Log((ScriptLogLevel)level, message.Written);
        }

        return arguments.Machine.Return([]);
    }

    private static LuaValue Sha1(in Arguments arguments)
    {
        if (arguments.Count != 1)
        {
            throw Error(arguments, "wrong number of arguments");
        }

        _ = arguments.Machine.TryGetText(arguments[1], out var text);
        arguments.Machine.Spend(DigestSteps);
        arguments.Machine.SpendOnBytes(text.Length);
        return arguments.Machine.NewString(Script.NameOf(text.Bytes));
    }

    private static LuaValue SetProtocol(in Arguments arguments)
    {
        if (arguments.Count != 1)
        {
            throw Error(arguments, "redis.setresp() requires one argument.");
        }

        arguments.Machine.Protocol = arguments[1].TryGetNumber(arguments.Machine, out var version) && version is 2 or 3
            ? (int)version
            : throw Error(arguments, "RESP version must be 2 or 3.");
        return arguments.Machine.Return([]);
    }

    /// <summary>Every node runs the script itself, so there is nothing to choose.</summary>
    private static LuaValue SetReplication(in Arguments arguments)
    {
        if (arguments.Count != 1)
        {
            throw Error(arguments, "redis.set_repl() requires two arguments.");
        }

        _ = arguments[1].TryGetNumber(arguments.Machine, out var flags);
        return ((int)flags & ~ReplicateAll) == 0
            ? arguments.Machine.Return([])
            : throw Error(arguments, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
    }
}
