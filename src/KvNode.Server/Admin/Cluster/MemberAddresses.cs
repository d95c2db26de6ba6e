using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>The addresses at which clients reach the members: <c>--announce</c>, the Sentinel port and the HTTP port. With them come each member's zone,
/// priority and durability. Flags decide them, so they are in no log.</summary>
/// <remarks><para>A node asks each other one on a new connection, and then once a second. A member that does not answer keeps its last addresses.
/// A node that has never heard them takes them from a third member. Any thread.</para>
/// <para>ON THE WIRE, in UTF-8.
/// <code>
/// answer = line ...                        the answering node's is the first
/// line   = id blank announced blank sentinel [blank priority blank zone [blank durability [blank url]]] LF
///                                          numbers in decimal; the zone percent-encoded; all but the numbers may be empty
/// </code></para></remarks>
/// <param name="announced">This node's <c>--announce</c>; empty for none.</param>
internal sealed class MemberAddresses(IConsensusEngine engine, string announced)
{
    private readonly ConcurrentDictionary<ulong, Told> _others = new();
    private readonly Lock _learning = new();

    // False while no node has announced an address. A redirect then needs no list of the members.
    private volatile bool _hasAnnounced = announced.Length > 0;

    public static MemberQuestion Question { get; } = new("client-addresses", ArgumentShape.None, firstRelease: "1.2.0");

    /// <summary>Empty: this node has no Sentinel port.</summary>
    public string OwnSentinel { get; set; } = "";

    /// <summary>The URL of this node's HTTP port; empty for none.</summary>
    public string OwnUrl { get; set; } = "";

    /// <summary>Empty: this node has no <c>--availability-zone</c>.</summary>
    public string OwnZone { get; set; } = "";

    public int OwnPriority { get; set; }

    /// <summary>The value of <c>--durability</c>.</summary>
    public string OwnDurability { get; init; } = "";

    /// <summary>Hears of a member whose Sentinel port is new.</summary>
    public Action<ulong, string>? SentinelFound { get; init; }

    /// <summary>Hears that a member announces another address.</summary>
    public Action? AnnouncedChanged { get; init; }

    private Told Own => new(announced, OwnSentinel) { Priority = OwnPriority, Zone = OwnZone, Durability = OwnDurability, Url = OwnUrl };

    /// <summary>Null: the member has no Sentinel port, or that is not known yet.</summary>
    public string? SentinelOf(ulong member) => _others.GetValueOrDefault(member)?.Sentinel is { Length: > 0 } address ? address : null;

    /// <summary>Empty: the member announces no address. Null: that is not known yet.</summary>
    public string? AnnouncedBy(ulong member, NodeStatus status) => member == status.NodeId ? announced : _others.GetValueOrDefault(member)?.Announced;

    /// <summary>Empty: the member has none, or that is not known yet.</summary>
    public string ZoneOf(ulong member, NodeStatus status) => ToldBy(member, status).Zone;

    /// <summary>False unless both zones are known.</summary>
    public bool IsInOtherZone(ulong member) => OwnZone.Length > 0 && _others.GetValueOrDefault(member, Told.Nothing).Zone is { Length: > 0 } zone && zone != OwnZone;

    public int PriorityOf(ulong member, NodeStatus status) => ToldBy(member, status).Priority;

    /// <summary>Empty: that is not known.</summary>
    public string DurabilityOf(ulong member, NodeStatus status) => ToldBy(member, status).Durability;

    /// <summary>Empty: the member has no HTTP port, or that is not known yet.</summary>
    public string UrlOf(ulong member, NodeStatus status) => ToldBy(member, status).Url;

    /// <summary>A zone with several voters, without which the others are no majority; null: there is none.</summary>
    public string? FindCriticalZone(NodeStatus status)
    {
        var zones = status.Members.Where(static member => member.Voter).Select(member => ZoneOf(member.Id, status)).Order(StringComparer.Ordinal).ToList();
        return zones.CountBy(static zone => zone, StringComparer.Ordinal).FirstOrDefault(zone => zone is { Key: not "", Value: > 1 } && 2 * zone.Value >= zones.Count).Key;
    }

    /// <summary>The same status, with the addresses that clients are told.</summary>
    public NodeStatus ForClients(NodeStatus status) => !_hasAnnounced ? status : status with
    {
        LeaderAddress = status.LeaderAddress is { } leader ? AddressOf(status.LeaderId, leader, status) : null,
        Members = [.. status.Members.Select(member => member with { Address = AddressOf(member.Id, member.Address, status) })],
    };

    /// <summary>The address that clients are told for the leader that has this address among the members.</summary>
    public string ForClients(string leader)
    {
        if (!_hasAnnounced)
        {
            return leader;
        }

        // A member and its replacement have one address for a moment.
        var status = engine.Status;
        return AddressOf(leader == status.LeaderAddress ? status.LeaderId : status.Members.FirstOrDefault(member => member.Address == leader).Id, leader, status);
    }

    public byte[] Answer() => Encoding.UTF8.GetBytes(string.Concat(_others.Prepend(new(engine.Status.NodeId, Own)).Select(static one => one.Value.LineOf(one.Key))));

    /// <summary>Once a second; it does not wait for the answers.</summary>
    /// <param name="notes">A node that joins has a connection before it is a member.</param>
    public void Poll(NodeStatus status, IPeerNotes notes)
    {
        var others = status.Members.Select(static member => member.Id).Where(id => id != status.NodeId).ToList();
        foreach (var gone in _others.Keys.Except(others).Where(id => !notes.IsConnected(id)))
        {
            _ = _others.TryRemove(gone, out _);
        }

        others.ForEach(Ask);
    }

    /// <summary>It does not wait for the answer.</summary>
    public void Ask(ulong member) => _ = AskAsync(member);

    private Told ToldBy(ulong member, NodeStatus status) => member == status.NodeId ? Own : _others.GetValueOrDefault(member, Told.Nothing);

    private string AddressOf(ulong member, string amongMembers, NodeStatus status) => AnnouncedBy(member, status) is { Length: > 0 } address ? address : amongMembers;

    private async Task AskAsync(ulong member)
    {
        if (await engine.AskHostAsync(member, Question.Encode()) is not { } answer)
        {
            return;
        }

        var status = engine.Status;
        var lines = Encoding.UTF8.GetString(answer).Split('\n').Select(static line => line.Split(' ')).Where(static words => words.Length >= 3).ToList();
        lock (_learning)
        {
            Learn(member, lines is [var own, ..] ? Told.Parse(own) : Told.Nothing);
            foreach (var words in lines.Skip(1))
            {
                if (ulong.TryParse(words[0], CultureInfo.InvariantCulture, out var id) && AnnouncedBy(id, status) is null && status.Members.Any(known => known.Id == id))
                {
                    Learn(id, Told.Parse(words));
                }
            }
        }
    }

    private void Learn(ulong member, Told told)
    {
        var before = _others.GetValueOrDefault(member, Told.Nothing);
        _others[member] = told;
        if (told.Announced != before.Announced)
        {
            _hasAnnounced = true;
            AnnouncedChanged?.Invoke();
        }

        if (told.Sentinel != before.Sentinel && told.Sentinel.Length > 0)
        {
            SentinelFound?.Invoke(member, told.Sentinel);
        }
    }

    private sealed record Told(string Announced, string Sentinel)
    {
        public static Told Nothing { get; } = new("", "");

        public int Priority { get; init; } = (int)Limits.ReplicaPriority.Default;

        public string Zone { get; init; } = "";

        public string Durability { get; init; } = "";

        public string Url { get; init; } = "";

        public static Told Parse(string[] words)
        {
            var told = new Told(words[1], words[2]) { Durability = words.ElementAtOrDefault(5) ?? "", Url = words.ElementAtOrDefault(6) ?? "" };
            return words is [_, _, _, var number, var zone, ..] && int.TryParse(number, CultureInfo.InvariantCulture, out var priority)
                ? told with { Priority = priority, Zone = Uri.UnescapeDataString(zone) }
                : told;
        }

        public string LineOf(ulong member) => $"{member} {Announced} {Sentinel} {Priority} {Uri.EscapeDataString(Zone)} {Durability} {Url}\n";
    }
}
