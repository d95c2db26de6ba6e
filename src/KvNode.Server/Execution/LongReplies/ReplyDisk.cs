using KvNode.Native;

namespace KvNode.Server.Execution;

/// <summary>The disk space for <see cref="ReplyFile"/>s. A long read leaves in pieces from a view, but the reply of a write is made in one step of the
/// apply thread, and may be the only copy of what the write has removed. If it does not fit into the client's memory, it waits on disk.</summary>
/// <remarks>All files together take at most half of the space that the store does not keep for itself. Any thread.</remarks>
/// <param name="keptFreeBytes">The space that the store needs to go on taking writes.</param>
/// <param name="outputBytesMax"><c>--client-output-buffer</c>.</param>
internal sealed class ReplyDisk(string directory, Func<long> keptFreeBytes, long outputBytesMax)
{
    private long _usedBytes;
    private long _promisedBytes;

    public string Directory => directory;

    /// <summary>A client keeps about so much of the replies to its writes in memory.</summary>
    public int FromBytes { get; } = (int)(outputBytesMax / Limits.ReplyMemoryShare);

    /// <summary>Keeps later promises from counting on the room of a write that is about to be proposed. Pair with <see cref="EndPromise"/> after success.</summary>
    public bool TryPromise(long bytes)
    {
        if (HasRoom(Interlocked.Add(ref _promisedBytes, bytes)))
        {
            return true;
        }

        EndPromise(bytes);
        return false;
    }

    public void EndPromise(long bytes) => Interlocked.Add(ref _promisedBytes, -bytes);

    /// <summary>A file is about to grow. Pair with <see cref="Release"/> after success.</summary>
    public bool TryTake(long bytes)
    {
        if (!HasRoom(bytes))
        {
            return false;
        }

        _ = Interlocked.Add(ref _usedBytes, bytes);
        return true;
    }

    public void Release(long bytes) => Interlocked.Add(ref _usedBytes, -bytes);

    private bool HasRoom(long bytes)
    {
        try
        {
            return Volatile.Read(ref _usedBytes) + bytes <= new Volume(directory).FreeBytes - keptFreeBytes() - bytes;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
