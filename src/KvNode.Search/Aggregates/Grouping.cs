using KvNode.Search.Queries;

namespace KvNode.Search.Aggregates;

/// <summary>One GROUPBY with its reducers. A row whose value is a list joins the group of each element.</summary>
internal sealed class Grouping
{
    private const int ReducerBytes = 256;

    private readonly QueryBudget _budget;
    private readonly List<Expression> _keys = [];
    private readonly List<Func<Reducer>> _reducers = [];
    private readonly List<string> _names = [];

    public Grouping(SearchArgs args, Func<string, Expression> property, QueryBudget budget)
    {
        _budget = budget;
        _names.AddRange(args.Counted().Rest().Select(NameOf));
        _keys.AddRange(_names.Select(property));
        while (args.Take("REDUCE"))
        {
            var function = args.Option();
            var words = args.Counted().Rest();
            var arguments = new SearchArgs([function.ToBytes(), .. words], 1);
            _reducers.Add(Reducer.Read(function, arguments, () => property(NameOf(arguments.Bytes())), budget));
            if (arguments.HasMore)
            {
                throw arguments.Bad("Too many arguments");
            }

            _names.Add(args.Take("AS") ? args.Next() : AliasOf(function, words));
        }
    }

    /// <summary>Of the keys, and then of the reducers.</summary>
    public IEnumerable<string> Names => _names;

    public List<Row> Run(IEnumerable<Row> rows)
    {
        var groups = new Dictionary<Value, Reducer[]>();
        foreach (var row in rows)
        {
            foreach (var key in KeysOf(row))
            {
                _budget.Spend(4 + _names.Count);
                if (!groups.TryGetValue(key, out var reducers))
                {
                    _budget.Hold(key.Bytes + (ReducerBytes * (2L + _reducers.Count)));
                    reducers = [.. _reducers.Select(static begin => begin())];
                    groups[key] = reducers;
                }

                foreach (var reducer in reducers)
                {
                    reducer.Add(row);
                }
            }
        }

        return [.. groups.Select(group => RowOf(group.Key, group.Value))];
    }

    private static string NameOf(byte[] word) => word.ToText().TrimStart('@');

    /// <summary>Only ASCII gets lower case, because the other characters are bytes of UTF-8.</summary>
    private static string AliasOf(string function, byte[][] words)
    {
        var alias = $"__generated_alias{function}{string.Join(',', words.Select(NameOf))}";
        return string.Concat(alias.Select(static letter => char.IsAscii(letter) ? char.ToLowerInvariant(letter) : letter));
    }

    /// <summary>Steps to the next combination of one choice for each key.</summary>
    /// <returns>False: that was the last one.</returns>
    private static bool TryAdvance(int[] chosen, List<Value[]> choices)
    {
        for (var i = 0; i < chosen.Length; i++)
        {
            chosen[i]++;
            if (chosen[i] < choices[i].Length)
            {
                return true;
            }

            chosen[i] = 0;
        }

        return false;
    }

    private IEnumerable<Value> KeysOf(Row row)
    {
        var choices = new List<Value[]>(_keys.Count);
        foreach (var read in _keys)
        {
            // The rows of a group share only the first match of a path.
            var value = read(row) with { AllMatches = null };
            choices.Add(value.List is [_, ..] ? value.List : [value]);
        }

        var chosen = new int[choices.Count];
        do
        {
            yield return new Value(List: [.. choices.Select((values, i) => values[chosen[i]])]);
        }
        while (TryAdvance(chosen, choices));
    }

    private Row RowOf(Value key, Reducer[] reducers)
    {
        Value[] values = [.. key.List!, .. reducers.Select(static reducer => reducer.Result())];
        var row = new Row(0, _budget);
        for (var i = 0; i < values.Length; i++)
        {
            row[_names[i]] = values[i];
        }

        return row;
    }
}
