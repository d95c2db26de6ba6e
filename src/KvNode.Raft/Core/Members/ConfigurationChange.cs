namespace KvNode.Raft.Core;

/// <summary>How a change is carried through.</summary>
internal enum ChangeTransition : byte
{
    /// <summary>Directly when at most one voter changes, else joint and left by itself.</summary>
    Auto = 0,

    /// <summary>Joint, left by itself.</summary>
    JointImplicit = 1,

    /// <summary>Joint until an empty change leaves it.</summary>
    JointExplicit = 2,

    /// <summary>The changes apply to an empty configuration, in place of the present one. Made by a forced recovery,
    /// never proposed.</summary>
    Reset = 3,
}

/// <summary>One node's part of a change. PERSISTED in entries.</summary>
/// <param name="Address">The node's address; empty when the kind needs none.</param>
/// <param name="Level">The cluster level of the node's build, 1 to 255, where the kind adds a node or notes its level.</param>
/// <param name="Memory">Only a note of memory has it.</param>
internal readonly record struct NodeChange(MembershipChangeKind Kind, ulong NodeId, string Address, int Level = 1, WriteMemory Memory = default);

/// <summary>The payload of a <see cref="EntryKind.Configuration"/> entry. No changes: leave the joint configuration.</summary>
internal sealed record ConfigurationChange(ChangeTransition Transition, IReadOnlyList<NodeChange> Changes)
{
    public static ConfigurationChange LeaveJoint { get; } = new(ChangeTransition.Auto, []);

    private const byte FormatVersion = 2;

    /// <summary>Bytes, little-endian: version u8 = 2; transition u8; count u32; then each part as kind u8, level u8, node id u64,
    /// address (length u16 and UTF-8), and in a note of memory its MiB u64. PERSISTED.</summary>
    public byte[] Encode()
    {
        var writer = new CoreWriter();
        writer.Byte(FormatVersion);
        writer.Byte((byte)Transition);
        writer.Count(Changes.Count);
        foreach (var change in Changes)
        {
            writer.Byte((byte)change.Kind);
            writer.Byte((byte)change.Level);
            writer.Number(change.NodeId);
            writer.Text(change.Address);
            if (change.Kind == MembershipChangeKind.NoteMemory)
            {
                writer.Number(change.Memory.MiB);
            }
        }

        return writer.ToArray();
    }

    /// <exception cref="FormatException">Not what <see cref="Encode"/> makes.</exception>
    public static ConfigurationChange Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new CoreReader(bytes);
        reader.Expect(reader.Byte() == FormatVersion, "a configuration change of another version");
        var transition = reader.Byte();
        reader.Expect(transition <= (byte)ChangeTransition.Reset, "an unknown transition");
        const int PartBytesMin = 12;
        var changes = new NodeChange[reader.Count(PartBytesMin)];
        foreach (ref var change in changes.AsSpan())
        {
            var kind = reader.Byte();
            reader.Expect(kind <= (byte)MembershipChangeKind.NoteMemory, "an unknown kind of change");
            var level = reader.Byte();
            change = new NodeChange((MembershipChangeKind)kind, reader.Number(), reader.Text(), level);
            change = change.Kind == MembershipChangeKind.NoteMemory ? change with { Memory = reader.Memory() } : change;
        }

        reader.End();
        return new ConfigurationChange((ChangeTransition)transition, changes);
    }
}
