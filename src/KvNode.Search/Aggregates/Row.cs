using KvNode.Search.Queries;

namespace KvNode.Search.Aggregates;

/// <summary>A document or a group on its way through the steps of FT.AGGREGATE.</summary>
/// <param name="number">The document's; 0 for a group.</param>
internal sealed class Row(long number, QueryBudget budget)
{
    private const int OverheadBytes = 256;

    public long Number => number;

    public List<(string Name, Value Value)> Fields { get; } = [];

    public long Bytes { get; private set; } = OverheadBytes;

    public Value this[string name]
    {
        get => IndexOf(name) is >= 0 and var at ? Fields[at].Value : default;
        set
        {
            budget.Fit(Bytes += value.Bytes);
            if (IndexOf(name) is >= 0 and var at)
            {
                Fields[at] = (name, value);
            }
            else
            {
                Fields.Add((name, value));
            }
        }
    }

    /// <summary>A field that the document lacks stays out of the row.</summary>
    public Value Load(string name, Value value) => value.IsAbsent ? value : this[name] = value;

    private int IndexOf(string name)
    {
        budget.Spend(1 + (Fields.Count / 8));
        var at = Fields.Count - 1;
        while (at >= 0 && Fields[at].Name != name)
        {
            at--;
        }

        return at;
    }
}

/// <summary>A property of a row, or a value that is made from some.</summary>
internal delegate Value Expression(Row row);
