namespace KvNode.Raft.Transport;

/// <summary>
/// Rate limit for notices: at most one of each kind in a second. A refusal that repeats itself is passed on once, until
/// its reason changes or a connection was made in between. Lost and new connections of a member are passed on at once.
/// When there are too many, one notice in a while tells how many were left out.
/// </summary>
internal sealed class NoticeBoard(Action<PeerNotice> notice, TimeProvider time)
{
    /// <summary>Refused callers remembered; beyond it all are forgotten, and said again.</summary>
    private const int CallersMax = 256;

    /// <summary>Notices about one peer's connections that are passed on at once: it goes and comes back, twice.</summary>
    private const int ConnectionNoticesMax = 4;

    /// <summary>Strangers share one place here: ids cost them nothing.</summary>
    private const ulong Strangers = 0;

    private static readonly TimeSpan ConnectionNoticesTime = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly long[] _lastAt = new long[Enum.GetValues<PeerNoticeKind>().Length];
    private readonly long[] _suppressed = new long[Enum.GetValues<PeerNoticeKind>().Length];

    // The last notice about calls to each peer, and the notices about callers. Each call of theirs comes from another
    // port, and a caller that has proven nothing has no id.
    private readonly Dictionary<ulong, (string Address, string Detail)> _called = [];
    private readonly HashSet<(string Host, string Detail)> _callers = [];

    // The recent notices about each peer's connections; gone when there was no news for a while.
    private readonly Dictionary<ulong, ConnectionNotices> _connections = [];

    public void Post(PeerNotice news)
    {
        if (news.Kind is PeerNoticeKind.Connected or PeerNoticeKind.Disconnected)
        {
            PostConnection(news);
            return;
        }

        var kind = (int)news.Kind;
        lock (_lock)
        {
            var now = time.GetTimestamp();
            var isEarly = _lastAt[kind] != 0 && time.GetElapsedTime(_lastAt[kind], now) < TimeSpan.FromSeconds(1);
            if (isEarly || !IsNew(news))
            {
                _suppressed[kind]++;
                return;
            }

            _lastAt[kind] = now == 0 ? 1 : now;
            news = news with { Suppressed = _suppressed[kind] };
            _suppressed[kind] = 0;
        }

        notice(news);
    }

    /// <summary>Now and then: says what was left out, once its time is up.</summary>
    public void Tick()
    {
        lock (_lock)
        {
            foreach (var (peer, recent) in _connections)
            {
                if (time.GetElapsedTime(recent.Since) < ConnectionNoticesTime)
                {
                    continue;
                }

                if (recent.LeftOut == 0)
                {
                    _ = _connections.Remove(peer); // While enumerating: a dictionary allows it.
                    continue;
                }

                Say(recent.Last with { Suppressed = recent.LeftOut - 1 });
                (recent.Since, recent.LeftOut) = (time.GetTimestamp(), 0);
            }
        }
    }

    private void PostConnection(in PeerNotice news)
    {
        lock (_lock)
        {
            var key = news.IsStranger ? Strangers : news.Peer;
            if (!_connections.TryGetValue(key, out var recent)
                || (recent.LeftOut == 0 && time.GetElapsedTime(recent.Since) >= ConnectionNoticesTime))
            {
                _connections[key] = recent = new ConnectionNotices { Since = time.GetTimestamp() };
            }

            if (recent.Said < ConnectionNoticesMax)
            {
                recent.Said++;
                Say(news);
                return;
            }

            recent.LeftOut++;
            recent.Last = news;
        }
    }

    /// <summary>Under the lock, so that what is said last of a peer is how it is.</summary>
    private void Say(in PeerNotice news)
    {
        // The peer may be any of the refused callers, so all of them are news again.
        _ = _called.Remove(news.Peer);
        _callers.Clear();
        notice(news);
    }

    /// <summary>Under the lock. It counts as said from here on.</summary>
    private bool IsNew(in PeerNotice news)
    {
        switch (news.Kind)
        {
            case PeerNoticeKind.CallRefused or PeerNoticeKind.Unreachable:
                var said = (news.Address, news.Detail);
                if (_called.TryGetValue(news.Peer, out var before) && before == said)
                {
                    return false;
                }

                _called[news.Peer] = said;
                return true;
            case PeerNoticeKind.Refused or PeerNoticeKind.SlowLookup:
                if (_callers.Count >= CallersMax)
                {
                    _callers.Clear();
                }

                var port = news.Address.LastIndexOf(':');
                return _callers.Add((port < 0 ? news.Address : news.Address[..port], news.Detail));
            default:
                return true;
        }
    }

    /// <summary>The recent notices about one peer's connections.</summary>
    private sealed class ConnectionNotices
    {
        /// <summary>When the first of these was said, or a number of them that were left out.</summary>
        public long Since { get; set; }

        public int Said { get; set; }

        /// <summary>Since then, <see cref="Last"/> among them.</summary>
        public long LeftOut { get; set; }

        public PeerNotice Last { get; set; }
    }
}
