using System.Buffers.Text;
using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary>Turns the result of a script into a reply, in RESP2 or RESP3.</summary>
internal ref struct ReplyWriter(Machine machine, int protocol)
{
    /// <summary>More deeply nested tables do not fit on Lua's stack.</summary>
    private const int DepthMax = 1000;

    // Names of fields: replies have them on the way in and on the way out.
    public static readonly LuaString Double = LuaString.Of("double"u8);
    public static readonly LuaString Map = LuaString.Of("map"u8);
    public static readonly LuaString Set = LuaString.Of("set"u8);
    public static readonly LuaString BigNumber = LuaString.Of("big_number"u8);
    public static readonly LuaString Verbatim = LuaString.Of("verbatim_string"u8);
    public static readonly LuaString Format = LuaString.Of("format"u8);
    public static readonly LuaString Text = LuaString.Of("string"u8);

    private ByteBuilder _reply = new(machine, machine.ReplyStart);

    public readonly byte[] ToArray() => _reply.Written.ToArray();

    /// <summary><c>-text</c> without the line ends that would begin another reply.</summary>
    public void WriteError(ReadOnlySpan<byte> text) => WriteLine((byte)'-', text);

    public void Write(in LuaValue value, int depth = 0)
    {
        machine.Spend(1);
        if (value.Reference is LuaString text)
        {
            WriteBulk(text.Bytes);
        }
        else if (value.IsNumber)
        {
            WriteNumber((byte)':', WholeNumber.Truncate(value.Number));
        }
        else if (value.Reference is LuaTable table)
        {
            WriteTable(table, depth);
        }
        else if (value.IsBoolean && machine.Protocol == 3)
        {
            // Only a script that asked for RESP3 answers with booleans.
            var yes = protocol == 3 ? "#t\r\n"u8 : ":1\r\n"u8;
            var no = protocol == 3 ? "#f\r\n"u8 : ":0\r\n"u8;
            _reply.Append(value.IsTruthy ? yes : no);
        }
        else if (value.IsBoolean && value.IsTruthy)
        {
            _reply.Append(":1\r\n"u8);
        }
        else
        {
            _reply.Append(protocol == 3 ? "_\r\n"u8 : "$-1\r\n"u8);
        }
    }

    private void WriteTable(LuaTable table, int depth)
    {
        // It looks for each of the keys that give a table a meaning.
        const int KeySteps = 8;
        machine.Spend(KeySteps);
        if (depth >= DepthMax)
        {
            WriteError("ERR reached lua stack limit"u8);
        }
        else if (table[ErrorTable.Error].Reference is LuaString error)
        {
            WriteError(error.Bytes);
        }
        else if (table[ErrorTable.Status].Reference is LuaString status)
        {
            WriteLine((byte)'+', status.Bytes);
        }
        else if (table[Double] is { IsNumber: true } number)
        {
            WriteDouble(number.Number);
        }
        else if (table[Map].Reference is LuaTable map)
        {
            WritePairs(map, (byte)'%', hasValues: true, depth);
        }
        else if (table[Set].Reference is LuaTable set)
        {
            WritePairs(set, (byte)'~', hasValues: false, depth);
        }
        else if (table[BigNumber].Reference is LuaString bigNumber)
        {
            WriteBigNumber(bigNumber.Bytes);
        }
        else if (table[Verbatim].Reference is LuaTable verbatim && verbatim[Text].Reference is LuaString text &&
            verbatim[Format].Reference is LuaString format)
        {
            WriteVerbatim(text.Bytes, format.Bytes);
        }
        else
        {
            WriteArray(table, depth);
        }
    }

    /// <summary>The elements up to the first nil.</summary>
    private void WriteArray(LuaTable table, int depth)
    {
        var count = 0;
        while (!table[count + 1].IsNil)
        {
            count++;
        }

        machine.Spend(count);
        WriteNumber((byte)'*', count);
        for (var i = 1; i <= count; i++)
        {
            Write(table[i], depth + 1);
        }
    }

    private void WritePairs(LuaTable table, byte type, bool hasValues, int depth)
    {
        var (position, count) = (0, 0);
        while (table.TryNext(machine, ref position, out _, out _))
        {
            count++;
        }

        machine.Spend(count);
        WriteNumber(protocol == 3 ? type : (byte)'*', protocol == 3 || !hasValues ? count : 2L * count);
        position = 0;
        while (table.TryNext(machine, ref position, out var key, out var value))
        {
            Write(key, depth + 1);
            if (hasValues)
            {
                Write(value, depth + 1);
            }
        }
    }

    private void WriteDouble(double number)
    {
        var digits = new ByteBuilder(machine);
        if (machine.FollowsRedis70)
        {
            digits.AppendNumber(number, NumberFormatter.ExactDigits);
        }
        else if (double.IsNaN(number) || (number == 0 && double.IsNegative(number)))
        {
            digits.Append(number == 0 ? "-0"u8 : "nan"u8);
        }
        else
        {
            machine.Spend(NumberFormatter.Steps);
            digits.Advance(ShortDouble.Write(number, digits.Reserve(ShortDouble.BytesMax)));
        }

        if (protocol == 3)
        {
            WriteLine((byte)',', digits.Written);
        }
        else
        {
            WriteBulk(digits.Written);
        }
    }

    private void WriteBigNumber(ReadOnlySpan<byte> digits)
    {
        if (protocol == 3)
        {
            WriteLine((byte)'(', digits);
        }
        else
        {
            WriteBulk(LineOf(digits));
        }
    }

    private void WriteVerbatim(ReadOnlySpan<byte> text, ReadOnlySpan<byte> format)
    {
        if (protocol != 3)
        {
            WriteBulk(text);
            return;
        }

        // The format has three letters.
        Span<byte> name = [(byte)' ', (byte)' ', (byte)' '];
        format[..Math.Min(3, format.Length)].CopyTo(name);
        WriteNumber((byte)'=', text.Length + 4L);
        _reply.Append(name);
        _reply.Append((byte)':');
        _reply.Append(text);
        _reply.Append("\r\n"u8);
    }

    private void WriteBulk(ReadOnlySpan<byte> bytes)
    {
        WriteNumber((byte)'$', bytes.Length);
        _reply.Append(bytes);
        _reply.Append("\r\n"u8);
    }

    private void WriteLine(byte type, ReadOnlySpan<byte> text)
    {
        _reply.Append(type);
        _reply.Append(LineOf(text));
        _reply.Append("\r\n"u8);
    }

    /// <summary>The text up to its first zero byte. Line ends in it become spaces, so that it cannot begin another reply.</summary>
    private readonly byte[] LineOf(ReadOnlySpan<byte> text)
    {
        var end = text.IndexOf((byte)0);
        machine.AllocateString(text.Length);
        var line = (end < 0 ? text : text[..end]).ToArray();
        line.AsSpan().Replace((byte)'\r', (byte)' ');
        line.AsSpan().Replace((byte)'\n', (byte)' ');
        return line;
    }

    private void WriteNumber(byte type, long number)
    {
        var line = _reply.Reserve(24);
        line[0] = type;
        _ = Utf8Formatter.TryFormat(number, line[1..], out var length);
        "\r\n"u8.CopyTo(line[(length + 1)..]);
        _reply.Advance(length + 3);
    }
}
