using System.Buffers;

namespace KvNode.Storage;

/// <summary>See <see cref="Collection.BeginRun"/>.</summary>
public readonly ref struct ItemRun
{
    private readonly ItemRemoval _removal;

    internal ItemRun(ItemRemoval removal) => _removal = removal;

    public void Dispose() => _removal.EndRun();
}

/// <summary>Deletes items in records. The first ones of a run get a tombstone each, and one <see cref="ItemTombstone"/> stands for the rest.</summary>
/// <remarks>Nodes may draw that line at different items. Watchers, ranks and the meter do not show it.</remarks>
internal sealed class ItemRemoval(LayerStack layers)
{
    // The names of the first and the last item that have no tombstone of their own.
    private byte[] _first = [];
    private ArrayBufferWriter<byte>? _last;
    private long _ranged;

    // 0: there is no run.
    private byte _kind;
    private ItemTwins _twins;
    private long _singlesLeft;

    /// <summary>So many items of a run go one by one, and as many more for each range tombstone that the buffer has. So it is full before it has
    /// many. Only tests change it.</summary>
    public int SinglesMin { get; set; } = 16 * 1024;

    public ItemRun BeginRun(byte kind, ItemTwins twins)
    {
        Invariant.Check(_kind == 0, "one run of items is deleted at a time");
        (_kind, _twins, _singlesLeft) = (kind, twins, (long)SinglesMin * (1 + layers.Top.ItemRanges.Length));
        return new ItemRun(this);
    }

    /// <param name="name">With the collection's id and the kind of the item.</param>
    public void Delete(ulong id, byte kind, ReadOnlySpan<byte> name)
    {
        layers.Top.Notes.NoteDeleted(++layers.Sequence, id, name);
        if (kind == _kind && --_singlesLeft < 0)
        {
            _first = _ranged++ == 0 ? name.ToArray() : _first;
            (_last ??= new()).ResetWrittenCount();
            _last.Write(name);
        }
        else if (_ranged == 0 || kind != _twins.Kind)
        {
            layers.Top.DeleteItem(layers.Sequence, name);
        }
    }

    public void EndRun()
    {
        _kind = 0;
        if (_ranged == 0)
        {
            return;
        }

        var last = _last!.WrittenSpan;
        var isAscending = last.SequenceCompareTo(_first) >= 0;

        // A zero byte behind a name is the next name there can be.
        byte[] end = [.. isAscending ? last : _first, 0];
        var range = new KeyRange { Start = isAscending ? _first : last, End = end, HasEnd = true };
        layers.DeleteRange(new ItemTombstone(range, _twins) { Sequence = ++layers.Sequence, Keys = _ranged });
        (_first, _last, _ranged) = ([], null, 0);
    }
}
