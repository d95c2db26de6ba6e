using System.Collections.Concurrent;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Users;
using KvNode.Raft;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>All connected clients, and the once-a-second look after the idle ones.</summary>
internal sealed class ClientList(ServerStats stats, TimeSpan idleTimeout)
{
    /// <summary>The sum of all <see cref="BacklogRoom"/>s.</summary>
    public long BacklogBytes;

    private readonly ConcurrentDictionary<long, Session> _sessions = new();
    private readonly ClientTally _tally = new();
    private volatile ClientMemory _sweptMemory = ClientMemory.Of([]);
    private ClientIds _ids;
    private long _lastId;
    private int _furtherChannels;
    private volatile bool _stopping;

    /// <summary>The clients together may hold so much memory: unread commands, queued transactions, unsent replies. 0: no limit.</summary>
    public long HeldBytesMax { get; set; }

    public int Count => Counts.Connected;

    /// <summary>The clients that count against <c>maxclients</c>. The channels of other nodes' fronts need no descriptor, and their memory bounds them.</summary>
    public int ConnectionCount => Count - Volatile.Read(ref _furtherChannels);

    public ClientCounts Counts => _tally.Counts;

    /// <summary>Of many clients, it is that of the last <see cref="Sweep"/>.</summary>
    public ClientMemory Memory => Count <= Limits.MeasuredClientsMax ? ClientMemory.Of(MeasureAll()) : _sweptMemory;

    /// <summary>In the order of their ids.</summary>
    public IEnumerable<ClientInfo> Infos => Sorted([.. MeasureAll()]);

    /// <summary>The <see cref="Infos"/> that have one of these ids, at this node or in the cluster.</summary>
    public IEnumerable<ClientInfo> InfosOf(IEnumerable<long> ids)
    {
        var infos = new HashSet<ClientInfo>();
        foreach (var id in ids)
        {
            if (_sessions.TryGetValue(id, out var session) || _sessions.TryGetValue(id - _ids.First, out session))
            {
                _ = infos.Add(Measure(session));
            }
        }

        return Sorted([.. infos]);
    }

    public long NextId() => Interlocked.Increment(ref _lastId);

    public void Add(Session session)
    {
        _ids = session.Info.Ids;
        _tally.Add(session.Info);
        _ = Interlocked.Add(ref _furtherChannels, session.Connection.IsFurtherChannel ? 1 : 0);
        _sessions[session.Info.Id] = session;
        stats.HasClients = true;

        // Orders the new session before the load of the flag. With the fence of StopAll, at least one of the two stops the session.
        Interlocked.MemoryBarrier();
        if (_stopping)
        {
            // It came in between the decision to stop and the end of listening.
            session.Connection.Stop();
        }
    }

    /// <summary>A command of another node's front runs, and waits for no other client.</summary>
    public bool OwesRepliesToFronts()
    {
        foreach (var (_, session) in _sessions)
        {
            if (session is { Connection: { IsFurtherChannel: true, Replies.Outstanding: > 0 }, Info.Wait: null })
            {
                return true;
            }
        }

        return false;
    }

    public void Remove(Session session) => _ = Take(session.Info.Id);

    /// <summary>Null: there is none of this number, its connection ends, or it must hear of no keys.</summary>
    public ClientState? Find(long id) => _sessions.GetValueOrDefault(id) is { Connection.IsEnding: false, Info.IsAtSentinelPort: false } session ? session.Client : null;

    /// <summary>Ends a connection. Its session ends later, but the next command neither lists nor counts it.</summary>
    /// <returns>False when there is none of this number.</returns>
    public bool Kill(long id)
    {
        var session = Take(id);
        session?.Kill("CLIENT KILL");
        return session is not null;
    }

    /// <summary>The rights of a user have changed: its sessions look whether they may go on.</summary>
    public void NoteChange(User user)
    {
        foreach (var (_, session) in _sessions)
        {
            session.Client.NoteChange(user);
        }
    }

    /// <summary>Confirms the logins of the clients that have neither read nor written since. Once a second.</summary>
    public async Task ConfirmLoginsAsync(IConsensusEngine engine)
    {
        var logins = new List<ClientLogin>();
        foreach (var (_, session) in _sessions)
        {
            if (session.Connection.Login is { IsConfirmed: false, IsValid: true } login)
            {
                logins.Add(login);
            }
        }

        if (logins.Count > 0 && await engine.TryCatchUpAsync(ReadLevel.Linearizable))
        {
            logins.ForEach(static login => login.ConfirmIfValid());
        }
    }

    /// <summary>Disconnects all subscribers: they miss messages, and learn of it in no other way.</summary>
    /// <param name="includesSentinelPort">Its messages are in no log, so its subscribers miss none while the node is a member.</param>
    public void EndSubscribers(string reason, bool includesSentinelPort = false)
    {
        foreach (var (_, session) in _sessions)
        {
            if (session.Client.IsSubscriber && (includesSentinelPort || !session.Info.IsAtSentinelPort))
            {
                session.Connection.Dismiss(reason);
            }
        }
    }

    /// <summary>Disconnects all clients that cache. They miss invalidations, and drop their caches with their connections.</summary>
    public void EndCachingClients()
    {
        foreach (var (_, session) in _sessions)
        {
            if (session.Client.IsTracking)
            {
                session.Connection.Dismiss("this node cannot tell it of changed keys");
            }
        }
    }

    /// <inheritdoc cref="BlockedClient.Abandon"/>
    public void AbandonWaits()
    {
        foreach (var (_, session) in _sessions)
        {
            session.Blocked.Abandon();
        }
    }

    public void ForEach(Action<Session> visit)
    {
        foreach (var (_, session) in _sessions)
        {
            visit(session);
        }
    }

    /// <summary>Visits the sessions that serve the fronts of other shards.</summary>
    public void ForEachOnLink(Action<Session> visit) => ForEach(session =>
    {
        if (session.Connection.Channel?.Link is not null)
        {
            visit(session);
        }
    });

    /// <summary>Ends some sessions, after the replies that they are owed.</summary>
    /// <param name="awaitsPops">A client first gets the outcome of its pop in flight. False: this node will never learn it.</param>
    public void SendAway(string reason, Func<ClientState, bool> isMeant, bool awaitsPops = true)
    {
        foreach (var (_, session) in _sessions)
        {
            if (isMeant(session.Client) && !(awaitsPops && session.Blocked.TryCloseAfterPop()))
            {
                session.Connection.Dismiss(reason);
            }
        }
    }

    /// <summary>Ends every session after the replies it is owed.</summary>
    public void StopAll()
    {
        _stopping = true;

        // Orders the flag before the loads of the sessions: see Add.
        Interlocked.MemoryBarrier();
        foreach (var (_, session) in _sessions)
        {
            session.Connection.Stop();
        }
    }

    /// <summary>Disconnects idle clients, subscribers that have been behind for long, and the client that holds most memory while all hold too
    /// much. Once a second.</summary>
    public void Sweep()
    {
        stats.HasClients = Count > 0;
        EvictLargest();
        _sweptMemory = ClientMemory.Of(MeasureAll());
        foreach (var (_, session) in _sessions)
        {
            session.Info.Load?.PassOn();
            session.CheckOutput(stats.Settings.OutputLimits);
            session.Connection.PendingKeepAlive?.Start();
            session.Connection.PendingKeepAlive = null;
        }

        var idleMs = stats.Settings.IdleSeconds * 1000 ?? (long)idleTimeout.TotalMilliseconds;
        if (idleMs == 0)
        {
            return;
        }

        var now = Environment.TickCount64;
        foreach (var (_, session) in _sessions)
        {
            if (session.IdleMs(now) > idleMs && !session.Connection.IsDismissed)
            {
                Interlocked.Increment(ref stats.ClientsClosedIdle);
                session.Kill("idle");
            }
        }
    }

    /// <summary>Each client has its own limits, and many clients could take all memory together. Any thread.</summary>
    public void EvictLargest()
    {
        var most = HeldBytesMax;
        var held = 0L;
        foreach (var (_, session) in _sessions)
        {
            held += session.HeldBytes;
        }

        if (held <= most || most == 0)
        {
            return;
        }

        // The sum is taken again. A large client may have left meanwhile, and the others must not go in its place.
        held = 0;
        var holders = new List<(Session Session, long Bytes)>();
        foreach (var (_, session) in _sessions)
        {
            var bytes = session.HeldBytes;

            // A reserved reply has its own bound, and may be the only copy of deleted data.
            held += Math.Max(0, bytes - session.Connection.ReservedReplyBytes);
            if (bytes > 0 && !session.Info.NoEvict && session.Connection.ReservedReplyBytes == 0)
            {
                holders.Add((session, bytes));
            }
        }

        holders.Sort(static (left, right) => right.Bytes.CompareTo(left.Bytes));
        foreach (var (session, bytes) in holders)
        {
            if (held <= most)
            {
                return;
            }

            held -= bytes;
            Interlocked.Increment(ref stats.ClientsEvicted);
            session.Connection.CutOff("all clients together hold too much memory, and this one much of it");
        }
    }

    private static ClientInfo Measure(Session session)
    {
        session.Info.OutputBufferBytes = session.Connection.Output.UnsentBytes;
        session.Info.BacklogBytes = session.Connection.BacklogBytes;
        session.Info.HeldBytes = session.HeldBytes;
        return session.Info;
    }

    private static ClientInfo[] Sorted(ClientInfo[] infos)
    {
        Array.Sort(Array.ConvertAll(infos, static info => info.Id), infos);
        return infos;
    }

    private IEnumerable<ClientInfo> MeasureAll()
    {
        foreach (var (_, session) in _sessions)
        {
            yield return Measure(session);
        }
    }

    private Session? Take(long id)
    {
        if (_sessions.TryRemove(id, out var session))
        {
            _ = Interlocked.Add(ref _furtherChannels, session.Connection.IsFurtherChannel ? -1 : 0);
            _tally.Remove(session.Info);
            session.Client.Counted.End();
        }

        return session;
    }
}
