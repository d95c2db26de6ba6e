using System.Net;
using System.Net.Sockets;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using KvNode.Transfer.Sync;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Something else than a Redis is at the address of another server. A node that copies to it lives on.</summary>
public sealed class RespClientTests
{
    public static TheoryData<string> Answers { get; } =
    [
        "HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n", "\r\n", "\n", "*2147483647\r\n", "$2147483647\r\n", "$x\r\n",
        string.Concat(Enumerable.Repeat("*1\r\n", 100_000)), new string('+', 200_000),
    ];

    [Theory]
    [MemberData(nameof(Answers))]
    public void AnAnswerThatMakesNoSenseIsAnError(string answer)
    {
        using var server = new Server(_ => answer, isBrief: true);
        _ = Assert.ThrowsAny<IOException>(() => Protocol.Client.RespClient.Open(Protocol.Client.ServerAddress.Require(server.Address)).Dispose());
    }

    [Theory]
    [InlineData("*1048577\r\n", 1, "")]
    [InlineData("*1000000\r\n", 2, "")]
    [InlineData("*1\r\n", 17, ":1\r\n")]
    [InlineData("+", 70_000, "")]
    [InlineData("+\n", 1, "")]
    public void AnAnswerBeyondALimitIsRefusedWithoutWaitingForMore(string part, int times, string end)
    {
        using var server = new Server(_ => string.Concat(Enumerable.Repeat(part, times)) + end, isBrief: true);
        var refusal = Assert.Throws<Protocol.Client.ServerException>(() => Protocol.Client.RespClient.Open(Protocol.Client.ServerAddress.Require(server.Address)).Dispose());
        _ = Assert.IsType<ReplyFormatException>(refusal.InnerException);
    }

    [Fact]
    public async Task RepliesOfAnyLengthFollowEachOther()
    {
        string[] texts = [.. ((int[])[0, 65_000, 1000, 3_000_000, 1, 70_000, 300_000, 5]).Select(static (length, i) => new string((char)('a' + i), length))];
        var replies = string.Concat(texts.Select(static text => $"${text.Length}\r\n{text}\r\n"));
        using var server = new Server(command => command.Contains("PING", StringComparison.Ordinal) ? "+PONG\r\n" : replies + replies);
        using var client = Protocol.Client.RespClient.Open(Protocol.Client.ServerAddress.Require(server.Address));
        client.Send("GET");
        Assert.All(texts, text => Assert.Equal(text, client.Read().ToString()));
        foreach (var text in texts)
        {
            Assert.Equal(text, ReplyReader.TextOf((await client.ReadAsync(TestContext.Current.CancellationToken)).Span));
        }
    }

    [Fact]
    public void ALongStringIsInMemoryOnce()
    {
        const int Length = 8_000_000;
        var reply = $"${Length}\r\n{new string('a', Length)}\r\n";
        using var server = new Server(command => command.Contains("PING", StringComparison.Ordinal) ? "+PONG\r\n" : reply);
        using var client = Protocol.Client.RespClient.Open(Protocol.Client.ServerAddress.Require(server.Address));
        var before = Allocations.OfThread;
        Assert.Equal(Length, client.Ask("DUMP").Text!.Length);
        Assert.InRange(Allocations.OfThread - before, Length, Length * 3 / 2);
        Assert.Equal("PONG", client.Ask("PING").ToString());
    }

    [Fact]
    public void ThePartsOfAnAnswerShareOneLimit()
    {
        using var server = new Server(static _ => $"*2\r\n$100\r\n{new string('a', 100)}\r\n${ProtocolLimits.ReplyBytesMax - 99}\r\n", isBrief: true);
        var refusal = Assert.ThrowsAny<IOException>(() => Protocol.Client.RespClient.Open(Protocol.Client.ServerAddress.Require(server.Address)).Dispose());
        Assert.Contains("its reply is longer", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void ACopyTriesAgainWhateverTheTargetAnswers()
    {
        // It says that it is a cluster, and names a range of slots without an owner.
        const string About = "cluster\ncluster_enabled:1";
        using var server = new Server(static command => command.Contains("SLOTS", StringComparison.Ordinal) ? "*1\r\n*0\r\n"
            : command.Contains("INFO", StringComparison.Ordinal) ? $"${About.Length}\r\n{About}\r\n" : "+OK\r\n");
        using var directory = new TempDirectory("copy");
        Assert.Null(SyncPair.TryParseAll($"127.0.0.1:1 {server.Address}", out var pairs));
        using var said = new ManualResetEventSlim();
        using var run = new SyncRun(new WantedSync("127.0.0.1:1", pairs[0], Order: default, Restarts: 0), directory.Path, text =>
        {
            if (text.Contains(nameof(IndexOutOfRangeException), StringComparison.Ordinal))
            {
                said.Set();
            }
        });
        said.Wait(TestContext.Current.CancellationToken);
        run.Stop();
        SpinWait.SpinUntil(() => run.IsOver);
    }

    /// <summary>Answers each piece that comes, or the first one only.</summary>
    private sealed class Server : IDisposable
    {
        private readonly TcpListener _listener = new(IPAddress.Loopback, 0);

        public Server(Func<string, string> answer, bool isBrief = false)
        {
            _listener.Start();
            _ = Task.Run(async () =>
            {
                while (true)
                {
                    _ = ServeAsync(await _listener.AcceptTcpClientAsync(), answer, isBrief);
                }
            });
        }

        public string Address => _listener.LocalEndpoint.ToString()!;

        public void Dispose() => _listener.Dispose();

        private static async Task ServeAsync(TcpClient client, Func<string, string> answer, bool isBrief)
        {
            using var end = client;
            var stream = client.GetStream();
            var command = new byte[4096];
            int length;
            while ((length = await stream.ReadAsync(command)) > 0)
            {
                await stream.WriteAsync(Encoding.Latin1.GetBytes(answer(Encoding.Latin1.GetString(command, 0, length))));
                if (isBrief)
                {
                    return;
                }
            }
        }
    }
}
