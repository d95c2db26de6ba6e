namespace KvNode.Commands.Table.Features;

/// <summary>Reads the stream for Redis replicas within the node, and keeps it from ending. One thread at a time.</summary>
internal interface IStreamTap : IDisposable
{
    /// <summary>The place of the next byte.</summary>
    StreamPlace Place { get; }

    /// <summary>The bytes that have not been read. They are whole commands. -1: the stream has ended, or they are gone.</summary>
    long WaitingBytes { get; }

    /// <summary>Runs on the apply thread after each batch of entries, before clients get their replies, and when the stream ends.</summary>
    Action? Moved { set; }

    /// <returns>The count of bytes; -1: they are gone.</returns>
    int Read(Span<byte> target);
}

/// <inheritdoc cref="BacklogStatus"/>
internal readonly record struct StreamPlace(uint History, long Offset);
