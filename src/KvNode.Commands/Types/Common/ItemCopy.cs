using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>The commands that give another KvNode the exact state of a collection whose layout <see cref="ValueLayout.ReportsItems"/>.</summary>
/// <remarks>PERSISTED in the log of a move's target. They are no rows, and a replica hears nothing of them. Their times are wall time.
/// <code>
/// ITEMS   key (tag+kind name value)...      tag and kind have one byte each
/// UNITEMS key (tag+kind name)...
/// NOITEMS key tag
/// HEAD    key tag revision metadata
/// </code></remarks>
internal static class ItemCopy
{
    public static void WritePut(ICommandSink sink, in WatchedCollection owner, byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        Translate(owner.Tag, kind, ref name, ref value, sink.ClockOffset, isToWall: true);
        if (sink.BeginItem("ITEMS"u8, owner.Key, 3, (long)name.Length + value.Length) is { } command)
        {
            command.Bulk([(byte)owner.Tag, kind]);
            command.Pair(name, value);
        }
    }

    public static void WriteDelete(ICommandSink sink, in WatchedCollection owner, byte kind, ReadOnlySpan<byte> name)
    {
        var value = ReadOnlySpan<byte>.Empty;
        Translate(owner.Tag, kind, ref name, ref value, sink.ClockOffset, isToWall: true);
        sink.Add("UNITEMS"u8, owner.Key, [(byte)owner.Tag, kind], name);
    }

    public static void WriteClear(ICommandSink sink, in WatchedCollection owner) => sink.Write("NOITEMS"u8, owner.Key, [(byte)owner.Tag]);

    public static void WriteHead(ICommandSink sink, in WatchedCollection owner, long revision, ReadOnlySpan<byte> metadata)
    {
        if (sink.Begin("HEAD"u8, 4) is { } command)
        {
            command.Pair(owner.Key, [(byte)owner.Tag]);
            command.Bulk(revision);
            command.Bulk(metadata);
        }
    }

    /// <summary>Writes all items and the head, for a store that does not have the key.</summary>
    public static void WriteWhole(ICommandSink sink, KeyspaceView view, ReadOnlySpan<byte> key, in KeyInfo info)
    {
        var owner = new WatchedCollection(view.Database, key, info.Kind);
        var items = new StoredItems(DataType.Of(info.Kind), view, key);
        try
        {
            while (items.MoveNext())
            {
                WritePut(sink, owner, items.Kind, items.Name, items.Read(items.ValueLength));
            }

            WriteHead(sink, owner, info.Revision, items.Metadata);
        }
        finally
        {
            items.Dispose();
        }
    }

    public static bool IsOne(CommandArgs args) =>
        args[0].SequenceEqual("ITEMS"u8) || args[0].SequenceEqual("UNITEMS"u8) || args[0].SequenceEqual("NOITEMS"u8) || args[0].SequenceEqual("HEAD"u8);

    /// <returns>False when the command is malformed, or the key has another type. The caller takes back what was written.</returns>
    public static bool TryApply(WriteView view, in ImportedWrites writes, CommandArgs args)
    {
        if (args.Count < 3 || args[2] is not [var tag, ..] || view.Layouts.Find((ValueKind)tag) is not { ReportsItems: true } layout)
        {
            return false;
        }

        var items = new Collection(view, args[1], layout.Tag) { IsSilent = true };
        var revision = view.Revision;
        if (items.IsWrongType || !TryChange(ref items, args, ref revision))
        {
            return false;
        }

        var ofCommand = view.Revision;
        writes.At(revision);
        items.Save();
        writes.At(ofCommand);
        if (args[0].SequenceEqual("ITEMS"u8))
        {
            DataType.TellArrival(view, args[1], Arrival.Imported);
        }

        return true;
    }

    /// <param name="revision">Gets that of a head.</param>
    private static bool TryChange(ref Collection items, scoped CommandArgs args, scoped ref long revision)
    {
        var name = args[0][0];
        if (name == 'N')
        {
            items.Clear();
            return true;
        }

        if (name == 'H')
        {
            items.Touch();
            return args.Count == 5 && CommandNumbers.TryParse(args[3], out revision) && args[4].TryCopyTo(items.Metadata);
        }

        var (at, words) = (2, name == 'I' ? 3 : 2);
        for (; at + words <= args.Count && args[at] is [_, var kind]; at += words)
        {
            var item = args[at + 1];
            var value = name == 'I' ? args[at + 2] : default;
            Translate(items.Tag, kind, ref item, ref value, items.View.ClockOffset, isToWall: false);
            _ = name == 'I' ? items.Put(kind, item, value) : items.Delete(kind, item);
        }

        return at == args.Count;
    }

    private static void Translate(ValueKind tag, byte kind, ref ReadOnlySpan<byte> name, ref ReadOnlySpan<byte> value, ClockOffset offset, bool isToWall)
    {
        if (offset.Ms != 0)
        {
            var (newName, newValue) = (name.ToArray(), value.ToArray());
            DataType.Of(tag).TranslateTimes(kind, newName, newValue, isToWall ? offset.ToWall : offset.FromWall);
            name = newName;
            value = newValue;
        }
    }
}
