namespace KvNode.Raft.Core;

/// <summary>
/// Bytes, little-endian: version u8 = 2; flags u8 (1: auto-leave, 2: memories); level u8; then voters, outgoing voters, learners and next learners,
/// each as count u32 and that many ids u64, ascending; then, for each member by ascending id, its level u8 and its address as length u16 and
/// UTF-8. With the second flag, the ids of the members that have told their memory follow, and then the MiB u64 of each.
/// </summary>
internal sealed partial class Membership
{
    private const byte FormatVersion = 2;
    private const byte AutoLeaveFlag = 1;
    private const byte MemoriesFlag = 2;

    /// <summary>Bytes that name the same configuration everywhere: versioned, little-endian.</summary>
    public byte[] Encode()
    {
        var writer = new CoreWriter();
        writer.Byte(FormatVersion);
        writer.Byte((byte)((AutoLeave ? AutoLeaveFlag : 0) | (Memories.Count > 0 ? MemoriesFlag : 0)));
        writer.Byte((byte)Level);
        writer.Ids(_voters);
        writer.Ids(_outgoing);
        writer.Ids(_learners);
        writer.Ids(_learnersNext);
        foreach (var id in Sorted([.. Addresses.Keys]))
        {
            writer.Byte((byte)Levels[id]);
            writer.Text(Addresses[id]);
        }

        if (Memories.Count > 0)
        {
            var told = Sorted([.. Memories.Keys]);
            writer.Ids(told);
            foreach (var id in told)
            {
                writer.Number(Memories[id].MiB);
            }
        }

        return writer.ToArray();
    }

    /// <exception cref="FormatException">Not what <see cref="Encode"/> makes.</exception>
    public static Membership Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new CoreReader(bytes);
        reader.Expect(reader.Byte() == FormatVersion, "a membership of another version");
        var flags = reader.Byte();
        reader.Expect(flags <= (AutoLeaveFlag | MemoriesFlag), "unknown flags of a membership");
        var level = reader.Byte();
        var voters = reader.Ids();
        var outgoing = reader.Ids();
        var learners = reader.Ids();
        var learnersNext = reader.Ids();
        var members = new SortedSet<ulong>(voters);
        members.UnionWith(outgoing);
        foreach (var learner in learners)
        {
            reader.Expect(members.Add(learner), "a learner that votes");
        }

        foreach (var next in learnersNext)
        {
            reader.Expect(Has(outgoing, next) && !Has(voters, next), "a next learner that does not leave its vote");
        }

        reader.Expect(outgoing.Length == 0 || voters.Length > 0, "a joint configuration without voters");
        reader.Expect((flags & AutoLeaveFlag) == 0 || outgoing.Length > 0, "auto-leave of what is not joint");
        var addresses = new Dictionary<ulong, string>();
        var levels = new Dictionary<ulong, int>();
        foreach (var id in members)
        {
            levels.Add(id, reader.Byte());
            addresses.Add(id, reader.Text());
        }

        var memories = new Dictionary<ulong, WriteMemory>();
        foreach (var id in (flags & MemoriesFlag) == 0 ? [] : reader.Ids())
        {
            reader.Expect(members.Contains(id), "the memory of a stranger");
            memories.Add(id, reader.Memory());
        }

        reader.Expect((flags & MemoriesFlag) == 0 || memories.Count > 0, "an empty list of memories");
        reader.End();
        return new Membership
        {
            Voters = voters,
            Outgoing = outgoing,
            Learners = learners,
            LearnersNext = learnersNext,
            AutoLeave = (flags & AutoLeaveFlag) != 0,
            Addresses = addresses,
            Levels = levels,
            Memories = memories,
            Level = level,
        };
    }
}
