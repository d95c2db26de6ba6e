namespace KvNode.Archive.Stores;

/// <summary>Named objects that appear whole or not at all. A name is a relative path with slashes, and a folder's name ends with one.</summary>
/// <remarks>Any thread that may block. Each failure is an <see cref="IOException"/> or an <see cref="UnauthorizedAccessException"/>.</remarks>
internal interface IObjectStore : IDisposable
{
    /// <summary>For people: the directory, or the address in S3.</summary>
    string Location { get; }

    /// <summary>The objects and folders directly in a folder, by name. A folder that does not exist is empty.</summary>
    /// <param name="folder">Empty for the top.</param>
    /// <param name="after">Only greater names are listed.</param>
    List<StoredObject> List(string folder, string after = "");

    /// <returns>A stream that reads front to back.</returns>
    /// <exception cref="FileNotFoundException">There is no such object.</exception>
    Stream Open(string name);

    /// <summary>Begins an object. It replaces one of the same name when it is committed.</summary>
    /// <param name="urgency">For a disk that the log may share, see <see cref="DiskShare.Step"/>.</param>
    IObjectWriter Create(string name, double urgency = 0);

    /// <summary>An object that does not exist is no error.</summary>
    void Delete(string name);

    /// <summary>Deletes what writers have left in a folder without a commit. A writer that is still at work there gets a <see cref="FileNotFoundException"/>.</summary>
    void DeleteDrafts(string folder);
}

/// <summary>One object in the making, in bounded memory. Disposing without a commit leaves nothing.</summary>
internal interface IObjectWriter : IDisposable
{
    /// <summary>Tells about how large a large object will be, before the first write. S3 chooses the size of its parts by it.</summary>
    void Expect(long bytes)
    {
    }

    void Write(ReadOnlySpan<byte> bytes);

    /// <summary>Makes the object durable and visible.</summary>
    void Commit();
}

/// <param name="Name">The whole name, with its folder.</param>
internal readonly record struct StoredObject(string Name, long Bytes);
