using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary><c>KEYS</c> or <c>ARGV</c>. One run after the other uses the same table and its first strings, and pays as for new ones.</summary>
internal sealed class ArgumentList
{
    private const int StringsKept = 16;

    private readonly LuaTable _table = new();
    private readonly LuaString?[] _strings = new LuaString[StringsKept];

    public LuaTable Fill(Budget budget, ReadOnlySpan<byte[]> items)
    {
        _table.Renew(budget, items.Length);
        var elements = _table.Array;
        for (var i = 0; i < items.Length; i++)
        {
            var item = items[i];
            budget.Allocate(LuaString.OverheadBytes + item.Length);
            elements[i] = i < StringsKept && item.Length <= LuaString.UnsharedBytesMax ? (_strings[i] ??= new LuaString([])).Renew(item) : new LuaString(item);
        }

        return _table;
    }

    /// <summary>Drops all that the script has put into the table.</summary>
    public void Forget() => _table.Forget(StringsKept);
}
