using System.Buffers.Binary;
using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>The state of the stream for replicas after an entry of the log. All nodes have the same.</summary>
/// <remarks>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>, big-endian:
/// <code>
/// 'r'  -> history 4 | there is a stream 1 | bytes 8 | last written at 8 | last wanted at 8
/// </code></remarks>
/// <param name="History">Counts the times that a stream began anew. No replica can go on from one to the next.</param>
/// <param name="IsOn">There is a stream.</param>
/// <param name="Offset">Bytes of the stream since it began, and <see cref="FirstOffset"/>.</param>
/// <param name="WrittenMs">The time of the entry with which the stream last grew.</param>
/// <param name="WantedMs">The same of the entry in which a node last said that it has replicas.</param>
internal readonly record struct ReplicationPosition(uint History, bool IsOn, long Offset, long WrittenMs, long WantedMs)
{
    /// <summary>A full sync may have to be followed by commands that stand before the stream. So there are numbers before its first one.</summary>
    public const long FirstOffset = 1L << 40;

    private const int Bytes = 29;

    public StreamPlace Place => new(History, Offset);

    private static ReadOnlySpan<byte> Key => "r"u8;

    public static ReplicationPosition In(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        if (!view.TryGetRecord(Key, out var stored))
        {
            return default;
        }

        return new ReplicationPosition(
            BinaryPrimitives.ReadUInt32BigEndian(stored), stored[4] != 0, BinaryPrimitives.ReadInt64BigEndian(stored[5..]),
            BinaryPrimitives.ReadInt64BigEndian(stored[13..]), BinaryPrimitives.ReadInt64BigEndian(stored[21..]));
    }

    public void Save(WriteView view)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, History);
        bytes[4] = IsOn ? (byte)1 : (byte)0;
        BinaryPrimitives.WriteInt64BigEndian(bytes[5..], Offset);
        BinaryPrimitives.WriteInt64BigEndian(bytes[13..], WrittenMs);
        BinaryPrimitives.WriteInt64BigEndian(bytes[21..], WantedMs);
        using var system = new SystemDatabase(view);
        if (!view.TrySetPart(Key, 0, bytes))
        {
            view.SetString(Key, bytes);
        }
    }
}
