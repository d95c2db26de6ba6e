namespace KvNode.Server.Front;

/// <summary>Counts the buffers of the commands that one front is working on, so that they are within the limit of all clients.</summary>
/// <remarks>An MGET over shards has its parts and their replies in pipelines that live only as long as the command. No other thread could find them to
/// measure them, so each one reports its own size here. Only the front's task writes.</remarks>
internal sealed class CommandMemory
{
    /// <summary>Any thread may read this count.</summary>
    public long Bytes { get; private set; }

    /// <summary>Notes the present size of one buffer. Its owner reports 0 when it releases the buffer.</summary>
    /// <param name="counted">The owner's last report, and afterwards this one.</param>
    public void Report(ref long counted, long bytes)
    {
        Bytes += bytes - counted;
        counted = bytes;
    }
}
