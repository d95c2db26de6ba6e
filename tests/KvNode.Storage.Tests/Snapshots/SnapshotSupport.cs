using KvNode.Storage.Snapshots;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>One key in a test: a string, or with fields a hash.</summary>
internal sealed record SnapshotRecord(byte[] Key, byte[] Value, int Database = 0, long Revision = 0, long ExpireAtMs = 0)
{
    public List<(byte[] Name, byte[] Value)> Fields { get; init; } = [];

    public KeyInfo Info => new(Fields.Count == 0 ? ValueKind.String : TestLayouts.OfMaps.Tag, Revision, ExpireAtMs);
}

/// <summary>What the snapshot tests share: files from records and records from files.</summary>
internal static class SnapshotSupport
{
    public static SnapshotHeader HeaderFor(int count) =>
        new(77, 3, 1_700_000_000_123, count, ["10.0.0.1:4920", "[::1]:4921"]);

    public static byte[] Write(IReadOnlyList<SnapshotRecord> records, SnapshotHeader? header = null)
    {
        using var stream = new SnapshotStream(header ?? HeaderFor(records.Count), new ListSource(records));
        return ReadAll(stream, 100_000);
    }

    public static byte[] ReadAll(SnapshotStream stream, int pieceBytes)
    {
        using var file = new MemoryStream();
        var piece = new byte[pieceBytes];
        int count;
        while ((count = stream.Read(piece)) > 0)
        {
            file.Write(piece, 0, count);
        }

        return file.ToArray();
    }

    public static (SnapshotHeader Header, List<SnapshotRecord> Records) Read(byte[] file, int pieceBytes = 10_000)
    {
        using var reader = new SnapshotReader(new MemoryStream(file), TestLayouts.All);
        var records = new List<SnapshotRecord>();
        var piece = new byte[pieceBytes];
        while (reader.MoveNext())
        {
            var value = ReadValue(reader, piece);
            var fields = new List<(byte[] Name, byte[] Value)>();
            while (reader.MoveNextItem())
            {
                fields.Add((reader.ItemName.ToArray(), ReadValue(reader, piece)));
            }

            Assert.Equal(reader.ItemCount, fields.Count);
            records.Add(new SnapshotRecord(
                reader.Key.ToArray(), value, reader.Database, reader.Info.Revision, reader.Info.ExpireAtMs)
            {
                Fields = fields,
            });
        }

        Assert.False(reader.MoveNext());
        return (reader.Header, records);
    }

    private static byte[] ReadValue(SnapshotReader reader, byte[] piece)
    {
        using var value = new MemoryStream();
        int count;
        while ((count = reader.ReadValue(piece)) > 0)
        {
            value.Write(piece, 0, count);
        }

        Assert.Equal(reader.ValueLength, value.Length);
        return value.ToArray();
    }

    /// <summary>Keys ascending and different; lengths mostly small, now and then at the limits that matter.</summary>
    public static List<SnapshotRecord> RandomRecords(Random random, int count)
    {
        var keys = new SortedSet<byte[]>(Comparer<byte[]>.Create((a, b) => a.AsSpan().SequenceCompareTo(b)));
        while (keys.Count < count)
        {
            var length = random.Next(20) == 0 ? random.Next(StoreLimits.KeyBytesMax + 1) : random.Next(24);
            var key = new byte[length];
            random.NextBytes(key);
            _ = keys.Add(key);
        }

        var records = new List<SnapshotRecord>();
        foreach (var key in keys)
        {
            var value = new byte[random.Next(50) == 0 ? random.Next(600_000) : random.Next(200)];
            if (random.Next(2) == 0)
            {
                random.NextBytes(value);
            }

            records.Add(new SnapshotRecord(
                key, value, records.Count / 100, random.Next(1000), random.Next(3) == 0 ? random.Next(1, 1000) : 0));
            if (random.Next(5) == 0)
            {
                records[^1] = records[^1] with { Value = [], Fields = RandomFields(random, value) };
            }
        }

        return records;
    }

    private static List<(byte[] Name, byte[] Value)> RandomFields(Random random, byte[] value)
    {
        var fields = new List<(byte[] Name, byte[] Value)>();
        for (var i = 0; i <= random.Next(20); i++)
        {
            fields.Add(([(byte)i, .. new byte[random.Next(30)]], value[..random.Next(value.Length + 1)]));
        }

        return fields;
    }

    public static void AssertSame(IReadOnlyList<SnapshotRecord> expected, IReadOnlyList<SnapshotRecord> actual)
    {
        Assert.Equal(expected.Count, actual.Count);
        for (var i = 0; i < expected.Count; i++)
        {
            Assert.True(IsSame(expected[i], actual[i]), $"record {i} differs");
        }
    }

    public static bool IsSame(SnapshotRecord a, SnapshotRecord b) =>
        a.Info == b.Info && a.Database == b.Database && a.Key.AsSpan().SequenceEqual(b.Key) &&
        a.Value.AsSpan().SequenceEqual(b.Value) && a.Fields.Count == b.Fields.Count &&
        a.Fields.Zip(b.Fields).All(pair => pair.First.Name.AsSpan().SequenceEqual(pair.Second.Name) &&
            pair.First.Value.AsSpan().SequenceEqual(pair.Second.Value));

    /// <summary>Any content as one LZ4 frame, by the same writer.</summary>
    public static byte[] Compress(ReadOnlySpan<byte> content)
    {
        const int Piece = 256 * 1024;
        var frame = new Lz4FrameWriter(Piece);
        using var file = new MemoryStream();
        var target = new byte[frame.OutputBytesMax];
        file.Write(target, 0, frame.Begin(target));
        while (!content.IsEmpty)
        {
            var piece = content[..Math.Min(Piece, content.Length)];
            file.Write(target, 0, frame.Update(piece, target));
            content = content[piece.Length..];
        }

        file.Write(target, 0, frame.End(target));
        return file.ToArray();
    }

    public static byte[] Decompress(byte[] file)
    {
        using var reader = new Lz4FrameReader(new MemoryStream(file));
        using var content = new MemoryStream();
        var piece = new byte[65_536];
        int count;
        while ((count = reader.Read(piece)) > 0)
        {
            content.Write(piece, 0, count);
        }

        return content.ToArray();
    }

    /// <summary>The test project's folder in the source, found from where the test runs.</summary>
    public static string TestDataPath(string name)
    {
        var directory = AppContext.BaseDirectory;
        while (!File.Exists(Path.Combine(directory, "KvNode.sln")))
        {
            directory = Path.GetDirectoryName(directory)
                ?? throw new InvalidOperationException("no KvNode.sln above the tests");
        }

        return Path.Combine(directory, "tests", "KvNode.Storage.Tests", "testdata", name);
    }
}

/// <summary>A source of strings without expiry, in database 0.</summary>
internal abstract class StringSource : IRecordSource
{
    public virtual int Database => 0;

    public abstract ReadOnlySpan<byte> Key { get; }

    public virtual KeyInfo Info => default;

    public abstract ReadOnlySpan<byte> Value { get; }

    public int ValueLength => Value.Length;

    public ValueLayout Layout => TestLayouts.All[Info.Kind];

    public virtual long ItemCount => 0;

    public virtual ReadOnlySpan<byte> ItemName => default;

    public virtual ReadOnlySpan<byte> ItemValue => default;

    public abstract bool MoveNext();

    public void CopyValue(int offset, Span<byte> target) => Value.Slice(offset, target.Length).CopyTo(target);

    public virtual bool MoveNextItem() => false;

    public void Dispose()
    {
        Dispose(disposing: true);
        GC.SuppressFinalize(this);
    }

    protected virtual void Dispose(bool disposing)
    {
    }
}

internal sealed class ListSource(IReadOnlyList<SnapshotRecord> records) : StringSource
{
    private int _index = -1;
    private int _field = -1;

    public bool Disposed { get; private set; }

    public override int Database => records[_index].Database;

    public override ReadOnlySpan<byte> Key => records[_index].Key;

    public override KeyInfo Info => records[_index].Info;

    public override ReadOnlySpan<byte> Value => records[_index].Value;

    public override long ItemCount => records[_index].Fields.Count;

    public override ReadOnlySpan<byte> ItemName => records[_index].Fields[_field].Name;

    public override ReadOnlySpan<byte> ItemValue => records[_index].Fields[_field].Value;

    public override bool MoveNext()
    {
        _field = -1;
        return ++_index < records.Count;
    }

    public override bool MoveNextItem() => ++_field < records[_index].Fields.Count;

    protected override void Dispose(bool disposing)
    {
        Disposed = true;
        base.Dispose(disposing);
    }
}

/// <summary>The bytes of a snapshot being written, as a stream, without a copy of the whole in between.</summary>
internal sealed class SnapshotStreamAsStream(SnapshotStream snapshot) : Stream
{
    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override int Read(byte[] buffer, int offset, int count) => snapshot.Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer) => snapshot.Read(buffer);

    public override void Flush()
    {
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();
}
