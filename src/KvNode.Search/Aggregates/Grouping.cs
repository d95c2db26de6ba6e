using KvNode.Search.Queries;

namespace KvNode.Search.Aggregates;

/// <summary>One GROUPBY with its reducers. A row whose value is a list joins the group of each element.</summary>
internal sealed class Grouping
{
    private const int ReducerBytes = 256;
    private const int SamplesMax = 1000;

    private readonly QueryBudget _budget;
    private readonly List<(string Name, Expression Read)> _keys = [];
    private readonly List<(string Name, Func<Reducer> Begin)> _reducers = [];

    public Grouping(SearchArgs args, Func<string, Expression> property, QueryBudget budget)
    {
        _budget = budget;
        _keys.AddRange(args.Counted().Rest().Select(word => word.ToText().TrimStart('@')).Select(name => (name, property(name))));
        while (args.Take("REDUCE"))
        {
            var (function, words) = (args.Option(), args.Counted().Rest());
            var (own, names) = (new SearchArgs([function.ToBytes(), .. words], 1), string.Join(',', words.Select(static word => word.ToText().TrimStart('@'))));
            var begin = ReadReducer(function, own, () => property(own.Next().TrimStart('@')));
            _reducers.Add((args.Take("AS") ? args.Next() : $"__generated_alias{function}{names}".ToLowerInvariant(), own.HasMore ? throw own.Bad("Too many arguments") : begin));
        }
    }

    public IEnumerable<string> Names => [.. _keys.Select(static key => key.Name), .. _reducers.Select(static reducer => reducer.Name)];

    public List<Row> Run(IEnumerable<Row> rows)
    {
        var groups = new Dictionary<Value, Reducer[]>();
        foreach (var row in rows)
        {
            foreach (var key in KeysOf(row))
            {
                _budget.Spend(4 + _reducers.Count + _keys.Count);
                if (!groups.TryGetValue(key, out var reducers))
                {
                    _budget.Hold(key.Bytes + (ReducerBytes * (2L + _reducers.Count)));
                    groups[key] = reducers = [.. _reducers.Select(static reducer => reducer.Begin())];
                }

                Array.ForEach(reducers, reducer => reducer.Add(row));
            }
        }

        return [.. groups.Select(group =>
        {
            var row = new Row(0, _budget);
            foreach (var (name, value) in Names.Zip(group.Key.List!.Concat(group.Value.Select(static reducer => reducer.Result()))))
            {
                row[name] = value;
            }

            return row;
        })];
    }

    private static Func<Reducer> Fold<T>(Func<T> begin, Func<T, Row, T> add, Func<T, Value> result) => () =>
    {
        var state = begin();
        return new Reducer(row => state = add(state, row), () => result(state));
    };

    private static Func<Reducer> OfNumbers(Expression read, Func<Moments, Value> result) =>
        Fold(static () => new Moments(0, 0, 0, double.PositiveInfinity, double.NegativeInfinity),
            (moments, row) => read(row).AsNumber is { } number ? moments.With(number) : moments, result);

    private static Value Quantile(List<Value> values, double share) =>
        values.Select(static value => value.AsNumber).OfType<double>().Order().ToList() is [_, ..] numbers
            ? numbers[Math.Clamp((int)Math.Ceiling(share * numbers.Count) - 1, 0, numbers.Count - 1)] : double.NaN;

    private IEnumerable<Value> KeysOf(Row row)
    {
        var choices = _keys.ConvertAll(key => key.Read(row) is var value && value.List is [_, ..] list ? list : [value]);
        var chosen = new int[choices.Count];
        for (var hasMore = true; hasMore;)
        {
            yield return new Value(List: [.. choices.Select((values, i) => values[chosen[i]])]);
            hasMore = false;
            for (var i = 0; !hasMore && i < chosen.Length; i++)
            {
                hasMore = (chosen[i] = (chosen[i] + 1) % choices[i].Length) != 0;
            }
        }
    }

    private Func<Reducer> ReadReducer(string function, SearchArgs args, Func<Expression> property) => function switch
    {
        "COUNT" => Fold(static () => 0L, static (count, _) => count + 1, static count => count),
        "SUM" => OfNumbers(property(), static all => all.Sum),
        "MIN" => OfNumbers(property(), static all => all.Least),
        "MAX" => OfNumbers(property(), static all => all.Most),
        "AVG" => OfNumbers(property(), static all => all.Sum / all.Count),
        "STDDEV" => OfNumbers(property(), static all => all.Count > 1 ? Math.Sqrt(all.Squares / (all.Count - 1)) : 0),
        "COUNT_DISTINCT" or "COUNT_DISTINCTISH" => Gather<HashSet<Value>>(property(), static all => all.Count),
        "TOLIST" => Gather<HashSet<Value>>(property(), static all => new Value(List: [.. all])),
        "QUANTILE" when (property(), args.Number()) is var (read, share) =>
            share <= 1 ? Gather<List<Value>>(read, all => Quantile(all, share)) : throw args.Bad("Expected a number from 0 to 1"),
        "RANDOM_SAMPLE" when (property(), (int)args.Integer(0, SamplesMax)) is var (read, count) =>
            Gather<List<Value>>(read, all => new Value(List: [.. all.Shuffle().Take(count)])),
        "FIRST_VALUE" => First(property(), args.Take("BY") ? property() : static _ => default, args.TakeDescending()),
        _ => throw SearchException.Lacks($"the reducer {function}"),
    };

    private Func<Reducer> First(Expression read, Expression by, bool isDescending) => Fold<(Value Key, Value Value)?>(static () => null, (first, row) =>
    {
        var next = by(row) is var key && first is { } kept && Value.Order(key, kept.Key, isDescending) >= 0 ? kept : (Key: key, Value: read(row));
        _budget.Hold(next.Key.Bytes + next.Value.Bytes - ((first?.Key.Bytes + first?.Value.Bytes) ?? 0));
        return next;
    }, static first => first!.Value.Value);

    private Func<Reducer> Gather<T>(Expression read, Func<T, Value> result)
        where T : ICollection<Value>, new() => Fold(static () => new T(), (all, row) =>
        {
            foreach (var value in read(row) is var one && one.IsNull ? [] : one.List ?? [one])
            {
                var before = all.Count;
                all.Add(value);
                _budget.Hold(2 * value.Bytes * (all.Count - before));
            }

            return all;
        }, result);

    /// <summary>The state of one reducer for one group.</summary>
    private sealed record Reducer(Action<Row> Add, Func<Value> Result);

    /// <param name="Squares">Of the differences from the mean, by Welford's method.</param>
    private readonly record struct Moments(long Count, double Sum, double Squares, double Least, double Most)
    {
        public Moments With(double number) => new(Count + 1, Sum + number,
            Count == 0 ? 0 : Squares + ((number - (Sum / Count)) * (number - ((Sum + number) / (Count + 1)))), Math.Min(Least, number), Math.Max(Most, number));
    }
}
