using System.Buffers;

namespace KvNode.Storage;

/// <summary>Counts items by stretches, in their order.</summary>
/// <param name="stretchItems">A stretch has so many items if its names are short.</param>
internal sealed class ItemCounter(int stretchItems)
{
    // A stretch ends from so many bytes of names on if the next one has a short start. A search for a short name does not pay for the long ones that it passes.
    private const int ShortStretchBytes = 32 * 1024;

    // The starts stay in memory, so they are a small part of the names.
    private const int BytesPerStartByte = 256;
    private const int StartBytesPerItem = 2;

    private readonly List<StretchTree.Part> _stretches = [];
    private readonly ArrayBufferWriter<byte> _starts = new();
    private byte[] _last = [];
    private int _lastLength;

    // Of the open stretch.
    private ReadOnlyMemory<byte> _start;
    private long _items;
    private long _bytes;

    public long Items { get; private set; }

    /// <summary>A long name fills its stretch as many short ones do.</summary>
    public static int WeightOf(int nameBytes) => 1 + (nameBytes / (ShortStretchBytes / ItemRanks.StretchItems));

    public void Add(ReadOnlySpan<byte> name)
    {
        if (MayEnd)
        {
            EndIfFull(name);
        }

        Items++;
        _items++;
        _bytes += name.Length;
        if (MayEnd)
        {
            name = ItemRanks.Cut(name);
            _last = _last.Length < name.Length ? new byte[2 * name.Length] : _last;
            _lastLength = name.Length;
            name.CopyTo(_last);
        }
    }

    /// <summary>Ends the count, and gives its stretches away.</summary>
    public List<StretchTree.Part> Finish()
    {
        EndStretch();
        return _stretches;
    }

    private bool MayEnd => _items >= stretchItems || _bytes >= ShortStretchBytes;

    private void EndIfFull(ReadOnlySpan<byte> next)
    {
        var shared = _last.AsSpan(0, _lastLength).CommonPrefixLength(next);
        var hasShortStart = shared <= StartBytesPerItem * _items || _bytes >= (long)BytesPerStartByte * shared;
        if (shared < ItemRanks.NameBytesMax && (hasShortStart || _items >= ItemRanks.StretchItems || _bytes >= ItemRanks.StretchBytes))
        {
            EndStretch();
            _starts.Write(next[..(shared + 1)]);
            _start = _starts.WrittenMemory[^(shared + 1)..];
        }
    }

    /// <summary>A stretch has room until it has doubled.</summary>
    private void EndStretch()
    {
        _stretches.Add(new StretchTree.Part(_start, _items, int.CreateSaturating(Math.Max(_items, stretchItems))));
        _items = 0;
        _bytes = 0;
    }
}
