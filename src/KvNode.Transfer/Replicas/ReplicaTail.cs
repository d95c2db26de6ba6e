using System.Buffers.Binary;
using System.IO.Hashing;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>The newest part of the stream for replicas, from the end of one run of a node to the beginning of the next. Without it the replicas
/// would need a new full sync, because the writes are in the store and are not applied again.</summary>
/// <remarks>PERSISTED, big-endian. A file that does not fit is ignored. The second file names expired keys that the replicas still have,
/// because the store finds each only once.
/// <code>
/// replicas.tail     history 4 | offset of the first byte 8 | the bytes | CRC-64 8 of all before it
/// replicas.expired  { DatabaseCode | length 4 | key } | CRC-64 8 of all before it
/// </code></remarks>
internal static class ReplicaTail
{
    private const string TailName = DataFiles.ReplicasTail;
    private const string ExpiredName = DataFiles.ReplicasExpired;
    private const int HeaderBytes = sizeof(uint) + sizeof(long);
    private const int KeyHeaderBytes = sizeof(byte) + sizeof(int);

    public static void Save(string directory, ReplicaStream stream)
    {
        if (stream.Backlog is not { } backlog)
        {
            return;
        }

        var first = backlog.First;
        using var cursor = backlog.Open(first);
        var tail = new byte[HeaderBytes + backlog.End - first];
        BinaryPrimitives.WriteUInt32BigEndian(tail, backlog.History);
        BinaryPrimitives.WriteInt64BigEndian(tail.AsSpan(sizeof(uint)), first);
        var length = HeaderBytes;
        for (int count; (count = backlog.Read(cursor!, tail.AsSpan(length))) > 0;)
        {
            length += count;
        }

        try
        {
            if (stream.Expired.Some(int.MaxValue) is [_, ..] expired)
            {
                Write(Path.Combine(directory, ExpiredName), expired.ConvertAll(Encode));
            }

            Write(Path.Combine(directory, TailName), [tail]);
        }
        catch (IOException)
        {
            // The disk is full, say. The node stops all the same, and the replicas get a new full sync.
        }
    }

    public static void Load(string directory, ReplicaStream stream)
    {
        if (Take(Path.Combine(directory, TailName)) is { Length: >= HeaderBytes } tail)
        {
            stream.Resume(BinaryPrimitives.ReadUInt32BigEndian(tail), BinaryPrimitives.ReadInt64BigEndian(tail[sizeof(uint)..]), tail[HeaderBytes..]);
        }

        // A key that is not due any more does no harm: the log's EXPIRED deletes none that exists.
        var expired = new List<ExpiredKey>();
        for (var rest = Take(Path.Combine(directory, ExpiredName)); rest.Length >= KeyHeaderBytes;)
        {
            var database = DatabaseCode.Read(rest);
            rest = DatabaseCode.Skip(rest);
            var end = sizeof(int) + BinaryPrimitives.ReadInt32BigEndian(rest);
            expired.Add(new ExpiredKey(database, rest[sizeof(int)..end].ToArray()));
            rest = rest[end..];
        }

        stream.Expired.Add(expired);
    }

    private static byte[] Encode(ExpiredKey expired)
    {
        byte[] bytes = [.. DatabaseCode.Of(expired.Database), 0, 0, 0, 0, .. expired.Key];
        BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(^(sizeof(int) + expired.Key.Length)), expired.Key.Length);
        return bytes;
    }

    private static void Write(string path, List<byte[]> pieces)
    {
        using var file = PrivateFiles.Create(path);
        var checksum = new Crc64();
        foreach (var piece in pieces)
        {
            checksum.Append(piece);
            file.Write(piece);
        }

        Span<byte> end = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(end, checksum.GetCurrentHashAsUInt64());
        file.Write(end);
    }

    /// <summary>Reads a file and deletes it.</summary>
    /// <returns>Empty when it is missing or damaged.</returns>
    private static ReadOnlySpan<byte> Take(string path)
    {
        if (!File.Exists(path))
        {
            return default;
        }

        ReadOnlySpan<byte> file = File.ReadAllBytes(path);
        File.Delete(path);
        return file.Length >= sizeof(ulong) && BinaryPrimitives.ReadUInt64BigEndian(file[^sizeof(ulong)..]) == Crc64.HashToUInt64(file[..^sizeof(ulong)])
            ? file[..^sizeof(ulong)]
            : default;
    }
}
