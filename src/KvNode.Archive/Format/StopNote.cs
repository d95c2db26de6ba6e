using System.Buffers.Binary;
using KvNode.Archive.Stores;

namespace KvNode.Archive.Format;

/// <summary>Says that a member has shut down cleanly. The member replaces the content by one zero byte at its next start.</summary>
/// <param name="Applied">The member has acknowledged no write after this entry.</param>
/// <param name="Logged">The last entry of its log. No later one was committed with its vote.</param>
/// <param name="TimeMs">By the cluster's time.</param>
/// <param name="Members">No member counts as a voter during a change of the voters.</param>
/// <remarks>
/// PERSISTED, little-endian, in an <see cref="Envelope"/>:
/// <code>u64 node   u64 applied   u64 logged   i64 time   for each member: u64 id   u8 voter</code>
/// </remarks>
internal sealed record StopNote(ulong Node, ulong Applied, ulong Logged, long TimeMs, (ulong Id, bool IsVoter)[] Members)
{
    private const int FixedBytes = 32;
    private const int MemberBytes = 9;

    /// <summary>It leaves out notes that are damaged or have another key.</summary>
    public static List<StopNote> AllIn(IObjectStore store, HistoryId history) =>
        [.. store.List(FolderOf(history)).Select(item => TryRead(store, item.Name)).OfType<StopNote>()];

    /// <summary>It does not delete the object, because a node needs no permission for that.</summary>
    public static void Withdraw(IObjectStore store, HistoryId history, ulong node)
    {
        var name = NameOf(history, node);
        if (store.List(FolderOf(history)).Exists(item => item.Name == name))
        {
            Envelope.Write(store, name, [0]);
        }
    }

    public void Write(IObjectStore store, HistoryId history)
    {
        var bytes = new byte[FixedBytes + (Members.Length * MemberBytes)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, Node);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), Applied);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(16), Logged);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(24), TimeMs);
        for (var i = 0; i < Members.Length; i++)
        {
            var member = bytes.AsSpan(FixedBytes + (i * MemberBytes), MemberBytes);
            BinaryPrimitives.WriteUInt64LittleEndian(member, Members[i].Id);
            member[^1] = Convert.ToByte(Members[i].IsVoter);
        }

        Envelope.Write(store, NameOf(history, Node), bytes);
    }

    private static string FolderOf(HistoryId history) => $"{history}/stop/";

    private static string NameOf(HistoryId history, ulong node) => $"{FolderOf(history)}{node:x16}";

    private static StopNote? TryRead(IObjectStore store, string name)
    {
        try
        {
            if (Envelope.TryRead(store, name, bytesMin: 0) is not { Length: > FixedBytes } bytes || (bytes.Length - FixedBytes) % MemberBytes != 0)
            {
                return null;
            }

            return new StopNote(
                BinaryPrimitives.ReadUInt64LittleEndian(bytes),
                BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(8)),
                BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(16)),
                BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(24)),
                [.. bytes.Skip(FixedBytes).Chunk(MemberBytes).Select(static member => (BinaryPrimitives.ReadUInt64LittleEndian(member), member[^1] != 0))]);
        }
        catch (Exception e) when (e is InvalidDataException or ArchiveKeyException)
        {
            return null;
        }
    }
}
