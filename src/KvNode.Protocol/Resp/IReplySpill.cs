namespace KvNode.Protocol.Resp;

/// <summary>Takes the part of a long reply that a <see cref="RespWriter"/> does not keep in memory. Offsets count from the first byte of that part.</summary>
internal interface IReplySpill
{
    /// <summary>The writer keeps about so much in memory.</summary>
    int FromBytes { get; }

    /// <returns>False: there is no room, and the writer keeps the bytes.</returns>
    bool TryWrite(int offset, ReadOnlySpan<byte> bytes);

    /// <summary>Moves the bytes from <paramref name="from"/> to the end before those at <paramref name="to"/>, as <see cref="RespWriter.MoveBack"/> does.</summary>
    /// <returns>False: the bytes mean nothing any more.</returns>
    bool TryMoveBack(int from, int to, int end);
}
