using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>The first voters of a cluster that a list begins. It is the first entry in each of their logs.</summary>
internal sealed record FirstEntry(ulong Cluster, Membership Members)
{
    /// <summary>The same bytes on every node.</summary>
    public ConfigurationChange ToChange() => new(
        ChangeTransition.Auto,
        [.. Members.Voters.Select(id => new NodeChange(MembershipChangeKind.AddVoter, id, Members.Addresses[id], Members.Levels[id]))]);
}

/// <summary>A node's answer to <see cref="AskKind.Survey"/>: where it stands on its way into a cluster. ON THE WIRE.</summary>
/// <param name="Address">The one that it advertises.</param>
/// <param name="List">Its own <see cref="RaftOptions.JoinList"/>, with commas.</param>
internal sealed record SeedStatus(ulong Node, string Address, int Level, string List)
{
    private const byte BegunFlag = 1;
    private const byte LeaderFlag = 2;

    /// <summary>0: the node is empty.</summary>
    public ulong Cluster { get; init; }

    /// <summary>The configuration that it has stored and applied.</summary>
    public Membership Members { get; init; } = Membership.Empty;

    /// <summary>It has a term or an entry after the first. So its cluster has had an election, and may have data.</summary>
    public bool HasBegun { get; init; }

    public bool HasLeader { get; init; }

    /// <summary>Why the node takes no part in a new cluster; empty if it does.</summary>
    public string Objection { get; init; } = "";

    /// <summary>The <see cref="RaftOptions.LevelMin"/> of its program, which tells releases apart whatever their holds. 0: it has not said.</summary>
    public int LevelMin { get; init; }

    /// <summary>The first entry that it has stored, while that is all its log.</summary>
    public FirstEntry? Stored => Cluster != 0 && !HasBegun && Members.Voters.Count > 0 ? new FirstEntry(Cluster, Members) : null;

    /// <exception cref="FormatException">Not what <see cref="Encode"/> makes.</exception>
    public static SeedStatus Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new CoreReader(bytes);
        var flags = reader.Byte();

        // A later version may add fields at the end.
        return new SeedStatus(reader.Number(), reader.Text(), reader.Byte(), reader.Text())
        {
            HasBegun = (flags & BegunFlag) != 0,
            HasLeader = (flags & LeaderFlag) != 0,
            Objection = reader.Text(),
            Cluster = reader.Number(),
            Members = Membership.Decode(reader.Block()),
            LevelMin = reader.IsAtEnd ? 0 : reader.Byte(),
        };
    }

    public bool HasMemberAt(string address) => Members.Addresses.Values.Contains(address, StringComparer.Ordinal);

    public byte[] Encode()
    {
        var writer = new CoreWriter();
        writer.Byte((byte)((HasBegun ? BegunFlag : 0) | (HasLeader ? LeaderFlag : 0)));
        writer.Number(Node);
        writer.Text(Address);
        writer.Byte((byte)Level);
        writer.Text(List);
        writer.Text(Objection);
        writer.Number(Cluster);
        writer.Block(Members.Encode());
        writer.Byte((byte)LevelMin);
        return writer.ToArray();
    }
}

/// <summary>The result of asking one address.</summary>
/// <param name="Status">Null: there is no answer, and <paramref name="Problem"/> says why.</param>
/// <param name="IsOfOtherCluster">It does not answer because it and the asking node are in different clusters.</param>
internal sealed record SeedReport(string Address, SeedStatus? Status, string Problem = "", bool IsOfOtherCluster = false)
{
    /// <summary>It has accepted the connection, and has not answered in time.</summary>
    public bool IsStalled { get; init; }
}
