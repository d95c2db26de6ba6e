namespace KvNode.Search.Records;

/// <summary>Walks the postings that a document had and those that it has, by name.</summary>
internal ref struct PostingPairs
{
    private Packed _before;
    private Packed _after;
    private ReadOnlySpan<byte> _nextBefore;
    private ReadOnlySpan<byte> _nextAfter;

    public PostingPairs(ReadOnlySpan<byte> before, ReadOnlySpan<byte> after)
    {
        _before = new Packed(before);
        _after = new Packed(after);
        _nextBefore = _before.String();
        _nextAfter = _after.String();
    }

    /// <summary>Without the document's number.</summary>
    public ReadOnlySpan<byte> Name { get; private set; }

    /// <summary>1: the posting is new. -1: it is gone. 0: it stays, maybe with another value.</summary>
    public int Change { get; private set; }

    /// <summary>Empty for a new posting.</summary>
    public ReadOnlySpan<byte> OldValue { get; private set; }

    /// <summary>Empty for one that is gone.</summary>
    public ReadOnlySpan<byte> NewValue { get; private set; }

    public bool MoveNext()
    {
        if (_nextBefore.IsEmpty || _nextAfter.IsEmpty)
        {
            Change = _nextBefore.IsEmpty ? 1 : -1;
        }
        else
        {
            Change = Math.Sign(_nextBefore.SequenceCompareTo(_nextAfter));
        }

        Name = Change > 0 ? _nextAfter : _nextBefore;
        OldValue = default;
        NewValue = default;
        if (Change <= 0)
        {
            OldValue = _before.String();
            _nextBefore = _before.String();
        }

        if (Change >= 0)
        {
            NewValue = _after.String();
            _nextAfter = _after.String();
        }

        return !Name.IsEmpty;
    }
}
