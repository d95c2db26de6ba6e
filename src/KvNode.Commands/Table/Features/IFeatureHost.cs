using KvNode.Commands.Clients;
using KvNode.Commands.PubSub;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>The node, as commands and features see it. Any thread.</summary>
internal interface IFeatureHost
{
    ClusterState State { get; }

    /// <summary>Only for reading: every write goes through the log.</summary>
    Store Store { get; }

    ServerStats Stats { get; }

    /// <summary>The channels of this node's subscribers.</summary>
    Channels Channels { get; }

    /// <summary>The plain Redis replicas of this node.</summary>
    ReplicaList Replicas { get; }

    /// <summary>Name and value of every setting CONFIG GET knows, in Redis's spelling where Redis has it. <c>save</c> (empty: no periodic
    /// snapshots) and <c>appendonly</c> (yes: there is always a log) are among them, because redis-cli and redis-benchmark ask for them; INFO
    /// takes <c>port</c> and <c>maxclients</c> from here.</summary>
    IReadOnlyList<KeyValuePair<string, string>> Settings { get; }

    /// <summary>Clients see a Redis Cluster: CLUSTER answers, and there is database 0 only.</summary>
    bool IsClusterMode { get; }

    /// <summary>The store has outgrown <c>maxmemory</c>: writes that need space are refused.</summary>
    bool IsFull { get; }

    /// <summary>The same for some keys of database 0 with this prefix, which may have the limit of a namespace.</summary>
    bool IsFullUnder(byte[] prefix) => IsFull;

    /// <summary>The longest value that this node stores.</summary>
    int ValueBytesMax { get; }

    /// <summary>This node has memory for one command of this length to another server. A stored value can be far longer.</summary>
    int OutgoingBytesMax => int.MaxValue;

    /// <summary>The bound that the next entry will carry, as far as this node knows.</summary>
    MemoryBound WriteMemory => default;

    /// <summary>The version of the files of the server whose place this node has taken; null: there was none.</summary>
    RdbFormat? ReplacedFormat => null;

    /// <summary>The cluster's time: milliseconds since 1970.</summary>
    long TimeMs { get; }

    /// <summary><see cref="TimeMs"/> as clients and other servers see it. See <see cref="ClockOffset"/>.</summary>
    long WallMs => Store.ClockOffset.ToWall(TimeMs);

    /// <summary>The <see cref="ClusterLevel"/> that is in force.</summary>
    int Level { get; }

    ulong ClusterId { get; }

    IEnumerable<(ulong Id, string Address)> Members { get; }

    /// <summary>Each address by which a client may name a member: that among the members, and the announced one.</summary>
    IEnumerable<string> AddressesOfMembers =>
        Members.SelectMany(member => AnnouncedBy(member.Id) is { Length: > 0 } announced ? (string[])[member.Address, announced] : [member.Address]);

    /// <summary>The ids of all members but this node.</summary>
    IEnumerable<ulong> OtherMembers => [];

    /// <summary>Asks a <see cref="MemberQuestion"/>.</summary>
    /// <returns>Null: the member does not answer. Empty: its release lacks the question.</returns>
    Task<byte[]?> AskMemberAsync(ulong member, byte[] question) => Task.FromResult<byte[]?>(null);

    bool IsLeader { get; }

    /// <summary>Null while no leader is known.</summary>
    string? LeaderAddress { get; }

    /// <summary>The same, as clients are told it.</summary>
    string? LeaderForClients => LeaderAddress;

    /// <summary>A member's <c>--announce</c>. Empty: it has none. Null: that is not known yet.</summary>
    string? AnnouncedBy(ulong member) => null;

    /// <summary>A part of the node whose type this project cannot name: the logger, the TLS material.</summary>
    /// <returns>Null when the node has none.</returns>
    T? Part<T>()
        where T : class;

    /// <summary>A fresh picture of the keyspace as this node has applied it. Dispose it.</summary>
    StoreReadView OpenView() => Store.OpenView();

    /// <returns>Null when the node has no such setting.</returns>
    string? Setting(string name) => Settings.FirstOrDefault(setting => setting.Key == name).Value;

    /// <summary>Completes when this node has applied all that any leader has committed until now.</summary>
    /// <returns>False when the node cannot know that.</returns>
    ValueTask<bool> ReadBarrierAsync();

    /// <summary>Gives one write or transaction to the log. Completes when it is applied here, or certainly will not be.</summary>
    /// <param name="isLong">Applying it may take long.</param>
    /// <param name="takePart">Takes the earlier parts of a long reply, on the apply thread. Null: the result is the whole reply.</param>
    Task<byte[]> ProposeAsync(ReadOnlySpan<byte> write, bool isLong = false, Action<ReadOnlySpan<byte>>? takePart = null);

    /// <summary>The same for a rare, short write that the leader takes as long as its log has room, also while the store refuses all others.</summary>
    Task<byte[]> ProposeUrgentAsync(ReadOnlySpan<byte> write) => ProposeAsync(write, isLong: true);

    /// <summary>Gives short writes to the log, each with its database. No other write comes between them.</summary>
    /// <returns>The replies of those that were applied last.</returns>
    Task<byte[]> ProposeAsync(List<(int Database, byte[] Raw)> writes);

    /// <summary>Makes this node the leader, and writes OK or the reason why not.</summary>
    ValueTask TakeLeadershipAsync(RespWriter reply);
}
