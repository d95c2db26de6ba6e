using System.Text;
using System.Text.RegularExpressions;
using KvNode.Cluster.Tests;
using KvNode.Conformance.SameAsRedis;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Through a front of three shards, each command answers as at one standalone node, or with a refusal that <see cref="Comparison"/> lists.</summary>
public sealed partial class FrontRowTests(FrontFixture fixture) : IClassFixture<FrontFixture>
{
    private const string Content = "KEYS * WITHVALUES; DBSIZE";

    // The replies of these tell of the node, its clock or chance. Only their type is compared.
    private static readonly string[] OfNode = ["INFO", "TIME", "HELLO", "RANDOMKEY", "SPOP", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER", "LOLWUT"];

    // The replies of these have times, revisions or random counters. Their numbers are not compared.
    private static readonly string[] Timed = ["TTL", "PTTL", "HTTL", "HPTTL", "GETREV", "OBJECT", "XPENDING", "XINFO", "XREADGROUP"];

    // Only these may be refused although all their keys have one tag.
    private static readonly string[] RefusedWithOneTag =
        ["ACL", "ASKING", "BGREWRITEAOF", "BGSAVE", "CLUSTER", "COPY", "EVAL", "FEED", "FT.CREATE", "MIGRATE", "MOVE", "RAFT", "SAVE", "SLOT", "SWAPDB", "TS.M", "TS.QUERY"];

    private readonly ShardSet _shards = fixture.Shards;

    [Theory]
    [InlineData("{b}", 2)]
    [InlineData("", 3)]
    public void EachRowAnswersAsAtOneNode(string tag, int protocol)
    {
        var refused = CompareEachRow(fixture, tag, protocol, mayCrossSlots: tag.Length == 0);
        Assert.DoesNotContain(refused, name => tag.Length > 0 && !Array.Exists(RefusedWithOneTag, prefix => name.StartsWith(prefix, StringComparison.Ordinal)));
    }

    /// <returns>The names of the refused commands.</returns>
    internal static List<string> CompareEachRow(FrontFixture fixture, string tag, int protocol, bool mayCrossSlots)
    {
        fixture.Reset(isLoose: true);
        using var other = new Codis.FakeTarget(Codis.FakeTarget.TakeAll).Start();
        var standalone = fixture.ConnectStandalone(protocol);
        var comparison = new Comparison(fixture.Shards.Front(protocol: protocol), standalone, mayCrossSlots);
        standalone.Expect("FUNCTION FLUSH", "+OK");
        var words = new RowWords(standalone);
        var keys = WriteRowCases.Keys.Replace("\n", "; ", StringComparison.Ordinal);
        foreach (var line in RowCases.Of(fixture.ConnectStandalone()))
        {
            var hasKeys = RowCases.Written.Contains(line);
            if (hasKeys)
            {
                comparison.Run([.. Tagged(line.Contains("FUNCTION", StringComparison.Ordinal) ? $"FUNCTION FLUSH; {keys}" : keys, tag).Select(words.Of)]);
            }

            var refused = comparison.Refused.Count;
            foreach (var command in Tagged(Fill(line, other.Port), tag).TakeWhile(_ => comparison.Refused.Count == refused))
            {
                comparison.Run([words.Of(command)], hasKeys ? Comparable : static (_, reply) => reply[0] == '-' ? reply : reply[..1]);
            }

            if (hasKeys)
            {
                comparison.Run([.. Content.Split("; ").Select(Script.Words)]);
            }
        }

        // FLUSHALL would leave the feed to the next test.
        comparison.Run([Script.Words("FEED DROP feed")]);
        Assert.True(comparison.Differences.Count == 0, string.Join('\n', comparison.Differences));
        return comparison.Refused;
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(3, false)]
    public void TheScriptsOfEachFamilyAnswerAsAtOneNode(int protocol, bool isLoose)
    {
        List<string> differences = [];
        var scripts = Family.All.SelectMany(static family => family.ScriptOracles.SelectMany(family.ScriptsBeside)).Distinct().Where(static script => !OfOneNode().IsMatch(script));

        // The two cases share the scripts.
        foreach (var script in scripts.Where((_, i) => Soak.IsOn || i % 2 == protocol % 2))
        {
            fixture.Reset(isLoose);
            if (HasOwnDialogue().IsMatch(script))
            {
                var found = Script.Run(_shards.FrontPort(1), script, protocol);
                var wanted = Script.Run(fixture.Standalone.Port, script, protocol);
                if (found != wanted && !Comparison.Refusal().IsMatch(found) && !Comparison.CrossSlot().IsMatch(found))
                {
                    differences.Add($"{script}\n  node  {Comparison.Print(wanted)}\n  front {Comparison.Print(found)}");
                }

                continue;
            }

            var comparison = new Comparison(_shards.Front(protocol: protocol), fixture.ConnectStandalone(protocol), mayCrossSlots: true);
            comparison.Run([.. script.Split(';', StringSplitOptions.TrimEntries).Select(Script.Words)], Comparable);
            differences.AddRange(comparison.Differences.Take(2));
        }

        Assert.True(differences.Count == 0, string.Join('\n', differences));
    }

    [Theory]
    [InlineData("", 2, false)]
    [InlineData("", 3, true)]
    [InlineData("{a}", 3, false)]
    public void RandomPipelinesAnswerAsAtOneNode(string tag, int protocol, bool isLoose) => Seeds.Run($"{nameof(RandomPipelinesAnswerAsAtOneNode)}({tag}, {protocol})", random =>
    {
        List<string> differences = [];
        var end = DateTime.UtcNow + Soak.Time(TimeSpan.Zero);
        do
        {
            foreach (var family in Family.All.Where(static family => family.Random.Length > 0))
            {
                fixture.Reset(isLoose);
                var comparison = new Comparison(_shards.Front(random.Next(3), protocol), fixture.ConnectStandalone(protocol), mayCrossSlots: tag.Length == 0);
                string[] forms = [.. family.Random.Where(static form => !form.Contains("{database}", StringComparison.Ordinal) || form.StartsWith('F'))];
                for (var i = 0; i < 6 && comparison.Differences.Count == 0; i++)
                {
                    comparison.Run([.. Pipeline(forms, random).Select(command => Script.Words(RandomKey().Replace(command, tag + "$0")))], Comparable);
                }

                Assert.True(comparison.Compared > comparison.Refused.Count, family.Name);
                differences.AddRange(comparison.Differences.Take(1));
            }
        }
        while (DateTime.UtcNow < end);

        Assert.True(differences.Count == 0, string.Join('\n', differences));
    });

    private static IEnumerable<string> Pipeline(string[] forms, Random random)
    {
        string[] Draw(int count) => [.. Enumerable.Range(0, count).Select(_ => Script.Fill(forms[random.Next(forms.Length)], random))];

        // A refusal or a time within the reply of EXEC could not be told from a difference.
        var queued = Draw(random.Next(1, 4))
            .Where(static command => !Timed.Concat(OfNode).Contains(command.Split(' ')[0]) && !command.Contains("unpack(ARGV)", StringComparison.Ordinal));
        return [.. Draw(random.Next(1, 25)), "MULTI", .. queued, "EXEC", .. Draw(random.Next(5)), .. Content.Split("; ")];
    }

    private static string Fill(string line, int otherPort) => new StringBuilder(line)
        .Replace("<other>", $"127.0.0.1 {otherPort}").Replace(RowCases.AnyWord, "0").Replace($" {RowCases.MoreWords}", "").Replace("<slot>", "1")
        .Replace("* f v; XIDMPRECORD x p m <last>", "6-1 f v; XIDMPRECORD x p m 6-1").ToString();

    private static string[] Tagged(string script, string tag) => OneLetter().Replace(script, match => tag + match.Value).Split("; ");

    private static string Comparable(RespArgument[] command, string reply) => Comparison.NameOf(command) switch
    {
        _ when reply[0] == '-' => reply,
        var name when OfNode.Contains(name) => reply[..1],
        var name when Timed.Contains(name) => Number().Replace(reply, ":0"),

        // The payload of a stream has times, and the list of a feed has revisions.
        "DUMP" or "FEED" => reply.Split('\r')[0],
        _ => Moment().Replace(reply, "now"),
    };

    [GeneratedRegex("(?<=[ <])[a-eg-z](?=[ ;>]|$)")]
    private static partial Regex OneLetter();

    [GeneratedRegex(@"(?<= )(?:[hklsz]\d+|lex)\b")]
    private static partial Regex RandomKey();

    [GeneratedRegex(@"(?<=[\n:])[12]\d{12}\b")]
    private static partial Regex Moment();

    [GeneratedRegex(@"(?<=^|\n):\d+")]
    private static partial Regex Number();

    // These name other servers or databases, count the connections or commands of a node, or return the text of a caught error.
    [GeneratedRegex(@"REPLICAOF|FAILOVER|MIGRATE|MEET|CLIENT KILL TYPE|SELECT [1-9]|SWAPDB|COMMANDLOG LEN|x\.err", RegexOptions.IgnoreCase)]
    private static partial Regex OfOneNode();

    // These have several connections, or not one reply for each command.
    [GeneratedRegex(@"\d> |SUBSCRIBE|CLIENT REPLY|QUIT|MONITOR", RegexOptions.IgnoreCase)]
    private static partial Regex HasOwnDialogue();
}
