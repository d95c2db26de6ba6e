namespace KvNode.Storage;

/// <summary>The memory in which one command changes <see cref="InlineItems"/>, and what it has done to them so far.</summary>
internal sealed class InlineDraft
{
    public byte[] Bytes { get; } = new byte[StoreLimits.WholeInlineBytesMax];

    public InlineIndex Index { get; } = new();

    /// <summary>The items do not grow beyond this.</summary>
    public int BytesMax { get; private set; }

    public int EntriesMax => BytesMax > StoreLimits.InlineBytesMax ? StoreLimits.WholeInlineItemsMax : StoreLimits.InlineEntriesMax;

    /// <summary>The length of the stored items that it has begun with.</summary>
    public int BytesBefore { get; set; }

    /// <summary>The length of the entries that have got a value or a time.</summary>
    public long WrittenBytes { get; set; }

    public long Changes { get; set; }

    /// <summary>The entry whose time is being changed, and its new time.</summary>
    public (int Place, long Ms) NextTime { get; set; }

    /// <summary>The member of that entry is deleted already.</summary>
    public bool IsMemberLeaving { get; set; }

    /// <summary>Gives an empty draft.</summary>
    /// <param name="room">See <see cref="InlineItems.RoomOf"/>.</param>
    public InlineDraft Begin(int room)
    {
        (BytesMax, BytesBefore, WrittenBytes, Changes, IsMemberLeaving) = (room, 0, 0, 0, false);
        return this;
    }
}

/// <summary>The writer's memory for changes of <see cref="InlineItems"/>, and its count of what they cost the write buffer.</summary>
/// <remarks>Cursors and spans point into an inline head, so no head is written over: each command leaves a whole new one in the buffer. A script
/// that changes one collection a million times would fill the memory so.</remarks>
internal sealed class InlineDrafts
{
    // As many as a command has had collections open at one time.
    private readonly Stack<InlineDraft> _free = new();
    private long _revisionBefore;
    private long _replacedBytes;

    /// <param name="revision">Of the last command before the batch.</param>
    public void BeginBatch(long revision) => (_revisionBefore, _replacedBytes) = (revision, 0);

    /// <inheritdoc cref="InlineDraft.Begin"/>
    public InlineDraft Rent(int room) => (_free.TryPop(out var draft) ? draft : new InlineDraft()).Begin(room);

    /// <param name="draft">Null: there is none.</param>
    public void Return(InlineDraft? draft)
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
