using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary><c>cjson.encode</c></summary>
internal ref struct JsonEncoder(Machine machine, JsonSettings settings, bool hasArrayMarks)
{
    private const int NotAnArray = -1;

    private ByteBuilder _json = new(machine);
    private int _depth;

    public LuaString Encode(in LuaValue value)
    {
        Append(value);
        return _json.ToLuaString();
    }

    private void Append(in LuaValue value)
    {
        machine.Spend(1);
        switch (value.Reference)
        {
            case LuaString text:
                AppendText(text.Bytes);
                break;
            case LuaTable table:
                AppendTable(table);
                break;
            case null:
                _json.Append("null"u8);
                break;
            case var _ when value.IsNumber:
                AppendNumber(value.Number);
                break;
            case var _ when value.IsBoolean:
                _json.Append(value.IsTruthy ? "true"u8 : "false"u8);
                break;
            case var _ when value.IsNullPointer:
                _json.Append("null"u8);
                break;
            default:
                throw Error(value, "type not supported");
        }
    }

    private readonly LuaException Error(in LuaValue value, string problem) =>
        machine.Error($"Cannot serialise {value.TypeName}: {problem}");

    private void AppendNumber(double number)
    {
        if (!double.IsFinite(number))
        {
            switch (settings.EncodedInvalidNumbers)
            {
                case InvalidNumbers.Refused:
                    throw Error(number, "must not be NaN or Inf");
                case InvalidNumbers.Null:
                    _json.Append("null"u8);
                    return;
                case InvalidNumbers.Written when double.IsNaN(number):
                    _json.Append("nan"u8);
                    return;
            }
        }

        _json.AppendNumber(number, settings.NumberDigits);
    }

    private void AppendText(ReadOnlySpan<byte> text)
    {
        machine.SpendOnBytes(text.Length);
        _json.Append((byte)'"');
        while (!text.IsEmpty)
        {
            var plain = 0;
            while (plain < text.Length && text[plain] is >= 0x20 and not ((byte)'"' or (byte)'\\' or (byte)'/' or 0x7f))
            {
                plain++;
            }

            _json.Append(text[..plain]);
            if (plain == text.Length)
            {
                break;
            }

            AppendEscaped(text[plain]);
            text = text[(plain + 1)..];
        }

        _json.Append((byte)'"');
    }

    private void AppendEscaped(byte c)
    {
        var letter = c switch
        {
            (byte)'\b' => 'b',
            (byte)'\t' => 't',
            (byte)'\n' => 'n',
            (byte)'\f' => 'f',
            (byte)'\r' => 'r',
            (byte)'"' or (byte)'\\' or (byte)'/' => (char)c,
            _ => 'u',
        };
        _json.Append([(byte)'\\', (byte)letter]);
        if (letter == 'u')
        {
            _json.Append([(byte)'0', (byte)'0', (byte)('0' + (c >> 4)), "0123456789abcdef"u8[c & 15]]);
        }
    }

    private void AppendTable(LuaTable table)
    {
        if (++_depth > Math.Min(settings.EncodeDepthMax, JsonSettings.DepthMax))
        {
            // An exception takes as much time as it leaves levels.
            machine.Spend(_depth);
            throw machine.Error($"Cannot serialise, excessive nesting ({_depth})");
        }

        machine.Nest(1);
        var isMarked = hasArrayMarks && table.Metatable is { } metatable && metatable[JsonLibrary.ArrayMark].IsTruthy;
        var length = isMarked ? table.GetLength(machine) : MeasureArray(table);
        if (isMarked || length > 0)
        {
            AppendArray(table, length);
        }
        else
        {
            AppendObject(table);
        }

        machine.Nest(-1);
        _depth--;
    }

    /// <summary>The length of a table whose keys are all indexes; 0 when it is empty.</summary>
    private readonly int MeasureArray(LuaTable table)
    {
        var (position, count, length) = (0, 0, 0.0);
        while (table.TryNext(machine, ref position, out var key, out _))
        {
            machine.Spend(1);
            if (!key.IsNumber || key.Number < 1 || Math.Floor(key.Number) != key.Number)
            {
                return NotAnArray;
            }

            length = Math.Max(length, key.Number);
            count++;
        }

        if (settings.SparseRatio == 0 || length <= (double)count * settings.SparseRatio || length <= settings.SparseLengthMin)
        {
            return (int)Math.Min(length, int.MaxValue);
        }

        return settings.ConvertsSparseArrays ? NotAnArray : throw Error(table, "excessively sparse array");
    }

    private void AppendArray(LuaTable table, int length)
    {
        _json.Append((byte)'[');
        for (var i = 1; i <= length; i++)
        {
            if (i > 1)
            {
                _json.Append((byte)',');
            }

            Append(table[i]);
        }

        _json.Append((byte)']');
    }

    private void AppendObject(LuaTable table)
    {
        _json.Append((byte)'{');
        var (position, count) = (0, 0);
        while (table.TryNext(machine, ref position, out var key, out var value))
        {
            if (count++ > 0)
            {
                _json.Append((byte)',');
            }

            if (key.Reference is LuaString name)
            {
                AppendText(name.Bytes);
            }
            else if (key.IsNumber)
            {
                _json.Append((byte)'"');
                AppendNumber(key.Number);
                _json.Append((byte)'"');
            }
            else
            {
                throw Error(key, "table key must be a number or string");
            }

            _json.Append((byte)':');
            Append(value);
        }

        _json.Append((byte)'}');
    }
}
