using System.Text;
using KvNode.Commands.PubSub;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Admin;
using KvNode.Server.Options;

namespace KvNode.Server.Hosting;

/// <summary>Tells the log and the clients where the leader is. The answer has two sources, on different threads: Raft knows which member leads,
/// and that member tells its <c>--announce</c>. A node that starts hears of both at the same moment. Without one lock around both, Sentinel's
/// clients could get the announced address first, and then for good the internal one, which they cannot reach.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class LeaderNews
{
    private readonly RaftEngine _engine;
    private readonly ILogger _log;
    private readonly Lock _lock = new();

    public LeaderNews(NodeOptions options, RaftEngine engine, Channels channels, SentinelNames names, ILogger log)
    {
        _engine = engine;
        _log = log;
        names.OfFlags = options.Sentinel.Names.Split(',', StringSplitOptions.RemoveEmptyEntries);
        Sentinel = new SentinelNews((channel, message) => channels.Announce(Encoding.ASCII.GetBytes(channel), Encoding.UTF8.GetBytes(message))) { Listed = names };
        Addresses = new MemberAddresses(engine, options.Announce)
        {
            OwnZone = options.Zone,
            OwnPriority = options.ReplicaPriority,
            OwnDurability = NodeSettings.Name(options.Durability),
            SentinelFound = Sentinel.OnSentinel,
            AnnouncedChanged = OnAnnouncedChanged,
        };
    }

    public SentinelNews Sentinel { get; }

    public MemberAddresses Addresses { get; }

    public void OnLeaderChanged(LeaderChange change)
    {
        Log.Leader(_log, change.Term, change.IsSelf ? "this node" : change.LeaderAddress ?? "not known");
        lock (_lock)
        {
            Sentinel.OnLeader(change.Term, change.LeaderAddress is { } leader ? Addresses.ForClients(leader) : null);
        }
    }

    private void OnAnnouncedChanged()
    {
        lock (_lock)
        {
            if (Addresses.ForClients(_engine.Status) is { LeaderAddress: not null } status)
            {
                Sentinel.OnLeader(status.Term, status.LeaderAddress);
            }
        }
    }
}
