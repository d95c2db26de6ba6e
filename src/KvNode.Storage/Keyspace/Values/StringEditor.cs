namespace KvNode.Storage;

/// <summary>Changes parts of a long string, at the cost of these parts. See <see cref="WriteView.EditsInChunks"/>.</summary>
/// <remarks>The key keeps its time of expiry. Messages and charges follow from the calls alone, whichever form the string had.</remarks>
public ref struct StringEditor
{
    private readonly WriteView _view;
    private readonly ReadOnlySpan<byte> _key;

    // Empty: there is no such key.
    private readonly ReadOnlySpan<byte> _stored;
    private ChunkedString _chunks;
    private bool _isOpen;

    // The memory that the meter has counted for copies of chunks.
    private int _copiedBytes;

    /// <param name="key">It holds a string, or nothing.</param>
    public StringEditor(WriteView view, ReadOnlySpan<byte> key)
    {
        _view = view;
        _key = key;
        _stored = view.TryGetStored(key, out var stored) ? stored : default;
        Invariant.Check(_stored.IsEmpty || ValueHead.Kind(_stored) == ValueKind.String, "only a string is edited");
    }

    /// <summary>The string with the changes so far.</summary>
    public readonly StringValue Value => _isOpen ? _chunks.Value : _stored.IsEmpty ? default : StringValue.Of(_view.Layers, _stored);

    /// <summary>Writes over a part. Zeros fill the gap if it begins behind the end.</summary>
    public void Write(int offset, scoped ReadOnlySpan<byte> part)
    {
        // The smallest change may copy a chunk, but one editor copies no chunk twice.
        var copied = _copiedBytes < Math.Max(Value.Length, offset) ? StringChunks.Bytes : 0;
        _view.Meter.Write(part.Length + copied);
        _copiedBytes += copied;
        if (!_isOpen)
        {
            Open();
        }

        _chunks.Write(offset, part);
        if (!part.IsEmpty)
        {
            _view.Watcher?.SetPart(_view.Database, _key, offset, part);
        }
    }

    /// <summary>Writes the head, if there was a <see cref="Write"/>.</summary>
    public readonly void Save()
    {
        if (_isOpen)
        {
            _view.Meter.Write(_key.Length);
            _chunks.Save(_view.Database, _key, _stored.IsEmpty ? 0 : ValueHead.ExpireAt(_stored));
        }
    }

    private void Open()
    {
        _view.BeginPut(_view.Database, _key);
        if (_stored.IsEmpty)
        {
            // The watcher may still have a key that has expired here.
            _view.Watcher?.Remove(_view.Database, _key);
        }
        else
        {
            _view.ReserveConversion(_stored, Value.Length);
        }

        _chunks = ChunkedString.Open(_view, _stored);
        _isOpen = true;
    }
}
