using KvNode.Commands.Clients;
using KvNode.Commands.Keys;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types;
using KvNode.Commands.Types.Hashes;
using KvNode.Commands.Types.Lists;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Transfer.Codis;
using KvNode.Transfer.Mirrors;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Values as commands for other servers, and a type that has no other way to them.</summary>
public sealed class CommandSinkTests : IDisposable
{
    private const string Refusal = "ERR Redis's format cannot hold a value of type tags";
    private const string Commands = "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n*4\r\n$6\r\nTAGADD\r\n$1\r\nk\r\n$1\r\na\r\n$1\r\nb\r\n";

    private static readonly TagsType Tags = TagsType.Registered();

    private readonly TestKeyspace _keyspace = new() { Layouts = new([.. DataTypes.All.Select(static type => type.Layout), Tags.Layout]) };

    public CommandSinkTests() => _keyspace.Write(static view =>
    {
        var items = new Collection(view, "k"u8, Tags.Layout.Tag);
        _ = items.Put(Collection.Member, "a"u8, default);
        _ = items.Put(Collection.Member, "b"u8, default);
        items.Save();
    });

    public void Dispose() => _keyspace.Dispose();

    [Fact]
    public void AReplicaGetsATypeWithoutPayloadsAsCommandsBehindTheFile()
    {
        using var view = _keyspace.Store.OpenView();
        var sent = "";
        using var copy = new FullSyncWriter(view, bytes => sent += Wire.Text(bytes), isReal: false);
        _ = copy.WriteFile(CopyParts.Keys);
        Assert.Equal((null, CopyParts.None), (copy.Refusal, copy.Found));
        sent = "";
        _ = copy.WriteCommands();
        Assert.Equal(Commands, sent);
    }

    [Fact]
    public void AFileRefusesATypeWithoutPayloadsByItsName()
    {
        using var view = _keyspace.Store.OpenView();
        using var copy = new FullSyncWriter(view, static _ => { }, isReal: false);
        _ = copy.WriteFile(CopyParts.All);
        Assert.Equal($"{Refusal}. Its key is 'k', in database 0", copy.Refusal);
    }

    [Fact]
    public void MovesRefuseATypeWithoutPayloadsAndMirrorsSetItAside()
    {
        using var view = _keyspace.Store.OpenView();
        using var writer = new RespWriter();
        _ = MirrorMessage.ReadValue(writer, view, "k"u8);
        Assert.Equal(MirrorMessage.TooLong, writer.Written);
        Assert.Equal(Refusal, ValueDump.RefusalOf(view, "k"u8));
        Assert.Equal(Refusal, Assert.Throws<NoPayloadException>(() => KeyMessages.Write(writer, view, [.. "k"u8], 0, new PieceSize(1, 1, 1)).Count()).Message);
    }

    [Fact]
    public void AWatchedWriteAllocatesNoMoreThanAnother() => _keyspace.Write(static view =>
    {
        using var changes = new ChangeWriter();
        var allocated = new List<long>();
        foreach (var watcher in (ChangeWriter?[])[changes, null, changes])
        {
            view.ValueWatcher = watcher;
            changes.Reset();
            allocated.Add(Testing.Allocations.WhenWarm(() => WriteEachType(view)));
        }

        view.ValueWatcher = null;
        Assert.Contains("LTRIM", Wire.Text(changes.Written), StringComparison.Ordinal);
        Assert.InRange(allocated[2], 0, allocated[1]);
    });

    private static void WriteEachType(WriteView view)
    {
        using (var hash = view.Hash("h"u8))
        using (var set = view.SortedSet("z"u8))
        using (var list = view.List("l"u8))
        using (var stream = view.Stream("s"u8))
        {
            _ = hash.Set("f"u8, "v"u8);
            set.Add("m"u8, 0.5);
            _ = set.Remove("m"u8);
            list.Push("e"u8, isFront: true);
            _ = list.Pop(isFront: false);
            stream.Add(stream.LastId.Next, [2, 1, (byte)'f', 1, (byte)'v']);
        }
    }

    /// <summary>It has no type byte, so the other tests of this process cannot meet it.</summary>
    private sealed class TagsType : DataType
    {
        public override ValueLayout Layout { get; } = new((ValueKind)15) { ItemKinds = "m" };

        public override ReadOnlySpan<byte> Name => "tags"u8;

        public override CommandSpec[] Commands => [];

        public override IRdbCodec? Rdb => null;

        public static TagsType Registered()
        {
            var type = new TagsType();
            Register([type]);
            return type;
        }

        public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key) => "raw"u8;

        public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
        {
            while (items.MoveNext())
            {
                sink.BeginItem("TAGADD"u8, key, 1, items.Name.Length, items.Count)?.Bulk(items.Name);
            }
        }
    }
}
