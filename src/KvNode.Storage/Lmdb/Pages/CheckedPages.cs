namespace KvNode.Storage.Lmdb;

/// <summary>Remembers which branches and leaves of a data file are known to be well formed. Any thread.</summary>
/// <remarks>LMDB's pages have no checksums. One wrong bit in the offset of a node can send a search beyond the end of the file, which is a SIGBUS,
/// or to an old copy of the record in the next page, whose checksum is right. A check of all offsets at each read would cost more than the lookup.
/// So a page that the file had when it was opened is checked by its first reader, and costs one bit test afterwards.</remarks>
/// <param name="pages">The file had so many when it was opened. This process has written all later ones.</param>
internal sealed class CheckedPages(ulong pages)
{
    private const int WordBits = 64;

    private readonly ulong[] _words = new ulong[(pages + WordBits - 1) / WordBits];

    public bool Contains(ulong number) => number >= pages || (_words[number / WordBits] & BitOf(number)) != 0;

    /// <summary>Two threads may overwrite each other's bits. The next reader then checks the page again.</summary>
    public void Add(ulong number) => _words[number / WordBits] |= BitOf(number);

    private static ulong BitOf(ulong number) => 1UL << (int)(number % WordBits);
}
