using KvNode.Commands;
using KvNode.Commands.Types.TimeSeries;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>The rights to keys that a command finds in the store, or ties to each other.</summary>
public sealed class UnnamedKeyRightsTests : IDisposable
{
    private const string NoKey = "-NOPERM No permissions to access a key";
    private const string NoKeyInScript = "-ERR ACL failure in script: No permissions to access a key";
    private const string NoSeries = "-NOPERM TSDB: current user doesn't have read permission to one or more keys that match the specified filter";
    private const string NoName = "-NOPERM a key with compaction rules can only get a name that the user may read";
    private const string Call = "`return redis.pcall(unpack(ARGV))` 0";
    private const string Rule = "TS.CREATERULE pay:a own:a AGGREGATION last 1";
    private const string OwnRule = "TS.CREATE own:s ; TS.CREATERULE own:s own:a AGGREGATION last 1";

    private readonly LoneNode _node = new() { Level = ClusterLevel.Sixth };
    private readonly LoneNode.LoneClient _client;

    public UnnamedKeyRightsTests()
    {
        _client = _node.Connect();
        Assert.Equal("1 1 1 OK", Ask("TS.ADD pay:a 1 7 LABELS all 1 of pay secret 1 ; TS.ADD own:a 1 5 LABELS all 1 of own ; RPUSH own:l x ; SET pay:x 9"));
    }

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData("%W~pay:* ~own:*", NoKey)]
    [InlineData("%R~pay:* ~own:*", NoKey)]
    [InlineData("~pay:* %W~own:*", NoKey)]
    [InlineData("~pay:* ~own:*", "OK")]
    [InlineData("%R~* %W~pay:* %W~own:*", "OK")]
    public void ARuleNeedsBothRightsOnBothKeys(string patterns, string reply)
    {
        LogIn(patterns);
        Assert.Equal(reply, Ask(Rule));
    }

    [Theory]
    [InlineData("TS.ALTER KEY links LINKS")]
    [InlineData("RESTORE KEY 0 PAYLOAD REPLACE")]
    [InlineData("RESTORE-ASKING KEY 0 PAYLOAD REPLACE")]
    [InlineData("SLOTSRESTORE own:p 0 PLAIN KEY 0 PAYLOAD")]
    public void ARuleWithinAnArgumentNeedsTheSameRights(string form)
    {
        var plain = PayloadOf("own:a");
        Assert.Equal("OK", Ask(Rule));
        string[][] ends = [Fill("pay:a"), Fill("own:a")];
        LogIn("%W~pay:* ~own:*");
        Assert.All(ends, words => Assert.Equal(NoKey, Send(words)));
        Assert.All(ends, words => Assert.Equal(NoKeyInScript, Send([.. Words($"EVAL {Call}"), .. words])));
        Assert.All(ends, words => Assert.Equal("User u has no permissions to access the 'pay:a' key", Send(["ACL", "DRYRUN", "u", .. words])));
        Assert.Contains("count 2 reason key context toplevel object pay:a ", Ask("ACL LOG"), StringComparison.Ordinal);
        Assert.Equal("OK", Send(["RESTORE", "pay:b", "0", plain]));

        _node.Level = ClusterLevel.Fifth;
        Assert.All(ends, words => Assert.Equal("OK", Send([.. Words($"EVAL {Call}"), .. words])));
        LogIn("~pay:* ~own:*");
        Assert.All(ends, words => Assert.Equal("OK", Send(words)));

        string[] Fill(string key) =>
            [.. Words(form).Select(word => word switch { "KEY" => key, "LINKS" => LinksOf(key), "PAYLOAD" => PayloadOf(key), "PLAIN" => plain, _ => word })];
    }

    [Fact]
    public void ADamagedPayloadGetsAnError()
    {
        Assert.Equal("OK", Ask(Rule));
        var payload = PayloadOf("pay:a");
        LogIn("~own:*");
        for (var at = 0; at < payload.Length; at++)
        {
            string[] damaged = [payload[..at], payload[..at] + (char)(payload[at] ^ 0xC3) + payload[(at + 1)..]];
            Assert.All(damaged, bytes => Assert.Matches("^-(ERR|NOPERM) ", Send(["RESTORE", "own:b", "0", bytes])));
        }
    }

    [Theory]
    [InlineData("RENAME own:s pay:b", NoName)]
    [InlineData("RENAMENX own:s pay:b", NoName)]
    [InlineData("RENAME own:a pay:b", NoName)]
    [InlineData($"EVAL {Call} RENAME own:s pay:b", NoName)]
    [InlineData("SET own:x 1 ; MULTI ; RENAME own:s own:t ; RENAME own:t pay:b ; EXEC", $"OK OK QUEUED QUEUED [OK {NoName}]")]
    [InlineData("MULTI ; CLIENT SETNAME n ; RENAME own:s pay:b ; EXEC", $"OK QUEUED QUEUED [OK {NoName}]")]
    public void ARuleDoesNotMoveToANameThatTheUserMayNotRead(string commands, string replies)
    {
        LogIn("%W~pay:* ~own:*");
        Assert.Equal($"OK OK {replies} 0", Ask($"{OwnRule} ; {commands} ; EXISTS pay:b"));
        Assert.Matches(@"^\[\[count 1 reason key context \w+ object pay:b ", Ask("ACL LOG"));
        Assert.Equal("OK OK OK", Ask("RENAME own:l pay:l ; TS.CREATE own:plain ; RENAME own:plain pay:plain"));
    }

    [Fact]
    public async Task EachRenameOfAnEntryHasItsOwnUser()
    {
        LogIn("%W~pay:* ~own:*");
        Assert.Equal("OK OK", Ask(OwnRule));
        using var admin = _node.Connect();
        using var first = _node.Connect();
        _node.HoldBatches();
        Task<string>[] replies =
        [
            first.Begin(CopyNode.Encode(["SET", "k", "1"])),
            _client.Begin(CopyNode.Encode(["RENAME", "own:s", "pay:b"])),
            admin.Begin(CopyNode.Encode(["RENAME", "own:a", "pay:c"])),
        ];
        await _node.Turns.Run(static () => Task.CompletedTask);
        _node.ResumeBatches();
        Assert.Equal($"+OK\r\n{NoName}\r\n+OK\r\n", string.Concat(await Task.WhenAll(replies)));
    }

    [Theory]
    [InlineData("TS.QUERYINDEX")]
    [InlineData("TS.MGET WITHLABELS FILTER")]
    [InlineData("TS.MRANGE - + WITHLABELS FILTER")]
    [InlineData("TS.MREVRANGE 8 9 EXCLUDEEMPTY FILTER")]
    public void AQueryByLabelNeedsTheSeriesThatMatch(string query)
    {
        var (own, all) = (Ask($"{query} of=own"), Ask($"{query} all=1"));
        LogIn("~own:* %W~pay:* `(~* +get)`");
        ExpectOnEachPath($"{query} of=own", own);
        ExpectOnEachPath($"{query} all=1 secret=", own);
        Assert.Equal("OK []", Ask($"ACL DRYRUN u {query} of=own ; ACL LOG"));
        Assert.Equal("User u has no permissions to read all series that match []", Ask($"ACL DRYRUN u {query} all=1 ; ACL LOG"));
        ExpectOnEachPath($"{query} all=1", NoSeries);
        Assert.Matches(@"^\[\[count 2 reason key context lua .*\[count 3 reason key context multi .*\[count 2 reason key context toplevel ", Ask("ACL LOG"));
        Assert.Equal($"OK {NoSeries} OK {all}", Ask($"SET own:x 1 ; {query} all=1 ; AUTH default x ; {query} all=1"));

        Assert.Equal("OK", Ask("ACL SETUSER default resetkeys"));
        LogIn("%R~* ~own:*");
        ExpectOnEachPath($"{query} all=1", all);
        LogIn("~own:* `(%R~pay:* +@read)`");
        ExpectOnEachPath($"{query} all=1", all);
    }

    [Fact]
    public void LabelsAndRulesLeaveOutTheSeriesThatTheUserMayNotRead()
    {
        Assert.Equal("OK", Ask(Rule));
        LogIn("~own:*");
        ExpectOnEachPath("TS.QUERYLABELS LABELS", "[all of]");
        ExpectOnEachPath("TS.QUERYLABELS VALUES of FILTER all=1", "[own]");
        Assert.Contains("sourceKey nil rules []", Ask("TS.INFO own:a"), StringComparison.Ordinal);
        LogIn("~pay:*");
        Assert.Contains("sourceKey nil rules []", Ask("TS.INFO pay:a"), StringComparison.Ordinal);
        LogIn("%R~pay:* %R~own:*");
        Assert.Matches(@"sourceKey pay:a .* rules \[\[own:a ", Ask("TS.INFO own:a ; TS.INFO pay:a"));
    }

    [Theory]
    [InlineData("SORT_RO own:l BY pay:* GET pay:*", "[9]")]
    [InlineData("SORT own:l BY pay:* GET pay:* STORE own:m", "1")]
    [InlineData("SORT own:l BY pay:* STORE pay:m", NoKey)]
    public void OnlyAWriteOfUnnamedKeysNeedsMoreThanReadingAll(string command, string reply)
    {
        LogIn("%W~* ~own:* ~pay:* ~?*");
        Assert.Equal(NoKey, Ask(command));
        LogIn("%R~* ~own:*");
        Assert.Equal(reply, Ask(command));
    }

    [Theory]
    [InlineData("%W~pay:* ~own:*", Rule, "OK", NoKeyInScript)]
    [InlineData("%R~*", "TS.QUERYINDEX of=own", NoKeyInScript, "[own:a]")]
    [InlineData("~own:*", "TS.QUERYLABELS LABELS", NoKeyInScript, "[all of]")]
    [InlineData("%R~*", "KEYS pay:x WITHVALUES", NoKeyInScript, "[pay:x 9]")]
    [InlineData("%R~*", "SORT own:l BY pay:*", NoKeyInScript, "[x]")]
    public void AScriptHasTheRightsOfItsLevel(string patterns, string command, string fifth, string sixth)
    {
        LogIn(patterns);
        foreach (var (level, reply) in new[] { (ClusterLevel.Fifth, fifth), (ClusterLevel.Sixth, sixth) })
        {
            _node.Level = level;
            Assert.Equal(reply, Ask($"EVAL {Call} {command}"));
            Assert.Equal(reply == NoKeyInScript ? "nil" : "1", Ask($"EVAL `return redis.acl_check_cmd(unpack(ARGV))` 0 {command}"));
        }
    }

    [Fact]
    public void AtLevelFiveOnlyTheClientsNodeHasTheNewRules()
    {
        _node.Level = ClusterLevel.Fifth;
        LogIn("%W~pay:* ~own:*");
        Assert.Equal($"{NoKey} [own:a] OK OK OK", Ask($"{Rule} ; TS.QUERYINDEX of=own ; {OwnRule} ; RENAME own:s pay:b"));
        Assert.Matches("sourceKey nil .* sourceKey pay:b ", Ask($"TS.INFO own:a ; EVAL {Call} TS.INFO own:a"));
    }

    [Theory]
    [InlineData(ClusterLevel.Fifth, Rule, "OK")]
    [InlineData(ClusterLevel.Sixth, Rule, NoKey)]
    [InlineData(ClusterLevel.Fifth, $"MULTI ; {Rule} ; EXEC", "OK QUEUED [OK]")]
    [InlineData(ClusterLevel.Sixth, $"MULTI ; {Rule} ; EXEC", "OK QUEUED -EXECABORT")]
    [InlineData(ClusterLevel.Fifth, "MULTI ; SET own:x 1 ; TS.QUERYINDEX of=own ; EXEC", "OK QUEUED QUEUED -EXECABORT")]
    [InlineData(ClusterLevel.Sixth, "MULTI ; SET own:x 1 ; TS.QUERYINDEX of=own ; EXEC", "OK QUEUED QUEUED [OK [own:a]]")]
    public void AnEntryAfterAChangeOfRightsIsCheckedAtItsLevel(int level, string commands, string replies)
    {
        _node.Level = level;
        LogIn("~*");
        _node.Miss("ACL SETUSER u resetkeys %W~pay:* ~own:*");
        Assert.StartsWith(replies, Ask(commands), StringComparison.Ordinal);
    }

    private void ExpectOnEachPath(string read, string reply)
    {
        Assert.Equal($"{reply} OK {reply}", Ask($"{read} ; SET own:x 1 ; {read}"));
        Assert.Equal($"OK QUEUED [{reply}]", Ask($"MULTI ; {read} ; EXEC"));
        Assert.Equal($"OK QUEUED QUEUED [OK {reply}]", Ask($"MULTI ; SET own:x 1 ; {read} ; EXEC"));
        Assert.Equal($"OK QUEUED QUEUED QUEUED [OK OK {reply}]", Ask($"MULTI ; CLIENT SETNAME n ; SET own:x 1 ; {read} ; EXEC"));
        Assert.Equal($"{reply} {reply}", Ask($"EVAL {Call} {read} ; EVAL_RO {Call} {read}"));
    }

    private string LinksOf(string key)
    {
        using var view = _node.Store.OpenView();
        return Wire.Text(view.Series(Wire.Bytes(key)).Links);
    }

    /// <summary>The value as a file has it, because DUMP leaves the rules out.</summary>
    private string PayloadOf(string key)
    {
        using var view = _node.Store.OpenView();
        using var payload = new RespWriter();
        RdbWriter.WriteType(payload, RdbTypes.Module);
        new SeriesCodec().Write(payload, view, Wire.Bytes(key), step: null);
        RdbPayload.Close(payload);
        return Wire.Text(payload.Written);
    }

    private void LogIn(string patterns) => Assert.Equal("OK OK", Ask($"ACL SETUSER u reset on nopass +@all {patterns} ; AUTH u x"));

    private string Send(string[] words) => Show(Wire.ToJson(_client.Ask(words)));

    private string Ask(string pipeline)
    {
        byte[][] commands = [.. pipeline.Split(" ; ").Select(static line => CopyNode.Encode(Words(line)))];
        return Show(Wire.ToJson($"*{commands.Length}\r\n{_client.Ask(commands)}"))[1..^1];
    }
}
