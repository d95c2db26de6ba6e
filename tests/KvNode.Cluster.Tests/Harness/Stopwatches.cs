using System.Diagnostics;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>A client at each of some nodes writes and reads without a pause, and notes its longest wait and its first error.</summary>
internal sealed class Stopwatches : IDisposable
{
    private readonly Watch[] _watches;

    public Stopwatches(IEnumerable<ClusterNode> nodes) => _watches = [.. nodes.Select(static node => new Watch(node))];

    public TimeSpan LongestWait => _watches.Max(static watch => watch.LongestWait);

    public string? Error => _watches.Select(static watch => watch.Error).FirstOrDefault(static error => error is not null);

    /// <summary>Until each client has had answers to commands that it sent after this call, or one has failed.</summary>
    public void WaitForAnswers()
    {
        var goals = _watches.Select(static watch => (Watch: watch, Answers: watch.Answers + 10)).ToArray();
        while (Error is null && goals.Any(static goal => goal.Watch.Answers < goal.Answers))
        {
            Thread.Sleep(10);
        }
    }

    public void Dispose() => Array.ForEach(_watches, static watch => watch.Dispose());

    private sealed class Watch : IDisposable
    {
        private readonly RespClient _client;
        private readonly Thread _thread;
        private volatile bool _isOver;
        private volatile int _answers;
        private volatile string? _error;

        public Watch(ClusterNode node)
        {
            _client = Cluster.Connect(node);
            _thread = new Thread(Run) { IsBackground = true };
            _thread.Start();
        }

        public int Answers => _answers;

        public string? Error => _error;

        public TimeSpan LongestWait { get; private set; }

        public void Dispose()
        {
            _isOver = true;
            _thread.Join();
            _client.Dispose();
        }

        private void Run()
        {
            try
            {
                for (; !_isOver && _error is null; _answers++)
                {
                    var began = Stopwatch.GetTimestamp();
                    var reply = _answers % 2 == 0 ? _client.Call("SET", "watch", "1") : _client.Call("GET", "watch");
                    var waited = Stopwatch.GetElapsedTime(began);
                    LongestWait = waited > LongestWait ? waited : LongestWait;
                    _error = reply.IsError ? reply.Text : null;
                    Thread.Sleep(1);
                }
            }
            catch (Exception failure)
            {
                _error = failure.Message;
            }
        }
    }
}
