namespace KvNode.Commands.Table.Features;

/// <summary>Work that runs while this node leads. It has started when it is created.</summary>
/// <typeparam name="TOrder">The job as the replicated state describes it.</typeparam>
internal interface ILeaderJob<in TOrder> : IDisposable
{
    /// <summary>It has ended, and can be disposed.</summary>
    bool IsOver { get; }

    /// <summary>False when the order needs a new job in this one's place.</summary>
    bool IsFor(TOrder order);

    /// <summary>Makes it end soon, and does not wait. It is called again at each poll until the job is over.</summary>
    void Stop();

    /// <summary>The node is about to close its store. A job that uses the store waits here until it has ended.</summary>
    void Wait()
    {
    }
}

/// <summary>Starts the jobs that are wanted while this node leads, and stops the others. A name has one job at a time. Any thread.</summary>
internal sealed class LeaderJobs<TOrder, TJob>
    where TJob : class, ILeaderJob<TOrder>
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, TJob> _jobs = new(StringComparer.Ordinal);
    private readonly HashSet<string> _stopping = new(StringComparer.Ordinal);
    private readonly IFeatureHost _host;
    private readonly Func<Dictionary<string, TOrder>> _wanted;
    private readonly Func<TOrder, TJob> _start;
    private readonly FeatureSwitch? _inUse;
    private readonly TimeSpan _period;
    private readonly ITimer _timer;
    private bool _isStopped;

    /// <param name="period">The time between two polls.</param>
    /// <param name="wanted">The orders by name. Only a leader is asked.</param>
    /// <param name="inUse">It must be on while there are orders, whichever node leads. Null: the polls never rest.</param>
    public LeaderJobs(
        IFeatureHost host, TimeProvider time, TimeSpan period, Func<Dictionary<string, TOrder>> wanted, Func<TOrder, TJob> start, FeatureSwitch? inUse = null)
    {
        (_host, _wanted, _start) = (host, wanted, start);
        (_inUse, _period) = (inUse, period);
        _timer = time.CreateTimer(NodeWork.Guard(_ => Poll()), state: null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        inUse?.TurnedOn += (_, _) => PollLater();
        PollLater();
    }

    /// <returns>Null: this node has no such job.</returns>
    public TJob? Find(string name)
    {
        lock (_lock)
        {
            return _jobs.GetValueOrDefault(name);
        }
    }

    /// <summary>The names whose jobs are still to be ended, replaced or started.</summary>
    public List<string> Pending()
    {
        lock (_lock)
        {
            var wanted = !_isStopped && _host.IsLeader ? _wanted() : [with(StringComparer.Ordinal)];
            return [.. _jobs.Keys.Union(wanted.Keys, StringComparer.Ordinal).Where(name => !_jobs.TryGetValue(name, out var job) || MustEnd(name, job, wanted))];
        }
    }

    /// <summary>Stops all jobs for good.</summary>
    public void Stop()
    {
        _timer.Dispose();
        lock (_lock)
        {
            _isStopped = true;
            foreach (var job in _jobs.Values)
            {
                job.Stop();
            }

            foreach (var job in _jobs.Values)
            {
                job.Wait();
            }
        }
    }

    private void PollLater() => _ = _timer.Change(_period, Timeout.InfiniteTimeSpan);

    private void Poll()
    {
        lock (_lock)
        {
            if (_isStopped || (_inUse is { IsOn: false } && _jobs.Count == 0))
            {
                return;
            }

            PollLater();
            var wanted = _host.IsLeader ? _wanted() : [with(StringComparer.Ordinal)];
            foreach (var (name, job) in _jobs.ToArray())
            {
                if (MustEnd(name, job, wanted))
                {
                    End(name, job);
                }
            }

            foreach (var (name, order) in wanted)
            {
                if (!_jobs.ContainsKey(name))
                {
                    _jobs.Add(name, _start(order));
                }
            }
        }
    }

    private bool MustEnd(string name, TJob job, Dictionary<string, TOrder> wanted) =>
        _stopping.Contains(name) || !wanted.TryGetValue(name, out var order) || !job.IsFor(order);

    /// <summary>The next job of the name starts when this one has ended, which may take a few polls.</summary>
    private void End(string name, TJob job)
    {
        job.Stop();
        _ = _stopping.Add(name);
        if (job.IsOver)
        {
            job.Dispose();
            _ = _jobs.Remove(name);
            _ = _stopping.Remove(name);
        }
    }
}
