using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary><c>cmsgpack</c></summary>
internal static class MessagePackLibrary
{
    public static LuaTable Table { get; } = LibraryTable.Make(
        ("pack", LibraryTable.Function(Pack)),
        ("unpack", LibraryTable.Function(static (in arguments) => Unpack(arguments, 0, 0))),
        ("unpack_limit", LibraryTable.Function(static (in arguments) =>
            Unpack(arguments, arguments.Integer(2), arguments.Integer(3, 0)))),
        ("unpack_one", LibraryTable.Function(static (in arguments) => Unpack(arguments, 1, arguments.Integer(2, 0)))),
        ("_NAME", LibraryTable.Text("cmsgpack")),
        ("_VERSION", LibraryTable.Text("lua-cmsgpack 0.4.0")),
        ("_COPYRIGHT", LibraryTable.Text("Copyright (C) 2012, Salvatore Sanfilippo")),
        ("_DESCRIPTION", LibraryTable.Text("MessagePack C implementation for Lua")));

    private static LuaValue Pack(in Arguments arguments)
    {
        if (arguments.Count == 0)
        {
            throw arguments.Bad(0, "MessagePack pack needs input.");
        }

        var writer = new MessagePackWriter(arguments.Machine);
        foreach (ref readonly var value in arguments.Values)
        {
            writer.Append(value, 0);
        }

        return writer.ToLuaString();
    }

    /// <summary>Reads all values, or with a limit or an offset some of them. Then the first result says where the next value
    /// begins, or -1 at the end.</summary>
    private static LuaValue Unpack(in Arguments arguments, int limit, int offset)
    {
        var (machine, data) = (arguments.Machine, arguments.String(1).Bytes);
        if (offset < 0 || limit < 0)
        {
            throw machine.Error($"Invalid request to unpack with offset of {offset} and limit of {data.Length}.");
        }

        if (offset > data.Length)
        {
            throw machine.Error($"Start offset {offset} greater than input length {data.Length}.");
        }

        var isWhole = limit == 0 && offset == 0;
        machine.CountBeforeDecoding(isWhole ? data.Length : 0);
        var reader = new MessagePackReader(machine, data, offset);
        var count = isWhole ? 0 : 1;
        machine.ReserveResults(1);
        while (!reader.IsAtEnd && (isWhole || count <= limit))
        {
            if (count >= BaseLibrary.ValuesMax)
            {
                throw machine.Error("too many results to unpack");
            }

            machine.ReserveResults(count + 1);
            machine.Results[count++] = reader.Read(0);
        }

        if (!isWhole)
        {
            machine.Results[0] = reader.IsAtEnd ? -1 : reader.Position;
        }

        machine.ResultCount = count;
        return count == 0 ? default : machine.Results[0];
    }
}
