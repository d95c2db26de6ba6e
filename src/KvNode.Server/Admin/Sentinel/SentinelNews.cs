using System.Globalization;
using System.Text;
using KvNode.Commands.PubSub;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Tells this node's subscribers what Redis Sentinel would tell them: that another node leads, or that one is down or back. And it
/// tells StackExchange.Redis, which looks for the leader when a message comes on a channel of its own; else once a minute.</summary>
/// <remarks><para>Each node tells its own clients what it sees. No message is in the log, as one must reach them while nobody leads.</para>
/// <para>All addresses are those that clients are told. Any thread.</para></remarks>
/// <param name="announce">Takes a channel and a message for the subscribers of the ordinary port.</param>
internal sealed class SentinelNews(Action<string, string> announce)
{
    private const string LeaderChannel = "__Booksleeve_MasterChanged";
    private const int InVainMax = 5;

    private readonly Lock _lock = new();

    // The names that clients have asked for, newest first. Clients ignore messages about other names than theirs.
    private readonly List<string> _names = [];

    // The other members, and whether they can be reached.
    private readonly Dictionary<string, bool> _others = new(StringComparer.Ordinal);
    private ulong _term;
    private string? _leader;
    private bool _isDown;

    // The leader that was told on the channel, and how often this node has looked at the members since.
    private (ulong Term, string? Address) _told;
    private int _looks;
    private int _looksInVain;

    /// <summary>The names that SENTINEL MASTERS lists. Messages always name them.</summary>
    public SentinelNames Listed { get; init; } = new();

    /// <summary>The subscribers of the Sentinel port. No client's message and no keyspace event gets there.</summary>
    public Channels PortChannels { get; } = new();

    /// <summary>The leader's address, or that of the last one while nobody leads; null: this node has never known one.</summary>
    public string? LeaderAddress
    {
        get
        {
            lock (_lock)
            {
                return _leader;
            }
        }
    }

    /// <summary>False when this node has found no leader for some seconds. The others may have one, so clients should ask them.</summary>
    public bool KnowsMaster
    {
        get
        {
            lock (_lock)
            {
                return _leader is not null && _looksInVain < InVainMax;
            }
        }
    }

    /// <summary>The name is listed, or a client of this node has used it.</summary>
    public bool Knows(string name)
    {
        lock (_lock)
        {
            return _names.Contains(name) || Listed.All.Contains(name);
        }
    }

    /// <summary>A client calls the cluster so: messages name it too.</summary>
    /// <returns>False for a word that cannot stand in a message.</returns>
    public bool TryAddName(ReadOnlySpan<byte> name)
    {
        if (!SentinelNames.IsName(name))
        {
            return false;
        }

        var text = Encoding.ASCII.GetString(name);
        lock (_lock)
        {
            _ = _names.Remove(text);
            _names.Insert(0, text);
            if (_names.Count > Limits.MasterNamesMax)
            {
                _names.RemoveAt(_names.Count - 1);
            }
        }

        return true;
    }

    /// <param name="term">News of an older term is ignored.</param>
    /// <param name="address">Null: nobody leads.</param>
    public void OnLeader(ulong term, string? address)
    {
        lock (_lock)
        {
            if (term < _term)
            {
                return;
            }

            _term = term;
            TellLeader(address);
            var before = _leader;
            _leader = address ?? before;
            if (before is null || (address == before && !_isDown) || (address is null && _isDown))
            {
                return;
            }

            _isDown = address is null;
            if (address is null || address == before)
            {
                Notify(_isDown ? "+sdown" : "-sdown", name => $"master {name} {Words(before)}");
                return;
            }

            _others[before] = true;
            Notify("+switch-master", name => $"{name} {Words(before)} {Words(address)}");
        }
    }

    /// <summary>Tells the subscribers of the Sentinel port of another node's.</summary>
    public void OnSentinel(ulong member, string address)
    {
        lock (_lock)
        {
            if (_leader is { } leader)
            {
                Notify("+sentinel", name => $"sentinel {ClusterCommands.IdOf(member)} {Words(address)} @ {name} {Words(leader)}", isForPortOnly: true);
            }
        }
    }

    /// <summary>Compares the members with what they were the last time. Once a second.</summary>
    public void Poll(NodeStatus status)
    {
        lock (_lock)
        {
            OnLeader(status.Term, status.LeaderAddress);
            if (status.LeaderAddress is not { } leader)
            {
                _looksInVain++;
                return;
            }

            // The client ignores a message that comes while it looks for the leader, and that takes it five seconds.
            if (status.Members.Count > 1 && ++_looks is 3 or 8 or 16)
            {
                announce(LeaderChannel, leader);
            }

            foreach (var member in status.Members)
            {
                var isReachable = status.IsReachable(member);
                var isKnown = _others.TryGetValue(member.Address, out var wasReachable);
                _others[member.Address] = isReachable;
                if ((!isKnown || isReachable != wasReachable) && member.Address != leader)
                {
                    Notify(
                        !isKnown ? "+slave" : isReachable ? "-sdown" : "+sdown",
                        name => $"slave {member.Address} {Words(member.Address)} @ {name} {Words(leader)}",
                        isForPortOnly: !isKnown);
                }
            }
        }
    }

    // Under the lock.
    private void TellLeader(string? address)
    {
        if (address is not null && (_term, address) != _told)
        {
            _looks = 0;
            _looksInVain = 0;
            announce(LeaderChannel, address);
        }

        _told = (_term, address);
    }

    private static string Words(string address)
    {
        var (host, port) = ClusterCommands.Split(address);
        return string.Create(CultureInfo.InvariantCulture, $"{host} {port}");
    }

    // Under the lock.
    private void Notify(string channel, Func<string, string> message, bool isForPortOnly = false)
    {
        foreach (var text in _names.Union(Listed.All, StringComparer.Ordinal).Select(message))
        {
            PortChannels.Announce(Encoding.ASCII.GetBytes(channel), Encoding.UTF8.GetBytes(text));
            if (!isForPortOnly)
            {
                announce(channel, text);
            }
        }
    }
}
