using KvNode.Testing;

namespace KvNode.Conformance.Codis;

/// <summary>Keys leave for another server: the bytes that it gets, and what becomes of the keys when it does not behave.</summary>
public sealed class MoveTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    private const string Restore = "SLOTSRESTORE";

    [Fact]
    public void AnotherServerGetsWhatACodisServerWouldSend()
    {
        foreach (var vector in CodisVectors.Read("codis-wire.jsonl"))
        {
            using var target = new FakeTarget(FakeTarget.TakeAll).Start();
            using var client = fixture.ConnectEmptied();
            var hasPassword = vector["name"]!.ToString().Contains("requirepass", StringComparison.Ordinal);
            Assert.Equal("+OK", client.Text("CONFIG", "SET", "masterauth", hasPassword ? "pw" : ""));
            if (vector["name"]!.ToString() == "database 3")
            {
                Assert.Equal("+OK", client.Text("SELECT", "3"));
            }

            foreach (var command in vector["before"]!.AsArray())
            {
                Assert.DoesNotMatch("^-", client.Text(CodisVectors.Words(command!, 0)));
            }

            client.Send(CodisVectors.Words(vector["asked"]!, target.Port));
            client.Flush();
            Assert.Equal(vector["reply"]!.ToString(), CodisVectors.Text(client.ReadRaw()));
            Assert.Equal(Normalize(client, Parse(vector["sent_to_target"]!.ToString())), Normalize(client, target.Commands));
        }
    }

    /// <summary>The target misbehaves at each of its answers in turn. The key stays, and the next try moves it.</summary>
    [Theory]
    [InlineData("SLOTSMGRTONE", "closed", "-IOERR error or timeout reading from target")]
    [InlineData("SLOTSMGRTONE", "silent", "-IOERR error or timeout reading from target")]
    [InlineData("SLOTSMGRTONE", "nonsense", "-ERR error on slotsrestore, ")]
    [InlineData("SLOTSMGRTONE", "error", "-ERR error on slotsrestore, ")]
    [InlineData("SLOTSMGRTONE-ASYNC", "closed", "-ERR interrupted: connection closed")]
    [InlineData("SLOTSMGRTONE-ASYNC", "silent", "-ERR interrupted: migration timeout")]
    [InlineData("SLOTSMGRTONE-ASYNC", "nonsense", "-ERR interrupted: the target does not speak the protocol")]
    [InlineData("SLOTSMGRTONE-ASYNC", "error", "-ERR interrupted: no room")]
    public void AKeyStaysUntilTheTargetHasConfirmedIt(string command, string fault, string error)
    {
        var isAsync = command.EndsWith("ASYNC", StringComparison.Ordinal);
        for (var steps = isAsync ? 3 : 2; steps > 0; steps--)
        {
            using var client = fixture.ConnectEmptied();
            Assert.Equal("+OK", client.Text("SET", "k", "v"));
            var left = steps;
            using (var target = new FakeTarget(words => --left > 0 ? FakeTarget.TakeAll(words) : Fault(fault, isAsync)).Start())
            {
                Assert.StartsWith(error, client.Text(Move(command, target.Port)), StringComparison.Ordinal);
            }

            Assert.Equal("\"v\"", client.Text("GET", "k"));

            // After a deletion here the proxy would find the target's copy.
            Assert.Equal("[:1, -ERR the specified key is being migrated]", client.Text("SLOTSMGRT-EXEC-WRAPPER", "k", "DEL", "k"));
            Assert.Equal("[:2, \"v\"]", client.Text("SLOTSMGRT-EXEC-WRAPPER", "k", "GET", "k"));
            Assert.Equal("+OK", client.Text("SET", "k", "w"));
            using var better = new FakeTarget(FakeTarget.TakeAll).Start();
            Assert.Equal(":1", client.Text(Move(command, better.Port)));
            Assert.Equal(":0", client.Text("EXISTS", "k"));
        }
    }

    /// <summary>Nobody but the proxy asks before it writes. Its write is not lost, and the target does not keep the old value.</summary>
    [Theory]
    [InlineData("SET")]
    [InlineData("DEL")]
    public void AKeyThatIsWrittenOnItsWayStays(string write)
    {
        using var client = fixture.ConnectEmptied();
        using var other = fixture.Node.Connect();
        Assert.Equal("+OK", client.Text("MSET", "a{t}", "1", "b{t}", "2", "c", "3"));
        var proxied = "";
        using var target = new FakeTarget(words =>
        {
            if (words is [_, "string", "b{t}", ..])
            {
                proxied = other.Text("SLOTSMGRT-EXEC-WRAPPER", "a{t}", "SET", "a{t}", "x") + other.Text("SLOTSMGRT-EXEC-WRAPPER", "a{t}", "GET", "a{t}");
                _ = write == "SET" ? other.Text("SET", "b{t}", "new") : other.Text("DEL", "b{t}");
                proxied += other.Text("SLOTSMGRT-EXEC-WRAPPER", "b{t}", "SET", "b{t}", "x");
            }

            return FakeTarget.TakeAll(words);
        }).Start();
        const string Moving = "[:1, -ERR the specified key is being migrated]";
        Assert.Equal(":1", client.Text("SLOTSMGRTTAGONE-ASYNC", "127.0.0.1", target.Port, "5000", "0", "0", "a{t}", "c"));
        Assert.Equal($"{Moving}[:2, \"1\"]{Moving}", proxied);
        Assert.Equal(write == "SET" ? "[\"1\", \"new\", nil]" : "[\"1\", nil, nil]", client.Text("MGET", "a{t}", "b{t}", "c"));

        // The target has had copies of both. It is told to forget them.
        Assert.Equal(["a{t}", "b{t}"], target.Commands[^2..].Select(static words => words[2]).Order(StringComparer.Ordinal));
        Assert.All(target.Commands[^2..], static words => Assert.Equal("delete", words[1]));
        Assert.Equal("[:2, +OK]", client.Text("SLOTSMGRT-EXEC-WRAPPER", "a{t}", "SET", "a{t}", "x"));
    }

    [Fact]
    public void AMoveCanBeCanceledAndWaitedFor()
    {
        using var client = fixture.ConnectEmptied();
        using var other = fixture.Node.Connect();
        Assert.Equal("+OK", client.Text("SET", "k", "v"));
        using var arrived = new ManualResetEventSlim();
        using var target = new FakeTarget(_ =>
        {
            arrived.Set();
            return "";
        }).Start();
        client.Send(Move("SLOTSMGRTONE-ASYNC", target.Port));
        client.Flush();
        arrived.Wait();
        Assert.Equal("-ERR the specified DB is being migrated", other.Text(Move("SLOTSMGRTONE-ASYNC", target.Port)));
        Assert.Equal("host", other.Call("SLOTSMGRT-ASYNC-STATUS")[0].Text);
        using var waiting = fixture.Node.Connect();
        waiting.Send("SLOTSMGRT-ASYNC-FENCE");
        waiting.Flush();
        Assert.Equal(":1", other.Text("SLOTSMGRT-ASYNC-CANCEL"));
        Assert.Equal("-ERR interrupted: canceled", client.Read().ToString());
        Assert.Contains(waiting.Read().ToString(), (string[])["-ERR interrupted: canceled", "+OK"]);
        Assert.Equal("nil*", other.Text("SLOTSMGRT-ASYNC-STATUS"));
        Assert.Equal("\"v\"", client.Text("GET", "k"));
    }

    [Fact]
    public void ANodeDoesNotMoveKeysToItself()
    {
        using var client = fixture.ConnectEmptied();
        Assert.Equal("+OK", client.Text("SET", "k", "v"));
        Assert.Equal("-ERR the target is this cluster itself", client.Text(Move("SLOTSMGRTONE", fixture.Node.Port)));
        Assert.Equal("-ERR the target is this cluster itself", client.Text(Move("SLOTSMGRTONE-ASYNC", fixture.Node.Port)));
        Assert.Equal("\"v\"", client.Text("GET", "k"));
    }

    private static RespArgument[] Move(string command, int port) => command.EndsWith("ASYNC", StringComparison.Ordinal)
        ? [command, "127.0.0.1", port, "1500", "0", "0", "k"]
        : [command, "127.0.0.1", port, "1500", "k"];

    private static string? Fault(string fault, bool isAsync) => fault switch
    {
        "closed" => null,
        "silent" => "",
        "nonsense" => "HTTP/1.1 400 Bad Request\r\n\r\n",
        _ => isAsync ? "*3\r\n$22\r\nSLOTSRESTORE-ASYNC-ACK\r\n$2\r\n-1\r\n$7\r\nno room\r\n" : "-ERR no room\r\n",
    };

    private static string[][] Parse(string wire)
    {
        var commands = new List<string[]>();
        for (var at = 0; at < wire.Length;)
        {
            var words = new string[Number(wire, ref at)];
            for (var i = 0; i < words.Length; i++)
            {
                var length = Number(wire, ref at);
                words[i] = wire.Substring(at, length);
                at += length + 2;
            }

            commands.Add(words);
        }

        return [.. commands];
    }

    private static int Number(string wire, ref int at)
    {
        var end = wire.IndexOf('\r', at);
        var number = int.Parse(wire.AsSpan(at + 1, end - at - 1));
        at = end + 2;
        return number;
    }

    /// <summary>The order of keys is free, and so is the encoding of their values.</summary>
    private static List<string> Normalize(RespClient client, string[][] commands)
    {
        var lines = new List<string>();
        foreach (var words in commands)
        {
            if (words[0] == Restore)
            {
                lines.AddRange(words.Skip(1).Chunk(3).Select(key => $"{Restore} {key[0]} {key[1]} {Content(client, key[2])}").Order(StringComparer.Ordinal));
            }
            else
            {
                lines.Add(string.Join(' ', words is [_, "object", ..] ? [.. words[..^1], Content(client, words[^1])] : words));
            }
        }

        // A greeting comes first. Then each key has a deletion before it.
        var greeting = lines.TakeWhile(static line => !line.Contains("delete", StringComparison.Ordinal) && !line.StartsWith(Restore + " ", StringComparison.Ordinal)).ToList();
        var keys = lines.Skip(greeting.Count).ToList();
        return [.. greeting, .. keys.Any(static line => line.Contains(" list ", StringComparison.Ordinal)) ? keys : (IEnumerable<string>)keys.Order(StringComparer.Ordinal)];
    }

    private static string Content(RespClient client, string payload)
    {
        Assert.Equal("+OK", client.Text("RESTORE", "payload", "0", CodisVectors.Bytes(payload), "REPLACE"));
        return CodisVectors.Text(client.Call("DUMP", "payload").Bytes!);
    }
}
