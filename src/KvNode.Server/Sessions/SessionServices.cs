using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Services that all sessions of a node share.</summary>
internal sealed record SessionServices(
    CommandTable Table,
    Store Store,
    IConsensusEngine Engine,
    Proposer Proposer,
    Executor Executor,
    INodeControl Node,
    ServerStats Stats,
    RespLimits RespLimits,
    SessionSettings Options,
    ChunkedReplies ChunkedReplies)
{
    /// <summary>Lives as long as the node.</summary>
    public SlowCommandPool SlowCommandPool { get; init; } = new(Stats, sharedBytesMax: Executor.State.OwnMemory.Bytes / 2);

    /// <inheritdoc cref="SlowCommandPool"/>
    public PageFetchers Fetchers { get; } = new();

    /// <inheritdoc cref="SlowCommandPool"/>
    public WaitingClients Waiting { get; } = new(Store, Proposer, Executor);

    /// <inheritdoc cref="SlowCommandPool"/>
    public PopBarriers PopBarriers { get; } = new(Engine, Stats);

    /// <summary>For each socket loop, by its index; made when a client of the loop first needs them.</summary>
    public ReadRounds?[] Rounds { get; } = new ReadRounds?[SocketLoop.CountMax];

    public ReplyRoom ReplyRoom { get; init; } = new(Limits.OutputBufferBytes.Default, Limits.ReplyRoomPatience);

    /// <summary>The scripts that only read, and take so little time that they may run on a socket loop.</summary>
    public ShortScripts QuickReaders { get; } = new();

    public StartupGate Startup { get; init; } = StartupGate.CreateOpen();

    /// <summary>Null: the node refuses nothing for its replication.</summary>
    public ReplicationWatch? Replication { get; init; }

    public bool IsSentinelPort { get; private init; }

    /// <summary>The sessions are those of <c>--balancer-addr</c>.</summary>
    public bool IsBalancerPort { get; init; }

    /// <summary>Null: the node has no <c>--cluster-mode</c>, or serves no data.</summary>
    public IFronts? Fronts { get; init; }

    public ClientIds ClientIds { get; init; }

    /// <summary>The same for the sessions of <c>--sentinel-addr</c>. Protected mode does not concern them, because they reach no data.</summary>
    public SessionServices ForSentinelPort() => this with
    {
        IsSentinelPort = true,
        Startup = StartupGate.CreateOpen(),
        Table = SentinelPort.Table,
        RespLimits = new RespLimits { ValueBytesMax = Limits.SentinelArgumentBytesMax, CommandBytesMax = 0 },
        Options = Options with { IsProtected = false, OutputBufferBytesMax = Limits.SentinelOutputBytesMax },
    };
}

/// <param name="OutputBufferBytesMax">A client that is behind by more is cut off.</param>
/// <param name="ReadLevel">The read level that the engine is asked for.</param>
/// <param name="ClientsMax">More connections than this are refused.</param>
/// <param name="KeepAlive">TCP keep-alive interval; zero = off.</param>
/// <param name="IsProtected">While the user <c>default</c> has no password, only clients on loopback are served.</param>
/// <param name="HangsUp">A client that is sent to another node gets no error before its connection ends.</param>
internal sealed record SessionSettings(
    long OutputBufferBytesMax, ReadLevel ReadLevel, int ClientsMax, TimeSpan KeepAlive, bool IsProtected = false, bool HangsUp = false)
{
    /// <summary>CONFIG SET changes it.</summary>
    public int ClientsMax { get; set; } = ClientsMax;

    /// <inheritdoc cref="ClientsMax"/>
    public bool IsProtected { get; set; } = IsProtected;

    /// <inheritdoc cref="ClientsMax"/>
    public bool LogsInByCertificate { get; set; }

    /// <summary>CONFIG SET raises it with the longest value.</summary>
    public long OutputBufferBytesMax { get; set; } = OutputBufferBytesMax;

    /// <summary>So many socket loops share the connections: <c>--threads</c>.</summary>
    public int Loops { get; init; } = 1;

    /// <summary>Ports that are bound to one address. Local clients can call only that one, so protected mode takes it for the loopback address.</summary>
    public int[] PortsOfOneAddress { get; init; } = [];

    /// <summary>So long a command waits for the hand-over of slots.</summary>
    public TimeSpan HandOverWait { get; init; } = TimeSpan.FromMilliseconds(Limits.LeaderWaitMilliseconds.Default);
}
