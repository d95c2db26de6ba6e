using KvNode.Search.Queries;

namespace KvNode.Search.Aggregates;

/// <summary>A document or a group on its way through a <see cref="Pipeline"/>.</summary>
/// <param name="number">The document's; 0 for a group.</param>
internal sealed class Row(long number, QueryBudget budget)
{
    private const int OverheadBytes = 256;

    public long Number => number;

    public List<(string Name, Value Value)> Fields { get; } = [];

    public long Bytes { get; private set; } = OverheadBytes;

    public Value this[string name]
    {
        get
        {
            var at = IndexOf(name);
            return at >= 0 ? Fields[at].Value : default;
        }

        set
        {
            Bytes += value.Bytes;
            budget.Fit(Bytes);
            var at = IndexOf(name);
            if (at >= 0)
            {
                Fields[at] = (name, value);
            }
            else
            {
                Fields.Add((name, value));
            }
        }
    }

    /// <summary>Keeps the fields of all rows for a reply.</summary>
    public static List<List<(string Name, Value Value)>> Collect(IEnumerable<Row> rows, QueryBudget budget)
    {
        var all = new List<List<(string Name, Value Value)>>();
        foreach (var row in rows)
        {
            budget.Hold(2 * row.Bytes);
            all.Add(row.Fields);
        }

        return all;
    }

    /// <summary>A field that the document lacks stays out of the row.</summary>
    public Value Load(string name, Value value)
    {
        if (!value.IsAbsent)
        {
            this[name] = value;
        }

        return value;
    }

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
