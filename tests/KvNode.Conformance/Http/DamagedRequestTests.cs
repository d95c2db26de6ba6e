using System.Net.Sockets;
using System.Text;
using KvNode.Conformance.Codis;
using KvNode.Testing;

namespace KvNode.Conformance.Http;

/// <summary>A damaged request or frame gets an answer or a closed connection. The node reports no defect, and its memory does not grow.</summary>
public sealed class DamagedRequestTests
{
    private const int Inputs = 10;
    private const string Host = "HTTP/1.1\r\nHost: localhost\r\n";
    private const string Upgrade = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
    private const string Command = """["HSET","h","f\u00e9\n",-1.5e3,{"a":[null]},true]""";
    private const string RawCommand = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n12\r\n";

    // No damage can spell a command that waits, or that ends the node.
    private const string Settings =
        """
        {"websockets":true,"origins":["*"],"acl":[{"disabled":["*"]},{"enabled":["GET","SET","MGET","DEL","INCR","TYPE","PING","INFO","HSET","HMSET","HGETALL",
        "RPUSH","LRANGE","SADD","SMEMBERS","ZADD","ZRANGE","XADD","XRANGE","SUBSCRIBE","PSUBSCRIBE","PUBLISH","RAFT"]}]}
        """;

    private static readonly byte[][] Targets = Bytes([.. CodisVectors.Read("webdis-http.jsonl", "Http").Select(static step => step["target"]!.ToString())]);

    private static readonly byte[][] Requests = Bytes(
        $"GET /1/GET/k.txt?jsonp=f&type=a/b {Host}Authorization: Basic ZGVmYXVsdDpw\r\nIf-None-Match: \"a\"\r\n\r\nGET /metrics {Host}\r\n",
        $"OPTIONS / {Host}Origin: http://a.example:1\r\nAccess-Control-Request-Method: PUT\r\nAccess-Control-Request-Headers: a, b\r\n\r\n",
        $"GET /SUBSCRIBE/a.raw {Host}Origin: http://localhost\r\nSec-Fetch-Site: same-origin\r\n\r\n",
        $"PUT /SET/k {Host}Transfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n2\r\nab\r\n1;x\r\nc\r\n0\r\n\r\n",
        $"POST / {Host}Authorization: Bearer a:b\r\nContent-Length: 5\r\n\r\nGET/k", $"PUT /SET/k {Host}Content-Length: 2\r\n\r\nab", $"GET /.json {Host}{Upgrade}");

    private static readonly (string Start, byte[][] Samples)[] Bodies =
    [
        ("POST /", [.. Bytes(Command), .. Targets[..20]]),
        ("POST /pipeline", Bytes($"""[{Command},["HGETALL","h"]]""")),
        ("POST /multi-exec", Bytes($"""[{Command},["INCR","k"]]""")),
        ("PUT /RAFT/MIRROR/EXCHANGE.raw", Bytes("*1\r\n$2\r\nm:\r\n", "*2\r\n$2\r\nm:\r\n$42\r\n0 p s 1 0 0 0 0 1 0 0 0 0 0 0 1000 0 0 0 0\r\n")),
    ];

    [Fact]
    [Trait("Soak", "Parsers")]
    public void RequestsAndFramesAreAnsweredOrRefused()
    {
        using var node = new HttpNode(Settings, "--durability", "low", "--max-value", "1mb", "--write-buffer", "4mb");
        using var witness = node.Node.Connect(TimeSpan.FromMinutes(2));
        var firstBytes = node.Node.Process.PrivateMemoryBytes;
        Fuzz.Run(nameof(RequestsAndFramesAreAnsweredOrRefused), random =>
        {
            var logged = node.Node.ErrorText.Length;
            Fuzz.Feed(random, Requests, 2 * Inputs, request => Send(node, request));
            Fuzz.Feed(random, Targets, 2 * Inputs, target => Send(node, [.. "GET "u8, .. target, .. Bytes($" {Host}\r\n")[0]]));
            foreach (var (start, samples) in Bodies)
            {
                Fuzz.Feed(random, samples, Inputs / 2, body => Send(node, [.. Bytes($"{start} {Host}Content-Length: {body.Length}\r\n\r\n")[0], .. body]));
            }

            foreach (var (path, samples) in (ReadOnlySpan<(string, byte[][])>)[("/.json", Bytes(Command, """["SUBSCRIBE","a"]""")), ("/.raw", Bytes(RawCommand))])
            {
                var handshake = Bytes($"GET {path} {Host}{Upgrade}")[0];
                Fuzz.Feed(random, samples, Inputs / 2, payload => Send(node, handshake, Frame(payload)));
                Fuzz.Feed(random, [[.. Frame(samples[0], 0x01), .. Frame([], 0x89), .. Frame([], 0x80), .. Frame([3, 232], 0x88)]],
                    Inputs / 2, frames => Send(node, handshake, frames));
            }

            Assert.Equal("+OK", witness.Text("FLUSHALL"));
            var log = node.Node.ErrorText[logged..];
            Assert.False(log.Contains("defect", StringComparison.Ordinal), log);
            Assert.InRange(node.Node.Process.PrivateMemoryBytes - firstBytes, long.MinValue, 256 << 20);
        });
    }

    private static byte[][] Bytes(params string[] texts) => [.. texts.Select(Encoding.Latin1.GetBytes)];

    /// <summary>A frame of WebSocket with a mask of zeros.</summary>
    private static byte[] Frame(byte[] payload, byte kind = 0x82) => payload.Length < 126
        ? [kind, (byte)(0x80 | payload.Length), 0, 0, 0, 0, .. payload]
        : [kind, 0xFE, (byte)(payload.Length >> 8), (byte)payload.Length, 0, 0, 0, 0, .. payload];

    /// <summary>Sends each part and reads its answer. Then the node must close the connection.</summary>
    private static void Send(HttpNode node, params byte[][] parts)
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true, ReceiveTimeout = 120_000 };
        socket.Connect(node.Address);
        var answer = new byte[64 * 1024];
        try
        {
            foreach (var part in parts)
            {
                _ = socket.Send(part);

                // A part that is not complete has no answer.
                if (socket.Poll(TimeSpan.FromMilliseconds(Soak.IsOn ? 200 : 10), SelectMode.SelectRead))
                {
                    Assert.False(answer.AsSpan(0, socket.Receive(answer)).StartsWith("HTTP/1.1 500"u8), "status 500");
                }
            }

            socket.Shutdown(SocketShutdown.Send);
            while (socket.Receive(answer) > 0)
            {
            }
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.ConnectionReset or SocketError.Shutdown or SocketError.NotConnected)
        {
            // The node has closed it before it had read all.
        }
    }
}
