namespace KvNode.Storage.Lmdb;

/// <summary>The pages that a reader has brought into the page cache, and gives back afterwards. The scrub reads all of a store that may be ten times
/// the memory. If its pages stayed, the kernel would make room for them among those that clients read.</summary>
/// <remarks>One thread at a time.</remarks>
internal sealed class BorrowedPages(MappedFile file)
{
    private readonly List<long> _offsets = [];

    public MappedFile File => file;

    /// <summary>The reader is about to read these bytes of the file. Pages that are cached already are somebody else's.</summary>
    public unsafe void Note(long offset, long bytes)
    {
        for (var at = offset; at < offset + bytes; at += file.PageBytes)
        {
            if (!file.IsCached(file.Start + at))
            {
                _offsets.Add(at);
            }
        }
    }

    /// <summary>Call it only while a reader keeps the file open.</summary>
    public void GiveBack()
    {
        _offsets.Sort();
        for (var first = 0; first < _offsets.Count;)
        {
            var next = first + 1;
            while (next < _offsets.Count && _offsets[next] <= _offsets[next - 1] + file.PageBytes)
            {
                next++;
            }

            file.Evict(_offsets[first], _offsets[next - 1] + file.PageBytes - _offsets[first]);
            first = next;
        }

        _offsets.Clear();
    }
}
