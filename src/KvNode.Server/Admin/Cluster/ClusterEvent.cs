namespace KvNode.Server.Admin;

/// <summary>ON THE WIRE by number. INFO has the names in lower case.</summary>
internal enum ClusterEventKind : byte
{
    Election = 1,
    Join = 2,
    Removal = 3,
    Repair = 4,
    Compaction = 5,
    Loss = 6,

    /// <summary>The member has cut its damaged log, and keeps the damaged segments in an aside folder.</summary>
    Cut = 7,

    /// <summary>The member keeps its whole former state in an aside folder, and has joined as a new one.</summary>
    Aside = 8,

    /// <summary>The event has the id of a shard in place of a member's, and the address of that shard's leader.</summary>
    Shard = 9,
}

/// <summary>ON THE WIRE by number. INFO has the names in lower case.</summary>
internal enum ShardChange : byte
{
    Join = 1,
    Removal = 2,
    Fail = 3,
    Ok = 4,

    /// <summary>The shard has got slots of another one.</summary>
    Move = 5,
}

/// <summary>Something that has happened to one member.</summary>
/// <param name="UnixMs">By the clock of the member that has noted it.</param>
/// <param name="Address">The member's address at that time, because a removed member has none later.</param>
internal sealed record ClusterEvent(ClusterEventKind Kind, long UnixMs, ulong Member, string Address)
{
    /// <summary>Of an election.</summary>
    public ulong Term { get; init; }

    /// <summary>A repair has ended, a lost member answers again, or a member with an aside folder has caught up.</summary>
    public bool IsDone { get; init; }

    /// <summary>The size of the store's file before a compaction.</summary>
    public long OldBytes { get; init; }

    /// <summary>Its size after that compaction.</summary>
    public long NewBytes { get; init; }

    /// <summary>The member without a leader that has recorded a loss; 0: a leader has. Earlier releases fix the fields on the wire, so a loss borrows two.</summary>
    public ulong Observer { get => Term; init => Term = value; }

    /// <summary>The length of a loss that has ended.</summary>
    public long SilentMs { get => NewBytes; init => NewBytes = value; }

    /// <summary>Of an event about a shard.</summary>
    public ShardChange Change { get => (ShardChange)Term; init => Term = (ulong)value; }

    /// <summary>The number of slots that a shard has got.</summary>
    public long Slots { get => NewBytes; init => NewBytes = value; }

    /// <summary>ON THE WIRE: the fields of each event, in the order of <see cref="Read"/>, as <see cref="BinaryWriter"/> writes them.</summary>
    public static byte[] Encode(IEnumerable<ClusterEvent> events)
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        foreach (var each in events)
        {
            writer.Write((byte)each.Kind);
            writer.Write(each.UnixMs);
            writer.Write(each.Member);
            writer.Write(each.Address[..Math.Min(each.Address.Length, Limits.EventAddressCharsMax)]);
            writer.Write(each.Term);
            writer.Write(each.IsDone);
            writer.Write(each.OldBytes);
            writer.Write(each.NewBytes);
        }

        return bytes.ToArray();
    }

    /// <summary>Leaves out the kinds of a later release, and a rest that is no event.</summary>
    public static List<ClusterEvent> Decode(ReadOnlySpan<byte> bytes)
    {
        var events = new List<ClusterEvent>();
        using var reader = new BinaryReader(new MemoryStream(bytes.ToArray()));
        try
        {
            while (reader.BaseStream.Position < bytes.Length)
            {
                events.Add(Read(reader));
            }
        }
        catch (Exception e) when (e is IOException or FormatException)
        {
            // Events are only for people, so bad bytes must not stop the node.
        }

        return events.FindAll(static each => Enum.IsDefined(each.Kind));
    }

    /// <summary>Whether two reports mean one event. Each member notes a join or a removal at its own time, and an id joins only once.</summary>
    public bool IsSameAs(ClusterEvent other)
    {
        if (Kind != other.Kind || Member != other.Member)
        {
            return false;
        }

        return Kind is ClusterEventKind.Join or ClusterEventKind.Removal || (UnixMs == other.UnixMs && Term == other.Term);
    }

    private static ClusterEvent Read(BinaryReader reader) => new((ClusterEventKind)reader.ReadByte(), reader.ReadInt64(), reader.ReadUInt64(), reader.ReadString())
    {
        Term = reader.ReadUInt64(),
        IsDone = reader.ReadBoolean(),
        OldBytes = reader.ReadInt64(),
        NewBytes = reader.ReadInt64(),
    };
}
