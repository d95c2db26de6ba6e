namespace KvNode.Raft;

/// <summary>An entry as the log has it. The payload of a normal one is its <see cref="EntryStamp"/>, and then the parts of the nodes.</summary>
public readonly record struct LoggedEntry(EntryId Id, EntryKind Kind, ReadOnlyMemory<byte> Payload)
{
    /// <summary>The leader's time in the stamp; 0 for an entry without one. The state's clock is the greatest such time so far.</summary>
    public long TimeMs
    {
        get
        {
            var payload = Payload;
            return Kind == EntryKind.Normal ? EntryStamp.Read(ref payload).TimeMs : 0;
        }
    }
}
