using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using KvNode.Commands.Types.Json;
using KvNode.Storage;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Random documents and paths, whole and damaged, beside System.Text.Json.</summary>
public sealed class JsonModelTests
{
    private static readonly string[] Scalars = ["0", "1", "2", "-7", "2.5", "1e2", "true", "false", "\"\"", "\"],{\\\\\"", "\"é\\\"'\\u0001\\ud83d\\ude00\""];
    private static readonly string[] Names = ["a", "b", "c", "d]"];

    private static readonly (string Text, Func<JsonNode, IEnumerable<JsonNode>> Select)[] Selectors =
    [
        ("a", static node => Member(node, "a")),
        ("['d]', \"b\"]", static node => [.. Member(node, "d]"), .. Member(node, "b")]),
        ("*", Children),
        ("[0,-1]", static node => [.. Elements(node).Take(1), .. Elements(node).TakeLast(1)]),
        ("[1:-1]", static node => Elements(node).Skip(1).SkipLast(1)),
        ("[::-2]", static node => Elements(node).Reverse().Where(static (_, index) => index % 2 == 0)),
        ("[?@.a || !(@[1])]", static node => Children(node).Where(static child => Member(child, "a").Any() || Elements(child).Count() < 2)),
        ("[?(@ >= 1 && @ != 100)]", static node => Children(node).Where(static child => child.GetValueKind() == JsonValueKind.Number && (double)child is >= 1 and not 100)),
    ];

    [Fact]
    public void TheParserAgreesWithTheModel() => Seeds.Run(nameof(TheParserAgreesWithTheModel), static random =>
    {
        for (var round = 0; round < 3000; round++)
        {
            var source = Damage(NextDocument(random, depth: 3), random);
            var isRead = JsonParser.Parse(source, new WorkMeter(), out var text) is null;
            Assert.True(MeaningOf(source) == (isRead ? MeaningOf(text.ToArray()) ?? "unreadable" : null), Wire.Text(source));

            // A replica parses the stored text again.
            Assert.True(!isRead || (JsonParser.Parse(text.Span, new WorkMeter(), out var again) is null && again.Span.SequenceEqual(text.Span)), Wire.Text(source));
        }
    });

    [Fact]
    public void PathsFindAndChangeWhatTheModelDoes() => Seeds.Run(nameof(PathsFindAndChangeWhatTheModelDoes), static random =>
    {
        using var runner = new CommandRunner();
        for (var round = 0; round < 1500; round++)
        {
            var source = NextDocument(random, depth: 4);
            var model = JsonNode.Parse(source)!;
            var (path, matches) = NextPath(model, random);
            _ = Run("JSON.SET", "$", source);
            Expect(new JsonArray([.. matches.Select(static match => match.DeepClone())]), Run("JSON.GET", path));
            Assert.Matches(@"^(?:\$|-ERR )", runner.Run(Wire.Bytes("JSON.GET"), Wire.Bytes("k"), Damage(path, random)));

            var (words, change) = NextChange(random);
            Assert.NotEqual('-', Run(words[0], [path, .. words[1..]])[0]);
            matches.Distinct().ToList().ForEach(change);
            var isEmptied = words[0] == "JSON.DEL" && matches.Length > 0 && !Children(model).Any();
            Assert.Equal(isEmptied ? "+OK\r\n" : "$-1\r\n", Run("JSON.SET", "$", model is JsonArray ? "[]" : "{}", "NX"));
            Expect(model, Run("JSON.GET", "."));

            void Expect(JsonNode expected, string reply) =>
                Assert.True(JsonNode.DeepEquals(expected, JsonNode.Parse(Wire.Bytes(reply.Split("\r\n")[1]))), $"{path} in {source}: {reply}, not {expected.ToJsonString()}");
        }

        string Run(string name, params string[] words) => runner.Run([.. words.Prepend("k").Prepend(name).Select(Encoding.UTF8.GetBytes)]);
    });

    private static (string[] Words, Action<JsonNode> Change) NextChange(Random random) => random.Next(6) switch
    {
        0 => (["JSON.DEL"], Remove),
        1 => (["JSON.SET", "7", "XX"], static node => node.ReplaceWith(JsonNode.Parse("7"))),
        2 => (["JSON.ARRAPPEND", "7"], static node => (node as JsonArray)?.Add(JsonNode.Parse("7"))),
        3 => (["JSON.ARRINSERT", "0", "7"], static node => (node as JsonArray)?.Insert(0, JsonNode.Parse("7"))),
        4 => (["JSON.ARRPOP", "0"], static node => Elements(node).Take(1).ToList().ForEach(Remove)),
        _ => (["JSON.ARRTRIM", "1", "2"], static node => Elements(node).Where(static (_, index) => index is not (1 or 2)).ToList().ForEach(Remove)),
    };

    private static void Remove(JsonNode node) => _ = node.Parent is JsonArray array ? array.Remove(node) : node.Parent!.AsObject().Remove(node.GetPropertyName());

    private static (string Path, JsonNode[] Matches) NextPath(JsonNode root, Random random)
    {
        var (path, matches) = (new StringBuilder("$"), new[] { root });
        for (var steps = random.Next(1, 4); steps > 0; steps--)
        {
            var ((text, select), descends) = (Selectors[random.Next(Selectors.Length)], random.Next(2) == 0);
            _ = path.Append(descends ? ".." : text[0] == '[' ? "" : ".").Append(text);
            matches = [.. (descends ? matches.SelectMany(Descendants) : matches).SelectMany(select)];
        }

        return (path.ToString(), matches);
    }

    private static string NextDocument(Random random, int depth) => (depth == 0 ? 0 : random.Next(5)) switch
    {
        0 => Scalars[random.Next(Scalars.Length)],
        < 3 => $"[{string.Join(" ,", Enumerable.Range(0, random.Next(5)).Select(_ => NextDocument(random, depth - 1)))}]",
        _ => $"{{{string.Join(",\n", Names.Where(_ => random.Next(2) == 0).Select(name => $"\"{name}\": {NextDocument(random, depth - 1)}"))}}}",
    };

    private static byte[] Damage(string text, Random random)
    {
        var (bytes, marks) = (Encoding.UTF8.GetBytes(text), Wire.Bytes("[]{}(),:.\"'\\?@$-+09eua \0\u00ff"));
        for (var faults = random.Next(3); faults > 0; faults--)
        {
            var at = random.Next(bytes.Length + 1);
            bytes = [.. bytes.Take(at), .. random.GetItems(marks, random.Next(2)), .. bytes.Skip(random.Next(9) == 0 ? bytes.Length : at + random.Next(2))];
        }

        return bytes;
    }

    /// <returns>Null: the model refuses the text.</returns>
    private static string? MeaningOf(byte[] text)
    {
        try
        {
            using var document = JsonDocument.Parse(text);
            return Utf8.IsValid(text) ? MeaningOf(document.RootElement) : null;
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or FormatException)
        {
            return null;
        }
    }

    private static string MeaningOf(JsonElement value) => value.ValueKind switch
    {
        JsonValueKind.Array => $"[{string.Join(',', value.EnumerateArray().Select(MeaningOf))}]",
        JsonValueKind.Object => $"{{{string.Join(',', value.EnumerateObject()
            .GroupBy(static member => member.Name, static member => MeaningOf(member.Value), StringComparer.Ordinal).Select(static same => $"{same.Key}:{same.Last()}"))}}}",
        JsonValueKind.Number => double.IsFinite(value.GetDouble()) ? $"{BitConverter.DoubleToUInt64Bits(value.GetDouble())}" : throw new FormatException("too large"),
        JsonValueKind.String => $"'{value.GetString()}'",
        _ => value.GetRawText(),
    };

    private static IEnumerable<JsonNode> Member(JsonNode node, string name) => (node as JsonObject)?[name] is { } value ? [value] : [];

    private static IEnumerable<JsonNode> Elements(JsonNode node) => (node as JsonArray ?? []).OfType<JsonNode>();

    private static IEnumerable<JsonNode> Children(JsonNode node) => node is JsonObject members ? members.Select(static member => member.Value!) : Elements(node);

    private static IEnumerable<JsonNode> Descendants(JsonNode node) => Children(node).SelectMany(Descendants).Prepend(node);
}
