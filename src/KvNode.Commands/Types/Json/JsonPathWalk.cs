namespace KvNode.Commands.Types.Json;

/// <summary>Finds the matches of a path in a document, in the order of RFC 9535. Only filters recurse, and the depth of the document takes no stack.</summary>
internal ref struct JsonPathWalk(JsonText document)
{
    // These prices are a part of the log's meaning. A list that doubles has each match three times.
    private const int SelectorSteps = 10;
    private const long MatchBytes = 36;

    private readonly JsonText _document = document;
    private bool _hasTooMany;

    /// <returns>The error, or null.</returns>
    public static string? Find(JsonText document, JsonPath path, out List<JsonRange> matches)
    {
        var walk = new JsonPathWalk(document);
        matches = walk.Find(path, document.Root);
        return walk._hasTooMany ? $"ERR the JSON path has more than {CommandLimits.JsonMatchesMax} matches" : null;
    }

    /// <summary>The same for a path as a client has sent it.</summary>
    public static string? Find(JsonText document, ReadOnlySpan<byte> path, out List<JsonRange> matches)
    {
        matches = [];
        return JsonPathParser.Parse(path, document.Meter, out var parsed) ?? Find(document, parsed, out matches);
    }

    private List<JsonRange> Find(JsonPath path, JsonRange current)
    {
        List<JsonRange> matches = [];
        Add(matches, path.IsRelative ? current : _document.Root);
        for (var i = 0; i < path.Segments.Length && matches.Count > 0; i++)
        {
            var (segment, parents) = (path.Segments[i], matches);
            matches = [];
            foreach (var parent in parents)
            {
                _document.Pass(segment.Descends ? parent.End - parent.Start : 0);
                var at = _document.At(parent).Kind is JsonKind.Array or JsonKind.Object ? parent.Start : -1;
                for (; at >= 0 && !_hasTooMany; at = segment.Descends ? _document.NextContainer(at + 1, parent.End) : -1)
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
        switch (selector)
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
                    Add(matches, each.Filter is null || Holds(each.Filter, child) ? child : null);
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
        switch (filter)
        {
            case PathFilter.Junction junction:
                foreach (var term in junction.Terms)
                {
                    if (Holds(term, current) == junction.IsOr)
                    {
                        return junction.IsOr;
                    }
                }

                return !junction.IsOr;
            case PathFilter.Not negation:
                return !Holds(negation.Term, current);
            case PathFilter.Exists exists:
                return !FirstOf(exists.Path, current).Bytes.IsEmpty;
            default:
                var comparison = (PathFilter.Comparison)filter;
                var left = ValueOf(comparison.Left, current);
                var right = ValueOf(comparison.Right, current);
                return left.Bytes.IsEmpty || right.Bytes.IsEmpty ? comparison.IfEqual && left.Bytes.Length == right.Bytes.Length
                    : (comparison.IfLess && JsonComparison.IsLess(left, right)) || (comparison.IfEqual && JsonComparison.AreEqual(left, right, isStrict: false));
        }
    }

    private JsonText ValueOf(PathOperand operand, JsonRange current) => operand.Path is { } path ? FirstOf(path, current) : new JsonText(operand.Literal, _document.Meter);

    /// <returns>An empty text: there is no match.</returns>
    private JsonText FirstOf(JsonPath path, JsonRange current)
    {
        var matches = Find(path, current);
        _document.Meter.Release(matches.Count * MatchBytes);
        return _document.At(matches.Count == 0 ? default : matches[0]);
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
