using System.Text;
using KvNode.Commands.Types.Streams;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A stream with its groups, in plain collections.</summary>
internal sealed class StreamModel
{
    public StreamId LastId { get; set; }

    public long Added { get; set; }

    public SortedDictionary<StreamId, byte[]> Entries { get; private init; } = [];

    public SortedDictionary<string, Group> Groups { get; private init; } = new(StringComparer.Ordinal);

    public StreamModel Clone() => new()
    {
        LastId = LastId,
        Added = Added,
        Entries = new(Entries),
        Groups = new(Groups.ToDictionary(static pair => pair.Key, static pair => new Group
        {
            LastId = pair.Value.LastId,
            Consumers = new(pair.Value.Consumers, StringComparer.Ordinal),
            Pending = new(pair.Value.Pending),
        }), StringComparer.Ordinal),
    };

    internal sealed class Group
    {
        public StreamId LastId { get; set; }

        public SortedSet<string> Consumers { get; init; } = new(StringComparer.Ordinal);

        public SortedDictionary<StreamId, (string Consumer, long TimeMs, long Count)> Pending { get; init; } = [];
    }
}

/// <summary>Streams beside plain ones: see <see cref="TypedModel"/>.</summary>
internal static class TypedStreams
{
    // Ids go up to this beyond the last one, so that some are missing.
    private const int GapMax = 3;
    private static readonly string[] Names = ["a", "b", "", new('c', 700)];

    public static void Check(KeyspaceView view, byte[] key, TypedModel.Value value)
    {
        var stream = view.Stream(key);
        Assert.Equal(value.Stream is null, stream.IsWrongType);
        if (value.Stream is not { } model)
        {
            return;
        }

        Assert.Equal(model.Entries.Count, stream.Length);
        Assert.Equal(model.LastId, stream.LastId);
        Assert.Equal(model.Added, stream.EntriesAdded);
        Assert.Equal(model.Entries.Keys.FirstOrDefault(), stream.FirstId);
        using var forward = stream.Scan(default, StreamId.Last);
        Assert.Equal(model.Entries.Select(static pair => (pair.Key, Convert.ToHexString(pair.Value))), Read(forward));
        using var backward = stream.Scan(default, StreamId.Last, isDescending: true);
        Assert.Equal(model.Entries.Keys.Reverse(), Read(backward).Select(static entry => entry.Id));
        Assert.Equal(model.Groups.Count, stream.GroupCount);
        using var groups = stream.ScanGroups();
        foreach (var (name, group) in model.Groups)
        {
            Assert.True(groups.MoveNext());
            Assert.Equal(name, Encoding.Latin1.GetString(groups.Name));
            CheckGroup(stream, stream.GroupAt(groups.Number), group);
        }
    }

    public static void Change(WriteView view, Random random, byte[] key, SortedDictionary<byte[], TypedModel.Value>? keys)
    {
        var stream = view.Stream(key);
        if (stream.IsWrongType)
        {
            return;
        }

        var value = keys?.GetValueOrDefault(key) ?? new TypedModel.Value(null, 0, 0) { Stream = new StreamModel() };
        Add(ref stream, random, value.Stream!);
        for (var changes = random.Next(random.Next(10) == 0 ? 150 : 15); changes > 0; changes--)
        {
            ChangeOnce(ref stream, random, keys is null ? null : value.Stream, view.ClockMs);
        }

        stream.Dispose();
        keys?[key] = value with { Revision = view.Revision };
    }

    private static List<(StreamId Id, string Value)> Read(in StreamCursor cursor)
    {
        var read = new List<(StreamId, string)>();
        while (cursor.MoveNext())
        {
            read.Add((cursor.Id, Convert.ToHexString(cursor.Value)));
        }

        return read;
    }

    private static void CheckGroup(in StreamValue stream, in StreamGroup group, StreamModel.Group model)
    {
        Assert.Equal(model.LastId, group.LastId);
        Assert.Equal(model.Pending.Count, group.PendingCount);
        using (var pending = stream.ScanPending(group, default, StreamId.Last))
        {
            Assert.Equal(model.Pending.Keys, Read(pending).Select(static entry => entry.Id));
        }

        foreach (var (id, expected) in model.Pending)
        {
            Assert.True(stream.TryGetPending(group, id, out var delivery));
            Assert.Equal(expected, (Encoding.Latin1.GetString(stream.NameOfConsumer(group, delivery.Consumer)), delivery.TimeMs, delivery.Count));
        }

        Assert.Equal(model.Consumers.Count, group.ConsumerCount);
        using var consumers = stream.ScanConsumers(group);
        foreach (var name in model.Consumers)
        {
            Assert.True(consumers.MoveNext());
            Assert.Equal(name, Encoding.Latin1.GetString(consumers.Name));
            using var pending = stream.ScanPending(group, stream.ConsumerAt(group, consumers.Number), default, StreamId.Last);
            Assert.Equal(model.Pending.Where(pair => pair.Value.Consumer == name).Select(static pair => pair.Key), Read(pending).Select(static entry => entry.Id));
        }

        Assert.False(consumers.MoveNext());
    }

    private static void Add(ref StreamValue stream, Random random, StreamModel? model)
    {
        var id = new StreamId(stream.LastId.Ms + (ulong)random.Next(GapMax), stream.LastId.Number + 1);
        var entry = new byte[random.Next(20) == 0 ? 3000 : random.Next(1, 20)];
        random.NextBytes(entry);
        stream.Add(id, entry);
        if (model is not null)
        {
            (model.LastId, model.Entries[id]) = (id, entry);
            model.Added++;
        }
    }

    private static void ChangeOnce(ref StreamValue stream, Random random, StreamModel? model, long nowMs)
    {
        var name = Names[random.Next(Names.Length)];
        switch (random.Next(12))
        {
            case < 5:
                Add(ref stream, random, model);
                break;
            case 5:
                var id = AnyId(ref stream, random);
                var isRemoved = stream.Remove(id);
                Assert.True(model is null || model.Entries.Remove(id) == isRemoved);
                break;
            case 6 when random.Next(3) == 0:
                var most = random.Next(8);
                var removed = stream.RemoveFirst(most, StreamId.Last);
                foreach (var first in model?.Entries.Keys.Take(most).ToArray() ?? [])
                {
                    removed--;
                    _ = model!.Entries.Remove(first);
                }

                Assert.True(model is null || removed == 0);
                break;
            case 7 when random.Next(3) == 0 && stream.TryGetGroup(Encoding.Latin1.GetBytes(name), out var gone):
                stream.RemoveGroup(Encoding.Latin1.GetBytes(name), gone);
                _ = model?.Groups.Remove(name);
                break;
            default:
                ChangeGroup(ref stream, random, name, model, nowMs);
                break;
        }
    }

    private static StreamId AnyId(ref StreamValue stream, Random random)
    {
        using var entries = stream.Scan(new StreamId((ulong)random.NextInt64((long)stream.LastId.Ms + 1), 0), StreamId.Last);
        return entries.MoveNext() ? entries.Id : default;
    }

    private static void ChangeGroup(ref StreamValue stream, Random random, string groupName, StreamModel? model, long nowMs)
    {
        var name = Encoding.Latin1.GetBytes(groupName);
        if (!stream.TryGetGroup(name, out var group))
        {
            group = stream.AddGroup(name);
            model?.Groups.Add(groupName, new StreamModel.Group());
        }

        var inModel = model?.Groups[groupName];
        var consumerName = Names[random.Next(Names.Length)];
        var encoded = Encoding.Latin1.GetBytes(consumerName);
        if (!stream.TryGetConsumer(group, encoded, out var consumer))
        {
            consumer = stream.AddConsumer(ref group, encoded);
            _ = inModel?.Consumers.Add(consumerName);
        }

        for (var i = random.Next(6); i > 0; i--)
        {
            var id = AnyId(ref stream, random);
            var isPending = stream.TryGetPending(group, id, out var before);
            if (random.Next(2) == 0)
            {
                stream.SetPending(ref group, ref consumer, id, before.Consumer, nowMs, before.Count + 1);
                inModel?.Pending[id] = (consumerName, nowMs, before.Count + 1);
                group.LastId = id;
                inModel?.LastId = id;
            }
            else if (isPending && before.Consumer == consumer.Number)
            {
                stream.RemovePending(ref group, ref consumer, id);
                _ = inModel?.Pending.Remove(id);
            }
        }

        stream.Save(group, ref consumer);
        if (random.Next(8) == 0)
        {
            stream.RemoveConsumer(ref group, encoded, consumer);
            _ = inModel?.Consumers.Remove(consumerName);
            foreach (var (id, _) in inModel?.Pending.Where(pair => pair.Value.Consumer == consumerName).ToArray() ?? [])
            {
                _ = inModel!.Pending.Remove(id);
            }
        }

        stream.Save(ref group);
    }
}
