using System.Globalization;
using System.Text;
using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Clients;

/// <summary>One connection as CLIENT LIST shows it.</summary>
internal sealed class ClientInfo : IErrorCounter
{
    public required long Id { get; init; }

    public required string RemoteAddress { get; init; }

    public required string LocalAddress { get; init; }

    public required int FileDescriptor { get; init; }

    /// <summary>Milliseconds of the monotonic clock (<see cref="Environment.TickCount64"/>).</summary>
    public required long ConnectedAtMs { get; init; }

    /// <summary>It came to <c>--sentinel-addr</c>, and has not logged in.</summary>
    public bool IsAtSentinelPort { get; init; }

    /// <summary>It came to <c>--balancer-addr</c>, where all members pass for one master. Its <see cref="Id"/> is its <see cref="IdInCluster"/>.</summary>
    public bool IsAtBalancerPort { get; init; }

    /// <summary>Its commands come from a front at another shard. This node knows the client's address, but not its name.</summary>
    public bool HasFarFront { get; init; }

    /// <summary>A front takes its commands to all shards. Over HTTP it may have one without <see cref="IsAtBalancerPort"/>, and then sees its node as it is.</summary>
    public bool HasFront { get; init; }

    public ClientIds Ids { get; init; }

    public long IdInCluster => Ids.InCluster(Id);

    public string Name { get; set; } = "";

    public string LibraryName { get; set; } = "";

    public string LibraryVersion { get; set; } = "";

    /// <summary>The node did not lead when INFO last told this client its role.</summary>
    public bool WasToldFollower { get; set; }

    public string User { get; set; } = "default";

    public CommandSource Source => new(RemoteAddress, Name, User);

    /// <summary>Null: it has no connection.</summary>
    public ConnectionLoad? Load { get; set; }

    /// <summary>The client may write so much on the disk reserve, because it has taken jobs. The apply thread sets it; any thread reads.</summary>
    public long ReserveCreditBytes { get; set; }

    public bool NoEvict { get; set; }

    public bool NoTouch { get; set; }

    /// <summary>It has said CLIENT CAPA redirect.</summary>
    public bool TakesRedirects { get; set; }

    public bool IsMonitor { get; set; }

    /// <summary>Ends the connection after the replies that are due. Any thread.</summary>
    public Action? End { get; set; }

    /// <summary>The node could not publish the client's message. Ends the connection when its messages in flight are answered too. Any thread.</summary>
    public Action? SendPublisherAway { get; set; }

    /// <summary>Set when the client sends nothing more, or is gone.</summary>
    public CancellationToken Ended { get; set; }

    /// <summary>The command that waits, if CLIENT UNBLOCK may end it.</summary>
    public ClientWait? Wait
    {
        get;
        set
        {
            if (field != value)
            {
                field = value;
                Recount();
            }
        }
    }

    /// <summary>Its next command waits for the end of CLIENT PAUSE.</summary>
    public bool IsPaused
    {
        get;
        set
        {
            if (field != value)
            {
                field = value;
                Recount();
            }
        }
    }

    public bool IsBlocked => Wait is { IsTrying: false } || IsPaused;

    /// <summary>All that it listens to; null: it never did.</summary>
    public Subscriptions? Subscriptions { get; set; }

    /// <summary>Its description of itself as a replica; null: it is none.</summary>
    public ReplicaInfo? Replica { get; set; }

    /// <summary>The keys that it caches; null: it never did.</summary>
    public TrackingClient? Tracking { get; set; }

    /// <summary>The client that gets its invalidations, as CLIENT LIST and CLIENT GETREDIR show it.</summary>
    public long Redirect => Tracking?.Options?.Redirect ?? -1;

    /// <summary>The client caches no more. Messages on their way to it are lost, so that none comes after the next CLIENT TRACKING ON.</summary>
    public void EndTracking()
    {
        Tracking?.End();
        Tracking = null;
    }

    public int Protocol { get; set; } = 2;

    public int Database { get; set; }

    /// <summary>Lower case, with subcommand (<c>client|list</c>).</summary>
    public string LastCommand { get; set; } = "NULL";

    public long LastActiveMs { get; set; }

    public long AgeSeconds => Math.Max(0, Environment.TickCount64 - ConnectedAtMs) / 1000;

    public long IdleSeconds => Math.Max(0, Environment.TickCount64 - LastActiveMs) / 1000;

    public long Commands { get; set; }

    /// <summary>Commands since MULTI; -1 without one.</summary>
    public int QueuedCommands { get; set; } = -1;

    /// <summary>Bytes of those commands.</summary>
    public long QueuedBytes { get; set; }

    /// <summary>Bytes received and not yet executed.</summary>
    public long QueryBufferBytes { get => field + BacklogBytes; set; }

    /// <summary>The part of <see cref="QueryBufferBytes"/> that has come while the session waits for the client.</summary>
    public long BacklogBytes { get; set; }

    /// <summary>Bytes answered and not yet taken by the socket.</summary>
    public long OutputBufferBytes { get; set; }

    /// <summary>Memory that the node holds for it.</summary>
    public long HeldBytes { get; set; }

    /// <summary>Keys that WATCH has named.</summary>
    public int WatchedKeys
    {
        get;
        set
        {
            if (field != value)
            {
                field = value;
                Recount();
            }
        }
    }

    /// <summary>Null: the node does not list this client.</summary>
    public ClientTally? Tally { get; set; }

    /// <summary>Its present part of the <see cref="Tally"/>.</summary>
    public ClientCounts Counted { get; set; }

    /// <summary>Stopwatch's time at which the running command had arrived, and all earlier ones were answered. Null in a pass or a transaction.</summary>
    public long? ReadyAt { get; set; }

    /// <summary>The node's statistics; null: nobody counts for this client.</summary>
    public ServerStats? Stats { get; init; }

    /// <summary>The node's monitors; null: nobody sees this client's commands.</summary>
    public Monitors? Monitors { get; init; }

    /// <summary>The session adds no command while there is one.</summary>
    public UnshownCommand? Unshown { get; set; }

    /// <summary>The client of this node for which the reply is made, also if its session takes the reply first.</summary>
    public static ClientInfo? Behind(RespWriter reply) => reply.Client as ClientInfo ?? (reply.Client as ClientStandIn)?.Client;

    /// <summary>Must follow each change of a state that <see cref="ClientCounts"/> has. Any thread.</summary>
    public void Recount() => Tally?.Recount(this);

    public void CountError(ReadOnlySpan<byte> text)
    {
        Stats?.Errors.Count(text);
        Load?.OfUser?.CountIfRefusal(text);
    }

    /// <summary>For a refusal whose error has the code ERR: see <see cref="UserLoad.CountIfRefusal"/>.</summary>
    public void CountRefusal() => Load?.OfUser?.CountRefusal();

    /// <summary>Its line of CLIENT LIST without the line feed, as Redis 7.0 writes it. The library fields at its end are 7.2's.</summary>
    /// <param name="ids">By default it has the ids that the client itself sees.</param>
    /// <param name="nameLengthMax">Longer names are cut.</param>
    public string Describe(ClientIds ids = default, int nameLengthMax = int.MaxValue)
    {
        var text = new StringBuilder();
        var events = OutputBufferBytes > 0 ? "rw" : "r";

        // Redis counts what its first block does not hold in omem, by which operators find a slow client.
        const int BlockBytes = 16 << 10;
        var listed = Math.Max(0, OutputBufferBytes - BlockBytes);
        text.Append(CultureInfo.InvariantCulture, $"id={ids.InCluster(Id)} addr={RemoteAddress} ");
        text.Append(CultureInfo.InvariantCulture, $"laddr={LocalAddress} fd={FileDescriptor} ");
        text.Append(CultureInfo.InvariantCulture, $"name={Cut(Name)} age={AgeSeconds} idle={IdleSeconds} flags={Flags()} ");
        text.Append(CultureInfo.InvariantCulture, $"db={Database} sub={Subscriptions?.Count(TopicKind.Channel) ?? 0} ");
        text.Append(CultureInfo.InvariantCulture, $"psub={Subscriptions?.Count(TopicKind.Pattern) ?? 0} ");
        text.Append(CultureInfo.InvariantCulture, $"ssub={Subscriptions?.Count(TopicKind.ShardChannel) ?? 0} multi={QueuedCommands} ");
        text.Append(CultureInfo.InvariantCulture, $"qbuf={QueryBufferBytes} qbuf-free=0 ");
        text.Append(CultureInfo.InvariantCulture, $"argv-mem=0 multi-mem={QueuedBytes} ");
        text.Append(CultureInfo.InvariantCulture, $"rbs=0 rbp=0 obl={OutputBufferBytes - listed} oll={(listed + BlockBytes - 1) / BlockBytes} omem={listed} ");
        text.Append(CultureInfo.InvariantCulture, $"tot-mem={QueryBufferBytes + OutputBufferBytes} ");
        text.Append(CultureInfo.InvariantCulture, $"events={events} cmd={LastCommand} user={Cut(ByteText.Decode(User))} redir={ids.InCluster(Redirect)} ");
        text.Append(CultureInfo.InvariantCulture, $"resp={Protocol} lib-name={Cut(LibraryName)} ");
        return text.Append(CultureInfo.InvariantCulture, $"lib-ver={Cut(LibraryVersion)}").ToString();

        string Cut(string name) => name[..Math.Min(name.Length, nameLengthMax)];
    }

    public string Flags()
    {
        var isBlocked = IsBlocked;
        if (isBlocked)
        {
            Wait?.Shown?.Invoke();
        }

        var flags = (IsMonitor ? "O" : "")
            + (Replica is { IsReplica: true } ? "S" : "")
            + (isBlocked ? "b" : "")
            + (QueuedCommands >= 0 ? "x" : "")
            + (Subscriptions is { Total: > 0 } ? "P" : "")
            + (Tracking is { IsOn: true } ? "t" : "")
            + (Tracking is { IsOn: true, IsRedirectBroken: true } ? "R" : "")
            + (Tracking?.Options is { } options && options.Has(TrackingModes.Broadcast) ? "B" : "")
            + (RemoteAddress.StartsWith('/') ? "U" : "")
            + (NoEvict ? "e" : "")
            + (NoTouch ? "T" : "");
        return flags.Length > 0 ? flags : "N";
    }
}
