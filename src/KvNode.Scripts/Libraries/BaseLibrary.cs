using KvNode.Scripts.Execution;
using KvNode.Scripts.Syntax;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary>Lua's global functions, as far as Redis has left them.</summary>
internal static class BaseLibrary
{
    /// <summary>As many values as Lua's stack has room for.</summary>
    public const int ValuesMax = 7999;

    private const string Protected = "cannot change a protected metatable";

    private static readonly LuaString CountWord = LuaString.Of("#"u8);
    private static readonly LuaString Nil = LuaString.Of("nil"u8);
    private static readonly LuaString True = LuaString.Of("true"u8);
    private static readonly LuaString False = LuaString.Of("false"u8);

    public static (string Name, LuaValue Value)[] Members { get; } =
    [
        ("assert", LibraryTable.Function(Assert)),
        ("collectgarbage", LibraryTable.Function(CollectGarbage)),
        ("error", LibraryTable.Function(Error)),
        ("gcinfo", LibraryTable.Function(static (in arguments) => Math.Floor(arguments.Machine.BytesUsed / 1024.0))),
        ("getmetatable", LibraryTable.Function(GetMetatable)),
        ("ipairs", LibraryTable.Function(static (in arguments) =>
            arguments.Machine.Return([new LuaValue(Iterators.NextIndex), arguments.Table(1), 0.0]))),
        ("load", LibraryTable.Function(Load)),
        ("loadstring", LibraryTable.Function(LoadString)),
        ("next", new LuaValue(Iterators.Next)),
        ("pairs", LibraryTable.Function(static (in arguments) =>
            arguments.Machine.Return([new LuaValue(Iterators.Next), arguments.Table(1), default]))),
        ("pcall", LibraryTable.Function(ProtectedCalls.Call)),
        ("rawequal", LibraryTable.Function(static (in arguments) => LuaValue.RawEquals(arguments.Any(1), arguments.Any(2)))),
        ("rawget", LibraryTable.Function(static (in arguments) => arguments.Table(1)[arguments.Any(2)])),
        ("rawset", LibraryTable.Function(RawSet)),
        ("select", LibraryTable.Function(Select)),
        ("setmetatable", LibraryTable.Function(SetMetatable)),
        ("tonumber", LibraryTable.Function(ToNumber)),
        ("tostring", LibraryTable.Function(static (in arguments) => ToText(arguments.Machine, arguments.Any(1)))),
        ("type", LibraryTable.Function(static (in arguments) => TypeNames.Of(arguments.Any(1)))),
        ("unpack", LibraryTable.Function(Unpack)),
        ("xpcall", LibraryTable.Function(ProtectedCalls.CallWithHandler)),
        ("_VERSION", LibraryTable.Text("Lua 5.1")),
    ];

    /// <summary>The result of <c>tostring</c>.</summary>
    public static LuaValue ToText(Machine machine, in LuaValue value)
    {
        var handler = Metamethods.Of(value, Metamethods.ToText);
        if (!handler.IsNil)
        {
            return machine.CallBack(handler, [value]);
        }

        if (machine.TryGetText(value, out var text))
        {
            return text;
        }

        if (value.IsNil || value.IsBoolean)
        {
            return value.IsNil ? Nil : value.IsTruthy ? True : False;
        }

        return machine.NewString(value.IsNullPointer ? "userdata: (nil)" : $"{value.TypeName}: {machine.AddressOf(value.Reference!)}");
    }

    private static LuaValue Assert(in Arguments arguments)
    {
        if (arguments.Any(1).IsTruthy)
        {
            return arguments.Machine.Return(arguments.Values);
        }

        throw arguments.Machine.Error(arguments[2].IsNil ? "assertion failed!" : arguments.Text(2));
    }

    private static LuaValue CollectGarbage(in Arguments arguments)
    {
        var option = arguments[1].IsNil ? "collect" : arguments.Text(1);
        return option switch
        {
            "count" => arguments.Machine.BytesUsed / 1024.0,
            "collect" or "stop" or "restart" or "setpause" or "setstepmul" => 0.0,
            "step" => true,
            _ => throw arguments.Bad(1, $"invalid option '{option}'"),
        };
    }

    private static LuaValue Error(in Arguments arguments)
    {
        var value = arguments[1];
        var level = arguments.Integer(2, 1);
        var machine = arguments.Machine;
        if (level > 0 && machine.TryGetText(value, out var text))
        {
            value = machine.AddPosition(level, text);
        }

        throw machine.PlainError(value);
    }

    private static LuaValue GetMetatable(in Arguments arguments)
    {
        var metatable = arguments.Any(1).Reference switch
        {
            LuaTable table => table.Metatable,
            LuaString => arguments.Machine.Environment.StringMetatable,
            _ => null,
        };
        if (metatable is null)
        {
            return default;
        }

        var shown = metatable[Metamethods.Metatable];
        return shown.IsNil ? metatable : shown;
    }

    private static LuaValue SetMetatable(in Arguments arguments)
    {
        var table = arguments.Table(1);
        var metatable = arguments[2].Reference as LuaTable;
        if (metatable is null && (arguments.Count < 2 || !arguments[2].IsNil))
        {
            throw arguments.Bad(2, "nil or table expected");
        }

        if (table.Metatable is { } present && !present[Metamethods.Metatable].IsNil)
        {
            throw arguments.Machine.Error(Protected);
        }

        arguments.Machine.CheckWritable(table);
        table.Metatable = metatable;
        return table;
    }

    private static LuaValue RawSet(in Arguments arguments)
    {
        var table = arguments.Table(1);
        var key = arguments.Any(2);
        var value = arguments.Any(3);
        arguments.Machine.CheckWritable(table);
        if (key.IsNil || (key.IsNumber && double.IsNaN(key.Number)))
        {
            throw arguments.Machine.Error(0, key.IsNil ? "table index is nil" : "table index is NaN");
        }

        table.Set(arguments.Machine, key, value);
        return table;
    }

    private static LuaValue Select(in Arguments arguments)
    {
        if (arguments[1].Reference is LuaString word && word.Equals(CountWord))
        {
            return arguments.Count - 1;
        }

        var index = arguments.Integer(1);
        if (index < 0)
        {
            index += arguments.Count;
        }

        return index < 1
            ? throw arguments.Bad(1, "index out of range")
            : arguments.Machine.Return(arguments.Values[Math.Min(index, arguments.Count)..]);
    }

    private static LuaValue Unpack(in Arguments arguments)
    {
        var table = arguments.Table(1);
        var first = arguments.Integer(2, 1);
        var last = arguments.Integer(3, table.GetLength(arguments.Machine));
        var count = (long)last - first + 1;
        if (count <= 0)
        {
            return arguments.Machine.Return([]);
        }

        if (count > ValuesMax)
        {
            throw arguments.Machine.Error("too many results to unpack");
        }

        arguments.Machine.Spend(count);
        arguments.Machine.ReserveResults((int)count);
        for (var i = 0; i < count; i++)
        {
            arguments.Machine.Results[i] = table[first + i];
        }

        arguments.Machine.ResultCount = (int)count;
        return arguments.Machine.Results[0];
    }

    private static LuaValue ToNumber(in Arguments arguments)
    {
        var value = arguments.Any(1);
        var numberBase = arguments.Integer(2, 10);
        if (numberBase == 10)
        {
            return value.TryGetNumber(arguments.Machine, out var number) ? number : default(LuaValue);
        }

        var text = arguments.String(1);
        arguments.Machine.Spend(NumberParser.StepsFor(text.Length));
        return numberBase is >= 2 and <= 36
            ? WholeNumber.TryParse(text.Bytes, numberBase, out var whole) ? whole : default(LuaValue)
            : throw arguments.Bad(2, "base out of range");
    }

    private static LuaValue LoadString(in Arguments arguments) =>
        Compile(arguments.Machine, arguments.String(1).Bytes, arguments.Text(arguments[2].IsNil ? 1 : 2));

    /// <summary>The source comes in pieces from a function.</summary>
    private static LuaValue Load(in Arguments arguments)
    {
        var (machine, reader) = (arguments.Machine, arguments[1]);
        if (reader.Reference is not LuaFunction)
        {
            throw arguments.BadType(1, "function");
        }

        var name = arguments[2].IsNil ? "=(load)" : arguments.Text(2);
        using var source = new MemoryStream();
        while (true)
        {
            var piece = machine.CallBack(reader, []);
            if (piece.IsNil || piece.Reference is LuaString { Length: 0 })
            {
                return Compile(machine, source.ToArray(), name);
            }

            if (!machine.TryGetText(piece, out var text))
            {
                return machine.Return([default, machine.NewString("reader function must return a string"u8)]);
            }

            // The stream grows by doubling, and its content is copied at the end.
            machine.AllocateString(4L * text.Length);
            source.Write(text.Bytes);
        }
    }

    private static LuaValue Compile(Machine machine, byte[] source, string name)
    {
        // So much a tree has at most for each byte of its source.
        const int TreeBytes = 48;
        const int TreeSteps = 16;
        machine.Spend((long)source.Length * TreeSteps);
        machine.Allocate((long)source.Length * TreeBytes);
        machine.KeepForGood(((long)source.Length * TreeBytes) + (2L * name.Length));
        try
        {
            return new LuaValue(new Closure(Parser.Parse(source, name, machine.Environment), []));
        }
        catch (SyntaxException e)
        {
            machine.SpendInFull(Machine.ErrorSteps);
            return machine.Return([default, machine.NewString(e.Message)]);
        }
    }
}
