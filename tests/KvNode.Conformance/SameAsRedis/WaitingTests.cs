using System.Globalization;
using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Clients that wait for lists, sorted sets and streams get what a live redis-server gives them, in the same order.
/// So do those who listen to keyspace events.</summary>
/// <remarks>
/// <c>1~ BLPOP k 0</c> sends a command that waits, and goes on when the server says that it does. <c>1&lt;</c> reads its reply.
/// <c>2&gt; RPUSH k a</c> sends a command and reads the reply.
/// </remarks>
public sealed class WaitingTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    public static TheoryData<string> Scripts { get; } =
    [
        "1~ BLPOP k 0; 2~ BRPOP k 0; 3~ BLPOP k 0; 4> RPUSH k a b c; 1<; 2<; 3<; 4> LLEN k",
        "1~ BLPOP k 0; 2~ BLPOP k 0; 3> RPUSH k a; 1<; 3> RPUSH k b; 2<; 3> EXISTS k",
        "1~ BLPOP a b c 0; 2> RPUSH b x y; 1<; 2> LRANGE b 0 -1; 1~ BLPOP a b2 0; 2> MULTI; 2> RPUSH b2 1; 2> RPUSH a 2; 2> EXEC; 1<",
        "1~ BLMOVE a b LEFT RIGHT 0; 2~ BRPOPLPUSH b c 0; 3~ BLPOP c 0; 4> RPUSH a x; 1<; 2<; 3<; 4> EXISTS a b c",
        "1~ BLMPOP 0 2 a b LEFT COUNT 2; 2> RPUSH b 1 2 3; 1<; 2> LRANGE b 0 -1",
        "1~ BLPOP k 0; 2> SET k x; 2> DEL k; 2> HSET k f v; 2> DEL k; 2> RPUSH k y; 1<",
        "1~ BLPOP k j 0; 2> SET k x; 2> RPUSH j y; 1<; 1~ BLMOVE m n LEFT LEFT 0; 2> SET n x; 2> RPUSH m y; 1<; 2> LRANGE m 0 -1",
        "1~ BLPOP k 0; 2> RPUSH other a b; 2> RENAME other k; 1<; 2> LRANGE k 0 -1; 1~ BLPOP copy 0; 2> COPY k copy; 1<; 2> EXISTS copy",
        "1~ BLPOP k 0; 2> SELECT 3; 2> RPUSH k a; 2> MOVE k 0; 1<; 2> RPUSH k b; 1~ BLPOP k 0; 2> SWAPDB 0 3; 1<",
        "1~ BLPOP k 0; 2> RPUSH s 3 1 2; 2> SORT s STORE k; 1<; 2> LRANGE k 0 -1; 1~ BLPOP e 0; 2> EVAL return(redis.call('RPUSH','e','x')) 0; 1<",
        "1> BLPOP k 0.01; 1> BRPOP k j 0.01; 1> BLMOVE a b LEFT LEFT 0.01; 1> BRPOPLPUSH a b 0.01; 1> BLMPOP 0.01 1 k LEFT",
        "1> BLPOP k -1; 1> BLPOP k x; 1> BLPOP k 1e-2; 1> BLMPOP x 1 k LEFT; 1> BLMPOP 0 0 k LEFT; 1> BLMPOP 0 1 k UP; 1> BLMOVE a b UP LEFT 0; 1> BLPOP k",
        "1> SET s 1; 1> BLPOP s 0; 1> BLPOP k s 0; 1> RPUSH k a; 1> BLPOP k s 0; 1> BLMOVE s k LEFT LEFT 0; 1> RPUSH k b; 1> BLMOVE k s LEFT LEFT 0; 1> BRPOPLPUSH k k 0; 1> LRANGE k 0 -1",
        "1> MULTI; 1> BLPOP k 0; 1> BLMOVE a b LEFT LEFT 0; 1> BRPOPLPUSH a b 0; 1> BLMPOP 0 1 k LEFT; 1> RPUSH k x; 1> BRPOP k 0; 1> EXEC",
        "1~ BZPOPMIN k 0; 2~ BZPOPMAX k 0; 3~ BLPOP k 0; 4> ZADD k 1 a 2.5 b 3 c; 1<; 2<; 4> ZRANGE k 0 -1; 4> DEL k; 4> RPUSH k x; 3<",
        "1~ BZMPOP 0 2 a b MAX COUNT 2; 2> ZADD b 1 x 2 y 3 z; 1<; 2> ZRANGE b 0 -1; 1~ BZPOPMIN a c 0; 2> ZADD s 1 m; 2> ZRANGESTORE c s 0 -1; 1<",
        "1> BZPOPMIN k 0.01; 1> BZPOPMAX k j 0.01; 1> BZMPOP 0.01 1 k MIN; 1> BZPOPMIN k -1; 1> BZPOPMIN k x; 1> BZMPOP x 1 k MIN; 1> BZMPOP 0 0 k MIN; 1> BZMPOP 0 1 k UP",
        "1> SET s 1; 1> BZPOPMIN s 0; 1> BZMPOP 0 2 k s MIN; 1> ZADD k 1 a 2 b; 1> BZPOPMIN k s 0; 1> BZMPOP 0 2 j k MIN COUNT 5; 1> BZPOPMAX k; 1> BZMPOP 0 1 k MIN COUNT 0",
        "1> MULTI; 1> BZPOPMIN k 0; 1> BZMPOP 0 1 k MIN; 1> ZADD k 1 x 2 y 3 z; 1> BZPOPMAX k 0; 1> BZMPOP 0 1 k MIN COUNT 3; 1> EXEC",
        "2> XADD s 1-1 a 1; 1~ XREAD BLOCK 0 STREAMS s $; 3~ XREAD COUNT 1 BLOCK 0 STREAMS t s $ $; 4~ XREAD BLOCK 0 STREAMS s 5-5; 2> XADD s 2-1 b 2; 1<; 3<; 2> XADD s 6-1 c 3; 4<",
        "2> XGROUP CREATE s g $ MKSTREAM; 1~ XREADGROUP GROUP g a BLOCK 0 STREAMS s >; 3~ XREADGROUP GROUP g b COUNT 1 BLOCK 0 STREAMS s >; 2> XADD s 1-1 a 1; 1<; 2> XADD s 2-1 a 1; 3<; 2> XPENDING s g",
        "2> XGROUP CREATE s g $ MKSTREAM; 2> XGROUP CREATE s h $; 1~ XREADGROUP GROUP g a BLOCK 0 STREAMS s >; 3~ XREADGROUP GROUP h b BLOCK 0 STREAMS s >; 4~ XREAD BLOCK 0 STREAMS s $; 2> XADD s 1-1 a 1; 1<; 3<; 4<",
        "1> XREAD BLOCK 5 STREAMS s $; 1> XADD s 1-1 a 1; 1> XREAD BLOCK 5 STREAMS s $; 1> XGROUP CREATE s g $; 1> XREADGROUP GROUP g a BLOCK 5 STREAMS s >; 1> XREADGROUP GROUP g a BLOCK 0 STREAMS s 0",
        "1~ XREAD BLOCK 0 STREAMS s $; 2> SET s x; 2> DEL s; 2> XADD t 2-1 a 1; 2> RENAME t s; 1<",
    ];

    [Theory]
    [MemberData(nameof(Scripts))]
    public void ClientsAreServedAsByRedis(string script)
    {
        foreach (var protocol in (int[])[2, 3])
        {
            // Since Redis 7.2 a consumer is made before it waits.
            var redis = script.Contains("XREADGROUP", StringComparison.Ordinal) ? fixture.Server(Oracle.Redis8) : fixture.Redis;
            Assert.Equal(Run(redis.Port, script, protocol), Run(fixture.Node.Port, script, protocol));
        }
    }

    [Theory]
    [InlineData("1> EVAL return(redis.call('BLMPOP',0,1,'k','LEFT')) 0; 1> EVAL return(redis.call('BLPOP','k',0)) 0; 1> RPUSH k a; 1> EVAL return(redis.call('BLMPOP',0,1,'k','LEFT')) 0")]
    [InlineData("2> ACL SETUSER u on nopass ~* +@all; 1> AUTH u x; 1~ BLPOP k 0; 2> ACL SETUSER u resetkeys -blpop; 2> RPUSH k a; 1<; 1> BLPOP k 0; 1> GET k; 2> ACL DELUSER u")]
    public void ClientsAreServedAsByTheNewerServers(string script)
    {
        foreach (var (oracle, protocol) in from oracle in (Oracle[])[Oracle.Redis8, Oracle.Valkey9] from protocol in (int[])[2, 3] select (oracle, protocol))
        {
            Assert.Equal(Run(fixture.Server(oracle).Port, script, protocol), Run(fixture.Node.Port, script, protocol));
        }
    }

    [Theory]
    [InlineData("2> DEL s; 1<; 3<")]
    [InlineData("2> FLUSHDB; 1<; 3<")]
    [InlineData("2> FLUSHALL; 1<; 3<")]
    [InlineData("2> RENAME s u; 1<; 3<")]
    [InlineData("2> MOVE s 1; 1<; 3<")]
    [InlineData("2> SWAPDB 0 1; 1<; 3<")]
    [InlineData("2> PEXPIRE s 20; 1<; 3<", false)]
    [InlineData("2> SET s x; 1<; 3<")]
    [InlineData("2> SADD u m; 2> SUNIONSTORE s u; 1<; 3<")]
    [InlineData("2> XADD u 1 a 1; 2> RENAME u s; 1<; 3<")]
    [InlineData("2> MULTI; 2> DEL s; 2> XGROUP CREATE s g 0 MKSTREAM; 2> XGROUP CREATE s h 0; 2> EXEC; 2> XADD s 1 a 1; 1<; 3<", false)]
    public void AConsumerIsWokenWhenItsStreamGoes(string script, bool hasSameEvents = true)
    {
        script = "2> XGROUP CREATE s g $ MKSTREAM; 2> XGROUP CREATE s h $; 2> XGROUP CREATE t h $ MKSTREAM; 1~ XREADGROUP GROUP g a BLOCK 0 STREAMS s >; "
            + $"3~ XREADGROUP GROUP h b BLOCK 0 STREAMS t s > >; {script}; 2> PING";
        var (expected, found) = (Run(fixture.Server(Oracle.Redis8).Port, script, 2), Run(fixture.Node.Port, script, 2));
        Assert.Equal(hasSameEvents ? expected : expected.Split("PONG")[0], hasSameEvents ? found : found.Split("PONG")[0]);
    }

    [Fact]
    public void AConsumerIsWokenByPdelAndByEntriesThatItCanClaim()
    {
        const string Begin = "2> XADD s 1 a 1; 2> XADD s 2 a 2; 2> XGROUP CREATE s g 0; 2> XREADGROUP GROUP g a STREAMS s >; ";
        const string Claims = "1~ XREADGROUP GROUP g b CLAIM 500000 BLOCK 0 STREAMS s >; ";
        Assert.Contains("1< -> -NOGROUP", Run(fixture.Node.Port, Begin + Claims + "2> PDEL s*; 1<", 2), StringComparison.Ordinal);
        foreach (var change in (string[])["2> XNACK s g FAIL IDS 1 2", "2> XCLAIM s g a 0 1 IDLE 499950; 2> XDEL s 1; 2> XCLAIM s g a 0 2 IDLE 499900"])
        {
            // The first entry may be claimed before it is deleted.
            Assert.Matches(@"1< -> \*1\r\n\*2\r\n\$1\r\ns\r\n\*[12]\r\n\*4\r\n", Run(fixture.Node.Port, $"{Begin}{Claims}{change}; 1<", 2));
        }

        var transcript = Run(fixture.Node.Port, "2> XGROUP CREATE s g 0 MKSTREAM; 1~ XREAD BLOCK 0 STREAMS s +; 2> MULTI; 2> XADD s 1 a 1; 2> XADD s 2 a 2; 2> EXEC; 1<", 2);
        Assert.Contains("1< -> *1\r\n*2\r\n$1\r\ns\r\n*2\r\n", transcript, StringComparison.Ordinal);
    }

    [Fact]
    public void AClientThatLeavesTakesNothing()
    {
        using var control = fixture.ConnectEmptied();
        using var second = fixture.Node.Connect();
        using (var first = fixture.Node.Connect())
        {
            first.Send("BLPOP", "k", "0");
            first.Flush();
            WaitForBlocked(control, 1);
            second.Send("BLPOP", "k", "0");
            second.Flush();
            WaitForBlocked(control, 2);
        }

        WaitForBlocked(control, 1);
        Assert.Equal(":1", control.Text("RPUSH", "k", "a"));
        Assert.Equal("a", second.Read()[1].Text);
    }

    [Fact]
    public void AClientWhoseUserIsDeletedTakesNothing()
    {
        foreach (var port in (int[])[fixture.Redis.Port, fixture.Node.Port])
        {
            using var control = new RespClient(port);
            using var client = new RespClient(port);
            Assert.Equal("+OK", control.Text("FLUSHALL"));
            Assert.Equal("+OK", control.Text("ACL", "SETUSER", "u", "on", "nopass", "~*", "+@all"));
            Assert.Equal("+OK", client.Text("AUTH", "u", "x"));
            client.Send("BLPOP", "k", "0");
            client.Flush();
            WaitForBlocked(control, 1);
            Assert.Equal(":1", control.Text("ACL", "DELUSER", "u"));
            Assert.Empty(client.ReadToEnd());
            WaitForBlocked(control, 0);
            Assert.Equal(":1", control.Text("RPUSH", "k", "a"));
            Assert.Equal(":1", control.Text("LLEN", "k"));
        }
    }

    private static string Run(int port, string script, int protocol)
    {
        var clients = new SortedDictionary<char, RespClient>();
        var transcript = new StringBuilder();
        using var control = new RespClient(port);
        using var subscriber = new RespClient(port);
        _ = control.Call("FLUSHALL");
        _ = control.Call("CONFIG", "SET", "notify-keyspace-events", "Eg$lshztdn");
        _ = subscriber.Call("PSUBSCRIBE", "*");
        var blocked = 0;
        try
        {
            foreach (var step in script.Split(';', StringSplitOptions.TrimEntries))
            {
                if (!clients.TryGetValue(step[0], out var client))
                {
                    clients.Add(step[0], client = new RespClient(port));
                    _ = client.Call("HELLO", protocol.ToString(CultureInfo.InvariantCulture));
                }

                if (step[1] != '<')
                {
                    client.Send(Script.Words(step[3..]));
                    client.Flush();
                }

                if (step[1] == '~')
                {
                    WaitForBlocked(control, ++blocked);
                    continue;
                }

                blocked -= step[1] == '<' ? 1 : 0;
                _ = transcript.Append(step).Append(" -> ").Append(Encoding.Latin1.GetString(client.ReadRaw())).Append('\n');
            }

            _ = control.Call("PUBLISH", "end", "");
            for (var message = subscriber.Read(); message[2].Text != "end"; message = subscriber.Read())
            {
                _ = transcript.Append(message[2].Text).Append(' ').Append(message[3].Text).Append('\n');
            }

            return transcript.ToString();
        }
        finally
        {
            foreach (var client in clients.Values)
            {
                client.Dispose();
            }

            WaitForBlocked(control, 0);
        }
    }

    private static void WaitForBlocked(RespClient control, int clients) => Assert.True(
        SpinWait.SpinUntil(() => control.Call("INFO", "clients").Text.Contains($"blocked_clients:{clients}\r\n", StringComparison.Ordinal), TimeSpan.FromSeconds(60)),
        $"{clients} clients do not come to wait");
}
