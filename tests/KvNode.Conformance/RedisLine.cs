using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>One command line of Redis's, for Redis 8.8 or for <c>kvnode redis-server</c>. It runs in a directory and on a port of its own.</summary>
internal sealed class RedisLine(bool isRedis) : IDisposable
{
    public const string Ready = "Ready to accept connections";

    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    public TempDirectory Directory { get; } = new("redis-line");

    public int Port { get; } = Ports.Free();

    public string Program => isRedis ? RedisProcess.ProgramOf(Oracle.Redis8) : Repository.UnconfinedNodeBinary;

    public string[] FirstWords => isRedis ? [] : ["redis-server"];

    public static void Until(Func<bool> condition, Func<string> otherwise) => Assert.True(SpinWait.SpinUntil(condition, Patience), otherwise());

    /// <summary>Returns once the server has printed its ready line.</summary>
    public static ChildProcess WhenReady(ChildProcess server)
    {
        try
        {
            bool IsReady() => server.OutputText.Contains(Ready, StringComparison.Ordinal);
            Assert.True(SpinWait.SpinUntil(() => server.HasExited || IsReady(), Patience) && IsReady(), server.OutputText + server.ErrorText);
            return server;
        }
        catch
        {
            server.Dispose();
            throw;
        }
    }

    public ChildProcess Spawn(params string[] arguments) =>
        new(new ChildStart { Program = Program, Arguments = [.. FirstWords, .. arguments], WorkingDirectory = Directory.Path });

    /// <summary>On loopback, at <see cref="Port"/> unless the flags name another.</summary>
    public ChildProcess Start(params string[] flags) => WhenReady(Spawn(["--bind", "127.0.0.1", "--port", $"{Port}", .. flags]));

    /// <summary>Sends one command on a new connection.</summary>
    public string Ask(params ReadOnlySpan<RespArgument> command)
    {
        using var client = new RespClient(Port, Patience);
        return client.Text(command);
    }

    public void Dispose() => Directory.Dispose();
}
