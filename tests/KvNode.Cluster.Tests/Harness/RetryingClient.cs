using System.Diagnostics;
using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Asks one node after the other until one serves the command. A write of unknown outcome may run twice.</summary>
internal sealed class RetryingClient : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(120);

    private readonly Func<TimeSpan, RespClient> _connect;
    private RespClient? _connection;
    private int _retries;

    /// <param name="address">Connects to a balancer, with this timeout.</param>
    public RetryingClient(Func<TimeSpan, RespClient> address) => _connect = address;

    public RetryingClient(Func<IEnumerable<ClusterNode>> nodes) => _connect = timeout =>
    {
        ClusterNode[] all = [.. nodes()];
        return Cluster.Connect(all[_retries % all.Length], timeout);
    };

    public RetryingClient(Cluster cluster)
        : this(() => cluster.Nodes)
    {
    }

    /// <summary>The reply must not be an error.</summary>
    public RespValue Require(params RespArgument[] words)
    {
        var reply = Call(words);
        Assert.False(reply.IsError, reply.Text);
        return reply;
    }

    public RespValue Call(params RespArgument[] words) => Pipeline([words])[0];

    /// <summary>A retry repeats all commands.</summary>
    public RespValue[] Pipeline(RespArgument[][] commands)
    {
        for (var clock = Stopwatch.StartNew(); ; Thread.Sleep(10))
        {
            string trouble;
            try
            {
                var connection = _connection ??= _connect(Patience);
                Array.ForEach(commands, words => connection.Send(words));
                connection.Flush();
                var replies = Array.ConvertAll(commands, _ => connection.Read());
                if (Array.Find(replies, static reply => reply.IsError && Replies.FateOf(reply) != Fate.Unexpected) is not { } refusal)
                {
                    return replies;
                }

                trouble = refusal.Text;
            }
            catch (Exception failure) when (failure is IOException or SocketException or InvalidOperationException)
            {
                trouble = failure.Message;
            }

            Assert.True(clock.Elapsed < Patience, $"no node serves the command: {trouble}");
            Dispose();
            _retries++;
        }
    }

    public void Dispose()
    {
        _connection?.Dispose();
        _connection = null;
    }
}
