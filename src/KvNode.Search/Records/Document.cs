using KvNode.Commands;
using KvNode.Commands.Types.Hashes;
using KvNode.Commands.Types.Json;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records;

/// <summary>The hash or the JSON at a key of the selected database.</summary>
internal readonly ref struct Document
{
    /// <param name="meter">It pays for the paths.</param>
    public Document(KeyspaceView view, ReadOnlySpan<byte> key, bool isJson, WorkMeter meter)
    {
        if (isJson)
        {
            Json = view.Json(key).Read(meter);
        }
        else
        {
            Hash = view.Hash(key);
        }
    }

    public HashValue Hash { get; }

    public JsonText Json { get; }

    public bool Exists => Hash.Exists || !Json.Bytes.IsEmpty;

    public static bool IsOf(Schema schema, ValueKind kind) => schema.IsJson ? kind == JsonType.Tag : kind is HashType.Tag or ItemTimes.Tag;

    public List<JsonRange> Find(Field field)
    {
        if (JsonPathWalk.Find(Json, field.Path!, out var matches) is not null)
        {
            throw new OverBudgetException(isMemory: true);
        }

        return matches;
    }

    /// <summary>The matches, with the elements of each array in its place, and without nulls.</summary>
    public List<JsonRange> Flatten(List<JsonRange> matches)
    {
        var values = new List<JsonRange>(matches.Count);
        foreach (var match in matches)
        {
            if (Json.At(match).Kind != JsonKind.Array)
            {
                Add(values, match);
                continue;
            }

            foreach (var element in Json.ChildrenAt(match.Start))
            {
                Add(values, element);
            }
        }

        return values;
    }

    /// <summary>The characters of a string, and the JSON of any other value.</summary>
    public ReadOnlySpan<byte> TextOf(JsonRange value) => Json.At(value) is { Kind: JsonKind.String } text ? text.Unescape() : Json.At(value).Bytes;

    private void Add(List<JsonRange> values, JsonRange value)
    {
        if (Json.At(value).Kind == JsonKind.Null)
        {
            return;
        }

        if (values.Count >= CommandLimits.JsonMatchesMax)
        {
            throw new OverBudgetException(isMemory: true);
        }

        values.Add(value);
    }
}
