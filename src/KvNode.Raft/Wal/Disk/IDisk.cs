using KvNode.Native;

namespace KvNode.Raft.Wal;

/// <summary>
/// One directory of files, as far as the log needs it. The tests have one that forgets what was not synced.
/// </summary>
/// <remarks>
/// Names are plain file names. Creations, renames and deletions are durable only after <see cref="SyncDirectory"/>,
/// written bytes only after <see cref="IDiskFile.SyncData"/>. All members may be called from any thread; two threads
/// never write the same bytes of one file at a time. Errors of the operating system arrive as
/// <see cref="IOException"/> whose HResult is the errno value.
/// </remarks>
internal interface IDisk
{
    /// <summary>Its path, for messages.</summary>
    string Location { get; }

    /// <summary>Bytes that may still be written before the disk is full, as the file system estimates it.</summary>
    long FreeBytes { get; }

    /// <summary>Names of all files, in no order.</summary>
    string[] List();

    /// <inheritdoc cref="FileId.IsLost"/>
    bool IsLost(string name, FileId? id = null) => false;

    /// <summary>Makes a new empty file.</summary>
    IDiskFile Create(string name);

    /// <summary>Opens an existing file.</summary>
    IDiskFile Open(string name, bool readOnly = false);

    /// <summary>Replaces the target if there is one. Open files keep working.</summary>
    void Rename(string source, string target);

    void Delete(string name);

    /// <summary>Deletes a file, and gives way to the log while it frees the blocks.</summary>
    /// <param name="isUrgent">True: the rest goes at once.</param>
    void DeleteInSteps(string name, Func<bool> isUrgent) => Delete(name);

    void SyncDirectory();
}

/// <summary>An open file of an <see cref="IDisk"/>.</summary>
internal interface IDiskFile : IDisposable
{
    long Length { get; }

    FileId? Id => null;

    /// <summary>Fills the buffer from there; fewer bytes only at the end of the file.</summary>
    int Read(long offset, Span<byte> buffer);

    /// <summary>
    /// Writes all of it, front to back. After an exception any leading part may have reached the file.
    /// </summary>
    void Write(long offset, ReadOnlySpan<byte> data);

    /// <summary>As <see cref="Write"/> of the first bytes. The file has the others already, so it is no error if they are left out.</summary>
    void WritePadded(long offset, ReadOnlySpan<byte> padded, int bytes) => Write(offset, padded[..bytes]);

    /// <summary>Gives a new, empty file this length, in blocks that read as zeros without a write.</summary>
    /// <returns>False: the file system cannot, or has no room. The file may have a part of the length.</returns>
    bool TryAllocate(long bytes) => false;

    /// <summary>The block with this byte is from <see cref="TryAllocate"/>, and was not written since. False if that is not known.</summary>
    bool IsUnwritten(long offset) => false;

    /// <exception cref="Native.SyncFailedException">Written data may be lost. Never retried.</exception>
    void SyncData();

    /// <summary>The next read of the synced bytes comes from the disk, where the system allows that.</summary>
    void LeavePageCache()
    {
    }

    /// <summary>Hands what was written to the disk, and then gives way to the log. It makes nothing durable.</summary>
    /// <param name="urgency">As <see cref="WriteBack.Urgency"/>.</param>
    /// <exception cref="Native.SyncFailedException">Written data may be lost. Never retried.</exception>
    void WriteBackStep(double urgency)
    {
    }
}
