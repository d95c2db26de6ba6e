using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Conformance.Codis;

/// <summary>Two nodes in the place of two codis-servers: the recorded conversation, step by step.</summary>
public sealed partial class CodisTests : IDisposable
{
    /// <summary>Steps that differ, by their line, and the reason.</summary>
    private static readonly Dictionary<int, string> Differences = new()
    {
        [102] = "KvNode reads payloads of all versions that Redis has written",
        [159] = "a sorted set moves in the version that every server reads",
        [161] = "so does a hash",
    };

    private readonly TempDirectory _directory = new("codis");
    private readonly NodeProcess _first;
    private readonly NodeProcess _second;

    public CodisTests()
    {
        _first = NodeProcess.Start(_directory.Sub("a"));
        _second = NodeProcess.Start(_directory.Sub("b"));
    }

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void KeysHaveTheSlotsOfCodis()
    {
        using var client = _first.Connect();
        foreach (var vector in CodisVectors.Read("codis-slots.jsonl"))
        {
            Assert.Equal($"[:{vector["slot"]}]", client.Text("SLOTSHASHKEY", CodisVectors.Bytes(vector["key"]!.ToString())));
        }
    }

    [Fact]
    public void TwoNodesAnswerAsTwoCodisServersDid()
    {
        var clients = new Dictionary<string, RespClient>(StringComparer.Ordinal) { ["A"] = _first.Connect(), ["B"] = _second.Connect() };
        var different = new List<int>();
        var line = 0;
        var sentAt = new List<long>();
        foreach (var step in CodisVectors.Read("codis-replies.jsonl"))
        {
            line++;
            sentAt.Add(Stopwatch.GetTimestamp());
            var to = step["to"]!.ToString();
            clients[to].Send(WithPatience(CodisVectors.Words(step["send"]!, _second.Port)));
            clients[to].Flush();
            var reply = CodisVectors.Text(clients[to].ReadRaw());

            // A step that reads a TTL comes at most five steps after the one that set it.
            if (!Fits(step, reply, Stopwatch.GetElapsedTime(sentAt[Math.Max(0, line - 6)])))
            {
                Assert.True(Differences.ContainsKey(line), $"line {line}: {step["send"]!.ToJsonString()} answers {reply}, not {step["reply"]}");
                different.Add(line);
            }

            if (step["then"]?.ToString() == "closed")
            {
                Assert.Empty(clients[to].ReadToEnd());
                clients[to].Dispose();
                clients[to] = to == "A" ? _first.Connect() : _second.Connect();
            }
        }

        Assert.Equal(Differences.Keys, different);
        clients["A"].Dispose();
        clients["B"].Dispose();
    }

    [Fact]
    public void DashboardAndProxyGetTheRepliesThatTheyKnow()
    {
        using var client = _first.Connect();
        foreach (var vector in CodisVectors.Read("codis-backend.jsonl").Take(3))
        {
            Assert.Equal("+OK", client.Text("FLUSHALL"));
            Assert.Equal("+OK", client.Text("MSET", "n18{a}", "42", "n19{a}", "42", "k318{a}", "v", "k319{a}", "v"));
            foreach (var exchange in vector["exchanges"]!.AsArray().Where(static exchange => !exchange!["reply"]!.ToString().Contains("migrated", StringComparison.Ordinal)))
            {
                client.Send(CodisVectors.Words(exchange!["send"]!, _second.Port));
                client.Flush();
                var reply = CodisVectors.Text(client.ReadRaw());
                Assert.True(
                    exchange["send"]![0]!.ToString() == "SLOTSINFO" || reply == exchange["reply"]!.ToString(), $"{exchange["send"]!.ToJsonString()}: {reply}");
            }
        }

        Assert.Equal("""["maxmemory", "0"]""", client.Text("CONFIG", "GET", "maxmemory"));
        var info = client.Call("INFO").Text;
        Assert.Matches("(?m)^run_id:[0-9a-f]{40}\r?$", info);
        Assert.Matches("(?m)^used_memory:[0-9]+\r?$", info);
    }

    /// <summary>Some recorded moves have a tenth of a second, and this machine may be slow.</summary>
    private static RespArgument[] WithPatience(RespArgument[] words)
    {
        if (words.Length > 3 && words[1].Span.SequenceEqual("127.0.0.1"u8) && int.TryParse(words[3].Span, out var milliseconds) && milliseconds >= 0)
        {
            words[3] = 15_000;
        }

        return words;
    }

    private static bool Fits(JsonNode step, string reply, TimeSpan passed)
    {
        var expected = step["reply"]!.ToString();
        if (reply == expected)
        {
            return true;
        }

        if (step["unordered"] is not null)
        {
            return Elements(reply).SequenceEqual(Elements(expected));
        }

        if (step["send"]![0]!.ToString() == "TTL" && long.TryParse(expected[1..], out var seconds) && seconds > 0)
        {
            return long.TryParse(reply[1..], out var left) && left < seconds && left >= seconds - passed.TotalSeconds - 0.5;
        }

        return step["near"] is { } near && Number().Matches(expected).Zip(Number().Matches(reply)).All(pair =>
            Math.Abs(long.Parse(pair.First.ValueSpan) - long.Parse(pair.Second.ValueSpan)) <= near.GetValue<long>() + passed.TotalMilliseconds);
    }

    /// <summary>The strings of a reply without those that each piece repeats.</summary>
    private static IEnumerable<string> Elements(string reply) => reply.Split("\r\n")
        .Where(static word => word.Length > 0 && word[0] is not ('*' or '$' or ':')).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal);

    [GeneratedRegex("-?[0-9]+")]
    private static partial Regex Number();
}
