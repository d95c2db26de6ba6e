using System.Threading.Channels;
using KvNode.Commands.PubSub;
using KvNode.Commands.Scripting.Subscribers;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Keeps this node's <see cref="Registration"/> up to date. One report is in flight, and all clients share the next one.</summary>
internal sealed class SubscriberReporter(INodeControl host, IConsensusEngine engine, ReportSender sender) : ISubscriberLog
{
    // Nobody waits for the end of a subscription to be logged, so it can share the entry of the next SUBSCRIBE.
    private static readonly TimeSpan LazyDelay = TimeSpan.FromMilliseconds(20);

    // A leader that commits nothing for so long is as good as none.
    private static readonly TimeSpan FlushTimeMax = TimeSpan.FromSeconds(10);

    private readonly SubscriberCounts _counts = host.State.Feature<SubscriberCounts>();
    private readonly SubscriberLedger _ledger = new(host.Channels, Limits.LoggedChannelsBytesMax);
    private readonly Channel<bool> _wakeUps = Channel.CreateBounded<bool>(1);
    private TaskCompletionSource _nextRound = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Registration _confirmed = NewRegistration(engine);
    private SubscriberReport? _inFlight;
    private int _isWakeUpDue;

    public long RegistrationId => _confirmed.Id;

    public bool Note(Topic topic)
    {
        var isRegistered = _counts.Find(RegistrationId) is { IsDropped: false };
        var isLogged = _ledger.Note(topic.Key);
        if (Interlocked.Exchange(ref _isWakeUpDue, 1) == 0)
        {
            _ = WakeLaterAsync();
        }

        return isRegistered && isLogged;
    }

    public void Expect(AnnouncedTopics topics) => _ledger.Expect(topics);

    public void Settle(AnnouncedTopics topics, bool listens) => _ledger.Settle(topics, listens);

    public void OnReport(long registration)
    {
        if (registration == RegistrationId)
        {
            _ledger.SettleReported();
        }
    }

    public async Task FlushAsync(CancellationToken gone)
    {
        var round = Volatile.Read(ref _nextRound).Task;
        Wake();
        await round.WaitAsync(FlushTimeMax, gone).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Once a second.</summary>
    public void Poll()
    {
        _ledger.Sweep();
        Wake();
    }

    public void Wake() => _ = _wakeUps.Writer.TryWrite(true);

    public void Stop() => _ = _wakeUps.Writer.TryComplete();

    public async Task RunAsync()
    {
        while (await _wakeUps.Reader.WaitToReadAsync() && _wakeUps.Reader.TryRead(out _))
        {
            var round = Interlocked.Exchange(ref _nextRound, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));

            // The rest of an interrupted round comes first.
            if (sender.CanSend && await TryEndRoundAsync())
            {
                _ledger.BeginRound();
                _ = await TryEndRoundAsync();
            }

            round.SetResult();
        }

        _nextRound.SetResult();
    }

    private static Registration NewRegistration(IConsensusEngine engine) => new(Random.Shared.NextInt64(), engine.Status.NodeId);

    private async Task<bool> TryEndRoundAsync()
    {
        while (true)
        {
            if (IsDropped())
            {
                _ledger.Reset();
                _ledger.BeginRound();
                _inFlight = null;
                _confirmed = NewRegistration(engine);
            }

            _inFlight ??= _ledger.TakeReport();
            if (_inFlight is not { } report)
            {
                return true;
            }

            var next = _confirmed with { Reports = _confirmed.Reports + 1, Unlisted = report.Unlisted };
            if (!await sender.TrySendAsync(SubscriberCounts.EncodeSet(next, report.Topics), () => _counts.Find(next.Id) == next || IsDropped()))
            {
                return false;
            }

            if (_confirmed.Unlisted == 0 && next.Unlisted > 0)
            {
                Log.ChannelsUnlisted(host.Logger, Limits.LoggedChannelsBytesMax >> 20);
            }

            _ledger.Confirm(report);
            _inFlight = null;
            _confirmed = next;
        }
    }

    // A late copy of the first report can bring back a registration that was removed, without the later reports.
    private bool IsDropped()
    {
        var logged = _counts.Find(RegistrationId);
        return logged is { IsDropped: true } || (logged?.Reports ?? 0) < _confirmed.Reports;
    }

    private async Task WakeLaterAsync()
    {
        await Task.Delay(LazyDelay);
        Volatile.Write(ref _isWakeUpDue, 0);
        Wake();
    }
}
