using KvNode.Search.Queries;

namespace KvNode.Search.Aggregates;

/// <summary>The state of one REDUCE for one group.</summary>
internal abstract class Reducer
{
    private const int SamplesMax = 1000;

    /// <param name="property">Takes the next argument as a property.</param>
    /// <returns>It makes the reducer of a new group.</returns>
    public static Func<Reducer> Read(string function, SearchArgs args, Func<Expression> property, QueryBudget budget) => function switch
    {
        "COUNT" => static () => new Counter(),
        "SUM" => OfNumbers(property(), static all => all.Sum),
        "MIN" => OfNumbers(property(), static all => all.Min),
        "MAX" => OfNumbers(property(), static all => all.Max),
        "AVG" => OfNumbers(property(), static all => all.Mean),
        "STDDEV" => OfNumbers(property(), static all => all.Deviation),
        "COUNT_DISTINCT" or "COUNT_DISTINCTISH" => OfDistinct(property(), budget, static all => all.Count),
        "TOLIST" => OfDistinct(property(), budget, static all => new Value(List: [.. all])),
        "QUANTILE" => ReadQuantile(property(), args, budget),
        "RANDOM_SAMPLE" => ReadSample(property(), args, budget),
        "FIRST_VALUE" => ReadFirstValue(property, args, budget),
        _ => throw SearchException.Lacks($"the reducer {function}"),
    };

    public abstract void Add(Row row);

    public abstract Value Result();

    private static Func<Reducer> OfNumbers(Expression read, Func<Statistics, double> result) => () => new Statistics(read, result);

    private static Func<Reducer> OfDistinct(Expression read, QueryBudget budget, Func<ICollection<Value>, Value> result) =>
        () => new Collector(read, new HashSet<Value>(), budget, result);

    private static Func<Reducer> ReadQuantile(Expression read, SearchArgs args, QueryBudget budget)
    {
        var share = args.Number();
        if (share > 1)
        {
            throw args.Bad("Expected a number from 0 to 1");
        }

        return () => new Collector(read, [], budget, all => Quantile(all, share));
    }

    private static Func<Reducer> ReadSample(Expression read, SearchArgs args, QueryBudget budget)
    {
        var count = (int)args.Integer(0, SamplesMax);
        return () => new Collector(read, [], budget, all => new Value(List: [.. all.Shuffle().Take(count)]));
    }

    private static Func<Reducer> ReadFirstValue(Func<Expression> property, SearchArgs args, QueryBudget budget)
    {
        var read = property();
        var by = args.Take("BY") ? property() : null;
        var isDescending = args.TakeDescending();
        return () => new FirstValue(read, by, isDescending, budget);
    }

    private static double Quantile(ICollection<Value> values, double share)
    {
        var numbers = values.Select(static value => value.AsNumber).OfType<double>().Order().ToList();
        if (numbers.Count == 0)
        {
            return double.NaN;
        }

        var rank = (int)Math.Ceiling(share * numbers.Count);
        return numbers[Math.Max(rank - 1, 0)];
    }

    private sealed class Counter : Reducer
    {
        private long _count;

        public override void Add(Row row) => _count++;

        public override Value Result() => _count;
    }

    /// <summary>It skips values that are no numbers.</summary>
    private sealed class Statistics(Expression read, Func<Statistics, double> result) : Reducer
    {
        private long _count;

        // Of the differences from the mean, by Welford's method.
        private double _sumOfSquares;

        public double Sum { get; private set; }

        public double Min { get; private set; } = double.PositiveInfinity;

        public double Max { get; private set; } = double.NegativeInfinity;

        public double Mean => Sum / _count;

        public double Deviation => _count > 1 ? Math.Sqrt(_sumOfSquares / (_count - 1)) : 0;

        public override void Add(Row row)
        {
            if (read(row).AsNumber is not { } number)
            {
                return;
            }

            var meanBefore = Mean;
            _count++;
            Sum += number;
            Min = Math.Min(Min, number);
            Max = Math.Max(Max, number);
            if (_count > 1)
            {
                _sumOfSquares += (number - meanBefore) * (number - Mean);
            }
        }

        public override Value Result() => result(this);
    }

    /// <summary>Keeps the values, and of a list its elements.</summary>
    private sealed class Collector(Expression read, ICollection<Value> kept, QueryBudget budget, Func<ICollection<Value>, Value> result) : Reducer
    {
        public override void Add(Row row)
        {
            var value = read(row);
            if (value.IsNull)
            {
                return;
            }

            foreach (var element in value.List ?? [value])
            {
                var countBefore = kept.Count;
                kept.Add(element);
                if (kept.Count > countBefore)
                {
                    budget.Hold(2 * element.Bytes);
                }
            }
        }

        public override Value Result() => result(kept);
    }

    private sealed class FirstValue(Expression read, Expression? by, bool isDescending, QueryBudget budget) : Reducer
    {
        private bool _hasRow;
        private Value _key;
        private Value _value;

        public override void Add(Row row)
        {
            var key = by?.Invoke(row) ?? default;
            if (_hasRow && Value.Order(key, _key, isDescending) >= 0)
            {
                return;
            }

            var value = read(row);
            budget.Hold(key.Bytes + value.Bytes - _key.Bytes - _value.Bytes);
            _hasRow = true;
            _key = key;
            _value = value;
        }

        public override Value Result() => _value;
    }
}
