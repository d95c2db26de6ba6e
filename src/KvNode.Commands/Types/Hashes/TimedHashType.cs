using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>A hash while some of its fields have times. Clients see a hash, and <see cref="HashValue"/> opens both.</summary>
internal sealed class TimedHashType : DataType
{
    public override ValueLayout Layout { get; } = new(ItemTimes.Tag)
    {
        PlainTag = HashType.Tag,
        MetadataBytes = ItemTimes.MetadataBytes,
        ItemKinds = ItemTimes.Kinds,
        Packing = ItemPacking.Timed,
        PackedSize = HashType.PackedSize,
        MayHaveOrder = true,
        Check = new ItemCheck(Fingerprint, static id => $"hash {id} has times of fields that contradict each other"),
    };

    public override ReadOnlySpan<byte> Name => "hash"u8;

    public override CommandSpec[] Commands => [.. FieldTimeCommands.Table];

    public override IRdbCodec Rdb { get; } = new TimedHashCodec();

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key) =>
        Of(HashType.Tag).Encoding(db, key).SequenceEqual("listpack"u8) ? "listpackex"u8 : "hashtable"u8;

    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
    {
        var fields = ItemTimes.Read(items.Metadata).Members;
        var hasMore = items.MoveNext();
        for (; hasMore && items.Kind == Collection.Member; hasMore = items.MoveNext())
        {
            if (sink.BeginItem(HashType.SetCommand(sink), key, 2, (long)items.Name.Length + items.ValueLength, fields) is not { } command)
            {
                return;
            }

            command.Bulk(items.Name);
            items.CopyTo(command, items.ValueLength);
        }

        if (sink.TryPutOffTimes(key))
        {
            return;
        }

        using var times = new FieldTimeWriter(key, sink);
        for (; hasMore && items.Kind <= ItemTimes.ByTime; hasMore = items.MoveNext())
        {
            if (items.Kind == ItemTimes.ByTime)
            {
                times.Add(items.Name[sizeof(long)..], ItemTimes.ReadNumber(items.Name));
            }
        }

        times.End();
    }

    public override void RewriteInOrder(ReadOnlySpan<byte> key, ListedMembers members, ICommandSink sink)
    {
        Of(HashType.Tag).RewriteInOrder(key, members, sink);
        if (!sink.TryPutOffTimes(key))
        {
            WriteTimesInOrder(key, members, changed: null, sink);
        }
    }

    public override void RewriteTimes(KeyspaceView db, ReadOnlySpan<byte> key, IReadOnlyList<byte[]>? members, ICommandSink sink)
    {
        using (db.Meter.Pause())
        {
            using var listed = db.Hash(key).List();
            if (listed is not null)
            {
                WriteTimesInOrder(key, listed, members, sink);
                return;
            }
        }

        using var times = new FieldTimeWriter(key, sink);
        if (members is null)
        {
            using var all = Scan(db, key, ItemTimes.ByTime);
            while (all.MoveNext())
            {
                times.Add(all.Name[sizeof(long)..], ItemTimes.ReadNumber(all.Name));
            }
        }
        else
        {
            var hash = db.Hash(key);
            foreach (var field in members)
            {
                times.Add(field, hash.TimeOf(field));
            }
        }

        times.End();
    }

    /// <summary>HPEXPIREAT puts a field before the others of its time. So the fields go in reverse, and a changed one takes those before it along.</summary>
    /// <param name="changed">Null: all.</param>
    private static void WriteTimesInOrder(ReadOnlySpan<byte> key, ListedMembers fields, IReadOnlyList<byte[]>? changed, ICommandSink sink)
    {
        var names = changed is null ? null : new SortedSet<byte[]>(changed, KeyComparer.Instance);
        var writtenMs = 0L;
        using var times = new FieldTimeWriter(key, sink);
        for (var place = fields.Count - 1; place >= 0; place--)
        {
            if (fields.TimeAt(place) == writtenMs || names is null || names.Contains(fields.NameAt(place).ToArray()))
            {
                writtenMs = fields.TimeAt(place);
                times.Add(fields.NameAt(place), writtenMs);
            }
        }

        times.End();
    }

    /// <summary>The two items of a field's time cancel each other, and so do all fields of one time and their count.</summary>
    private static ulong Fingerprint(byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        const int Time = sizeof(long);
        return kind switch
        {
            ItemTimes.ByMember when value.Length == Time => Hash(name, value),
            ItemTimes.ByTime when name.Length >= Time => Hash(default, name[..Time]) - Hash(name[Time..], name[..Time]),
            ItemTimes.CountByTime when name.Length == Time && value.Length == Time => unchecked(Hash(default, name) * (ulong)-ItemTimes.ReadNumber(value)),
            _ => kind == Collection.Member ? 0UL : 1,
        };

        static ulong Hash(ReadOnlySpan<byte> field, ReadOnlySpan<byte> time) => System.IO.Hashing.XxHash3.HashToUInt64(field, ItemTimes.ReadNumber(time));
    }
}
