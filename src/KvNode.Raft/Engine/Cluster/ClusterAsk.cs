using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>The kinds of requests between nodes, beside the messages of the core. ON THE WIRE.</summary>
internal enum AskKind : byte
{
    /// <summary>Option: the <see cref="AskOptions"/>; Node and First: who asks, and where it is; Second: see <see cref="ClusterAsk.FormerNode"/>. Have me as a member.</summary>
    Join = 1,

    /// <summary>Option: a <see cref="MembershipChangeKind"/>; Node, or First: an address.</summary>
    Change = 2,

    /// <summary>First: id or address of who shall lead, empty for any.</summary>
    Transfer = 3,

    /// <summary>First: id or address of who goes; Second: address of who comes.</summary>
    Replace = 4,

    /// <summary>By a leader, of a node that is in no cluster, or of a learner that is to become a voter. Option: the <see cref="AskOptions"/>; Node: the cluster; First: the
    /// leader's address. Be a member of it.</summary>
    Invite = 5,

    /// <summary>By a node with a list, of each node on it. The answer's body is a <see cref="SeedStatus"/>.</summary>
    Survey = 6,

    /// <summary>The body is a <see cref="SeatClaim"/>, and the answer's a <see cref="SeatReport"/>.</summary>
    Claim = 7,
}

[Flags]
internal enum AskOptions : byte
{
    None = 0,

    /// <summary>The node has been a member: when it is none, it was removed.</summary>
    WasMember = 1,

    /// <summary>The node is to become a voter.</summary>
    ToVote = 2,

    /// <summary>In an invitation: the host's <see cref="MemberCondition"/> is in force.</summary>
    OnCondition = 4,

    /// <summary>In a transfer: no client has asked for it.</summary>
    Automatic = 8,
}

/// <summary>How it was answered. ON THE WIRE.</summary>
internal enum AskReply : byte
{
    Done = 1,

    /// <summary>The text is the leader's address, empty when unknown.</summary>
    AskLeader = 2,

    /// <summary>The text says why.</summary>
    Refused = 3,

    /// <summary>Under way: ask again. A text says what is in the way.</summary>
    Pending = 4,

    /// <summary>The node that asks was removed from the cluster. To an invitation: the node has been a member, and if it is
    /// none, it was removed.</summary>
    Removed = 5,
}

/// <summary>An answer, and what there is to say about it.</summary>
internal readonly record struct AskAnswer(AskReply Reply, string Text)
{
    public static AskAnswer Done(string text) => new(AskReply.Done, text);

    public static AskAnswer Refused(string reason) => new(AskReply.Refused, reason);

    public AdminOutcome ToOutcome() => Reply switch
    {
        AskReply.Done => new AdminOutcome(true, Text),
        AskReply.AskLeader => new AdminOutcome(false, "leader not known"),
        _ => new AdminOutcome(false, Text),
    };
}

/// <summary>The body of such a request: u8 option, u64 node, two texts of u16 length and UTF-8. Little-endian.</summary>
internal readonly record struct ClusterAsk(AskKind Kind, byte Option, ulong Node, string First, string Second = "")
{
    /// <summary>The cluster level of the asking node's program; the transport tells it.</summary>
    public int Level { get; init; } = 1;

    private const int FixedBytes = 9;

    /// <summary>In a join: the <see cref="RaftOptions.FormerNodeId"/>, as the second text.</summary>
    public ulong FormerNode
    {
        get => ulong.TryParse(Second, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : 0;
        init => Second = value == 0 ? "" : $"{value:x16}";
    }

    public ControlRequest ToRequest(ulong from, bool isMember)
    {
        var (first, second) = (Encoding.UTF8.GetBytes(First), Encoding.UTF8.GetBytes(Second));
        var body = new byte[FixedBytes + (2 * sizeof(ushort)) + first.Length + second.Length];
        body[0] = Option;
        BinaryPrimitives.WriteUInt64LittleEndian(body.AsSpan(1), Node);
        var at = FixedBytes;
        foreach (var text in (ReadOnlySpan<byte[]>)[first, second])
        {
            BinaryPrimitives.WriteUInt16LittleEndian(body.AsSpan(at), (ushort)text.Length);
            text.CopyTo(body, at + sizeof(ushort));
            at += sizeof(ushort) + text.Length;
        }

        return new ControlRequest((byte)Kind, body, from, isMember);
    }

    public static bool TryRead(ControlRequest request, out ClusterAsk ask)
    {
        ask = default;
        var body = request.Body.Span;
        if (body.Length < FixedBytes || request.Kind is < (byte)AskKind.Join or > (byte)AskKind.Survey)
        {
            return false;
        }

        var texts = body[FixedBytes..];
        if (!TryText(ref texts, out var first) || !TryText(ref texts, out var second) || !texts.IsEmpty)
        {
            return false;
        }

        ask = new ClusterAsk(
            (AskKind)request.Kind, body[0], BinaryPrimitives.ReadUInt64LittleEndian(body[1..]), first, second)
        {
            Level = request.Level,
        };
        return true;
    }

    private static bool TryText(ref ReadOnlySpan<byte> bytes, out string text)
    {
        text = "";
        if (bytes.Length < sizeof(ushort)
            || BinaryPrimitives.ReadUInt16LittleEndian(bytes) is var length && bytes.Length < sizeof(ushort) + length)
        {
            return false;
        }

        text = Encoding.UTF8.GetString(bytes.Slice(sizeof(ushort), length));
        bytes = bytes[(sizeof(ushort) + length)..];
        return true;
    }
}
