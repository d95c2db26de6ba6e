using System.Globalization;
using System.Text.Json.Nodes;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Random documents and queries of one index. It answers a query by looking at each document, and shares no code with search.</summary>
internal sealed class SearchModel(SearchNode node, Random random, bool isJson)
{
    // No two stems are within a Levenshtein distance of 1.
    private static readonly string[] Vocabulary = ["run", "runs", "running", "shoe", "shoes", "happy", "happiness", "red", "blue", "x1"];
    private static readonly string[] Tags = ["a", "ab", "b", "b c", "c-d"];
    private static readonly string[] Places = ["13.4,52.5", "2.35,48.86", "-74,40.7"];
    private static readonly string[] Fields = ["t", "n", "title", "body", "g", "v", "late"];

    private Entry[] _all = [];
    private ScoreModel<Entry> _scores = null!;
    private bool _hasLateField;

    public static string[] Keys { get; } = [.. "pqz".SelectMany(static letter => Enumerable.Range(0, letter == 'p' ? 100 : 10).Select(i => $"{letter}:{i}"))];

    public string Name => isJson ? "j" : "h";

    public string Create => $"FT.CREATE {Name} ON {(isJson ? "JSON" : "HASH")} PREFIX 3 q: p:1 p: SCHEMA {Source("t")} TAG INDEXMISSING {Source("n")} NUMERIC {Source("g")} GEO "
        + $"{Source("title")} TEXT WEIGHT 2 NOSTEM {Source("body")} TEXT {Source("v")} VECTOR HNSW 6 DIM 3 TYPE INT8 DISTANCE_METRIC {(isJson ? "IP" : "L2")}";

    public string Alter => $"FT.ALTER {Name} SCHEMA ADD {Source("late")} TAG SORTABLE";

    /// <summary>The number of results that were compared.</summary>
    public int Results { get; private set; }

    public string NextWrite(string key)
    {
        var (some, field) = (Fields.Where(name => name == "body" || random.Next(5) > 0), Any(Fields));
        return (isJson, random.Next(8)) switch
        {
            (true, 0) => $"JSON.DEL {key} $.{field}",
            (true, 1) => $"JSON.SET {key} $.{field} `{NextValue(field)}`",
            (true, _) => $"JSON.SET {key} $ `{{{string.Join(',', some.Select(name => $"\"{name}\":{NextValue(name)}"))}}}`",
            (_, 0) => $"HDEL {key} {field}",
            (_, 1) => $"HINCRBY {key} n 1",
            (_, 2) => $"HPEXPIRE {key} {random.Next(200)} FIELDS {Any($"1 {field}", $"{Fields.Length} {string.Join(' ', Fields)}")}",
            _ => $"HSET {key} {string.Join(' ', some.Select(name => $"{name} `{NextValue(name)}`"))}",
        };
    }

    public void Compare(int queries)
    {
        var isSettled = !node.NeedsStep(Name);
        if (!isSettled && node.Ask($"FT.SEARCH {Name} * LIMIT 0 0") == "-TRYAGAIN the index is being built")
        {
            return;
        }

        Entry[] stored = [.. Keys.Where(static key => key[0] != 'z').Select(Read).OfType<Entry>()];
        _all = Array.FindAll(stored, static entry => !entry["n"].Contains("x") && entry["v"].Length is 0 or 3);
        _scores = new ScoreModel<Entry>(_all, static entry => (2 * entry["title"].Length) + entry["body"].Length);
        _hasLateField = node.Call("FT.SEARCH", Name, "@late:{a}") is JsonArray;
        Assert.Equal($"{_all.Length}", node.Info("num_docs", Name));
        Assert.True(!isSettled || node.Info("hash_indexing_failures", Name) == $"{stored.Length - _all.Length}");
        for (var i = 0; i < queries; i++)
        {
            var (target, most) = (NextVector(), random.Next(8));
            var query = NextQuery(random.Next(4), target);
            var (matches, options) = (Array.FindAll(_all, query.Matches), $"DIALECT 2 PARAMS 2 q {target} NOCONTENT");

            // Documents that wait for their removal still count in the statistics of BM25.
            Check($"`{query.Text}` {options} WITHSCORES", matches, matches.Length, 0, 1000, isSettled ? query.ScoreOf : null, sign: -1);
            Check($"`{query.Text}` {options} WITHSCORES", matches, matches.Length, 0, 1 + (i % 2), isSettled ? query.ScoreOf : null, sign: -1);
            Check($"`{query.Text}` {options} WITHSORTKEYS SORTBY n {(i % 2 == 0 ? "ASC" : "DESC")}", matches, matches.Length, random.Next(3), most,
                static entry => entry["n"] is [var first, ..] ? Number(first) : double.NaN, sign: i % 2 == 0 ? 1 : -1);
            matches = Array.FindAll(matches, static entry => entry["v"].Length > 0);
            Check($"`({query.Text})=>[KNN {most} @v $q AS d]` {options} WITHSORTKEYS SORTBY d", matches, Math.Min(most, matches.Length), 0, most, entry => Distance(entry, target), sign: 1);
        }
    }

    private static string StemOf(string word) => word switch
    {
        "runs" or "running" => "run",
        "shoes" => "shoe",
        "happy" or "happiness" => "happi",
        _ => word,
    };

    private static double Number(string text) => text == "nil" ? double.NaN : double.Parse(text.TrimStart('#'), CultureInfo.InvariantCulture);

    /// <summary>Each result must be a match with its own value, and that must be the value of its rank. So ties may have any order.</summary>
    private void Check(string query, Entry[] matches, int total, int offset, int count, Func<Entry, double>? valueOf, int sign)
    {
        var reply = node.Call(Words($"FT.SEARCH {Name} {query} LIMIT {offset} {count}"));
        var values = matches.ToDictionary(static entry => entry.Key, valueOf ?? (static _ => 0), StringComparer.Ordinal);
        var page = values.OrderBy(static pair => double.IsNaN(pair.Value)).ThenBy(pair => sign * pair.Value).Skip(offset).Take(count).ToArray();
        var isRight = reply is JsonArray found && (long)found[0]! == total && found.Count == 1 + (2 * page.Length) && found.Skip(1).Select(Show).Chunk(2).Zip(page).All(
            pair => values.Remove(pair.First[0], out var own) && IsNear(own, pair.Second.Value) && (valueOf is null || IsNear(own, Number(pair.First[1]))));
        Assert.True(isRight, isRight ? null : $"{Name} {query} LIMIT {offset} {count}\nfound {Show(reply)}\nmodel {total} {string.Join(' ', page)}");
        Results += page.Length;

        static bool IsNear(double left, double right) => left.Equals(right) || Math.Abs(left - right) < 1e-9;
    }

    private Condition NextQuery(int depth, string target)
    {
        if (depth == 0)
        {
            return random.Next(2) == 0 ? NextText() : NextFilter(target);
        }

        var (left, right) = (NextQuery(depth - 1, target), NextQuery(random.Next(depth), target));
        return random.Next(7) switch
        {
            0 => new($"-({left.Text})", entry => !left.Matches(entry)),
            1 => new($"({left.Text}) ~({right.Text})", left.Matches, left.IsStar ? right.ScoreOf : Sum),
            2 => left with { Text = $"({left.Text})=>{{$weight: 3}}", Weight = 3 },
            3 or 4 => new($"{left.Text} | {right.Text}", entry => left.Matches(entry) || right.Matches(entry), Sum),
            _ when left.IsStar => new($"({left.Text}) ({right.Text})", right.Matches, right.ScoreOf) { IsStar = right.IsStar },
            _ => new($"({left.Text}) ({right.Text})", entry => left.Matches(entry) && right.Matches(entry), right.IsStar ? left.ScoreOf : Sum),
        };

        double Sum(Entry entry) => left.ScoreOf(entry) + right.ScoreOf(entry);
    }

    private Condition NextFilter(string target)
    {
        var (tag, other, field, place) = (Any(Tags), Any(Tags), _hasLateField ? Any("t", "late") : "t", Any(Places));
        var (least, most, radius) = (random.Next(-9, 9), random.Next(-3, 12), isJson ? -random.Next(14_000, 16_000) : random.Next(60));
        return Any<Condition>(
            new("*", static _ => true, _scores.Star) { IsStar = true },
            new($"@{field}:{{{tag} | {other}}}", entry => entry[field].Contains(tag) || entry[field].Contains(other), entry => TagScore(entry, tag) + TagScore(entry, other)),
            new($"@{field}:{{{tag[0]}*}}", entry => entry[field].Any(own => own[0] == tag[0]),
                entry => TagScore(entry, entry[field].Order(StringComparer.Ordinal).First(own => own[0] == tag[0]))),
            new("ismissing(@t)", static entry => entry["t"] is []),
            new($"@n:[({least} {most}]", entry => entry["n"].Select(Number).Any(number => number > least && number <= most)),
            new($"@n=={least}", entry => entry["n"].Select(Number).Contains(least)),
            new($"@n<{most}", entry => entry["n"].Any(number => Number(number) < most)),
            new($"@g:[{place} 500 km]", entry => entry["g"].Contains(place)),
            new($"@v:[VECTOR_RANGE {radius} $q]", entry => entry["v"].Length > 0 && Distance(entry, target) <= radius));

        double TagScore(Entry entry, string wanted) => _scores.Term(entry, any => any[field].Contains(wanted) ? 1 : 0);
    }

    private Condition NextText()
    {
        var (word, next, fields) = (Any(Vocabulary), Any(Vocabulary), Any<string[]>(["title"], ["body"], ["title", "body"]));
        var scope = fields is [var only] ? $"@{only}:" : Any("", "@title|body:");
        return random.Next(6) switch
        {
            0 => Pattern($"{word[..2]}*", own => own[..2] == word[..2]),
            1 => Pattern($"*{word[^1]}", own => own[^1] == word[^1]),
            2 => Pattern($"%{word}z%", own => own == word || own[..^1] == word),
            3 => new($"{scope}\"{word} {next}\"", entry => fields.Any(field => entry[field].Zip(entry[field].Skip(1)).Contains((word, next))),
                entry => WordScore(entry, word) + WordScore(entry, next)),
            _ => new(scope + word, entry => InScope(entry).Contains(word) || HasForm(entry), entry => InScope(entry).Contains(word) ? WordScore(entry, word) : 0)
            {
                StemScore = entry => HasForm(entry) ? StemScore(entry, word) : 0,
            },
        };

        IEnumerable<string> InScope(Entry entry) => fields.SelectMany(field => entry[field]).Order(StringComparer.Ordinal);

        bool HasForm(Entry entry) => fields.Contains("body") && entry["body"].Any(own => StemOf(own) == StemOf(word));

        Condition Pattern(string text, Func<string, bool> fits) => new(scope + text, entry => InScope(entry).Any(fits), entry => WordScore(entry, InScope(entry).First(fits)));
    }

    private double WordScore(Entry entry, string word) => _scores.Term(entry, any => (2 * any["title"].Count(own => own == word)) + any["body"].Count(own => own == word));

    /// <summary>The words that differ from their stem count as one term, and a word that is the stem as another.</summary>
    private double StemScore(Entry entry, string word)
    {
        var stem = StemOf(word);
        var ofForms = _scores.Term(entry, any => any["body"].Count(own => own != stem && StemOf(own) == stem));
        return word != stem && entry["body"].Contains(stem) ? ofForms + WordScore(entry, stem) : ofForms;
    }

    private double Distance(Entry entry, string target) =>
        (isJson ? 1 : 0) + entry["v"].Select(Number).Zip(target, (own, other) => isJson ? -own * other : (own - other) * (own - other)).Sum();

    private Entry? Read(string key)
    {
        if (node.Ask($"TYPE {key}") != (isJson ? "ReJSON-RL" : "hash"))
        {
            return null;
        }

        var json = isJson ? JsonNode.Parse(node.Ask($"JSON.GET {key}")) : null;
        var values = isJson ? Fields.Select(field => json![field]) : node.Call(["HMGET", key, .. Fields]).AsArray();
        return new Entry(key, [.. Fields.Zip(values, static (field, value) => (field, value) switch
        {
            (_, null) => [],
            (_, JsonArray array) => array.Select(Show),
            ("v", _) => Show(value).Select(static letter => $"{(int)letter}"),
            ("g", _) => [Show(value)],
            _ => Show(value).Split(',', StringSplitOptions.TrimEntries),
        }).Select(static parts => parts.Select(static part => part.ToLowerInvariant()).Where(static part => part != "the").ToArray())]);
    }

    private string NextValue(string field)
    {
        var (isWrong, quote) = (random.Next(30) == 0, isJson ? "\"" : "");
        return field switch
        {
            "n" => isWrong ? $"{quote}x{quote}" : isJson && random.Next(3) == 0 ? $"[{random.Next(9)},-{random.Next(9)}.0]" : $"{random.Next(-9, 9)}{Any("", ".5")}",
            "v" when NextVector()[(isWrong ? 1 : 0)..] is var vector => isJson ? $"[{string.Join(',', Wire.Bytes(vector))}]" : vector,
            "t" or "late" when Many(random.Next(1, 4), _ => quote + Any([.. Tags, "AB"]) + quote, ", ") is var tags => isJson ? $"[{tags}]" : tags,
            _ => quote + (field == "g" ? Any(Places) : Many(random.Next(1, 7), _ => Any([.. Vocabulary, "The", "RED"]), ", ")) + quote,
        };
    }

    private string NextVector() => random.GetString("ABCDEFGHIJKL", 3);

    private string Source(string field) => isJson ? $"$.{field} AS {field}" : field;

    private T Any<T>(params T[] choices) => choices[random.Next(choices.Length)];

    /// <param name="Score">Of a match. Null: 0.</param>
    private sealed record Condition(string Text, Predicate<Entry> Matches, Func<Entry, double>? Score = null)
    {
        public double Weight { get; init; } = 1;

        public bool IsStar { get; init; }

        /// <summary>The part of a word's score that its weight does not reach.</summary>
        public Func<Entry, double>? StemScore { get; init; }

        public double ScoreOf(Entry entry) => Matches(entry) ? (Weight * (Score?.Invoke(entry) ?? 0)) + (StemScore?.Invoke(entry) ?? 0) : 0;
    }

    /// <summary>A document, with the tags, numbers or words of each field.</summary>
    private sealed record Entry(string Key, string[][] Values)
    {
        public string[] this[string field] => Values[Array.IndexOf(Fields, field)];
    }
}
