using System.Buffers.Binary;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Entries;

/// <summary>
/// The EXEC that stands before the commands of a transaction, in the log and among reads. It says how many they are, and which
/// keys must not have changed.
/// <code>
/// transaction = EXEC count [watch key ...] command ...
/// count       = u32 [u64]    commands that follow; a SELECT before a command is a part of it. From cluster level 4 on also the
///                            offset in the history of writes up to which the client's node has watched the keys
/// watch       = code u64     the key's DatabaseCode, and its version when the client watched it: see KeyspaceView.VersionOf
/// </code>
/// </summary>
/// <remarks>PERSISTED, little-endian.</remarks>
internal static class TransactionHeader
{
    private const int CountBytes = 4;
    private const int OffsetBytes = 8;
    private const int VersionBytes = 8;

    /// <summary>No key has this version. It stands for a change that only the client's node knows of.</summary>
    public const long ChangedVersion = long.MinValue;

    /// <summary>Writes the header of a transaction whose length is not known yet.</summary>
    /// <param name="watches">Made by <see cref="WriteWatch"/>.</param>
    /// <returns>Position of the count: see <see cref="WriteCount"/>.</returns>
    public static int Write(RespWriter writer, int watchedKeys, ReadOnlySpan<byte> watches, long? offset = null)
    {
        Span<byte> count = stackalloc byte[CountBytes + OffsetBytes];
        WriteCount(count, 0);
        BinaryPrimitives.WriteInt64LittleEndian(count[CountBytes..], offset.GetValueOrDefault());
        count = offset is null ? count[..CountBytes] : count;
        writer.ArrayHeader(2 + (2 * watchedKeys));
        writer.Bulk("EXEC"u8);
        writer.Bulk(count);
        var countAt = writer.Length - count.Length - 2;
        writer.Raw(watches);
        return countAt;
    }

    public static void WriteCount(Span<byte> target, int count) => BinaryPrimitives.WriteUInt32LittleEndian(target, (uint)count);

    public static void WriteWatch(RespWriter writer, int database, ReadOnlySpan<byte> key, long revision)
    {
        Span<byte> watch = stackalloc byte[DatabaseCode.BytesMax + VersionBytes];
        watch = watch[..(DatabaseCode.Write(watch, database) + VersionBytes)];
        BinaryPrimitives.WriteInt64LittleEndian(watch[^VersionBytes..], revision);
        writer.Bulk(watch);
        writer.Bulk(key);
    }

    /// <summary>The number of commands that follow.</summary>
    /// <exception cref="InvalidDataException">It is no header.</exception>
    public static uint ReadCount(CommandArgs header)
    {
        var isWhole = header.Count >= 2 && header.Count % 2 == 0 && header[1].Length is CountBytes or CountBytes + OffsetBytes;
        for (var i = 2; isWhole && i < header.Count; i += 2)
        {
            isWhole = DatabaseCode.Read(header[i]) >= 0 && DatabaseCode.Skip(header[i]).Length == VersionBytes;
        }

        return isWhole
            ? BinaryPrimitives.ReadUInt32LittleEndian(header[1])
            : throw new InvalidDataException("a log entry holds a malformed transaction");
    }

    public static bool TryReadOffset(CommandArgs header, out long offset) => BinaryPrimitives.TryReadInt64LittleEndian(header[1][CountBytes..], out offset);

    public static bool HasWatches(CommandArgs header) => header.Count > 2;

    /// <summary>Adds the <see cref="KeyJournal.HashOf"/> of each key that was absent when the client watched it.</summary>
    public static void AddAbsentKeys(CommandArgs header, List<ulong> hashes)
    {
        for (var i = 2; i < header.Count; i += 2)
        {
            if (BinaryPrimitives.ReadInt64LittleEndian(header[i][^VersionBytes..]) == 0)
            {
                hashes.Add(KeyJournal.HashOf(DatabaseCode.Read(header[i]), header[i + 1]));
            }
        }
    }

    /// <summary>Whether the watched keys are as their client saw them, and their slots have not left. Leaves another database selected.</summary>
    public static bool IsUnchanged(CommandArgs header, KeyspaceView view)
    {
        for (var i = 2; i < header.Count; i += 2)
        {
            view.Database = DatabaseCode.Read(header[i]);
            if ((view.Database == 0 && view.Hides(header[i + 1])) || view.VersionOf(header[i + 1]) != BinaryPrimitives.ReadInt64LittleEndian(header[i][^VersionBytes..]))
            {
                return false;
            }
        }

        return true;
    }
}
