using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvNode.Conformance.Codis;

namespace KvNode.Conformance.Http;

/// <summary>A node in the place of Webdis and its Redis: the recorded requests, one after another.</summary>
public sealed partial class WebdisTests
{
    private const string Settings =
        """{"http_max_request_size":1048576,"origins":["*"],"acl":[{"disabled":["DEBUG","FLUSHDB"]},{"http_basic_auth":"user:password","enabled":["DEBUG"]}]}""";

    private const int CoordinatesLine = 152;
    private const string ShortCoordinates = """{"GEORADIUS":[{"name":"Palermo","dist":"34.1601","coords":["13.361389338970184","38.1155563954963"]}]}""";

    /// <summary>Answers that differ, by their line, and the reason.</summary>
    private static readonly Dictionary<int, string> Differences = new()
    {
        [31] = "arrays are whole in RESP",
        [104] = "a slash in front of a command in a body does no harm",
        [118] = "all other methods are refused alike",
        [122] = "a database that does not exist is an error",
        [125] = "INFO keyspace has subexpiry, as in Redis 7.4",
        [129] = "a wrong password is told so",
        [130] = "rules name whole commands",
        [133] = "so does the list of commands that are always refused",
        [142] = "the browsers that asked for this file are gone",
        [CoordinatesLine] = "coordinates have the short text of Redis 8",
    };

    [Fact]
    public void ANodeAnswersAsWebdisDid()
    {
        using var node = new HttpNode(Settings, "--enable-debug-command");
        var wire = node.Connect();
        var (line, different) = (0, new List<int>());
        foreach (var step in CodisVectors.Read("webdis-http.jsonl", "Http"))
        {
            line++;
            var answer = Ask(wire, step);
            if (Difference(step["answer"]!, answer) is { } difference)
            {
                different.Add(line);
                Assert.True(Differences.ContainsKey(line), $"line {line}: {step["method"]} {step["target"]} {difference}");
                Assert.True(line != CoordinatesLine || difference.Contains(ShortCoordinates, StringComparison.Ordinal), difference);
            }

            if (answer.Headers.GetValueOrDefault("Connection") == "close")
            {
                wire.Dispose();
                wire = node.Connect();
            }
        }

        wire.Dispose();
        Assert.Equal(Differences.Keys, different);
    }

    private static HttpAnswer Ask(HttpWire wire, JsonNode step)
    {
        var headers = string.Concat((step["headers"]?.AsObject() ?? []).Select(static header => $"{header.Key}: {header.Value}\r\n"));
        var (target, body) = (step["target"]!.ToString(), step["body"]?.ToString() ?? "");
        if (step["body"] is JsonObject tooLong)
        {
            // Neither server reads such a body, so a client that sends it races with a reset of the connection.
            wire.Send($"{step["method"]} {target} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {tooLong["times"]}\r\n\r\n");
            return wire.Receive();
        }

        // The web server refuses a zero byte in a path, but not in a body.
        return target.Contains("%00", StringComparison.Ordinal)
            ? wire.Ask("POST", "/", headers, target[1..])
            : wire.Ask(step["method"]!.ToString(), target, headers, body);
    }

    /// <summary>Compares what clients can rely on.</summary>
    private static string? Difference(JsonNode expected, HttpAnswer answer)
    {
        if ((int)expected["status"]! != answer.Status || WithoutTimes(expected["body"]!.ToString()) != WithoutTimes(answer.Body))
        {
            return $"answers {answer.Status} {answer.Body}, not {expected["status"]} {expected["body"]}";
        }

        // A time in the body changes its length and its tag.
        foreach (var header in ElapsedTime().IsMatch(answer.Body) ? [] : expected["headers"]!.AsArray())
        {
            var (name, value) = (header![0]!.ToString(), header[1]!.ToString());
            if (name != "Connection" && (name != "Content-Length" || value != "0") && answer.Headers.GetValueOrDefault(name) != value)
            {
                return $"has {name}: {answer.Headers.GetValueOrDefault(name)}, not {value}";
            }
        }

        return null;
    }

    private static string WithoutTimes(string body) => ElapsedTime().Replace(body, "");

    [GeneratedRegex("\"elapsedtime\":[0-9]+")]
    private static partial Regex ElapsedTime();
}
