using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>Adds up the memory of some values and of all that they refer to. The sum and its steps do not depend on the order of the walk.</summary>
internal sealed class ReachableMemory(Budget budget)
{
    private const int ObjectSteps = 6;
    private const int ArrayBytes = 24;
    private const int RegistrationBytes = 200;

    private readonly HashSet<object> _seen = new(ReferenceEqualityComparer.Instance);
    private readonly Stack<object> _open = new();
    private long _bytes;
    private long _references;

    public void Add(ReadOnlySpan<LuaValue> values)
    {
        _references += values.Length;
        foreach (ref readonly var value in values)
        {
            if (!value.IsNumber)
            {
                Add(value.Reference);
            }
        }
    }

    public void Add(object? value)
    {
        if (value is null || !_seen.Add(value))
        {
            return;
        }

        if (value is LuaString text)
        {
            _bytes += LuaString.OverheadBytes + text.Length;
        }
        else
        {
            _open.Push(value);
        }
    }

    /// <summary>Walks, and pays for it.</summary>
    /// <returns>The bytes, as they counted when they were allocated.</returns>
    public long Count()
    {
        while (_open.TryPop(out var value))
        {
            var bytes = Visit(value);
            _bytes += bytes;
        }

        budget.Spend(((long)_seen.Count * ObjectSteps) + _references);
        return _bytes;
    }

    /// <returns>The value's own bytes.</returns>
    private long Visit(object value)
    {
        switch (value)
        {
            case LuaTable table:
                Add(table.Metatable);
                Add(table.Array);
                for (var i = 0; i < table.EntryCount; i++)
                {
                    var (key, element) = table.EntryAt(i);
                    Add([key, element]);
                }

                return table.Bytes;
            case Closure closure:
                _references += closure.Upvalues.Length;
                foreach (var cell in closure.Upvalues)
                {
                    Add(cell);
                }

                return Closure.BaseBytes + (8L * closure.Upvalues.Length);
            case Cell cell:
                Add(cell.Value.Reference);
                return Cell.Bytes;
            case LuaValue[] values:
                Add(values.AsSpan());
                return ArrayBytes + ((long)values.Length * LuaTable.ValueBytes);
            case NativeFunction function:
                Add(function.Captured.AsSpan());
                return NativeFunction.Bytes;
            case RegisteredFunction registered:
                Add(registered.Callback);
                Add(registered.Description);
                return RegistrationBytes + (2L * registered.Name.Length);
            default:
                // The mark of a boolean or of cjson.null.
                return 0;
        }
    }
}
