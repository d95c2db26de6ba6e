using System.Diagnostics;

namespace KvNode.Testing;

/// <summary>A real Redis or Valkey on loopback, keeping nothing on disk: the reference replies are compared with.</summary>
public sealed class RedisProcess : IDisposable
{
    // Many distributions have Redis 8 or Valkey under this name, and their replies differ from those of Redis 7.0.
    private static readonly Lazy<bool> HasRedis7 = new(static () =>
        Tool.Find("redis-server") is { } program && Tool.RunOk(program, ["--version"]).Text.StartsWith("Redis server v=7.0.", StringComparison.Ordinal));

    private readonly TempDirectory _directory = new("redis");
    private readonly ChildProcess _process;

    private RedisProcess(string program, int port, string[] arguments)
    {
        Port = port;
        _process = new ChildProcess(new ChildStart
        {
            Program = program,
            Arguments =
            [
                "--port", $"{port}", "--bind", "127.0.0.1", "--save", "", "--appendonly", "no",
                "--dir", _directory.Path, "--daemonize", "no", "--repl-diskless-sync-delay", "0", .. arguments,
            ],
        });
    }

    public int Port { get; }

    /// <summary>Where SAVE writes dump.rdb.</summary>
    public string Directory => _directory.Path;

    /// <summary>Starts Redis 7.0. Null where redis-server is missing, or is another version.</summary>
    /// <param name="arguments">Further arguments, such as <c>--cluster-enabled yes</c>.</param>
    public static RedisProcess? TryStart(params string[] arguments) => HasRedis7.Value ? Start(Oracle.Redis7, arguments) : null;

    /// <summary>Skips the test where the server is not installed.</summary>
    public static RedisProcess Start(Oracle oracle, params string[] arguments)
    {
        var program = ProgramOf(oracle);
        for (var attempt = 0; ; attempt++)
        {
            var redis = new RedisProcess(program, Ports.Free(), arguments);
            if (redis.WaitUntilReady() || attempt == 5)
            {
                return redis;
            }

            redis.Dispose();
        }
    }

    /// <summary>The path of the server. Its tools, such as redis-cli, are in the same directory for Redis 8 and Valkey 9.</summary>
    public static string ProgramOf(Oracle oracle)
    {
        if (oracle == Oracle.Redis7)
        {
            if (!HasRedis7.Value)
            {
                TestSkip.ForMissingTool("redis-server 7.0 is missing");
            }

            return Tool.Require("redis-server");
        }

        return oracle == Oracle.Redis8 ? Tool.OfVariable("REDIS", "Redis 8.8") : Tool.OfVariable("VALKEY", "Valkey 9.1");
    }

    public RespClient Connect(TimeSpan? timeout = null) => new(Port, timeout);

    public void Dispose()
    {
        _process.Dispose();
        _directory.Dispose();
    }

    private bool WaitUntilReady()
    {
        var clock = Stopwatch.StartNew();
        while (clock.Elapsed < TimeSpan.FromSeconds(60) && !_process.HasExited)
        {
            try
            {
                // A server that loads may be rewriting its files, so another attempt would not find the same ones.
                using var client = Connect();
                var reply = client.Text("PING");
                if (!reply.StartsWith("-LOADING", StringComparison.Ordinal))
                {
                    return reply == "+PONG";
                }

                Thread.Sleep(20);
            }
            catch (Exception e) when (e is System.Net.Sockets.SocketException or IOException)
            {
                // Not there yet, or another process had the port a moment ago.
                Thread.Sleep(20);
            }
        }

        return false;
    }
}
