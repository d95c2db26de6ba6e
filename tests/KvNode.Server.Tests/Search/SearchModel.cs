using System.Globalization;
using System.Text.Json.Nodes;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Random documents and queries of one index. It answers a query by looking at each document, and shares no code with search.</summary>
internal sealed class SearchModel(SearchNode node, Random random, bool isJson)
{
    // The first three letters of a word tell its stem. No two stems are within a Levenshtein distance of 1.
    private static readonly string[] Vocabulary = ["run", "runs", "running", "shoe", "shoes", "happy", "happiness", "red", "blue", "x1"];
    private static readonly string[] Tags = ["a", "ab", "b", "b c", "c-d"];
    private static readonly string[] Places = ["13.4,52.5", "2.35,48.86", "-74,40.7"];
    private static readonly string[] Fields = ["t", "n", "title", "body", "g", "v", "late"];

    private Entry[] _all = [];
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
        _hasLateField = node.Call("FT.SEARCH", Name, "@late:{a}") is JsonArray;
        Assert.Equal($"{_all.Length}", node.Info("num_docs", Name));
        Assert.True(!isSettled || node.Info("hash_indexing_failures", Name) == $"{stored.Length - _all.Length}");
        for (var i = 0; i < queries; i++)
        {
            var (target, most) = (NextVector(), random.Next(8));
            var query = NextQuery(random.Next(4), target);
            var (matches, options) = (Array.FindAll(_all, query.Matches), $"DIALECT 2 PARAMS 2 q {target} NOCONTENT");

            // Documents that wait for their removal still count in the statistics of BM25.
            Check($"`{query.Text}` {options} WITHSCORES", matches, matches.Length, 0, 1000, isSettled ? query.Score ?? (static _ => 1) : null, sign: -1);
            Check($"`{query.Text}` {options} WITHSORTKEYS SORTBY n {(i % 2 == 0 ? "ASC" : "DESC")}", matches, matches.Length, random.Next(3), most,
                static entry => entry["n"] is [var first, ..] ? Number(first) : double.NaN, sign: i % 2 == 0 ? 1 : -1);
            matches = Array.FindAll(matches, static entry => entry["v"].Length > 0);
            Check($"`({query.Text})=>[KNN {most} @v $q AS d]` {options} WITHSORTKEYS SORTBY d", matches, Math.Min(most, matches.Length), 0, most, entry => Distance(entry, target), sign: 1);
        }
    }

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
        Func<Entry, double>? sum = (left.Score ?? right.Score) is null ? null : entry => (left.Score?.Invoke(entry) ?? 0) + (right.Score?.Invoke(entry) ?? 0);
        return random.Next(7) switch
        {
            0 => new($"-({left.Text})", entry => !left.Matches(entry)),
            1 => new($"({left.Text}) ~({right.Text})", left.Matches, sum),
            2 => new($"({left.Text})=>{{$weight: 3}}", left.Matches, left.Score is null ? null : entry => 3 * left.Score(entry)),
            3 or 4 => new($"{left.Text} | {right.Text}", entry => left.Matches(entry) || right.Matches(entry), sum),
            _ => new($"({left.Text}) ({right.Text})", entry => left.Matches(entry) && right.Matches(entry), sum),
        };
    }

    private Condition NextFilter(string target)
    {
        var (tag, other, field, place) = (Any(Tags), Any(Tags), _hasLateField ? Any("t", "late") : "t", Any(Places));
        var (least, most, radius) = (random.Next(-9, 9), random.Next(-3, 12), isJson ? -random.Next(14_000, 16_000) : random.Next(60));
        return Any<Condition>(
            new("*", static _ => true),
            new($"@{field}:{{{tag} | {other}}}", entry => entry[field].Contains(tag) || entry[field].Contains(other)),
            new($"@{field}:{{{tag[0]}*}}", entry => entry[field].Any(own => own[0] == tag[0])),
            new("ismissing(@t)", static entry => entry["t"] is []),
            new($"@n:[({least} {most}]", entry => entry["n"].Select(Number).Any(number => number > least && number <= most)),
            new($"@n=={least}", entry => entry["n"].Select(Number).Contains(least)),
            new($"@n<{most}", entry => entry["n"].Any(number => Number(number) < most)),
            new($"@g:[{place} 500 km]", entry => entry["g"].Contains(place)),
            new($"@v:[VECTOR_RANGE {radius} $q]", entry => entry["v"].Length > 0 && Distance(entry, target) <= radius));
    }

    private Condition NextText()
    {
        var (word, next, fields) = (Any(Vocabulary), Any(Vocabulary), Any<string[]>(["title"], ["body"], ["title", "body"]));
        var scope = fields is [var only] ? $"@{only}:" : Any("", "@title|body:");
        return random.Next(6) switch
        {
            0 => Term($"{word[..2]}*", (_, own) => own[..2] == word[..2]),
            1 => Term($"*{word[^1]}", (_, own) => own[^1] == word[^1]),
            2 => Term($"%{word}z%", (_, own) => own == word || own[..^1] == word),
            3 when (Term("", (_, own) => own == word), Term("", (_, own) => own == next)) is var (first, second) => new($"{scope}\"{word} {next}\"",
                entry => fields.Any(field => entry[field].Zip(entry[field].Skip(1)).Contains((word, next))), entry => first.Score!(entry) + second.Score!(entry)),
            _ => Term(word, (field, own) => own == word || (field == "body" && own.Take(3).SequenceEqual(word.Take(3)))),
        };

        Condition Term(string text, Func<string, string, bool> counts)
        {
            var (having, meanLength) = (_all.Count(entry => Frequency(entry) > 0), (double)_all.Sum(Length) / _all.Length);
            var rarity = Math.Log(1 + ((_all.Length - having + 0.5) / (having + 0.5)));
            return new(scope + text, entry => Frequency(entry) > 0,
                entry => Frequency(entry) is > 0 and var frequency ? rarity * frequency * 2.2 / (frequency + (1.2 * (0.25 + (0.75 * Length(entry) / meanLength)))) : 0);

            int Frequency(Entry entry) => fields.Sum(field => (field == "title" ? 2 : 1) * entry[field].Count(own => counts(field, own)));
        }

        static int Length(Entry entry) => entry["title"].Length + entry["body"].Length;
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

    /// <param name="Score">Null: it has no word that ranks.</param>
    private sealed record Condition(string Text, Predicate<Entry> Matches, Func<Entry, double>? Score = null);

    /// <summary>A document, with the tags, numbers or words of each field.</summary>
    private sealed record Entry(string Key, string[][] Values)
    {
        public string[] this[string field] => Values[Array.IndexOf(Fields, field)];
    }
}
