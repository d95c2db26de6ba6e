using System.Text;

namespace KvNode.Conformance.Http;

/// <summary>Over HTTP a value arrives whole, or an error says that it cannot. A character of a string is one byte.</summary>
public sealed class BinaryValueTests
{
    private const string AfterRead = "\"ERR nothing was written: the reply is not UTF-8, so JSON cannot hold it. Ask for base64\"";
    private const string AfterWrite = "\"ERR the command has run, and its writes stay: the reply is not UTF-8, so JSON cannot hold it. The member base64 has it\"";

    [Fact]
    public void EachFormatHasTheBytesAfterAZero()
    {
        using var node = new HttpNode(settings: null);
        using var wire = node.Connect();
        _ = wire.Ask("PUT", "/SET/k", body: "ab\0cd");
        _ = wire.Ask("POST", "/", body: "HSET/h/f%00g/v%00w");
        Assert.Equal("""{"GET":"ab\u0000cd"}""", wire.Get("/GET/k").Body);
        Assert.Equal("f({\"GET\":\"ab\\u0000cd\"});\n", wire.Get("/GET/k.js?jsonp=f&strict=0").Body);
        Assert.Equal("""{"HGETALL":{"f\u0000g":"v\u0000w"}}""", wire.Get("/HGETALL/h").Body);
        Assert.Equal("""{"result":"ab\u0000cd"}""", wire.Ask("POST", "/get/k").Body);
        Assert.All(["raw", "msg", "txt", "bin"], format => Assert.Contains("ab\0cd", wire.Get($"/GET/k.{format}").Body, StringComparison.Ordinal));
    }

    [Fact]
    public void JsonRefusesOtherBytesAndSaysWhetherAWriteHasRun()
    {
        using var node = new HttpNode(settings: null);
        using var wire = node.Connect();
        _ = wire.Get("/RPUSH/l/%ff/%ff/%ff/%ff/good");
        _ = wire.Get("/HSET/h/%ff/v/f/v");
        Assert.Equal($$"""{"LRANGE":[false,{{AfterRead}}]}""", wire.Get("/LRANGE/l/0/-1").Body);
        Assert.Equal($$"""{"HGETALL":[false,{{AfterRead}}]}""", wire.Get("/HGETALL/h").Body);
        Assert.Equal(406, wire.Get("/LINDEX/l/0?strict=1").Status);
        Assert.Equal("""{"LINDEX":"/w=="}""", wire.Get("/LINDEX/l/0?encoding=base64").Body);
        Assert.All(["raw", "msg", "txt"], format => Assert.Contains('\u00ff', wire.Get($"/LINDEX/l/0.{format}").Body));
        Assert.Equal($$"""{"LPOP":[false,{{AfterWrite}}],"base64":"/w=="}""", wire.Get("/LPOP/l").Body);

        var single = wire.Ask("POST", "/lindex/l/0");
        Assert.Equal((400, $$"""{"error":{{AfterRead}}}"""), (single.Status, single.Body));
        foreach (var (route, left) in ((string, int)[])[("/pipeline", 3), ("/multi-exec", 2)])
        {
            Assert.Equal(
                $$"""[{"error":{{AfterRead}}},{"error":{{AfterWrite}},"base64":["/w=="]},{"result":{{left}}}]""",
                wire.Ask("POST", route, body: """[["LINDEX","l",0],["LPOP","l",1],["LLEN","l"]]""").Body);
        }
    }

    [Fact]
    public void ASubscriptionGoesOnAfterAMessageThatItsFormatCannotHold()
    {
        using var node = new HttpNode(settings: null);
        using HttpWire json = node.Connect(), events = node.Connect(), publisher = node.Connect();
        json.Send("GET /SUBSCRIBE/c HTTP/1.1\r\nHost: localhost\r\n\r\n");
        events.Send("GET /SUBSCRIBE/c HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n");
        foreach (var subscriber in (HttpWire[])[json, events])
        {
            Assert.Equal(200, subscriber.Receive().Status);
            Assert.Contains("subscribe", subscriber.ReadChunk(), StringComparison.Ordinal);
        }

        _ = publisher.Get("/PUBLISH/c/%ff");
        Assert.Equal($$"""{"SUBSCRIBE":[false,{{AfterWrite}}],"base64":["bWVzc2FnZQ==","Yw==","/w=="]}""", json.ReadChunk());
        AssertErrorEvent("message,c,\u00ff", events.ReadChunk());

        _ = publisher.Get("/PUBLISH/c/a%0d%0ab");
        Assert.Equal("""{"SUBSCRIBE":["message","c","a\r\nb"]}""", json.ReadChunk());
        AssertErrorEvent("message,c,a\r\nb", events.ReadChunk());

        _ = publisher.Ask("PUT", "/PUBLISH/c", body: "ab\0cd");
        Assert.Equal("""{"SUBSCRIBE":["message","c","ab\u0000cd"]}""", json.ReadChunk());
        Assert.Equal("data: message,c,ab\0cd\n\n", events.ReadChunk());
    }

    [Fact]
    public void WithAWebdisJsonTheBytesAreThoseOfWebdisUnlessTheRequestIsStrict()
    {
        using var node = new HttpNode("{}");
        using var wire = node.Connect();
        _ = wire.Ask("POST", "/", body: "MSET/zero/ab%00cd/other/%ff");
        Assert.Equal(("""{"GET":"ab"}""", "{}"), (wire.Get("/GET/zero").Body, wire.Get("/GET/other").Body));
        Assert.Equal("""{"GET":"ab\u0000cd"}""", wire.Get("/GET/zero?strict=1").Body);
        Assert.Equal($$"""{"GET":[false,{{AfterRead}}]}""", wire.Get("/GET/other?strict=1").Body);
    }

    private static void AssertErrorEvent(string data, string found)
    {
        Assert.StartsWith("event: error\ndata: error,ERR an event cannot hold", found, StringComparison.Ordinal);
        Assert.EndsWith($",{Convert.ToBase64String(Encoding.Latin1.GetBytes(data))}\n\n", found, StringComparison.Ordinal);
    }
}
