namespace KvNode.Storage;

/// <summary>A <see cref="WriteView.Fill"/> with members whose names may repeat, as those of a payload. It ends itself at the first repeated name.</summary>
/// <remarks>A fill looks nothing up, so it would store such a member twice. The hashes of the names so far fit into the processor's cache, and the table
/// of the write buffer does not. Two names with one hash only end the fill early.</remarks>
public ref struct NameFill
{
    // A shorter payload stays in a head, or nearly so.
    private const int PayloadBytesMin = 4096;

    // The hashes take 20 bytes each, which no budget counts.
    private const int NamesMax = 256 * 1024;
    private const int BytesPerName = 16;

    private HashSet<ulong>? _hashes;
    private ItemFill _fill;

    /// <param name="isNew">The collection does not exist yet. Otherwise this does nothing.</param>
    public NameFill(WriteView view, bool isNew, int payloadBytes)
    {
        if (isNew && payloadBytes >= PayloadBytesMin)
        {
            _hashes = new HashSet<ulong>(Math.Min(payloadBytes / BytesPerName, NamesMax));
            _fill = view.Fill();
        }
    }

    /// <summary>The caller is about to look this member up, and to store it.</summary>
    public void Note(scoped ReadOnlySpan<byte> name)
    {
        if (_hashes is not null && (_hashes.Count == NamesMax || !_hashes.Add(KeyHash.Of(Tables.Items, name))))
        {
            Dispose();
        }
    }

    public void Dispose()
    {
        _fill.Dispose();
        _fill = default;
        _hashes = null;
    }
}
