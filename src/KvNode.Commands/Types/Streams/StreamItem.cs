using System.Buffers.Binary;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>An item of a stream.</summary>
internal enum StreamItemKind
{
    /// <summary>An entry: its fields.</summary>
    Entry,

    /// <summary>A group: its name.</summary>
    Group,

    /// <summary>The position of the group named last.</summary>
    GroupState,

    /// <summary>A consumer of that group: its name.</summary>
    Consumer,

    /// <summary>An entry that is pending for the consumer named last.</summary>
    Pending,

    /// <summary>Nothing that the others do not say.</summary>
    Index,
}

/// <summary>The items of a stream as a snapshot shows them, in its order.</summary>
internal static class StreamItem
{
    /// <param name="name">The item's name.</param>
    /// <param name="id">Of an entry.</param>
    public static StreamItemKind Read(ReadOnlySpan<byte> name, out StreamId id)
    {
        id = name.Length > StreamId.Bytes ? StreamId.Read(name[^StreamId.Bytes..]) : default;
        if (name[0] != StreamValue.GroupKind)
        {
            return name[0] == StreamValue.EntryKind ? StreamItemKind.Entry : StreamItemKind.Index;
        }

        return (name.Length - 1) switch
        {
            StreamValue.NumberBytes => StreamItemKind.Group,
            StreamValue.NumberBytes + 1 => StreamItemKind.GroupState,
            2 * StreamValue.NumberBytes => StreamItemKind.Consumer,
            (2 * StreamValue.NumberBytes) + StreamId.Bytes => StreamItemKind.Pending,
            _ => StreamItemKind.Index,
        };
    }

    /// <summary>Reads the value of <see cref="StreamItemKind.GroupState"/>.</summary>
    public static (StreamId LastId, long EntriesRead) ReadGroupState(ReadOnlySpan<byte> value) =>
        (StreamId.Read(value), BinaryPrimitives.ReadInt64BigEndian(value[(2 * StreamId.Bytes)..]));

    /// <summary>Reads the value of <see cref="StreamItemKind.Pending"/>.</summary>
    public static (long TimeMs, long Count) ReadPending(ReadOnlySpan<byte> value) =>
        (BinaryPrimitives.ReadInt64BigEndian(value), BinaryPrimitives.ReadInt64BigEndian(value[sizeof(long)..]));

    /// <summary>Reads the metadata of the stream's head.</summary>
    public static (StreamId LastId, StreamId GreatestDeletedId, long EntriesAdded, long Length) ReadMetadata(ReadOnlySpan<byte> metadata) =>
        (StreamId.Read(metadata[StreamValue.LastIdAt..]), StreamId.Read(metadata[StreamValue.GreatestDeletedIdAt..]),
        BinaryPrimitives.ReadInt64BigEndian(metadata[StreamValue.EntriesAddedAt..]), BinaryPrimitives.ReadInt64BigEndian(metadata[StreamValue.LengthAt..]));
}
