using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>One FT.SEARCH: its options, the order of its results, and its reply.</summary>
internal sealed class SearchRequest(Query query)
{
    private readonly IndexView _index = query.Index;
    private readonly ReturnedFields _returned = new(query);
    private string? _sortBy;
    private int _offset;
    private int _count = 10;
    private bool _isDescending;
    private bool _hasNoContent;
    private bool _hasScores;
    private bool _hasSortKeys;

    public void Answer(SearchArgs args, RespWriter reply)
    {
        while (args.HasMore)
        {
            ReadOption(args);
        }

        if (!_hasNoContent)
        {
            _returned.CheckOptions();
        }

        query.Parse();
        var sortField = _sortBy is null ? null : _index.Find(_sortBy);
        var keyOf = FindSortKey(sortField);
        if (_count == 0)
        {
            var total = query.Count();
            ResultReply.Begin(reply, total, results: 0, parts: 1);
            ResultReply.End(reply, total);
            return;
        }

        var matches = query.Run(needsScores: query.AsksForScores || (keyOf is null && query.IsRanked));
        var page = PageOf(matches, sortField, keyOf);
        if (_hasScores)
        {
            query.PrepareScores(page);
        }

        var replyAt = reply.Length;
        ReadOnlySpan<bool> optionalParts = [_hasScores, _hasSortKeys, !_hasNoContent];
        var parts = 1 + optionalParts.Count(value: true);
        ResultReply.Begin(reply, matches.Count, page.Count, parts);
        foreach (var number in _hasNoContent ? _index.Ahead.Rows(page) : _index.Ahead.Documents(page))
        {
            var sortKey = _hasSortKeys && _sortBy is not null ? keyOf!(number) : default;
            ResultReply.BeginResult(reply, parts);
            Write(reply, number, sortField, sortKey);

            // A whole reply is in memory about three times.
            _index.Budget.Fit(3L * (reply.Length - replyAt));
        }

        ResultReply.End(reply, matches.Count);
    }

    private void ReadOption(SearchArgs args)
    {
        switch (args.Option())
        {
            case "NOCONTENT":
                _hasNoContent = true;
                break;
            case "WITHSCORES":
                _hasScores = true;
                query.AsksForScores = true;
                break;
            case "WITHSORTKEYS":
                _hasSortKeys = true;
                break;
            case "LIMIT":
                _offset = (int)args.Integer(0, SearchLimits.ResultsMax);
                _count = (int)args.Integer(0, SearchLimits.ResultsMax);
                break;
            case "SORTBY" when _sortBy is not null:
                throw args.Bad("It is given twice; FT.AGGREGATE sorts by several fields");
            case "SORTBY":
                _sortBy = args.Next().TrimStart('@');
                _isDescending = args.TakeDescending();
                break;
            case "RETURN":
                _returned.ReadNames(args.Counted());
                _hasNoContent |= _returned.IsEmpty;
                break;
            case "INFIELDS":
                var names = args.Counted().Rest();
                if (names.Length > 0)
                {
                    query.TextFields = [.. names.Select(name => FieldOf(args, name.ToText(), FieldKind.Text)).Distinct()];
                }

                break;
            case "INKEYS":
                query.Conditions.Add(new KeyList(args.Counted().Rest()));
                break;
            case "HIGHLIGHT":
                _returned.UseSnippets().ReadHighlight(args);
                break;
            case "SUMMARIZE":
                _returned.UseSnippets().ReadSummarize(args);
                break;
            case "FILTER":
                query.Conditions.Add(FieldParser.RangeOf(FieldOf(args, args.Next(), FieldKind.Numeric), args.Bytes(), args.Bytes()));
                break;
            case "GEOFILTER":
                query.Conditions.Add(FieldParser.AreaOf(FieldOf(args, args.Next(), FieldKind.Geo), args.Bytes));
                break;
            case var option when !query.TryReadOption(option, args):
                throw args.Unknown("NOSTOPWORDS", "WITHPAYLOADS", "PAYLOAD", "EXPANDER", "EXPLAINSCORE", "FORMAT");
        }
    }

    private Field FieldOf(SearchArgs args, string name, FieldKind kind)
    {
        var field = _index.Find(name);
        if (field is not { IsIndexed: true } || field.Kind != kind)
        {
            throw args.Bad($"`{SearchException.Show(name)}` is no {kind.ToString().ToUpperInvariant()} field");
        }

        return field;
    }

    /// <returns>Null: the scores or the numbers order the results.</returns>
    private Func<long, Value>? FindSortKey(Field? field)
    {
        if (field is not null)
        {
            return number => _index.SortValueOf(number, field);
        }

        var name = _sortBy ?? query.Nearest?.Alias;
        if (name is not null)
        {
            return query.DistanceNamed(name) ?? throw new SearchException($"Property `{SearchException.Show(name)}` not loaded nor in schema");
        }

        return null;
    }

    private List<long> PageOf(Matches matches, Field? field, Func<long, Value>? keyOf)
    {
        var ordered = matches.Numbers;
        if (keyOf is not null)
        {
            ordered = TryWalkInOrder(matches, field) ?? Sort(matches, field, keyOf);
        }
        else if (query.IsRanked)
        {
            ordered = query.Best(_offset + _count);
        }

        return [.. ordered.Skip(_offset).Take(_count)];
    }

    /// <summary>Equal values stand in the order of their documents' numbers, in the same direction.</summary>
    private int Compare((Value Key, long Number) left, (Value Key, long Number) right)
    {
        var order = Value.Order(left.Key, right.Key, _isDescending);
        if (order != 0)
        {
            return order;
        }

        return _isDescending ? right.Number.CompareTo(left.Number) : left.Number.CompareTo(right.Number);
    }

    private List<long> Sort(Matches matches, Field? field, Func<long, Value> keyOf)
    {
        var best = new TopK<(Value Key, long Number)>(_offset + _count, Compare, _index.Budget, static result => 2 * result.Key.Bytes);
        var numbers = field switch
        {
            null => matches.Numbers,
            { IsInRow: true } => _index.Ahead.Rows(matches.Numbers),
            _ => _index.Ahead.Documents(matches.Numbers),
        };
        foreach (var number in numbers)
        {
            best.Offer((keyOf(number), number));
        }

        return best.Sorted().ConvertAll(static result => result.Number);
    }

    /// <summary>The postings of a numeric field have that order already.</summary>
    /// <returns>Null: the walk costs more than to sort the matches, or too few of them have the field.</returns>
    private List<long>? TryWalkInOrder(Matches matches, Field? field)
    {
        if (field is not { Kind: FieldKind.Numeric, IsIndexed: true } || matches.Count <= 2L * (_offset + _count))
        {
            return null;
        }

        var first = new List<long>();
        var prefix = Items.Of(Items.Numeric, field);
        var until = _index.Budget.Steps + (matches.Count * SearchLimits.LookupSteps);
        using var postings = _index.Scan(prefix, Items.EndOf(prefix), _isDescending);
        while (first.Count < _offset + _count && _index.Budget.Steps < until && postings.MoveNext())
        {
            _index.Budget.Spend(1);
            var number = Items.NumberOf(postings.Name);
            if (!matches.Contains(number))
            {
                continue;
            }

            // Of the several numbers of an array, the first one sorts.
            if (!_index.Schema.IsJson || _index.SortValueOf(number, field).Number == ScoreBytes.Read(postings.Name[prefix.Length..]))
            {
                first.Add(number);
            }
        }

        return first.Count == _offset + _count ? first : null;
    }

    private void Write(RespWriter reply, long number, Field? sortField, Value sortKey)
    {
        var key = _index.KeyOf(number);
        ResultReply.Name(reply, "id"u8);
        reply.Bulk(key);
        if (_hasScores)
        {
            ResultReply.Name(reply, "score"u8);
            reply.Double(query.ScoreOf(number));
        }

        if (_hasSortKeys)
        {
            ResultReply.Name(reply, "sortkey"u8);
            reply.BulkOrNull(!sortKey.IsNull, sortKey.AsSortKey);
        }

        ResultReply.EndResult(reply, _hasNoContent ? null : _returned.Load(key, number, sortField));
    }
}
