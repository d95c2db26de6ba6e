using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary>Reads MessagePack, as far as Redis's library knows it: no binary and no extension types.</summary>
internal ref struct MessagePackReader(Machine machine, ReadOnlySpan<byte> data, int position)
{
    /// <summary>Redis's library ends somewhere beyond a thousand levels, when Lua's stack is full.</summary>
    private const int DepthMax = 1000;

    private readonly ReadOnlySpan<byte> _data = data;

    public int Position { get; private set; } = position;

    public readonly bool IsAtEnd => Position == _data.Length;

    public LuaValue Read(int depth)
    {
        machine.Spend(1);
        var tag = Take(1)[0];
        switch (tag)
        {
            case <= 0x7f or >= 0xe0:
                return (sbyte)tag;
            case <= 0x8f:
                return ReadMap(tag & 0x0f, depth);
            case <= 0x9f:
                return ReadArray(tag & 0x0f, depth);
            case <= 0xbf:
                return machine.NewString(Take(tag & 0x1f));
            case 0xc0:
                return default;
            case 0xc2 or 0xc3:
                return tag == 0xc3;
            case 0xca:
                return BitConverter.UInt32BitsToSingle((uint)ReadUnsigned(4));
            case 0xcb:
                return BitConverter.UInt64BitsToDouble(ReadUnsigned(8));
            case >= 0xcc and <= 0xce:
                return ReadUnsigned(1 << (tag - 0xcc));
            case 0xcf:
                // Redis's library keeps it in a signed integer.
                return (long)ReadUnsigned(8);
            case >= 0xd0 and <= 0xd3:
                return ReadSigned(1 << (tag - 0xd0));
            case >= 0xd9 and <= 0xdb:
                return machine.NewString(Take((long)ReadUnsigned(1 << (tag - 0xd9))));
            case 0xdc or 0xdd:
                return ReadArray((long)ReadUnsigned(tag == 0xdc ? 2 : 4), depth);
            case 0xde or 0xdf:
                return ReadMap((long)ReadUnsigned(tag == 0xde ? 2 : 4), depth);
            default:
                throw machine.Error("Bad data format in input.");
        }
    }

    private LuaTable ReadArray(long count, int depth)
    {
        Descend(depth);
        var table = LuaTable.WithArray(machine, 0);
        for (var i = 1; i <= count; i++)
        {
            table.Set(machine, i, Read(depth + 1));
        }

        machine.Nest(-1);
        return table;
    }

    private LuaTable ReadMap(long count, int depth)
    {
        Descend(depth);
        var table = LuaTable.WithArray(machine, 0);
        for (; count > 0; count--)
        {
            var key = Read(depth + 1);
            var value = Read(depth + 1);
            machine.CheckKey(key, 0);
            table.Set(machine, key, value);
        }

        machine.Nest(-1);
        return table;
    }

    private readonly void Descend(int depth)
    {
        machine.Nest(1);
        if (depth >= DepthMax)
        {
            throw machine.Error("stack overflow (in function mp_decode_to_lua_array)");
        }
    }

    private ReadOnlySpan<byte> Take(long count)
    {
        if (count > _data.Length - Position)
        {
            throw machine.Error("Missing bytes in input.");
        }

        var bytes = _data.Slice(Position, (int)count);
        Position += (int)count;
        return bytes;
    }

    private ulong ReadUnsigned(int size)
    {
        var value = 0UL;
        foreach (var c in Take(size))
        {
            value = (value << 8) | c;
        }

        return value;
    }

    private long ReadSigned(int size)
    {
        var unused = 64 - (8 * size);
        return (long)(ReadUnsigned(size) << unused) >> unused;
    }
}
