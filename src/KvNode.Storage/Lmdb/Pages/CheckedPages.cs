using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage.Lmdb;

/// <summary>Remembers which pages of a data file are known to be sound, and which ones are free. Any thread, unless a member says otherwise.</summary>
/// <remarks>
/// <para>LMDB's pages have no checksums. One wrong bit in the offset of a node can send a search beyond the end of the file, which is a SIGBUS,
/// or to an old copy of the record in the next page, whose checksum is right. A check of all offsets at each read would cost more than the lookup.
/// So a page that the file had when it was opened is checked by its first reader, and costs one bit test afterwards. The first page of a long value
/// stands for its record, name included.</para>
/// <para>A free page keeps its last content. So a wrong bit in a page number can lead to an old copy of the same leaf or value, in which each checksum is
/// right. The first reader therefore also asks whether a page was free when the file was opened, and has not been written since.</para>
/// </remarks>
/// <param name="pages">The file had so many when it was opened. This process has written all later ones.</param>
internal sealed unsafe class CheckedPages(ulong pages, int pageBytes)
{
    /// <summary>With any key, LMDB gives no pages of its own to a value of up to so many bytes.</summary>
    public const int InlineBytes = 1024;

    private const int WordBits = 64;

    private readonly ulong[] _words = new ulong[(pages + WordBits - 1) / WordBits];

    // The pages that were free when the file was opened, less those at which a new value has begun.
    private readonly ulong[] _free = new ulong[(pages + WordBits - 1) / WordBits];
    private volatile bool _isWritten;

    public bool Contains(ulong number) => number >= pages || (_words[number / WordBits] & BitOf(number)) != 0;

    /// <summary>Two threads may overwrite each other's bits. The next reader then checks the page again.</summary>
    public void Add(ulong number) => _words[number / WordBits] |= BitOf(number);

    /// <summary>No value of any state begins at this page.</summary>
    public bool IsFreeOfValues(ulong number) => number < pages && (_free[number / WordBits] & BitOf(number)) != 0;

    /// <summary>No branch or leaf of any state is this page. LMDB does not tell where it writes them, so that is known only until its first write.</summary>
    public bool IsFreeOfNodes(ulong number) => !_isWritten && IsFreeOfValues(number);

    /// <summary>Before the first reader and the first write.</summary>
    public void AddFree(ulong number) => _free[number / WordBits] |= BitOf(number);

    /// <summary>A write transaction is about to begin.</summary>
    public void NoteWrite() => _isWritten = true;

    /// <summary>The write transaction has stored a value of more than <see cref="InlineBytes"/>. It must tell of each one. The writer's thread.</summary>
    /// <param name="value">In LMDB's memory. If it has pages of its own, their header stands before it.</param>
    public void NoteValue(ReadOnlySpan<byte> value)
    {
        // Before a value in a leaf stands its key. One that looks like a header only makes some free page pass for a used one.
        var first = new Page((byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(value)) - PageFile.HeaderBytes);
        if (first.Number >= pages || (first.Flags & PageFile.ValuePage) == 0)
        {
            return;
        }

        _free[first.Number / WordBits] &= ~BitOf(first.Number);

        // No leaf holds a value of this size.
        if (value.Length > pageBytes / 2)
        {
            Add(first.Number);
        }
    }

    private static ulong BitOf(ulong number) => 1UL << (int)(number % WordBits);
}
