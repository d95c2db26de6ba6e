using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>The producer and the worker of a queue beside the <see cref="FullCache"/>. Some jobs always wait, so that a wrong eviction would find them.
/// An acknowledged job stays until the worker has finished it, and never comes back. No write may get <c>-OOM</c>.</summary>
internal sealed class JobQueue
{
    public const string Prefix = "jobs:";

    /// <summary>The limit is below that of the cache. So the queue would be full if the bytes of the cache counted for it.</summary>
    public const string Namespace = Prefix + "* maxmemory=256kb";

    private const string Waiting = Prefix + "waiting";
    private const string Active = Prefix + "active";
    private const string ReadBoth = "return {redis.call('LRANGE', KEYS[1], 0, -1), redis.call('LRANGE', KEYS[2], 0, -1)}";
    private const int Backlog = 100;
    private const int JobBytes = 200;

    // The jobs that may be stored, and whether they must be. A write of unknown outcome may arrive at any later time, but only once.
    private readonly Dictionary<string, bool> _mustExist = new(StringComparer.Ordinal);
    private int _sent;
    private int _finished;

    private IEnumerable<string> Owed => _mustExist.Where(static job => job.Value).Select(static job => job.Key);

    /// <summary>Its client for one chapter.</summary>
    public IFrontClient ClientOf(FrontLoad load) => new Client(this, load);

    /// <summary>Compares the queue of a server with the model.</summary>
    public void RequireAll(Func<RespArgument[], RespValue> ask)
    {
        var lists = ask(["EVAL_RO", ReadBoth, 2, Waiting, Active]);
        string[] stored = [.. lists[0].Texts(), .. lists[1].Texts()];
        Assert.NotEmpty(stored);
        Assert.Distinct(stored);
        Assert.Empty(Owed.Except(stored, StringComparer.Ordinal));
        Assert.All(stored, RequireOpen);
    }

    public override string ToString() => $"a queue with {_finished} finished jobs";

    private void RequireOpen(string job) => Assert.True(_mustExist.ContainsKey(job), $"job {job.TrimEnd('.')} was refused or finished, and is in the queue");

    private void Produce(RespClient connection, FrontLoad load)
    {
        var job = $"{++_sent}".PadRight(JobBytes, '.');
        _mustExist[job] = false;
        var hasRun = load.HasRun(connection.Call("RPUSH", Waiting, job));
        if (hasRun == true)
        {
            _mustExist[job] = true;
        }
        else if (hasRun == false)
        {
            _ = _mustExist.Remove(job);
        }
    }

    /// <summary>The list of active jobs also has those whose reply from LMOVE was lost.</summary>
    private void Work(RespClient connection, FrontLoad load)
    {
        _ = load.HasRun(connection.Call("LMOVE", Waiting, Active, "LEFT", "RIGHT"));
        var active = connection.Call("LRANGE", Active, 0, -1);
        if (load.HasRun(active, isWrite: false) != true)
        {
            return;
        }

        foreach (var job in active.Texts())
        {
            RequireOpen(job);
            _mustExist[job] = false;
            if (load.HasRun(connection.Call("LREM", Active, 1, job)) == true)
            {
                _ = _mustExist.Remove(job);
                _finished++;
            }
        }
    }

    private sealed class Client(JobQueue queue, FrontLoad load) : IFrontClient
    {
        public void RunRound(RespClient connection, Random random)
        {
            if (queue.Owed.Count() < random.Next(Backlog))
            {
                queue.Produce(connection, load);
            }
            else if (queue.Owed.Count() > Backlog / 4)
            {
                queue.Work(connection, load);
            }
        }

        public void Check(RespClient connection) => queue.RequireAll(words => load.ReadAtEnd(connection, words));

        public override string ToString() => queue.ToString();
    }
}
