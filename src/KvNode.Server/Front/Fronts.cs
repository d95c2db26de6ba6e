using System.Collections.Concurrent;
using KvNode.Commands.Table;
using KvNode.Raft.Transport;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Front;

/// <summary>All that the fronts of one node share, and the called end of other nodes' links. Any thread.</summary>
internal sealed class Fronts : IFronts, IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly ConcurrentDictionary<Link, bool> _accepted = new();
    private readonly MissedMessages _missed;
    private readonly int _silentBeatsMax;
    private int _secondsSinceMark;
    private ulong _markedIndex;

    public Fronts(SessionServices services, ClientList clients, ILogger log, int electionMs, CallShard call, Func<bool, Task> setPortOpen)
    {
        _silentBeatsMax = FrontLimits.SilentBeatsFor(electionMs);
        _missed = new MissedMessages(services);
        Services = services with { Table = services.Table.With(new ChannelCommands(services, _missed).Rows), IsBalancerPort = true };
        ClientTable = services.Table;
        Clients = clients;
        Logger = log;
        Routes = new ShardRoutes(services);
        Links = new ShardLinks(Routes, call, _silentBeatsMax, _stopping.Token);
        Calls = new ShardCalls(this);
        services.Node.ShardCalls = Calls;
        Outages = new ShardOutages(this, _stopping.Token);
        Users = new OtherUsers(this);
        Counts = new OtherCounts(this);
        PartRoom = new PartRoom(clients, Patience);
        Departure = new Departure(services, clients, setPortOpen);
    }

    public SessionServices Services { get; }

    /// <summary>Without the <see cref="ChannelCommands"/>.</summary>
    public CommandTable ClientTable { get; }

    public ClientList Clients { get; }

    public ILogger Logger { get; }

    public ShardRoutes Routes { get; }

    public ShardLinks Links { get; }

    public ShardCalls Calls { get; }

    public ShardOutages Outages { get; }

    public OtherUsers Users { get; }

    public OtherCounts Counts { get; }

    public PartRoom PartRoom { get; }

    public Departure Departure { get; }

    /// <summary>See <see cref="FrontLimits.ProbedListingsMax"/>. It has no wait handle, and a client may release it after the node's end.</summary>
    public SemaphoreSlim ProbedListings { get; } = new(FrontLimits.ProbedListingsMax);

    /// <summary>So long a request waits for a shard, or begins again: <c>--leader-wait</c>.</summary>
    public TimeSpan Patience => Services.Options.HandOverWait;

    public long PatienceMs => (long)Patience.TotalMilliseconds;

    public IFront Create(ConnectionContext connection) => new ClientFront(this, connection);

    /// <summary>Opens a channel to a new session, without a round trip.</summary>
    /// <param name="socket">Of the client; null: the node itself asks.</param>
    /// <returns>False: <see cref="ShardLinks.ConnectAsync"/> must come first.</returns>
    public bool TryOpen(ShardChannel channel, SocketLoop loop, PolledSocket? socket, string remoteAddress, string localAddress)
    {
        if (channel.Shard != ShardRoutes.Own)
        {
            channel.End = Links.Find(channel.Shard, loop)?.TryOpen(channel, remoteAddress, localAddress)!;
            return channel.End is not null;
        }

        var (front, session) = MemoryChannelEnd.CreatePair();
        front.User = channel;
        channel.End = front;
        _ = ChannelSession.ServeAsync(this, session, socket, remoteAddress, localAddress);
        return true;
    }

    /// <summary>Serves the link of another shard's node, and ends after its sessions.</summary>
    public async Task ServeLinkAsync(PeerChannel connection, CancellationToken stopping)
    {
        var socket = (connection as AcceptedPeer)?.Socket;
        var sessions = new ConcurrentDictionary<ChannelEnd, Task>();
        var called = new CalledLink(Services.Executor.Origins);
        var link = new Link(connection, socket?.Loop ?? SocketLoop.At(0), (end, remote, local) =>
        {
            var serving = sessions[end] = ChannelSession.ServeAsync(this, end, socket, remote, local, called);
            serving.GetAwaiter().UnsafeOnCompleted(() => sessions.TryRemove(end, out _));
        })
        {
            SilentBeatsMax = _silentBeatsMax,
            Report = () => called.TryRenew() ? new LinkPosition(called.Id, Services.Store.AppliedIndex) : null,
        };
        _accepted[link] = true;
        await link.RunAsync(stopping);
        _ = _accepted.TryRemove(link, out _);
        await Task.WhenAll(sessions.Values);
    }

    /// <summary>Once a second.</summary>
    public void Poll()
    {
        Departure.Poll();
        _ = Routes.CheckLayout();
        Links.Poll();
        Outages.Poll();
        Users.Poll();
        _missed.Poll();
        MarkIdleWrites();
        Services.Executor.Origins.Kept?.Trim();
    }

    /// <summary>Sends the other nodes' fronts to another member before this one stops. Their writes in flight and their blocked commands then need no inquiry.</summary>
    /// <remarks>The caller admits no further link.</remarks>
    public async Task LeaveAsync()
    {
        // The positions precede the retirement on each link, so a front's answer to that shows that it has them.
        await Task.WhenAny(_missed.MarkAllAsync(), Task.Delay(FrontLimits.LeaveMarkMillisecondsMax));
        var endMs = Environment.TickCount64 + FrontLimits.LeaveMillisecondsMax;
        foreach (var link in _accepted.Keys)
        {
            link.Retire();
        }

        while (Environment.TickCount64 < endMs && !_accepted.IsEmpty)
        {
            Clients.ForEachOnLink(static session => session.Blocked.HandBack());
            await Task.Delay(FrontLimits.LeaveQuietMilliseconds);
            var areQuiet = _accepted.Keys.All(static link => link.IsRetiredAtBothEnds && Environment.TickCount64 - link.LastDataMs >= FrontLimits.LeaveQuietMilliseconds);
            if (areQuiet && !Clients.OwesRepliesToFronts())
            {
                break;
            }
        }

        // A front asks for the outcome of a write only after its link has broken, so the links end before their sessions.
        foreach (var link in _accepted.Keys)
        {
            link.Close();
        }
    }

    /// <summary>Closes the links that this node has opened. Its clients have gone.</summary>
    public void Dispose() => _stopping.Cancel();

    private void MarkIdleWrites()
    {
        var index = Services.Store.AppliedIndex;
        if (++_secondsSinceMark >= FrontLimits.IdleMarkSeconds && index != _markedIndex && !_accepted.IsEmpty)
        {
            _secondsSinceMark = 0;
            _markedIndex = index;
            var mark = IdleMark.Push.Encode(index);
            Clients.ForEachOnLink(session => session.Blocked.TellIfIdle(mark));
        }
    }
}
