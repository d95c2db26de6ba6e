using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>One mirror while this node leads: sends the changes of this site, and takes those of the other one.</summary>
/// <remarks>All that has to be remembered is replicated state. So the next leader goes on where this one ends.</remarks>
internal abstract class MirrorLink : ILeaderJob<Mirror>
{
    private const int LookMilliseconds = 10;
    private const int HoldMilliseconds = 100;
    private const int EvictionQuestionMilliseconds = 5_000;

    private readonly CancellationTokenSource _stopping = new();
    private readonly Mirror _mirror;
    private Task _running = Task.CompletedTask;
    private volatile MirrorProgress _progress = new();
    private Backoff _backoff = new(minMs: 100, maxMs: 10_000);
    private long _conflicts;
    private long _setAside;
    private long _loggedAtMs;
    private long _evictionQuestionAtMs;
    private bool? _otherEvicts;

    protected MirrorLink(IFeatureHost host, Mirror mirror)
    {
        (Host, _mirror, _conflicts) = (host, mirror, mirror.Here.Conflicts + mirror.There.Conflicts);
        _setAside = mirror.Here.SetAside + mirror.There.SetAside;
        Client = new MirrorHttpClient(MirrorAddress.Parse(mirror.Url)!, host.Tls, mirror.IsRedis ? StoreLimits.ValueBytesMax : host.ValueBytesMax);
    }

    public MirrorProgress Progress => _progress;

    public bool IsOver => _running.IsCompleted;

    protected IFeatureHost Host { get; }

    protected MirrorHttpClient Client { get; }

    protected byte[] Prefix => _mirror.Prefix;

    /// <summary>The sites had met before this connection began.</summary>
    protected bool HasMet => _mirror.OtherSite.Length > 0;

    /// <summary>The mirror as it is now.</summary>
    protected Mirror Present
    {
        get
        {
            using var view = Host.OpenView();
            return Mirror.Find(view, Prefix) ?? throw new OperationCanceledException();
        }
    }

    protected CancellationToken Stopping => _stopping.Token;

    /// <summary>Begins the connection of a mirror.</summary>
    public static MirrorLink Start(IFeatureHost host, Mirror mirror)
    {
        MirrorLink link = mirror.IsRedis ? new RedisLink(host, mirror) : new SiteLink(host, mirror);
        link._running = Task.Run(link.RunAsync);
        return link;
    }

    public bool IsFor(Mirror mirror) => !IsOver && mirror.Url == _mirror.Url && mirror.IsRedis == _mirror.IsRedis;

    public void Stop() => _stopping.Cancel();

    public void Wait() => _ = _running.ContinueWith(static _ => { }, TaskScheduler.Default).Wait(CommandLimits.StopGraceMilliseconds);

    public void Dispose()
    {
        Client.Dispose();
        _stopping.Dispose();
    }

    /// <summary>Exchanges changes until something fails.</summary>
    protected abstract Task RunConnectionAsync();

    /// <returns>Null: the other site does not tell.</returns>
    protected abstract Task<bool?> AskWhetherOtherEvictsAsync();

    /// <summary>RAFT MIRROR ADD and CONFIG SET refuse most ways to such a pair of sites. But the other site may have been down at the ADD, it may be a plain Redis,
    /// and one of two caches may stop evicting.</summary>
    /// <exception cref="MirrorRefusedException">Eviction at one site would empty the other one, which does not evict.</exception>
    protected async Task RequireHarmlessEvictionAsync()
    {
        if (Environment.TickCount64 >= _evictionQuestionAtMs)
        {
            _otherEvicts = await AskWhetherOtherEvictsAsync();
            _evictionQuestionAtMs = Environment.TickCount64 + EvictionQuestionMilliseconds;
        }

        if (_otherEvicts is { } evicts && SiteFacts.ProblemOfEviction(Host, Present.Prefix, Present.Direction, evicts) is { } problem)
        {
            throw new MirrorRefusedException(problem);
        }
    }

    /// <summary>There was an answer.</summary>
    protected void NoteAnswer(string site, long clockDifferenceMs)
    {
        if (!_progress.IsConnected)
        {
            TransferLog.MirrorConnected(Host.Logger, KeyText.Show(Prefix), site);
        }

        _backoff.Reset();
        _progress = _progress with { IsConnected = true, Problem = "", ClockDifferenceMs = clockDifferenceMs };
    }

    /// <summary>Says how many conflicts there were, and how many changes were set aside, at most once a second.</summary>
    protected void SayLosses(Mirror mirror)
    {
        if (Environment.TickCount64 - _loggedAtMs < 1000)
        {
            return;
        }

        var conflicts = mirror.Here.Conflicts + mirror.There.Conflicts;
        if (conflicts > _conflicts)
        {
            TransferLog.MirrorConflicts(Host.Logger, KeyText.Show(Prefix), conflicts - _conflicts, mirror.OtherSite);
            (_conflicts, _loggedAtMs) = (conflicts, Environment.TickCount64);
        }

        var setAside = mirror.Here.SetAside + mirror.There.SetAside;
        if (setAside > _setAside)
        {
            TransferLog.MirrorSetAside(Host.Logger, KeyText.Show(Prefix), setAside - _setAside, mirror.OtherSite);
            (_setAside, _loggedAtMs) = (setAside, Environment.TickCount64);
        }
    }

    /// <exception cref="MirrorRefusedException">The keys have outgrown maxmemory, and no further ones may come.</exception>
    protected void RequireRoom()
    {
        if (Host.IsFullUnder(Present.Prefix))
        {
            throw new MirrorRefusedException("the keys of this site have outgrown maxmemory");
        }
    }

    /// <summary>Waits until this site has further changes, but no longer than the other one may be left alone.</summary>
    protected async Task WaitForNewsAsync(long after, int milliseconds)
    {
        var changes = new MirrorChanges(Prefix);
        for (var waited = 0; waited < milliseconds; waited += LookMilliseconds)
        {
            await Task.Delay(LookMilliseconds, Stopping);
            using var view = Host.OpenView();
            if (changes.Offsets(view).Last > after)
            {
                return;
            }
        }
    }

    /// <summary>Both sites forget what they know of each other. No key is lost.</summary>
    /// <param name="otherSite">Empty, or <see cref="Mirror.RedisSite"/>.</param>
    /// <param name="pair">One of <see cref="MirrorLogCommands"/>. With another one a plain Redis and this site go on as they are.</param>
    protected Task<long> BeginAsync(string otherSite, ReadOnlySpan<byte> pair)
    {
        var mirror = Present;
        return AddStepAsync(
            "MIRROR.BEGIN"u8.ToArray(), Prefix, Encoding.UTF8.GetBytes(mirror.Url), CommandNumbers.Text((int)mirror.Direction),
            CommandNumbers.Text((int)mirror.Winner), Encoding.ASCII.GetBytes(Host.Site), pair.ToArray(),
            Encoding.ASCII.GetBytes(otherSite));
    }

    /// <summary>Gives a step of the mirror to the log, and completes when it is applied here.</summary>
    /// <returns>The reply, if it is a number.</returns>
    /// <exception cref="MirrorRefusedException">The reply is an error: another node leads, for example.</exception>
    protected async Task<long> AddStepAsync(params byte[][] words)
    {
        using var command = new RespWriter { BytesMax = int.MaxValue };
        command.Command(words);
        var reply = await Host.ProposeAsync(command.Written, isLong: true);
        return reply is [(byte)'-', ..] ? throw new MirrorRefusedException(Encoding.ASCII.GetString(reply.AsSpan(1)).Trim())
            : CommandNumbers.TryParse(reply.AsSpan(1).TrimEnd("\r\n"u8), out var number) ? number : 0;
    }

    private async Task RunAsync()
    {
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                while (Host.State.CopyCheck?.HoldOn(MirrorCalls.TieName(Prefix)) is { } reason)
                {
                    _progress = _progress with { Problem = reason };
                    await Task.Delay(HoldMilliseconds, Stopping);
                }

                // Everything that an earlier leader has stored is known here then.
                _ = await Host.ReadBarrierAsync();
                _evictionQuestionAtMs = 0;
                await RunConnectionAsync();
            }
            catch (OperationCanceledException)
            {
                return;
            }
            catch (Exception e)
            {
                if (_progress.Problem != e.Message)
                {
                    TransferLog.MirrorLost(Host.Logger, KeyText.Show(Prefix), e.Message);
                }

                _progress = _progress with { IsConnected = false, Problem = e.Message, Retries = _progress.Retries + 1 };
                Client.TakeNextTarget();
                await Task.Delay(_backoff.Next(), Stopping).ContinueWith(static _ => { }, TaskScheduler.Default);
            }
        }
    }
}

/// <summary>The state of a connection. Only the node knows it that has the connection.</summary>
internal sealed record MirrorProgress
{
    public bool IsConnected { get; init; }

    /// <summary>Why the last attempt failed; empty: it did not.</summary>
    public string Problem { get; init; } = "";

    /// <summary>Messages that were sent again.</summary>
    public long Retries { get; init; }

    /// <summary>How far the other site's clock is ahead.</summary>
    public long ClockDifferenceMs { get; init; }
}
