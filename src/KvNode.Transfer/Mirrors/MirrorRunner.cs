using KvNode.Raft;
using KvNode.Raft.Transport;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>All that a link needs of the node.</summary>
internal sealed record MirrorServices(Store Store, IConsensusEngine Engine, MirrorLog Steps, SizeLimit SizeLimit, int ValueBytesMax, TlsMaterial? Tls, ILogger Log)
{
    /// <summary>The name of this cluster.</summary>
    public string Site => MemberCommands.IdOf(Engine.Status.ClusterId);
}

/// <summary>Connects this cluster with those with which it shares keys, while this node leads.</summary>
internal sealed class MirrorRunner : IMirrorLinks, IDisposable
{
    private const int PauseMilliseconds = 100;

    // Somebody waits for it at a terminal.
    private const int QuestionMilliseconds = 3_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, MirrorLink> _links = new(StringComparer.Ordinal);
    private readonly MirrorServices _services;
    private readonly Timer _timer;
    private bool _isDisposed;

    public MirrorRunner(MirrorServices services)
    {
        _services = services;
        _timer = new Timer(_ => Poll(), state: null, PauseMilliseconds, PauseMilliseconds);
    }

    public int ValueBytesMax => _services.ValueBytesMax;

    public long TimeMs => _services.Engine.TimeMs;

    public MirrorProgress? Find(ReadOnlySpan<byte> prefix)
    {
        lock (_lock)
        {
            return _links.GetValueOrDefault(Convert.ToHexString(prefix))?.Progress;
        }
    }

    public async Task<(string? Problem, bool IsRedis)> AskAsync(MirrorAddress address, CancellationToken cancellation)
    {
        using var time = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        time.CancelAfter(QuestionMilliseconds);
        using var line = new MirrorHttpClient(address, _services.Tls, valueBytesMax: 0);
        try
        {
            var words = await line.SendAsync(CommandArgs.Encode("?"u8.ToArray()), time.Token);
            return (words.Length < 2 || MirrorHeader.Parse(words[1]) is not { } header ? $"{address} is no KvNode"
                : header.Site == _services.Site ? $"{address} is this cluster itself"
                : null, false);
        }
        catch (MirrorRefusedException e)
        {
            return (e.IsOfRedis ? null : $"{address} refuses: {e.Message}", e.IsOfRedis);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // Lines break. The mirror begins when this one is there again.
            return default;
        }
    }

    public void Dispose()
    {
        _timer.Dispose();
        lock (_lock)
        {
            _isDisposed = true;
            foreach (var link in _links.Values)
            {
                link.Stop();
            }

            foreach (var link in _links.Values)
            {
                link.Wait();
            }
        }
    }

    /// <summary>Begins what is wanted, and ends what is not.</summary>
    private void Poll()
    {
        lock (_lock)
        {
            if (_isDisposed)
            {
                return;
            }

            var wanted = new Dictionary<string, Mirror>(StringComparer.Ordinal);
            if (_services.Engine.Status.Role == RaftRole.Leader)
            {
                using var view = _services.Store.OpenView();
                foreach (var mirror in Mirror.All(view).Where(static mirror => mirror.IsCaller))
                {
                    wanted.Add(Convert.ToHexString(mirror.Prefix), mirror);
                }
            }

            foreach (var (prefix, link) in _links.ToArray())
            {
                if (link.IsOver || !wanted.TryGetValue(prefix, out var mirror) || !link.IsFor(mirror))
                {
                    End(prefix, link);
                }
            }

            foreach (var (prefix, mirror) in wanted)
            {
                if (!_links.ContainsKey(prefix))
                {
                    _links.Add(prefix, MirrorLink.Start(_services, mirror));
                }
            }
        }
    }

    /// <summary>The next one begins when this one has ended, which may take a few looks.</summary>
    private void End(string prefix, MirrorLink link)
    {
        link.Stop();
        if (link.IsOver)
        {
            link.Dispose();
            _ = _links.Remove(prefix);
        }
    }
}
