using System.Globalization;
using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Clients that cache hear of the same changed keys as from a live redis-server, and at the same places among their replies.</summary>
/// <remarks>
/// <c>2&gt; GET k</c> sends a command on the second connection and reads the reply. <c>2&lt;</c> reads one message. <c>{2}</c> is the number
/// of that connection. The connections 1 to 4 speak RESP 3, the others RESP 2.
/// </remarks>
public sealed class TrackingTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    public static TheoryData<string> Scripts { get; } =
    [
        "1> CLIENT TRACKING ON; 1> GET a; 2> SET a 1; 1<; 2> SET a 2; 1> GET a; 1> MGET a b; 2> MSET a 3 b 4; 1<; 1<; 2> DEL a b; 1> CLIENT TRACKING OFF; 1> GET a; 2> SET a 1",
        "1> CLIENT TRACKING ON; 1> GET a; 1> SET a 1; 1<; 1> SET a 2; 1> GET a; 1> INCR a; 1<; 1> GET a; 1> DEL a; 1<; 1> GET a; 1> CLIENT TRACKING OFF",
        "1> CLIENT TRACKING ON NOLOOP; 1> GET a; 1> SET a 1; 1> GET a; 2> SET a 2; 1<; 1> GET a; 1> SET a 3; 2> SET a 4",
        "1> CLIENT TRACKING ON OPTIN; 1> GET a; 2> SET a 1; 1> CLIENT CACHING YES; 1> GET a; 1> GET b; 2> SET b 1; 2> SET a 2; 1<; 1> CLIENT CACHING YES; 1> PING; 1> GET a; 2> SET a 3",
        "1> CLIENT TRACKING ON OPTIN; 1> CLIENT CACHING YES; 1> MULTI; 1> GET a; 1> GET b; 1> EXEC; 1> GET c; 2> SET c 1; 2> SET b 1; 1<; 2> SET a 1; 1<",
        "1> CLIENT TRACKING ON OPTOUT; 1> GET a; 2> SET a 1; 1<; 1> CLIENT CACHING NO; 1> GET a; 2> SET a 2; 1> GET a; 2> SET a 3; 1<",
        "1> CLIENT TRACKING ON BCAST PREFIX user: PREFIX x; 2> SET user:1 a; 1<; 2> SET other 1; 2> MSET user:2 a user:1 b user:2 c; 1<; 2> SET xy 1; 1<; 1> SET user:3 x; 1<; 2> DEL user:1 xy nothing; 1<; 1<",
        "1> CLIENT TRACKING ON BCAST NOLOOP; 1> SET a 1; 2> SET a 2; 1<; 1> MSET a 1 b 2; 2> RENAME a c; 1<; 1> CLIENT TRACKING OFF; 2> SET a 3; 1> CLIENT TRACKINGINFO",
        "1> CLIENT TRACKING ON; 1> GET a; 1> HGETALL h; 2> FLUSHALL; 1<; 2> SET a 1; 1> GET a; 2> FLUSHDB; 1<; 1> GET a; 1> FLUSHALL; 1<; 3> CLIENT TRACKING ON BCAST; 2> FLUSHALL; 3<; 1<",
        "1> CLIENT TRACKING ON; 2> HSET h f 1; 1> HGET h f; 2> HSET h f 2; 1<; 1> HLEN h; 2> EXPIREAT h 4000000000; 1<; 1> EXPIRETIME h; 2> PERSIST h; 1<; 2> LPUSH l a; 1> LRANGE l 0 -1; 2> LPOP l; 1<; 1> EXISTS l; 2> RPUSH l b; 1<",
        "1> CLIENT TRACKING ON; 1> EVAL return(redis.call('GET',KEYS[2])) 2 a b; 2> SET a 1; 1<; 2> SET b 1; 1<; 1> EVAL_RO return(redis.call('GET','c')) 1 a; 2> SET a 2; 1<; 1> GET a; 2> EVAL redis.call('SET','a',9) 0; 1<",
        "1> CLIENT TRACKING ON; 1> MULTI; 1> SET a 1; 1> GET a; 1> GET b; 1> EXEC; 2> SET b 1; 1<; 2> SET a 2; 1<; 1> SELECT 3; 1> GET a; 2> SET a 3; 1<",
        "5> CLIENT TRACKING ON; 5> GET a; 2> SET a 1; 5> GET a; 5> CLIENT TRACKING OFF; 6> SUBSCRIBE __redis__:invalidate; 5> CLIENT TRACKING ON REDIRECT {6}; 5> GET a; 2> SET a 2; 6<; 5> GET a; 5> SET a 3; 6<; 2> FLUSHALL; 6<; 5> CLIENT GETREDIR; 5> CLIENT TRACKINGINFO",
        "5> CLIENT TRACKING ON REDIRECT {1}; 5> GET a; 2> SET a 1; 1<; 3> CLIENT TRACKING ON REDIRECT {6}; 6> SUBSCRIBE x; 3> GET a; 2> SET a 3; 6<",
        "1> CLIENT TRACKING ON REDIRECT {2}; 1> GET a; 3> CLIENT KILL ID {2}; 3> SET a 1; 1<; 1> CLIENT TRACKINGINFO; 1> CLIENT TRACKING ON; 1> CLIENT TRACKINGINFO; 1> GET a; 3> SET a 2; 1<",
        "1> CLIENT TRACKING ON; 1> GET a; 1> RESET; 1> CLIENT TRACKINGINFO; 2> SET a 1; 1> CLIENT GETREDIR",
        "1> CLIENT TRACKING ON; 1> GET a; 2> SET a 1; 1<; 1> MULTI; 1> SET b 1 PX 50; 1> GET b; 1> EXEC; 1<; 1> GET b",
        "1> CLIENT TRACKING ON BCAST; 2> SET a 1 PX 2000; 1<; 1<; 1> GET a",

        // The reply is so long that it comes in pieces.
        "1> CLIENT TRACKING ON; 2> EVAL for\\x20i=1,40000\\x20do\\x20redis.call('RPUSH','l',('x'):rep(40))end 0; 1> LRANGE l 0 -1; 2> RPUSH l x; 1<",
    ];

    [Theory]
    [MemberData(nameof(Scripts))]
    public void ClientsHearAsFromRedis(string script) => Assert.Equal(Run(fixture.Redis.Port, script), Run(fixture.Node.Port, script));

    /// <summary>Redis 7.0 tracks only the keys that a script declares.</summary>
    [Theory]
    [InlineData("1> EVAL_RO return(redis.call('GET','c')) 0; 2> SET c 1; 1<; 2> SET c 2; 1> PING")]
    [InlineData("1> EVAL return(redis.call('MGET','c','d')) 1 a; 2> SET d 1; 1<; 2> SET c 1; 1<")]
    [InlineData("1> EVAL redis.call('SET','a',1)return(redis.call('LRANGE','l',0,-1)) 0; 2> SET a 2; 2> RPUSH l x; 1<")]
    [InlineData("1> EVAL_RO redis.call('SELECT',3)return(redis.call('HGETALL','h')) 0; 2> SELECT 3; 2> HSET h f 1; 1<")]
    [InlineData("1> MULTI; 1> EVAL_RO return(redis.call('GET','c')) 0; 1> EXEC; 2> SET c 1; 1<")]
    [InlineData(@"2> FUNCTION LOAD REPLACE #!lua\x20name=l\x0aredis.register_function('f',function()return(redis.call('GET','c'))end); 1> FCALL f 0; 2> SET c 1; 1<")]
    public void AKeyThatAScriptHasNotDeclaredIsTrackedAsInRedis8(string steps)
    {
        var script = $"1> CLIENT TRACKING ON; {steps}";
        Assert.Equal(Run(fixture.Server(Oracle.Redis8).Port, script), Run(fixture.Node.Port, script));
    }

    [Fact]
    public void AScriptThatReadsTooManyKeysToRememberMakesItsClientForgetAll() => Assert.Contains(
        "invalidate\r\n_\r\n",
        Run(fixture.Node.Port, @"1> CLIENT TRACKING ON; 1> EVAL_RO for\x20i=1,400\x20do\x20redis.call('GET',('k'):rep(50000)..i)end 0; 1<"),
        StringComparison.Ordinal);

    [Fact]
    public void ResetTakesBackTheSwitchesOfAConnectionAsInRedis8()
    {
        Assert.Equal(FlagsAfterReset(fixture.Server(Oracle.Redis8).Port), FlagsAfterReset(fixture.Node.Port));

        static string FlagsAfterReset(int port)
        {
            using var client = new RespClient(port);
            Assert.All(["NO-TOUCH", "NO-EVICT", "TRACKING"], name => Assert.Equal("+OK", client.Text("CLIENT", name, "ON")));
            Assert.Equal("+RESET", client.Text("RESET"));
            return client.Call("CLIENT", "INFO").Text.Split(' ').Single(static field => field.StartsWith("flags=", StringComparison.Ordinal));
        }
    }

    private static string Run(int port, string script)
    {
        var clients = new SortedDictionary<char, (RespClient Connection, string Id)>();
        var transcript = new StringBuilder();
        using (var control = new RespClient(port))
        {
            Assert.Equal("+OK", control.Text("FLUSHALL"));
        }

        try
        {
            for (var number = '1'; number <= '6'; number++)
            {
                var client = new RespClient(port);
                _ = client.Call("HELLO", number <= '4' ? "3" : "2");
                clients.Add(number, (client, client.Call("CLIENT", "ID").Integer.ToString(CultureInfo.InvariantCulture)));
            }

            foreach (var step in script.Split(';', StringSplitOptions.TrimEntries))
            {
                var client = clients[step[0]].Connection;
                if (step[1] == '>')
                {
                    var command = clients.Aggregate(step[3..], static (text, next) => text.Replace($"{{{next.Key}}}", next.Value.Id, StringComparison.Ordinal));
                    client.Send(Script.Words(command));
                    client.Flush();
                }

                var reply = Encoding.Latin1.GetString(client.ReadRaw());
                _ = transcript.Append(step).Append(" -> ").Append(step[1] == '<' || step.Contains(" CLIENT ", StringComparison.Ordinal)
                    ? WithoutIds(reply, clients.Values.Select(static one => one.Id)) : reply);
            }

            return transcript.Append(Rest(clients)).ToString();
        }
        finally
        {
            foreach (var (_, client) in clients)
            {
                client.Connection.Dispose();
            }
        }
    }

    /// <summary>What else the connections got.</summary>
    private static string Rest(SortedDictionary<char, (RespClient Connection, string Id)> clients)
    {
        var rest = new StringBuilder();
        foreach (var (number, client) in clients)
        {
            try
            {
                client.Connection.Send("PING", "end");
                client.Connection.Flush();
                while (Encoding.Latin1.GetString(client.Connection.ReadRaw()) is var text && !text.EndsWith("\r\nend\r\n", StringComparison.Ordinal))
                {
                    _ = rest.Append(number).Append(" rest ").Append(text);
                }
            }
            catch (Exception e) when (e is IOException or System.Net.Sockets.SocketException)
            {
                _ = rest.Append(number).Append(" closed");
            }
        }

        return rest.ToString();
    }

    private static string WithoutIds(string reply, IEnumerable<string> ids)
    {
        var number = 0;
        return ids.Aggregate(reply, (text, id) => text.Replace($":{id}\r\n", $":#{++number}\r\n", StringComparison.Ordinal));
    }
}
