namespace KvNode.Storage;

/// <summary>The writer's memory for changes of <see cref="InlineItems"/>, and its count of what they cost the write buffer.</summary>
/// <remarks>Cursors and spans point into an inline head, so no head is written over: each command leaves a whole new one in the buffer. A script
/// that changes one collection a million times would fill the memory so.</remarks>
internal sealed class InlineDrafts
{
    // As many as a command has had collections open at one time.
    private readonly Stack<byte[]> _free = new();
    private long _revisionBefore;
    private long _replacedBytes;

    /// <param name="revision">Of the last command before the batch.</param>
    public void BeginBatch(long revision) => (_revisionBefore, _replacedBytes) = (revision, 0);

    public byte[] Rent() => _free.TryPop(out var draft) ? draft : new byte[StoreLimits.InlineBytesMax];

    /// <param name="draft">Null: there is none.</param>
    public void Return(byte[]? draft)
    {
        if (draft is not null)
        {
            _free.Push(draft);
        }
    }

    /// <summary>Counts a head that is about to be replaced.</summary>
    /// <returns>False when it is of this batch, and the batch has replaced too many of its own heads.</returns>
    public bool TryReplace(long revision, int bytes) => revision <= _revisionBefore || (_replacedBytes += bytes) <= StoreLimits.ReplacedInlineBytesMax;
}
