using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Replies, errors and rights, as a client gets them.</summary>
public sealed class FeedCommandTests : IDisposable
{
    private const string Busy = "-BUSYKEY Target key name already exists.";
    private const string Written = "-ERR the server writes this stream; FEED DROP ends that";

    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public FeedCommandTests()
    {
        _client = _node.Connect();
        Expect(("FEED CREATE f p: VALUES", "+OK"), ("MSET p: 0 p:a 1 q 2", "+OK"));
    }

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Fact]
    public void BadInputGetsAnError() => Expect(
        ("FEED CREATE g", "-ERR wrong number of arguments for 'feed|create' command"), ("FEED CREATE g p MAXLEN", "-ERR syntax error"),
        ("FEED CREATE g p OTHER 1", "-ERR syntax error"), ("FEED CREATE g p MAXLEN 0", "-ERR MAXLEN must be positive"),
        ("FEED CREATE g p maxbytes -1", "-ERR MAXBYTES must be positive"), ("FEED CREATE g p MAXLEN ~", "-ERR value is not an integer or out of range"),
        ("FEED LIST f AFTER", "-ERR syntax error"), ("FEED LIST f COUNT 0", "-ERR COUNT must be positive"), ("FEED LIST q", "-ERR no such feed"),
        ($"FEED LIST {new string('k', 65_536)}", "-ERR no such feed"), ("FEED DROP q", ":0"), ("EXISTS g", ":0"),
        ("FEED CREATE f p:", Busy), ("FEED CREATE f p VALUES", Busy), ("FEED CREATE q p:", Busy),
        ("XADD x 1-0 a b", "$3 1-0"), ("FEED CREATE x p:", Busy), ("XADD x 9999-0 op end left 0", "$6 9999-0"), ("FEED CREATE x p:", Busy));

    [Fact]
    public void OnlyTheServerAddsAndRemovesEntries() => Expect(
        ("XADD f * a b", Written), ("XTRIM f MAXLEN 0", Written), ("XSETID f 99", Written), ("XDEL f 1-0", Written), ("XDELEX f IDS 1 1-0", Written),
        ("XACKDEL f g IDS 1 1-0", Written), ("FEED DROP f", ":1"), ("FEED DROP f", ":0"), ("SET p:b 1", "+OK"),
        ("XRANGE f 3 +", "*1 *2 $3 9-0 *4 $2 op $3 end $4 left $1 0"), ("XDEL f 1-0", ":1"), ("FEED CREATE f other", "+OK"), ("XLEN f", ":4"));

    [Fact]
    public void ListGivesThePositionAndAPage()
    {
        const string First = "*2 $3 2-1 *1 *6 $3 key $2 p: $4 type $6 string $5 value $1 0";
        Expect(
            ("FEED LIST f COUNT 1", First), ("FEED LIST f COUNT 1 AFTER a", First), ("FEED LIST f AFTER p:a", "*2 $3 2-1 *0"), ("PEXPIREAT p:a 9000", ":1"),
            ("FEED LIST f AFTER p:", "*2 $3 3-0 *1 *8 $3 key $3 p:a $4 type $6 string $4 pxat $4 9000 $5 value $1 1"));
    }

    [Fact]
    public void AReaderWhoFellBehindIsTold()
    {
        const string Gap = "-FEEDGAP entries up to 2-0 are gone";
        const string Rest = "*1 *2 $1 f *1 *2 $3 2-1 *10 $2 op $3 put $3 key $3 p:a $4 type $6 string $5 value $1 1 $4 left $1 0";
        Expect(
            ("XGROUP CREATE f g 1-0", "+OK"), ("FEED CREATE f p: VALUES MAXLEN 1", "+OK"), ("XREAD STREAMS f 1-0", Gap), ("XREAD BLOCK 0 STREAMS none f 0 0", Gap),
            ("XREADGROUP GROUP g c BLOCK 0 STREAMS f >", Gap), ("XREAD STREAMS f 2-0", Rest), ("XGROUP SETID f g 2-0", "+OK"),
            ("XREADGROUP GROUP g c STREAMS f >", Rest), ("COPY f x", ":1"), ("XREAD STREAMS x 0", Rest.Replace("$1 f", "$1 x", StringComparison.Ordinal)),
            ("FEED DROP f", ":1"), ("XREAD STREAMS f 1-0", Gap));
    }

    [Theory]
    [InlineData("XREAD BLOCK 0 STREAMS f $", "SET p:b 1", "p:b")]
    [InlineData("XREAD BLOCK 0 STREAMS f $", "FLUSHALL", "reset")]
    [InlineData("XREAD BLOCK 0 STREAMS f $", "MSET p:b 1 p:c 1", "-FEEDGAP")]
    [InlineData("XREADGROUP GROUP g c BLOCK 0 STREAMS f >", "MSET p:b 1 p:c 1", "-FEEDGAP")]
    [InlineData("XREADGROUP GROUP g c BLOCK 0 STREAMS f >", "DEL f", "-NOGROUP")]
    [InlineData("XREAD BLOCK 0 STREAMS f $", "MULTI; FEED DROP f; DEL f; EXEC", "-FEEDGAP")]
    [InlineData("XREAD BLOCK 0 STREAMS f $", "MULTI; FEED DROP f; FLUSHALL; EXEC", "-FEEDGAP")]
    [InlineData("XREAD BLOCK 0 STREAMS f $", "MULTI; FEED DROP f; XTRIM f MAXLEN 0; EXEC", "-FEEDGAP")]
    [InlineData("XREAD BLOCK 0 STREAMS f $", "MULTI; FEED DROP f; SET f 1; EXEC", "-WRONGTYPE")]
    public async Task ABlockedReaderWakes(string read, string write, string part)
    {
        Expect(("FEED CREATE f p: VALUES MAXLEN 1", "+OK"), ("XGROUP CREATE f g $", "+OK"));
        using var reader = _node.Connect();
        var reply = reader.Begin(SlotNode.Lines(read));
        SlotNode.WaitUntil(() => _node.Services.Executor.AppliedKeys is { IsIdle: false });
        _ = _client.Ask(SlotNode.Lines(write.Split("; ")));
        Assert.Contains(part, await reply, StringComparison.Ordinal);
    }

    [Fact]
    public void OnlyAReaderOfThePrefixMakesOrEndsAFeed()
    {
        Expect(("FEED CREATE g p:", "+OK"), ("ACL SETUSER u on nopass ~f ~p:a* +@all", "+OK"), ("AUTH u x", "+OK"), ("FEED LIST f AFTER p:a", "*2 $3 2-1 *0"));
        Assert.All(["FEED CREATE f p: VALUES", "FEED DROP f", "FEED LIST g"], line => Assert.StartsWith("-NOPERM", Ask(line), StringComparison.Ordinal));
    }

    [Fact]
    public void ScriptsHaveNoFeeds()
    {
        Assert.All(["CREATE g p", "DROP f", "LIST f"], words =>
            Assert.StartsWith("-ERR This Redis command is not allowed from script", Ask($"EVAL redis.call(unpack(ARGV)) 0 FEED {words}"), StringComparison.Ordinal));
    }

    private string Ask(string line) => _client.Ask(line.Split(' ')).Replace("\r\n", " ", StringComparison.Ordinal).TrimEnd();

    private void Expect(params (string Line, string Reply)[] script) => Array.ForEach(script, step => Assert.Equal(step, (step.Line, Ask(step.Line))));
}
