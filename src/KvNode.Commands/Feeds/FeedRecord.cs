using System.Buffers.Binary;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Feeds;

/// <summary>A feed in the system database.</summary>
/// <remarks>PERSISTED, big-endian: <c>last id 16 | length 8 | bytes 8 | resets 8 | MAXLEN 8 | MAXBYTES 8 | VALUES 1 | prefix</c></remarks>
internal readonly record struct FeedRecord(FeedExtent Extent, long Resets, long LengthMax, long BytesMax, bool HasValues)
{
    private const int PrefixAt = StreamId.Bytes + (5 * sizeof(long)) + 1;

    /// <returns>Null: there is no such feed.</returns>
    public static FeedRecord? Find(KeyspaceView view, byte[] name, out ReadOnlySpan<byte> prefix)
    {
        using var system = new SystemDatabase(view);
        prefix = default;
        return view.TryGetRecord(name, out var stored) ? Parse(stored, out prefix) : null;
    }

    public static List<(byte[] Name, FeedRecord Record, byte[] Prefix)> All(KeyspaceView view) =>
        SystemDatabase.ReadAll(view, [FeedKeys.Letter]).ConvertAll(static stored => (stored.Key, Parse(stored.Value, out var prefix), prefix.ToArray()));

    /// <summary>Writes the commands that make a copy of the feed's stream a feed again. At a server without feeds its readers get the end.</summary>
    public static void Rewrite(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, RespWriter commands)
    {
        var record = Parse(stored, out var prefix);
        commands.ArrayHeader(7);
        commands.Pair("XADD"u8, key);
        StreamIds.Write(commands, record.Extent.LastId.Next);
        commands.Pair("op"u8, "end"u8);
        commands.Pair("left"u8, "0"u8);

        commands.ArrayHeader(record.HasValues ? 9 : 8);
        commands.Pair("FEED"u8, "CREATE"u8);
        commands.Pair(key, prefix);
        if (record.HasValues)
        {
            commands.Bulk("VALUES"u8);
        }

        commands.Pair("MAXLEN"u8, CommandNumbers.Text(record.LengthMax));
        commands.Pair("MAXBYTES"u8, CommandNumbers.Text(record.BytesMax));
    }

    private static FeedRecord Parse(ReadOnlySpan<byte> stored, out ReadOnlySpan<byte> prefix)
    {
        prefix = stored[PrefixAt..];
        var extent = new FeedExtent(StreamId.Read(stored), Number(stored, 0), Number(stored, 1));
        return new FeedRecord(extent, Number(stored, 2), Number(stored, 3), Number(stored, 4), stored[PrefixAt - 1] != 0);

        static long Number(ReadOnlySpan<byte> stored, int index) => BinaryPrimitives.ReadInt64BigEndian(stored[(StreamId.Bytes + (index * sizeof(long)))..]);
    }

    public void Save(WriteView view, byte[] name, byte[] prefix)
    {
        Span<byte> stored = stackalloc byte[PrefixAt + prefix.Length];
        Extent.LastId.Write(stored);
        var at = StreamId.Bytes;
        foreach (var number in (ReadOnlySpan<long>)[Extent.Length, Extent.Bytes, Resets, LengthMax, BytesMax])
        {
            BinaryPrimitives.WriteInt64BigEndian(stored[at..], number);
            at += sizeof(long);
        }

        stored[at] = HasValues ? (byte)1 : (byte)0;
        prefix.CopyTo(stored[PrefixAt..]);
        using var system = new SystemDatabase(view);
        if (!view.TrySetPart(name, 0, stored))
        {
            view.SetString(name, stored);
        }
    }
}
