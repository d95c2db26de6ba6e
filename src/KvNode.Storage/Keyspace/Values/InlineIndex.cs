using System.Runtime.Intrinsics;
using InlineEntry = KvNode.Storage.InlineItems.InlineEntry;

namespace KvNode.Storage;

/// <summary>Finds the entries of <see cref="InlineItems"/> without a walk, for a command that names many of them. It is in memory only.</summary>
/// <remarks>Without it, a command that stores 200 members would compare each with all the others. It holds each entry's offset, and one byte
/// of the hash of its name, so a search compares 16 or more entries in one instruction. One thread at a time.</remarks>
internal sealed class InlineIndex
{
    // A vector may reach beyond the last offset.
    private readonly ushort[] _offsets = new ushort[StoreLimits.WholeInlineItemsMax + Vector128<ushort>.Count];
    private readonly byte[] _tags = new byte[StoreLimits.WholeInlineItemsMax];
    private int _count;

    /// <summary>Changes with the entries that it describes. So a copy of earlier items can tell that the index is no longer its own.</summary>
    public int Version { get; private set; }

    public void Build(ReadOnlySpan<byte> entries)
    {
        Version++;
        _count = 0;
        for (var at = 0; at < entries.Length; _count++)
        {
            var entry = InlineEntry.Read(entries, at);
            _offsets[_count] = (ushort)at;
            _tags[_count] = TagOf(entry.Name(entries));
            at = entry.End;
        }
    }

    public InlineEntry EntryAt(ReadOnlySpan<byte> entries, int place) => InlineEntry.Read(entries, _offsets[place]);

    /// <param name="place">The number of entries before it.</param>
    public InlineEntry Find(ReadOnlySpan<byte> entries, scoped ReadOnlySpan<byte> name, out int place)
    {
        var tag = TagOf(name);
        for (place = 0; _tags.AsSpan(place.._count).IndexOf(tag) is >= 0 and var passed; place++)
        {
            place += passed;
            var entry = EntryAt(entries, place);
            if (entry.Name(entries).SequenceEqual(name))
            {
                return entry;
            }
        }

        return default;
    }

    public void Insert(int place, int offset, int bytes, ReadOnlySpan<byte> name)
    {
        _offsets.AsSpan(place.._count).CopyTo(_offsets.AsSpan(place + 1));
        _tags.AsSpan(place.._count).CopyTo(_tags.AsSpan(place + 1));
        _offsets[place] = (ushort)offset;
        _tags[place] = TagOf(name);
        _count++;
        Resize(place, bytes);
    }

    public void Remove(int place, int bytes)
    {
        Resize(place, -bytes);
        _offsets.AsSpan((place + 1).._count).CopyTo(_offsets.AsSpan(place));
        _tags.AsSpan((place + 1).._count).CopyTo(_tags.AsSpan(place));
        _count--;
    }

    /// <summary>An entry has grown by so many bytes.</summary>
    public void Resize(int place, int bytes)
    {
        Version++;
        var shift = Vector128.Create(unchecked((ushort)bytes));
        for (var i = place + 1; bytes != 0 && i < _count; i += Vector128<ushort>.Count)
        {
            (Vector128.Create(_offsets, i) + shift).CopyTo(_offsets, i);
        }
    }

    private static byte TagOf(ReadOnlySpan<byte> name) => unchecked((byte)KeyHash.Of(Tables.Items, name));
}
