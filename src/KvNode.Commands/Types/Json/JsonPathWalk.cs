using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>Finds the matches of a path in a document, in the order of RFC 9535. Only filters recurse, and the depth of the document takes no stack.</summary>
/// <param name="length">Of the whole document, of which the walk may have only a <see cref="JsonPrefix"/>.</param>
internal ref struct JsonPathWalk(JsonText document, int length)
{
    // These prices are a part of the log's meaning. A list that doubles has each match three times.
    private const int SelectorSteps = 10;
    private const long MatchBytes = 36;

    private readonly JsonText _document = document;
    private readonly long _workMax = document.Meter.Work + CommandLimits.JsonPathWorkMax + (length * CommandLimits.JsonPathWorkPerByte);
    private bool _hasTooMany;

    // A filter's path that begins with $ has the same matches for each value.
    private Dictionary<JsonPath, List<JsonRange>>? _fromRoot;

    private readonly bool HasFailed => _hasTooMany || _document.Meter.Work > _workMax;

    /// <returns>The error, or null.</returns>
    public static string? Find(JsonText document, JsonPath path, out List<JsonRange> matches) => new JsonPathWalk(document, document.Bytes.Length).Run(path, out matches);

    /// <summary>The same for a path as a client has sent it.</summary>
    public static string? Find(JsonText document, ReadOnlySpan<byte> path, out List<JsonRange> matches)
    {
        matches = [];
        return JsonPathParser.Parse(path, document.Meter, out var parsed) ?? Find(document, parsed, out matches);
    }

    /// <summary>The same for a read of a stored document.</summary>
    /// <param name="document">It may end behind the matches.</param>
    public static string? Find(StringValue stored, WorkMeter meter, JsonPath path, out JsonText document, out List<JsonRange> matches)
    {
        document = new JsonText(JsonPrefix.Read(stored, path), meter);
        return new JsonPathWalk(document, stored.Length).Run(path, out matches);
    }

    /// <inheritdoc cref="Find(StringValue, WorkMeter, JsonPath, out JsonText, out List{JsonRange})"/>
    public static string? Find(StringValue stored, WorkMeter meter, ReadOnlySpan<byte> path, out JsonText document, out List<JsonRange> matches)
    {
        document = default;
        matches = [];
        return JsonPathParser.Parse(path, meter, out var parsed) ?? Find(stored, meter, parsed, out document, out matches);
    }

    private string? Run(JsonPath path, out List<JsonRange> matches)
    {
        matches = Find(path, _document.Root);
        if (_hasTooMany)
        {
            return $"ERR the JSON path has more than {CommandLimits.JsonMatchesMax} matches";
        }

        return HasFailed ? "ERR the JSON path is too complex: it passes the document too often" : null;
    }

    private List<JsonRange> Find(JsonPath path, JsonRange current)
    {
        List<JsonRange> matches = [];
        Add(matches, path.IsRelative ? current : _document.Root);
        for (var i = 0; i < path.Segments.Length && matches.Count > 0; i++)
        {
            var (segment, parents) = (path.Segments[i], matches);
            matches = [];
            for (var next = 0; next < parents.Count && !HasFailed; next++)
            {
                var parent = parents[next];
                _document.Pass(segment.Descends ? parent.End - parent.Start : 0);
                var at = _document.At(parent).Kind is JsonKind.Array or JsonKind.Object ? parent.Start : -1;
                for (; at >= 0 && !HasFailed; at = segment.Descends ? _document.NextContainer(at + 1, parent.End) : -1)
                {
                    foreach (var selector in segment.Selectors)
                    {
                        Select(selector, at, matches);
                    }
                }
            }

            _document.Meter.Release(parents.Count * MatchBytes);
        }

        return matches;
    }

    private void Select(PathSelector selector, int start, List<JsonRange> matches)
    {
        _document.Meter.Compute(SelectorSteps);
        var isArray = _document.Bytes[start] == '[';
        switch (HasFailed ? null : selector)
        {
            case PathSelector.Name name when !isArray:
                Add(matches, MemberAt(start, name.Text));
                break;
            case PathSelector.Index index when isArray:
                Add(matches, _document.ElementAt(start, index.At < 0 ? index.At + _document.CountAt(start) : index.At));
                break;
            case PathSelector.Slice { Step: not 0 } slice when isArray:
                SelectSlice(slice, start, matches);
                break;
            case PathSelector.Each each:
                foreach (var child in _document.ChildrenAt(start))
                {
                    Add(matches, each.Filter is null || (!HasFailed && Holds(each.Filter, child)) ? child : null);
                }

                break;
            default:
                break;
        }
    }

    private readonly JsonRange? MemberAt(int start, ReadOnlySpan<byte> name)
    {
        foreach (var member in _document.ChildrenAt(start))
        {
            if (_document.NameOf(member).Bytes.SequenceEqual(name))
            {
                return member;
            }
        }

        return null;
    }

    private void SelectSlice(PathSelector.Slice slice, int start, List<JsonRange> matches)
    {
        var (count, isUp, before, index) = (_document.CountAt(start), slice.Step > 0, matches.Count, 0);
        var (first, end) = isUp ? (Bound(slice.Start) ?? 0, Bound(slice.End) ?? count) : (Bound(slice.Start) ?? (count - 1), Bound(slice.End) ?? -1);
        foreach (var element in _document.ChildrenAt(start))
        {
            var isWithin = isUp ? index >= first && index < end : index <= first && index > end;
            Add(matches, isWithin && (index - first) % slice.Step == 0 ? element : null);
            index++;
        }

        matches.Reverse(before, isUp ? 0 : matches.Count - before);

        long? Bound(long? given) => given is { } at ? Math.Clamp(at < 0 ? at + count : at, isUp ? 0 : -1, isUp ? count : count - 1) : null;
    }

    private bool Holds(PathFilter filter, JsonRange current)
    {
        _document.Meter.Compute(SelectorSteps);
        return filter switch
        {
            PathFilter.Junction junction => JunctionHolds(junction, current),
            PathFilter.Not negation => !Holds(negation.Term, current),
            PathFilter.Exists exists => MatchesOf(exists.Path, current).Count > 0,
            PathFilter.Comparison comparison => Compare(comparison, current),
        };
    }

    private bool JunctionHolds(PathFilter.Junction junction, JsonRange current)
    {
        foreach (var term in junction.Terms)
        {
            if (Holds(term, current) == junction.IsOr)
            {
                return junction.IsOr;
            }
        }

        return !junction.IsOr;
    }

    /// <summary>As in RedisJSON, one side may have several values, and any of them may pass.</summary>
    private bool Compare(PathFilter.Comparison comparison, JsonRange current)
    {
        var lefts = comparison.Left.Path is { } leftPath ? MatchesOf(leftPath, current) : null;
        var rights = comparison.Right.Path is { } rightPath ? MatchesOf(rightPath, current) : null;
        for (var i = 0; i < (lefts?.Count ?? 1) * (rights?.Count ?? 1) && !HasFailed; i++)
        {
            _document.Meter.Compute(i == 0 ? 0 : SelectorSteps);
            var left = ValueOf(comparison.Left, lefts, i);
            var right = ValueOf(comparison.Right, rights, i);
            if ((comparison.IfLess && JsonComparison.IsLess(left, right)) || (comparison.IfEqual && JsonComparison.AreEqual(left, right, isStrict: false)))
            {
                return true;
            }
        }

        return comparison.IfEqual && lefts is [] && rights is [];
    }

    private readonly JsonText ValueOf(PathOperand operand, List<JsonRange>? matches, int index) =>
        matches is null ? new JsonText(operand.Literal, _document.Meter) : _document.At(matches[index % matches.Count]);

    private List<JsonRange> MatchesOf(JsonPath path, JsonRange current)
    {
        if (!path.IsRelative)
        {
            return (_fromRoot ??= []).GetValueOrDefault(path) ?? (_fromRoot[path] = Find(path, current));
        }

        var matches = Find(path, current);
        _document.Meter.Release(matches.Count * MatchBytes);
        return matches;
    }

    private void Add(List<JsonRange> matches, JsonRange? match)
    {
        _hasTooMany |= match is not null && matches.Count == CommandLimits.JsonMatchesMax;
        if (match is { } range && !_hasTooMany)
        {
            _document.Meter.Hold(MatchBytes);
            matches.Add(range);
        }
    }
}
