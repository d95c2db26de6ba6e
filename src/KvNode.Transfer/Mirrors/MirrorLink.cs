using System.Text;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>One mirror while this node leads: sends the changes of this site, and takes those of the other one.</summary>
/// <remarks>All that has to be remembered is replicated state. So the next leader goes on where this one ends.</remarks>
internal abstract class MirrorLink : IDisposable
{
    private const int LookMilliseconds = 10;

    private readonly CancellationTokenSource _stopping = new();
    private readonly Mirror _mirror;
    private Task _running = Task.CompletedTask;
    private volatile MirrorProgress _progress = new();
    private Backoff _backoff = new(minMs: 100, maxMs: 10_000);
    private long _conflicts;
    private long _loggedAtMs;

    protected MirrorLink(MirrorServices services, Mirror mirror)
    {
        (Services, _mirror, _conflicts) = (services, mirror, mirror.Here.Conflicts + mirror.There.Conflicts);
        Line = new MirrorHttpClient(MirrorAddress.Parse(mirror.Url)!, services.Tls, mirror.IsRedis ? StoreLimits.ValueBytesMax : services.ValueBytesMax);
    }

    public MirrorProgress Progress => _progress;

    /// <summary>It has stopped, and can be disposed.</summary>
    public bool IsOver => _running.IsCompleted;

    protected MirrorServices Services { get; }

    protected MirrorHttpClient Line { get; }

    protected byte[] Prefix => _mirror.Prefix;

    /// <summary>The sites had met before this connection began.</summary>
    protected bool HasMet => _mirror.OtherSite.Length > 0;

    /// <summary>The mirror as it is now.</summary>
    protected Mirror Present
    {
        get
        {
            using var view = Services.Store.OpenView();
            return Mirror.Find(view, Prefix) ?? throw new OperationCanceledException();
        }
    }

    protected CancellationToken Stopping => _stopping.Token;

    /// <summary>Begins the connection of a mirror.</summary>
    public static MirrorLink Start(MirrorServices services, Mirror mirror)
    {
        MirrorLink link = mirror.IsRedis ? new RedisLink(services, mirror) : new SiteLink(services, mirror);
        link._running = Task.Run(link.RunAsync);
        return link;
    }

    /// <summary>The connection is the one that this mirror needs.</summary>
    public bool IsFor(Mirror mirror) => mirror.Url == _mirror.Url && mirror.IsRedis == _mirror.IsRedis;

    public void Stop() => _stopping.Cancel();

    /// <summary>Waits until it no longer uses the store.</summary>
    public void Wait() => _ = _running.ContinueWith(static _ => { }, TaskScheduler.Default).Wait(Limits.StopGraceMilliseconds);

    public void Dispose()
    {
        Line.Dispose();
        _stopping.Dispose();
    }

    /// <summary>Exchanges changes until something fails.</summary>
    protected abstract Task RunConnectionAsync();

    /// <summary>There was an answer.</summary>
    protected void NoteAnswer(string site, long clockDifferenceMs)
    {
        if (!_progress.IsConnected)
        {
            Log.MirrorConnected(Services.Log, KeyText.Show(Prefix), site);
        }

        _backoff.Reset();
        _progress = _progress with { IsConnected = true, Problem = "", ClockDifferenceMs = clockDifferenceMs };
    }

    /// <summary>Says how many conflicts there were, at most once a second.</summary>
    protected void SayConflicts(Mirror mirror)
    {
        var conflicts = mirror.Here.Conflicts + mirror.There.Conflicts;
        if (conflicts > _conflicts && Environment.TickCount64 - _loggedAtMs >= 1000)
        {
            Log.MirrorConflicts(Services.Log, KeyText.Show(Prefix), conflicts - _conflicts, mirror.OtherSite);
            (_conflicts, _loggedAtMs) = (conflicts, Environment.TickCount64);
        }
    }

    /// <exception cref="MirrorRefusedException">The keys have outgrown maxmemory, and no further ones may come.</exception>
    protected void RequireRoom()
    {
        if (Services.SizeLimit.IsFull)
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
            using var view = Services.Store.OpenView();
            if (changes.Places(view).Last > after)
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
        return Services.Steps.AddAsync(
            "MIRROR.BEGIN"u8.ToArray(), Prefix, Encoding.UTF8.GetBytes(mirror.Url), CommandNumbers.Text((int)mirror.Direction),
            CommandNumbers.Text((int)mirror.Winner), Encoding.ASCII.GetBytes(Services.Site), pair.ToArray(),
            Encoding.ASCII.GetBytes(otherSite));
    }

    private async Task RunAsync()
    {
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                // Everything that an earlier leader has stored is known here then.
                _ = await Services.Engine.ReadBarrierAsync(ReadLevel.Linearizable);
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
                    Log.MirrorLost(Services.Log, KeyText.Show(Prefix), e.Message);
                }

                _progress = _progress with { IsConnected = false, Problem = e.Message, Retries = _progress.Retries + 1 };
                Line.TakeNextTarget();
                await Task.Delay(_backoff.Next(), Stopping).ContinueWith(static _ => { }, TaskScheduler.Default);
            }
        }
    }
}

/// <summary>Gives steps of mirrors to the log.</summary>
internal sealed class MirrorLog(Proposer proposer)
{
    /// <summary>Completes when the step is applied here.</summary>
    /// <returns>The reply, if it is a number.</returns>
    /// <exception cref="MirrorRefusedException">The reply is an error: another node leads, for example.</exception>
    public async Task<long> AddAsync(params byte[][] words)
    {
        using var command = new RespWriter { BytesMax = int.MaxValue };
        command.Command(words);
        var reply = await OwnReply.ToAsync(proposer, command.Written, isLong: true);
        return reply is [(byte)'-', ..] ? throw new MirrorRefusedException(Encoding.ASCII.GetString(reply.AsSpan(1)).Trim())
            : CommandNumbers.TryParse(reply.AsSpan(1).TrimEnd("\r\n"u8), out var number) ? number : 0;
    }
}
