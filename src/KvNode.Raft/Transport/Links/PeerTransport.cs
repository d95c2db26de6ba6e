using System.Net;
using System.Text;
using KvNode.Raft.Core;

namespace KvNode.Raft.Transport;

/// <summary>Peers over TCP: calls them, is called by them through the listener, sends, receives.</summary>
internal sealed class PeerTransport : IPeerTransport, IPeerAcceptor, IForeignTransport
{
    private readonly TransportOptions _options;
    private readonly NoticeBoard _board;
    private readonly PeerDialer _dialer;
    private readonly HandshakeRoom _handshakes;
    private readonly CallerCheck _check;
    private readonly PayloadShelf _payloads = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _lock = new();
    private readonly ITimer _ticks;

    // Replaced as a whole under the lock, read without it.
    private Dictionary<ulong, PeerLink> _links = [];
    private PeerLink[] _all = [];
    private string[] _callers = [];

    // The addresses of MovePeer; under the lock.
    private readonly Dictionary<ulong, string> _moved = [];

    private PeerIdentity _self;
    private IPeerSink? _sink;
    private bool _isTicking;

    // Peers named before there was a sink; under the lock.
    private IReadOnlyDictionary<ulong, string>? _earlyPeers;
    private bool _isStopped;

    public PeerTransport(TransportOptions options)
    {
        Invariant.Check(options.Identity.NodeId != 0);
        _options = options;
        _self = options.Identity;
        _board = new NoticeBoard(options.Notice, options.Time);
        _check = new CallerCheck(options);

        // Anybody can provoke the call of AskOtherClusterAsync, and could guess a password from its proof.
        _dialer = new PeerDialer(options, _board, hello => hello.Caller.ClusterId == Self.ClusterId ? _check.Rules?.Access.OwnPasswords : null);
        _handshakes = new HandshakeRoom(TransportLimits.HandshakesMax, options);
        _ticks = (options.PingTime ?? options.Time).CreateTimer(NodeWork.Guard(_ => Tick()), state: null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public Func<PeerChannel, PeerIdentity, CancellationToken, Task>? ServeForeign { get; set; }

    public IReadOnlyList<string> Callers => Volatile.Read(ref _callers);

    /// <summary>Gets the address of a node of another cluster that expects one of its members here. It has not proven the secret.</summary>
    public Action<string>? CalledByOtherCluster { get; set; }

    private PeerIdentity Self => Volatile.Read(ref _self);

    public void Start(IPeerSink sink)
    {
        Invariant.Check(_sink is null);
        lock (_lock)
        {
            _check.Rules = sink.CallerRules;
            Volatile.Write(ref _sink, sink);
            if (_earlyPeers is { } early)
            {
                SetPeers(early);
            }
        }

        if (_options.Security.LoopbackOnly)
        {
            _board.Post(new PeerNotice(
                PeerNoticeKind.LoopbackOnly, 0, Self.Address, "no cluster secret and no TLS: peers on this machine only", 0));
        }
    }

    public void SetCluster(ulong clusterId) => Volatile.Write(ref _self, Self with { ClusterId = clusterId });

    public void SetPeers(IReadOnlyDictionary<ulong, string> addressById)
    {
        List<PeerLink> gone = [];
        lock (_lock)
        {
            if (_isStopped)
            {
                return;
            }

            if (_sink is null)
            {
                _earlyPeers = addressById; // Nobody to tell yet of whom it connects to.
                return;
            }

            var links = new Dictionary<ulong, PeerLink>(_links);
            foreach (var (peer, link) in _links)
            {
                if (link.Address is not null && !addressById.ContainsKey(peer))
                {
                    _ = links.Remove(peer);
                    gone.Add(link);
                }
            }

            List<PeerLink> added = [];
            foreach (var (peer, configured) in addressById)
            {
                var address = _moved.GetValueOrDefault(peer, configured);

                // An older configuration may still have an earlier node at this address: this node would call itself.
                if (peer != Self.NodeId && address != Self.Address && TryAddMember(links, peer, address))
                {
                    added.Add(links[peer]);
                }
            }

            // The calls come last, because a connection is dropped if its link is not published.
            Publish(links);
            added.ForEach(link => _ = Task.Run(() => KeepCallingAsync(link)));
        }

        foreach (var link in gone)
        {
            link.Close("the peer is not a member any more");
        }
    }

    public void MovePeer(ulong peer, string address)
    {
        lock (_lock)
        {
            _moved[peer] = address;
            if (Link(peer) is { Address: not null } link)
            {
                link.Address = address;
            }
        }

        Link(peer)?.Disconnect("the member has moved");
    }

    public void Disconnect()
    {
        foreach (var link in Volatile.Read(ref _all))
        {
            link.Disconnect("this node must first ask the members whether it may take part");
        }
    }

    public void Send(in Message message)
    {
        if (OutgoingConnection(message.To) is not { } connection)
        {
            return;
        }

        var result = connection.IsGreeted && !_sink!.NeedsNewGreeting(message) ? SendResult.Taken : Greet(connection);
        if (result == SendResult.Taken)
        {
            result = connection.Send(_payloads.Shorten(in message));
        }

        if (result == SendResult.Full && message.Type == MessageType.Append)
        {
            _sink!.OnUnreachable(message.To);
        }
    }

    public void Greet(ulong peer)
    {
        if (OutgoingConnection(peer) is { } connection)
        {
            _ = Greet(connection);
        }
    }

    public void GreetAll()
    {
        foreach (var link in Volatile.Read(ref _all))
        {
            Greet(link.Peer);
        }
    }

    public bool SendForward(ulong to, ulong term, ulong incarnation, ulong sequence, ReadOnlyMemory<byte> payload) =>
        OutgoingConnection(to)?.SendForward(term, incarnation, sequence, payload) == SendResult.Taken;

    public void SendAhead(ulong to, LargePayload payload, ulong oldest)
    {
        _payloads.Add(payload, oldest);
        OutgoingConnection(to)?.SendAhead(payload, oldest);
    }

    public bool IsHeldBy(ulong peer, LargePayload payload) => _payloads.IsHeldBy(peer, payload.Id);

    public void SendForwardRefused(ulong to, ulong incarnation, ulong sequence, byte reason, string? text) =>
        OutgoingConnection(to)?.Send(FrameType.ForwardRefused, reason, FrameSlots.Of(sequence, incarnation), Encoding.UTF8.GetBytes(text ?? ""));

    public bool SendNote(ulong to, NoteTag tag, ReadOnlySpan<byte> note) =>
        OutgoingConnection(to)?.Send(FrameType.Note, (byte)tag.Kind, FrameSlots.Of(tag.Number), note) == SendResult.Taken;

    public void Flush()
    {
        foreach (var link in Volatile.Read(ref _all))
        {
            link.OutgoingConnection?.Flush();
        }
    }

    public bool IsConnected(ulong peer) => OutgoingConnection(peer) is not null;

    public Task FirstCallOf(ulong peer) => Link(peer) is { Address: not null } link && _sink!.IsSeated ? link.FirstCall : Task.CompletedTask;

    public bool IsCalled => Array.Exists(Volatile.Read(ref _all), static link => link.OutgoingConnection is { IsAccepted: true })
        || Array.TrueForAll(Volatile.Read(ref _all), static link => link.OutgoingConnection is null);

    public IReadOnlyDictionary<ulong, LinkStatus> Links
    {
        get
        {
            var links = new Dictionary<ulong, LinkStatus>();
            foreach (var link in Volatile.Read(ref _all))
            {
                links.Add(link.Peer, link.Status);
            }

            return links;
        }
    }

    public bool IsHeard(ulong peer) => OutgoingConnection(peer) is { IsHeard: true };

    public string? HeardAt(ulong peer) => OutgoingConnection(peer) is { IsHeard: true } connection ? connection.Peer.Address : null;

    /// <summary>Bytes that the peer's socket has not taken yet. For tests.</summary>
    public long QueuedBytes(ulong peer) => OutgoingConnection(peer)?.QueuedBytes ?? 0;

    public ValueTask<ControlReply> AskAsync(string address, ControlRequest request, CancellationToken cancellation, ulong expected = 0) =>
        ExchangeAsync(address, new PeerHello(Self, PeerPurpose.Control, expected), request, cancellation);

    /// <summary>Asks as a node without a cluster does, so that a node of any cluster answers.</summary>
    public ValueTask<ControlReply> AskOtherClusterAsync(string address, ControlRequest request, CancellationToken cancellation) =>
        ExchangeAsync(address, new PeerHello(Self with { ClusterId = 0 }, PeerPurpose.Control, Expected: 0), request, cancellation);

    private async ValueTask<ControlReply> ExchangeAsync(string address, PeerHello hello, ControlRequest request, CancellationToken cancellation)
    {
        using var time = new CancellationTokenSource(Timeout.InfiniteTimeSpan, RunningTime.Shared);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _stopping.Token, time.Token);
        var mayHaveArrived = false;
        try
        {
            var (channel, peer) = await _dialer.CallAsync(address, hello, either.Token, () => time.CancelAfter(request.Timeout ?? Timeout.InfiniteTimeSpan));
            mayHaveArrived = true;
            try
            {
                return await ControlExchange.AskAsync(channel, peer, request, either.Token);
            }
            catch (OperationCanceledException e)
            {
                throw new PeerStalledException(e, e.CancellationToken);
            }
            finally
            {
                channel.Close();
            }
        }
        catch (IOException e) when (e is not TransportException)
        {
            throw new TransportException($"{address}: {e.Message}", e) { MayHaveArrived = mayHaveArrived };
        }
    }

    public void Invite(string address) => _check.Invite(address);

    public Task<(PeerChannel Channel, PeerIdentity Peer)> CallForeignAsync(string address, CancellationToken cancellation) =>
        _dialer.CallAsync(address, new PeerHello(Self, PeerPurpose.Foreign, Expected: 0), cancellation);

    public async ValueTask<SnapshotVerdict> SendSnapshotAsync(
        ulong peer, SnapshotOffer offer, ISnapshotSource source, CancellationToken cancellation)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _stopping.Token);
        var sender = new SnapshotSender(_options, offer, source, () => IsConnected(peer));
        for (var fruitless = 0; ; fruitless++)
        {
            var reached = sender.ReceivedBytes;
            try
            {
                var link = Link(peer);
                var address = link?.Address ?? throw new TransportException($"node {peer} is not a member");
                var hello = new PeerHello(Self, PeerPurpose.Bulk, peer);
                var (channel, _) = await CallMemberAsync(address, hello, either.Token);
                try
                {
                    return await sender.SendAsync(link.Sent.Count(channel), either.Token);
                }
                finally
                {
                    channel.Close();
                }
            }
            catch (IOException e)
            {
                fruitless = sender.ReceivedBytes > reached ? 0 : fruitless;
                if (fruitless >= TransportLimits.SnapshotAttemptsMax - 1)
                {
                    throw new TransportException($"the snapshot does not get through: {e.Message}", e);
                }
            }

            await Task.Delay(BackOff(fruitless), _options.Time, either.Token);
        }
    }

    public async Task ServeAsync(PeerChannel channel)
    {
        // The caller waits for the last bytes: the answer to its question, the verdict on its snapshot, or the reason for its refusal.
        var hasAnswered = false;
        try
        {
            if (await ShakeHandsAsync(channel) is { } hello)
            {
                await ServeAsync(channel, hello);
                hasAnswered = hello.Purpose is PeerPurpose.Control or PeerPurpose.Bulk;
            }
        }
        catch (PeerRefusedException e)
        {
            hasAnswered = true;

            // A member may call while this node is being let in. It calls again.
            if (e.Refusal != PeerRefusal.NoCluster)
            {
                NoteRefused(channel.Remote, e.Message);
            }
        }
        catch (PeerProtocolException e)
        {
            NoteRefused(channel.Remote, e.Message);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // It broke: the other end calls again if it wants to.
        }
        finally
        {
            _check.Forget(channel);
            if (hasAnswered)
            {
                channel.CloseAfterSending();
            }
            else
            {
                channel.Close();
            }
        }
    }

    public void NoteRefused(EndPoint? remote, string reason) =>
        _board.Post(new PeerNotice(PeerNoticeKind.Refused, 0, remote?.ToString() ?? "?", reason, 0));

    public void Dispose()
    {
        PeerLink[] links;
        lock (_lock)
        {
            _isStopped = true;
            links = _all;
        }

        _ticks.Dispose();
        _stopping.Cancel();
        foreach (var link in links)
        {
            link.Dispose();
        }
    }

    private PeerLink? Link(ulong peer) => Volatile.Read(ref _links).GetValueOrDefault(peer);

    private PeerConnection? OutgoingConnection(ulong peer) => Link(peer)?.OutgoingConnection;

    /// <summary>If the connection does not take the greeting, the next message tries again, and leaves only after it.</summary>
    private SendResult Greet(PeerConnection connection)
    {
        var greeting = _sink!.GreetingFor(connection.Peer.NodeId);
        var result = greeting is null ? SendResult.Taken : connection.SendGreeting(greeting);
        connection.IsGreeted = result == SendResult.Taken;
        return result;
    }

    private PeerConnection Connection(PeerLink link, PeerChannel channel, PeerIdentity peer, bool isAccepted) =>
        new(link.Sent.Count(channel), peer, isAccepted, _options, _payloads)
        {
            PayloadArrived = AnnouncePayload,
            Kept = link.Kept,
            Gaps = link.Gaps,
            RoundTrip = channel.RoundTrip,
        };

    /// <summary>Every node may come to lead, or to ask for the payload's place in the log: all are told who has it.</summary>
    private void AnnouncePayload(PayloadId id)
    {
        foreach (var link in Volatile.Read(ref _all))
        {
            _ = link.OutgoingConnection?.SendHolds(id);
        }

        Flush();
    }

    // Under the lock.
    private void Publish(Dictionary<ulong, PeerLink> links)
    {
        Volatile.Write(ref _links, links);
        Volatile.Write(ref _all, [.. links.Values]);

        // A node that has never had a peer has nobody to ping. After the last peer has left, the board may still have notices to give.
        if (links.Count > 0 && !_isTicking && !_isStopped)
        {
            _isTicking = true;
            _ = _ticks.Change(_options.PingInterval, _options.PingInterval);
        }
    }

    // Under the lock. A stranger's link becomes a member's, with its connections. True: nobody calls the peer yet.
    private bool TryAddMember(Dictionary<ulong, PeerLink> links, ulong peer, string address)
    {
        if (!links.TryGetValue(peer, out var link))
        {
            link = new PeerLink(peer, _sink!, _payloads, _board.Post);
            links.Add(peer, link);
        }

        var isNew = link.Address is null;
        link.Address = address;
        return isNew;
    }

    private async Task<PeerHello?> ShakeHandsAsync(PeerChannel channel)
    {
        if (Volatile.Read(ref _sink) is null || _isStopped)
        {
            return null;
        }

        using var place = _handshakes.Enter();
        using var either = CancellationTokenSource.CreateLinkedTokenSource(place.End, _stopping.Token);
        var isOfCluster = false;
        try
        {
            return await PeerHandshake.AnswerAsync(channel, Self, _options.Security, OnHello, Admit, either.Token, _check);
        }
        catch (OperationCanceledException) when (!_stopping.IsCancellationRequested)
        {
            throw new PeerProtocolException(place.IsDisplaced
                ? "too many connections that have not proven anything yet"
                : "it did not complete the handshake in time");
        }
        catch (PeerHungUpException e) when (!isOfCluster)
        {
            // A member that hangs up is stopping. If it dislikes this node's answer instead, the calls of both nodes report why.
            throw new PeerProtocolException(e.Message);
        }

        void OnHello(PeerHello hello)
        {
            place.OnHello();
            isOfCluster = Self.ClusterId != 0 && hello.Caller.ClusterId == Self.ClusterId;
            if (hello.Purpose != PeerPurpose.Messages || (_options.Security.Tls is not null && !channel.IsCertified))
            {
                return;
            }

            if (Self.ClusterId == 0)
            {
                NoteCaller(hello.Caller.Address);
            }
            else if (hello.Caller.ClusterId != Self.ClusterId)
            {
                CalledByOtherCluster?.Invoke(hello.Caller.Address);
            }
        }
    }

    private void NoteCaller(string address)
    {
        lock (_lock)
        {
            Volatile.Write(ref _callers, [.. _callers.Where(known => known != address).TakeLast(TransportLimits.CallersMax - 1), address]);
        }
    }

    private PeerRefusal Admit(PeerHello hello)
    {
        if (hello.Purpose is PeerPurpose.Control or PeerPurpose.Foreign)
        {
            return PeerRefusal.None;
        }

        if (!_sink!.Admits(hello.Caller))
        {
            _sink.OnCallFromElsewhere(hello.Caller);
            return PeerRefusal.Seat;
        }

        if (!_sink.IsSeated)
        {
            _sink.OnSeatInDoubt(hello.Caller.Address);
            return PeerRefusal.NoCluster;
        }

        return LinkOf(hello.Caller.NodeId) is not { } link ? PeerRefusal.Busy
            : link.IsOutdated(hello.Caller.Incarnation) || link.IsHeldByOtherStart(hello.Caller.Incarnation) ? PeerRefusal.Outdated
            : PeerRefusal.None;
    }

    /// <summary>The link to a node that has proven itself, made if it is a stranger; null when there are too many of those.</summary>
    private PeerLink? LinkOf(ulong peer)
    {
        if (Link(peer) is { } known)
        {
            return known;
        }

        lock (_lock)
        {
            if (_isStopped || _links.ContainsKey(peer))
            {
                return _isStopped ? null : _links[peer];
            }

            var links = new Dictionary<ulong, PeerLink>();
            var strangers = 0;
            foreach (var (id, link) in _links)
            {
                if (!link.IsIdle)
                {
                    links.Add(id, link);
                    strangers += link.Address is null ? 1 : 0;
                }
            }

            if (strangers >= TransportLimits.StrangersMax)
            {
                return null;
            }

            var made = new PeerLink(peer, _sink!, _payloads, _board.Post);
            links.Add(peer, made);
            Publish(links);
            return made;
        }
    }

    private async Task ServeAsync(PeerChannel channel, PeerHello hello)
    {
        if (hello.Purpose == PeerPurpose.Control)
        {
            await ControlExchange.AnswerAsync(
                channel, _sink!, hello.Caller, Self.ClusterId, _options, _stopping.Token);
            return;
        }

        if (hello.Purpose == PeerPurpose.Foreign)
        {
            await (ServeForeign?.Invoke(channel, hello.Caller, _stopping.Token) ?? Task.CompletedTask);
            return;
        }

        if (LinkOf(hello.Caller.NodeId) is not { } link)
        {
            return;
        }

        if (hello.Purpose == PeerPurpose.Messages)
        {
            await CarryAsync(link, Connection(link, channel, hello.Caller, isAccepted: true));
            return;
        }

        var end = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            await link.BeginBulkAsync(channel, end.Task);
            await SnapshotTransfer.ReceiveAsync(channel, _sink!, link.Peer, _options, _stopping.Token);
        }
        finally
        {
            link.EndBulk(channel);
            end.SetResult();
        }
    }

    /// <summary>Delivers what comes on a connection, for as long as it lives.</summary>
    /// <exception cref="PeerProtocolException">It ended for what came on it, and nobody has been told yet.</exception>
    private async Task CarryAsync(PeerLink link, PeerConnection connection)
    {
        connection.Ping();

        // Since the handshake, a seat may have moved, and the link of a stranger may have been forgotten.
        if (!IsWanted() || !link.TryAdd(connection) || !IsWanted() || Link(link.Peer) != link)
        {
            link.Remove(connection, "outdated");
            return;
        }

        var reason = "it ended the connection";
        PeerProtocolException? wrong = null;
        try
        {
            connection.Flush();
            await connection.DeliverAllAsync(_sink!);
        }
        catch (IOException e)
        {
            reason = e.Message;
            wrong = e as PeerProtocolException;
        }
        catch
        {
            _ = link.Remove(connection, "a defect of this node");
            throw;
        }

        if (!link.Remove(connection, reason) && wrong is not null)
        {
            throw wrong;
        }

        bool IsWanted() => _sink!.IsSeated && _sink.Admits(connection.Peer);
    }

    private async Task KeepCallingAsync(PeerLink link)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(link.Closing, _stopping.Token);
        var attempts = 0;
        var failingSince = 0L;
        long? hangingUpSince = null;
        using var mark = new MemberMark();
        while (!either.IsCancellationRequested)
        {
            if (!_sink!.IsSeated)
            {
                await Task.Delay(_options.BackOffMin, _options.Time, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                continue;
            }

            if (link.Address is { } address)
            {
                mark.MoveTo(address);
            }

            long? connectedAt = null;
            var earlierHangUp = hangingUpSince;
            hangingUpSince = null;
            try
            {
                await CallAsync(link, () => (attempts, failingSince, connectedAt) = (0, 0, _options.Time.GetTimestamp()), either.Token);
            }
            catch (IOException e) when (e is PeerHungUpException or PeerRefusedException { Refusal: PeerRefusal.User })
            {
                // The system names no user for a socket that its process has just closed.
                hangingUpSince = earlierHangUp ?? _options.Time.GetTimestamp();
                NoteHangingUp(link, hangingUpSince.Value, e.Message);
            }
            catch (Exception e) when (e is PeerRefusedException { Refusal: not (PeerRefusal.NoCluster or PeerRefusal.Seat) } or PeerProtocolException)
            {
                _board.Post(new PeerNotice(PeerNoticeKind.CallRefused, link.Peer, link.Address ?? "", e.Message, 0));
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                // Not there, or not any more, or not in the cluster yet. Callers see that it is not connected; a notice
                // follows when it lasts.
                failingSince = failingSince == 0 ? Math.Max(1, _options.Time.GetTimestamp()) : failingSince;
                NoteUnreachable(link, failingSince, e.Message);
            }
            catch (Exception e)
            {
                // Memory may have run out, say. The peer must be called again all the same.
                _board.Post(new PeerNotice(PeerNoticeKind.CallRefused, link.Peer, link.Address ?? "", $"a defect of this node: {e.Message}", 0));
            }

            if (connectedAt is null)
            {
                link.OnCallFailed();
            }
            else if (_options.Time.GetElapsedTime(connectedAt.Value) >= _options.BackOffMax)
            {
                // The next call tells whether the peer is gone, and an election may wait for that.
                continue;
            }

            await Task.Delay(BackOff(attempts++), _options.Time, either.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>A peer that starts or stops hangs up for a moment, so only a series of such calls is a refusal.</summary>
    private void NoteHangingUp(PeerLink link, long since, string reason)
    {
        if (_options.Time.GetElapsedTime(since) >= _options.UnreachableAfter)
        {
            _board.Post(new PeerNotice(PeerNoticeKind.CallRefused, link.Peer, link.Address ?? "", reason, 0));
        }
    }

    private void NoteUnreachable(PeerLink link, long since, string reason)
    {
        if (link.OutgoingConnection is null && link.Address is { } address && !_stopping.IsCancellationRequested
            && !link.Closing.IsCancellationRequested && _options.Time.GetElapsedTime(since) >= _options.UnreachableAfter)
        {
            _board.Post(new PeerNotice(PeerNoticeKind.Unreachable, link.Peer, address, reason, 0));
        }
    }

    private async Task CallAsync(PeerLink link, Action connected, CancellationToken cancellation)
    {
        if (link.Address is not { } address || Self.ClusterId == 0)
        {
            return;
        }

        var hello = new PeerHello(Self, PeerPurpose.Messages, link.Peer);
        var (channel, peer) = await CallMemberAsync(address, hello, cancellation);
        var connection = Connection(link, channel, peer with { Address = address }, isAccepted: false);
        try
        {
            connected();
            await CarryAsync(link, connection);
        }
        finally
        {
            channel.Close();
        }
    }

    private async Task<(PeerChannel Channel, PeerIdentity Peer)> CallMemberAsync(string address, PeerHello hello, CancellationToken cancellation)
    {
        try
        {
            return await _dialer.CallAsync(address, hello, cancellation);
        }
        catch (PeerRefusedException e) when (e.Refusal == PeerRefusal.Seat)
        {
            _sink!.OnSeatInDoubt(address);
            throw;
        }
    }

    // Doubled at each attempt; scattered, so that nodes which lost each other do not come back in step.
    private TimeSpan BackOff(int attempts) =>
        new Backoff(_options.BackOffMin, _options.BackOffMax).After(attempts) * (0.75 + (Random.Shared.NextDouble() / 2));

    private void Tick()
    {
        _board.Tick();
        _check.Tick();
        _payloads.Tick();
        foreach (var link in Volatile.Read(ref _all))
        {
            link.Tick();
        }
    }
}
