using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>Pipelines INCR during a drain, and keeps its connection until a node closes it. It must get no error, and each number once and in order.
/// So a command without a reply has not run, and a library such as ioredis may send it again.</summary>
internal sealed class ExactCounter(FrontLoad load, string key) : IFrontClient
{
    private const int PipelineMax = 5;
    private const int PauseMillisecondsMax = 20;

    private volatile int _count;
    private volatile int _connections;

    public int Count => _count;

    public bool HasReconnected => _connections > 1;

    public void RunRound(RespClient connection, Random random)
    {
        _connections++;
        while (!load.IsStopping)
        {
            var commands = random.Next(1, PipelineMax + 1);
            for (var i = 0; i < commands; i++)
            {
                connection.Send("INCR", key);
            }

            connection.Flush();
            for (var i = 0; i < commands; i++)
            {
                Assert.Equal($":{_count + 1}", connection.Read().ToString());
                _count++;
            }

            Thread.Sleep(random.Next(PauseMillisecondsMax));
        }
    }

    public void Check(RespClient connection) => Assert.Equal($"{_count}", load.ReadAtEnd(connection, "GET", key).Text);

    public override string ToString() => $"the counter {key}: {_count} over {_connections} connections";
}
