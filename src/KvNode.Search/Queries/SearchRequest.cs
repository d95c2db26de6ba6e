using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>One FT.SEARCH: its options, the order of its results, and its reply.</summary>
internal sealed class SearchRequest(Query query)
{
    private readonly IndexView _index = query.Index;
    private List<(string Name, string Source, Field? Field)>? _returned;
    private Snippets? _snippets;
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

        if (_snippets is not null && _index.Schema.IsJson && _returned is null && !_hasNoContent)
        {
            throw new SearchException("ERR HIGHLIGHT and SUMMARIZE on JSON need RETURN with the text fields");
        }

        query.Parse();
        var field = _sortBy is null ? null : _index.Find(_sortBy);
        var keyOf = field is not null ? number => _index.SortValueOf(number, field)
            : (_sortBy ?? query.Nearest?.Alias) is { } name
                ? query.DistanceNamed(name) ?? throw new SearchException($"Property `{SearchException.Show(name)}` not loaded nor in schema")
            : query.IsRanked ? number => -query.ScoreOf(number) : null;
        var matches = query.Run(needsScores: true);
        var page = _count == 0 ? [] : (keyOf is null ? matches.Numbers : TryWalkInOrder(matches, field) ?? Sort(matches, field, keyOf)).Skip(_offset).Take(_count).ToList();
        var (replyAt, parts) = (reply.Length, 1 + (_hasScores ? 1 : 0) + (_hasSortKeys ? 1 : 0) + (_hasNoContent ? 0 : 1));
        ResultReply.Begin(reply, matches.Count, page.Count, parts);
        foreach (var number in _hasNoContent ? _index.Ahead.Rows(page) : _index.Ahead.Documents(page))
        {
            ResultReply.BeginResult(reply, parts);
            Write(reply, number, _hasSortKeys && _sortBy is not null ? keyOf!(number) : default);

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
                break;
            case "WITHSORTKEYS":
                _hasSortKeys = true;
                break;
            case "LIMIT":
                (_offset, _count) = ((int)args.Integer(0, SearchLimits.ResultsMax), (int)args.Integer(0, SearchLimits.ResultsMax));
                break;
            case "SORTBY" when _sortBy is not null:
                throw args.Bad("It is given twice; FT.AGGREGATE sorts by several fields");
            case "SORTBY":
                (_sortBy, _isDescending) = (args.Next().TrimStart('@'), args.TakeDescending());
                break;
            case "RETURN":
                _returned ??= [];
                for (var names = args.Counted(); names.HasMore;)
                {
                    var source = names.Next();
                    _returned.Add((names.Take("AS") ? names.Next() : source, source, _index.FindAny(source)));
                }

                _hasNoContent |= _returned.Count == 0;
                break;
            case "INFIELDS":
                query.TextFields = args.Counted().Rest() is [_, ..] fields ? [.. fields.Select(name => FieldOf(name.ToText(), FieldKind.Text)).Distinct()] : query.TextFields;
                break;
            case "INKEYS":
                query.Conditions.Add(new KeyList(args.Counted().Rest()));
                break;
            case "HIGHLIGHT":
                (_snippets ??= new Snippets(query)).ReadHighlight(args);
                break;
            case "SUMMARIZE":
                (_snippets ??= new Snippets(query)).ReadSummarize(args);
                break;
            case "FILTER":
                query.Conditions.Add(FieldParser.RangeOf(FieldOf(args.Next(), FieldKind.Numeric), args.Bytes(), args.Bytes()));
                break;
            case "GEOFILTER":
                query.Conditions.Add(FieldParser.AreaOf(FieldOf(args.Next(), FieldKind.Geo), args.Bytes));
                break;
            case var option when !query.TryReadOption(option, args):
                throw args.Unknown("NOSTOPWORDS", "WITHPAYLOADS", "PAYLOAD", "EXPANDER", "EXPLAINSCORE", "FORMAT");
        }

        Field FieldOf(string name, FieldKind kind) => _index.Find(name) is { IsIndexed: true } field && field.Kind == kind ? field
            : throw args.Bad($"`{SearchException.Show(name)}` is no {kind.ToString().ToUpperInvariant()} field");
    }

    /// <summary>Equal values stand in the order of their documents' numbers, in the same direction.</summary>
    private List<long> Sort(Matches matches, Field? field, Func<long, Value> keyOf)
    {
        var best = new TopK<(Value Key, long Number)>(_offset + _count,
            (left, right) => Value.Order(left.Key, right.Key, _isDescending) is not 0 and var order ? order : left.Number.CompareTo(right.Number) * (_isDescending ? -1 : 1),
            _index.Budget, static result => 2 * result.Key.Bytes);
        foreach (var number in field is null ? matches.Numbers : field.IsInRow ? _index.Ahead.Rows(matches.Numbers) : _index.Ahead.Documents(matches.Numbers))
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

        var (first, prefix, until) = (new List<long>(), Items.Of(Items.Numeric, field), _index.Budget.Steps + (matches.Count * SearchLimits.LookupSteps));
        using var postings = _index.Scan(prefix, Items.EndOf(prefix), _isDescending);
        while (first.Count < _offset + _count && _index.Budget.Steps < until && postings.MoveNext())
        {
            _index.Budget.Spend(1);

            // Of the several numbers of an array, the first one sorts.
            if (Items.NumberOf(postings.Name) is var number && matches.Contains(number)
                && (!_index.Schema.IsJson || _index.SortValueOf(number, field).Number == ScoreBytes.Read(postings.Name[prefix.Length..])))
            {
                first.Add(number);
            }
        }

        return first.Count == _offset + _count ? first : null;
    }

    private void Write(RespWriter reply, long number, Value sortKey)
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
            reply.BulkOrNull(!sortKey.IsNull, [(byte)(sortKey.Number is null ? '$' : '#'), .. sortKey.AsText]);
        }

        ResultReply.EndResult(reply, _hasNoContent ? null : Load(_index.Open(key), number));
    }

    private List<(string Name, Value Value)> Load(in Document document, long number)
    {
        var (fields, bytes) = (new List<(string Name, Value Value)>(), 0L);
        foreach (var alias in query.DistanceNames)
        {
            fields.AddRange(
                (_returned?.Where(wanted => wanted.Source == alias).Select(static wanted => wanted.Name) ?? [alias]).Select(name => (name, query.DistanceNamed(alias)!(number))));
        }

        foreach (var (name, source, field) in _returned ?? [])
        {
            fields.Add((name, field is null || query.DistanceNamed(source) is not null ? default : Shown(field.Source, _index.Read(document, field))));
        }

        foreach (var (name, value) in _returned is null ? _index.ReadAll(document) : [])
        {
            fields.Add((name, _snippets is null ? value : Shown(name.ToBytes(), value)));
        }

        _ = fields.RemoveAll(static field => field.Value.IsNull);
        return _returned is null ? fields : [.. fields.DistinctBy(static field => field.Name, StringComparer.Ordinal)];

        Value Shown(byte[] source, Value value)
        {
            value = _snippets?.Of(source, value) ?? value;
            _index.Budget.Fit(bytes += value.Bytes);
            return value;
        }
    }
}
