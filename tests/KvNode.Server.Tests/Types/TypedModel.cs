using KvNode.Commands.Types.Hashes;
using KvNode.Commands.Types.Lists;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Types.Streams;
using KvNode.Storage;
using KvNode.Storage.Tests;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>What the databases hold, in plain dictionaries.</summary>
internal sealed class TypedModel
{
    // Further databases stand among the first three, which are used most.
    public static readonly int[] OfClients = [0, 300, 1, .. Enumerable.Range(2, 16), 32, StoreLimits.DatabasesMax - 1];

    private readonly Dictionary<int, SortedDictionary<byte[], Value>> _databases = OfClients.Concat(OfClients.Select(KeyspaceView.AsideOf))
        .Append(KeyspaceView.SystemDatabase).ToDictionary(static database => database, static _ => new SortedDictionary<byte[], Value>(ByteOrder.Instance));

    public long ClockMs { get; set; }

    public long Revision { get; set; }

    public SortedDictionary<byte[], Value> this[int database]
    {
        get
        {
            // A due key is absent; here it really goes at once.
            var keys = _databases[database];
            foreach (var due in keys.Where(pair => pair.Value.ExpireAtMs != 0 && pair.Value.ExpireAtMs <= ClockMs).ToList())
            {
                _ = keys.Remove(due.Key);
            }

            return keys;
        }
    }

    public void Swap(int first, int second) =>
        (_databases[first], _databases[second]) = (_databases[second], _databases[first]);

    public void TakeAside()
    {
        foreach (var database in OfClients)
        {
            Swap(database, KeyspaceView.AsideOf(database));
            _databases[KeyspaceView.AsideOf(database)].Clear();
        }
    }

    public void CheckCounts(KeyspaceView view)
    {
        foreach (var database in OfClients)
        {
            view.Database = database;
            Assert.Equal(this[database].Count, view.Count);
        }

        view.Database = 0;
    }

    public void CheckAll(KeyspaceView view)
    {
        foreach (var database in _databases.Keys)
        {
            view.Database = database;
            using var cursor = view.Scan();
            foreach (var (key, value) in this[database])
            {
                Assert.True(cursor.MoveNext());
                Assert.Equal(Convert.ToHexString(key), Convert.ToHexString(cursor.Key));
                Assert.Equal(value.Info, cursor.Info);
                Assert.True(view.TryGetInfo(key, out var info));
                Assert.Equal(value.Info, info);
                Assert.Equal(value.Text ?? [], cursor.Value.ToArray());
                CheckFields(view, key, value);
                TypedLists.Check(view, key, value);
                TypedSortedSets.Check(view, key, value);
                TypedStreams.Check(view, key, value);
            }

            Assert.False(cursor.MoveNext());
        }

        view.Database = 0;
    }

    public void CheckFields(KeyspaceView view, byte[] key, Value value)
    {
        using var hash = view.Hash(key);
        Assert.Equal(value.Info.Kind != HashType.Tag, hash.IsWrongType);
        if (hash.IsWrongType)
        {
            return;
        }

        Assert.Equal(value.Fields.Count, hash.Count);
        using var fields = hash.Scan();
        foreach (var (name, content) in value.Fields)
        {
            Assert.True(fields.MoveNext());
            Assert.Equal(Convert.ToHexString(name), Convert.ToHexString(fields.Name));
            Assert.True(fields.Value.SequenceEqual(content));
            Assert.True(hash.TryGet(name, out var found));
            Assert.True(found.SequenceEqual(content));
        }

        Assert.False(fields.MoveNext());
    }

    internal sealed record Value(byte[]? Text, long Revision, long ExpireAtMs)
    {
        public SortedDictionary<byte[], byte[]> Fields { get; init; } = new(ByteOrder.Instance);

        /// <summary>Of a list; null for other types.</summary>
        public List<byte[]>? Elements { get; init; }

        /// <summary>Of a sorted set; null for other types.</summary>
        public SortedDictionary<byte[], double>? Scores { get; init; }

        /// <summary>Of a stream; null for other types.</summary>
        public StreamModel? Stream { get; init; }

        public KeyInfo Info => new(
            Elements is not null ? ListType.Tag
            : Scores is not null ? SortedSetType.Tag
            : Stream is not null ? StreamType.Tag
            : Text is null ? HashType.Tag
            : ValueKind.String,
            Revision, ExpireAtMs);
    }
}

/// <summary>Batches of random commands, each made from its seed alone, so that they can be applied again.</summary>
internal static class TypedCommands
{
    public static void Apply(Store store, ulong index, int seed, TypedModel? model = null)
    {
        var random = new Random(seed);
        using var batch = new TestBatch(store, index);
        var view = batch.View;
        view.Forms = view.Forms with { CompactCollections = index % 4 != 0 };
        view.AdvanceClock(view.ClockMs + random.Next(100));
        for (var commands = random.Next(1, 60); commands > 0; commands--)
        {
            view.BeginCommand();
            view.Database = random.Next(4) switch
            {
                0 => TypedModel.OfClients[random.Next(TypedModel.OfClients.Length)],
                1 => KeyspaceView.AsideOf(TypedModel.OfClients[random.Next(2)]),
                _ => 0,
            };
            if (model is not null)
            {
                model.ClockMs = view.ClockMs;
                model.Revision++;
                Assert.Equal(model.Revision, view.Revision);
            }

            if (random.Next(10) == 0)
            {
                view.Database = KeyspaceView.SystemDatabase;
                RunSystem(view, random, model?[view.Database]);
                continue;
            }

            if (random.Next(500) == 0)
            {
                view.TakeAside();
                model?.TakeAside();
                continue;
            }

            Run(view, random, model?[view.Database], model);
        }

        view.Database = 0;
        model?.CheckCounts(view);
    }

    private static void RunSystem(WriteView view, Random random, SortedDictionary<byte[], TypedModel.Value>? keys)
    {
        byte[] key = [(byte)'s', .. Key(random)];
        if (random.Next(3) == 0)
        {
            var existed = view.Remove(key);
            Assert.True(keys is null || keys.Remove(key) == existed);
            return;
        }

        var text = new byte[random.Next(2000)];
        random.NextBytes(text);
        view.SetString(key, text);
        keys?[key] = new TypedModel.Value(text, view.Revision, 0);
    }

    private static void Run(
        WriteView view, Random random, SortedDictionary<byte[], TypedModel.Value>? keys, TypedModel? model)
    {
        var key = Key(random);
        var time = random.Next(3) == 0 ? view.ClockMs + random.Next(-10, 400) : 0;
        time = Math.Max(0, time);
        switch (random.Next(200))
        {
            case < 60:
                var text = new byte[random.Next(random.Next(20) == 0 ? 9000 : 60)];
                random.NextBytes(text);
                view.SetString(key, text, time);
                keys?[key] = new TypedModel.Value(text, view.Revision, time);
                break;
            case < 80:
                var isThere = view.SetExpiry(key, time);
                if (keys is not null)
                {
                    Assert.Equal(keys.ContainsKey(key), isThere);
                }

                if (keys is not null && isThere)
                {
                    keys[key] = keys[key] with { Revision = view.Revision, ExpireAtMs = time };
                }

                break;
            case < 100:
                var existed = view.Remove(key);
                if (keys is not null)
                {
                    Assert.Equal(keys.Remove(key), existed);
                }

                break;
            case < 110:
                SetPart(view, random, key, keys);
                break;
            case < 125:
                TypedLists.Change(view, random, key, keys);
                break;
            case < 137:
                TypedSortedSets.Change(view, random, key, keys);
                break;
            case < 149:
                TypedStreams.Change(view, random, key, keys);
                break;
            case < 176:
                ChangeHash(view, random, key, keys);
                break;
            case < 194:
                MoveOrCopy(view, random, key, keys, model);
                break;
            case < 196:
                var (first, second) = (TypedModel.OfClients[random.Next(3)], TypedModel.OfClients[random.Next(3)]);
                view.SwapDatabases(first, second);
                model?.Swap(first, second);
                break;
            case < 199:
                WriteAndUndo(view, key);
                break;
            default:
                Clear(view, random, keys, model);
                break;
        }
    }

    private static void WriteAndUndo(WriteView view, byte[] key)
    {
        var mark = view.Mark();
        view.SetString(key, "never"u8);
        using (var hash = view.Hash([.. key, 1]))
        {
            _ = hash.IsWrongType || hash.Set("never"u8, default);
        }

        view.Clear();
        view.UndoTo(mark);
    }

    private static void SetPart(WriteView view, Random random, byte[] key, SortedDictionary<byte[], TypedModel.Value>? keys)
    {
        if (!view.TryGet(key, out var text, out var kind) || kind != ValueKind.String || text.Length == 0)
        {
            return;
        }

        _ = view.TryGetInfo(key, out var info);
        var changed = text.ToArray();
        var offset = random.Next(changed.Length);
        changed[offset]++;
        if (!view.TrySetPart(key, offset, changed.AsSpan(offset, 1)))
        {
            view.SetString(key, changed, info.ExpireAtMs);
        }

        keys?[key] = new TypedModel.Value(changed, view.Revision, info.ExpireAtMs);
    }

    private static void MoveOrCopy(
        WriteView view, Random random, byte[] key, SortedDictionary<byte[], TypedModel.Value>? keys, TypedModel? model)
    {
        var database = random.Next(2) == 0 ? view.Database : TypedModel.OfClients[random.Next(3)];
        var newKey = Key(random);
        var copies = random.Next(3) == 0 || (database == view.Database && newKey.AsSpan().SequenceEqual(key));
        var existed = copies ? view.Copy(key, database, newKey) : view.Move(key, database, newKey);
        if (keys is null)
        {
            return;
        }

        Assert.Equal(keys.TryGetValue(key, out var value), existed);
        if (existed)
        {
            _ = copies || keys.Remove(key);
            model![database][newKey] = value! with
            {
                Revision = view.Revision,
                Fields = new(value.Fields, ByteOrder.Instance),
                Elements = value.Elements is null ? null : [.. value.Elements],
                Scores = value.Scores is null ? null : new(value.Scores, ByteOrder.Instance),
                Stream = value.Stream?.Clone(),
            };
        }
    }

    private static void Clear(
        WriteView view, Random random, SortedDictionary<byte[], TypedModel.Value>? keys, TypedModel? model)
    {
        if (random.Next(4) != 0)
        {
            view.Clear();
            keys?.Clear();
            return;
        }

        view.ClearAll();
        foreach (var database in TypedModel.OfClients)
        {
            model?[database].Clear();
        }
    }

    private static void ChangeHash(WriteView view, Random random, byte[] key, SortedDictionary<byte[], TypedModel.Value>? keys)
    {
        using var hash = view.Hash(key);
        var value = keys?.GetValueOrDefault(key);
        if (keys is not null)
        {
            Assert.Equal(value is not null && value.Info.Kind != HashType.Tag, hash.IsWrongType);
        }

        if (hash.IsWrongType)
        {
            return;
        }

        var isChanged = false;
        value ??= new TypedModel.Value(null, 0, 0);
        for (var changes = random.Next(1, random.Next(10) == 0 ? 300 : 12); changes > 0; changes--)
        {
            var field = Field(random);
            if (random.Next(3) == 0)
            {
                var existed = hash.Remove(field);
                Assert.True(keys is null || value.Fields.Remove(field) == existed);
                isChanged |= existed;
            }
            else
            {
                var content = new byte[random.Next(20)];
                random.NextBytes(content);
                var isNew = hash.Set(field, content);
                Assert.True(keys is null || value.Fields.ContainsKey(field) != isNew);
                value.Fields[field] = content;
                isChanged = true;
            }
        }

        if (isChanged)
        {
            _ = keys?.Remove(key);
            if (value.Fields.Count > 0)
            {
                keys?[key] = value with { Revision = view.Revision };
            }
        }
    }

    // Few enough that they meet again; some long ones that share their beginnings; the empty key.
    private static byte[] Key(Random random) => random.Next(20) switch
    {
        0 => [],
        1 => [.. Enumerable.Repeat((byte)random.Next(2), 400 * random.Next(1, 4)), (byte)random.Next(3)],
        _ => [(byte)'k', (byte)random.Next(60)],
    };

    private static byte[] Field(Random random) => random.Next(30) switch
    {
        0 => [],
        1 => [.. Enumerable.Repeat((byte)0xFF, 400 * random.Next(1, 4)), (byte)random.Next(3)],
        _ => [(byte)random.Next(200)],
    };
}
