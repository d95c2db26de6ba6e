using System.IO.Hashing;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>The parts of an item that other servers get.</summary>
[Flags]
internal enum ItemParts
{
    Name = 1,
    Value = 2,
    Both = Name | Value,
}

/// <summary>The order that elements have when SORT is told not to sort them.</summary>
internal enum OwnOrder
{
    /// <summary>DESC changes nothing, unless the elements are stored.</summary>
    None,

    /// <summary>That of the items.</summary>
    Items,

    /// <summary>That of the items' values, which are <see cref="ScoreBytes"/>.</summary>
    Score,
}

/// <summary>A type whose value is a row of similar items, such as the fields of a hash. It is its own codec.</summary>
/// <remarks>The items of the layout's first kind say everything. A payload has their number, then the parts of each as strings. Items
/// without names keep their order.</remarks>
/// <param name="encodings">The type bytes and their forms; the first is written. A type that no Redis has takes a byte from 128 to 239.</param>
internal abstract class PlainType(ItemParts parts, params (byte Type, RdbForm Form)[] encodings) : DataType, IRdbCodec
{
    public ItemParts Parts => parts;

    /// <summary>The words, or the elements of a payload, for one item.</summary>
    public int Width => WidthOf(parts);

    public override IRdbCodec? Rdb => this;

    public IReadOnlyList<RdbEncoding> Encodings { get; } = Array.ConvertAll(encodings, row => new RdbEncoding(row.Type, row.Form, WidthOf(parts)));

    /// <summary>Null: SORT refuses the type. An element of SORT is an item's name, or its value if it has none.</summary>
    public virtual OwnOrder? SortOrder => null;

    /// <summary>The cluster level that brought the type. Below it a payload is refused, as the older nodes refuse it.</summary>
    protected virtual int Level => ClusterLevel.First;

    /// <summary>Walks the members from the greatest score down; none, if the type has no scores.</summary>
    public virtual ScoreCursor ScanScoresDown(KeyspaceView db, ReadOnlySpan<byte> key) => default;

    /// <summary>The number of items of the first kind.</summary>
    public virtual long CountOf(KeyspaceView db, ReadOnlySpan<byte> key) => new Collection(db, key, Layout.Tag).Items;

    /// <summary>Walks the items of the first kind.</summary>
    public ItemCursor Scan(KeyspaceView db, ReadOnlySpan<byte> key) => Scan(db, key, (byte)Layout.ItemKinds[0]);

    public virtual void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step)
    {
        RdbWriter.WriteLength(to, CountOf(db, key));
        using var items = Scan(db, key);
        while (items.MoveNext())
        {
            if (parts != ItemParts.Value)
            {
                RdbWriter.WriteString(to, items.Name);
            }

            if (parts != ItemParts.Name)
            {
                WriteValue(to, items.Value);
            }

            step?.Invoke();
        }
    }

    /// <summary>Refuses a value without items, and a name that is too long for the store.</summary>
    public bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, RdbRules rules)
    {
        var items = new RdbItems(this, bytes, rules) { NameBytesMax = rules.NameBytesMax };
        try
        {
            return rules.Level >= Level && !items.IsWrong && Store(db, key, ref items) > 0 && items.IsComplete;
        }
        finally
        {
            items.Dispose();
        }
    }

    public (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes) => RdbValue.Measure(bytes, EncodingOf(bytes[0])!.Value, CommandLimits.WriteCostMax);

    public bool TryRewrite(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, ICommandSink sink)
    {
        var items = new RdbItems(this, bytes);
        try
        {
            if (items.IsWrong)
            {
                return false;
            }

            RewritePayload(key, ref items, sink);
            return items.IsWrong ? throw new RdbFormatException("a value is damaged") : true;
        }
        finally
        {
            items.Dispose();
        }
    }

    public UInt128? Digest(ReadOnlySpan<byte> bytes)
    {
        using var items = new RdbItems(this, bytes);
        var sum = UInt128.Zero;
        while (items.MoveNext())
        {
            // The sum of named items does not depend on their order. The seed ties each value to its name.
            var value = DigestOf(items.Value);
            sum = parts == ItemParts.Value ? (sum * 0x9E37_79B9_7F4A_7C15) + value + 1 : sum + XxHash128.HashToUInt128(items.Name, seed: unchecked((long)value));
        }

        return items.IsComplete ? sum : null;
    }

    /// <summary>The length of the longest name in a payload, such as a field or a member.</summary>
    public int LongestName(ReadOnlySpan<byte> bytes)
    {
        using var items = new RdbItems(this, bytes);
        var longest = 0;
        while (items.MoveNext())
        {
            longest = Math.Max(longest, items.Name.Length);
        }

        return longest;
    }

    /// <summary>Turns an element of a payload into the value that the store keeps; the reverse of <see cref="WriteValue"/>.</summary>
    /// <param name="isBinaryScore">See <see cref="RdbValue.HasBinaryScores"/>.</param>
    /// <param name="scratch">It may take the value.</param>
    public virtual bool TryReadValue(ref ReadOnlySpan<byte> element, bool isBinaryScore, RdbScratch scratch) => true;

    /// <summary>Writes the commands that make the value of a payload.</summary>
    protected virtual void RewritePayload(ReadOnlySpan<byte> key, ref RdbItems items, ICommandSink sink) => Rewrite(key, ref items, sink);

    protected virtual void WriteValue(RespWriter to, ReadOnlySpan<byte> value) => RdbWriter.WriteString(to, value);

    protected virtual UInt128 DigestOf(ReadOnlySpan<byte> value) => XxHash128.HashToUInt128(value);

    /// <summary>Adds all items of a payload to the value at a key. For a name that is taken it calls <see cref="RdbItems.TryRepeat"/>.</summary>
    /// <returns>The number of items that the value has afterwards.</returns>
    protected abstract long Store(WriteView db, ReadOnlySpan<byte> key, ref RdbItems items);

    /// <summary>Writes all items as arguments of a command that takes any number of them.</summary>
    protected void AddAll<T>(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
        where T : IItemSource, allows ref struct
    {
        var (hasName, hasValue) = (parts != ItemParts.Value, parts != ItemParts.Name);
        while (items.MoveNext() && sink.BeginItem(name, key, Width, (hasName ? items.Name.Length : 0L) + items.ValueLength, items.Count) is { } command)
        {
            if (hasName)
            {
                command.Bulk(items.Name);
            }

            if (hasValue)
            {
                items.CopyTo(command, items.ValueLength);
            }
        }
    }

    private static int WidthOf(ItemParts parts) => parts == ItemParts.Both ? 2 : 1;
}
