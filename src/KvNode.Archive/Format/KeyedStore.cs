using KvNode.Archive.Stores;

namespace KvNode.Archive.Format;

/// <summary>A target as it looks with the keys of <c>--backup-key-file</c>, or without any. Each reader and writer of an archive goes through it.</summary>
/// <remarks>Listings have the sizes as stored.</remarks>
/// <param name="keys">Null: it writes in clear, and refuses to open an encrypted object.</param>
internal sealed class KeyedStore(IObjectStore target, ArchiveKeys? keys) : IObjectStore
{
    public string Location => target.Location;

    /// <summary>Of the key that encrypts; null: there is none.</summary>
    public ulong? KeyId => keys?.First.Id;

    /// <summary>It opens full backups and segments that are not encrypted although it has keys. Anybody who can write to the target can forge those.</summary>
    public bool AllowsUnencrypted { get; init; }

    /// <summary>Hears of each full backup and segment that is opened, with the id of its key. Any thread.</summary>
    public Action<string, ulong?>? Opened { get; init; }

    private static ReadOnlySpan<byte> Lz4Magic => [0x04, 0x22, 0x4D, 0x18];

    public List<StoredObject> List(string folder, string after = "") => target.List(folder, after);

    /// <exception cref="ArchiveKeyException">The object needs another key, or is not encrypted and must be.</exception>
    /// <exception cref="InvalidDataException">Its header is damaged.</exception>
    public Stream Open(string name)
    {
        var source = target.Open(name);
        try
        {
            var (front, path) = (Rejoined.TakeFront(source, Cipher.HeaderBytes), $"{Location}/{name}");
            var id = KeyIdIn(front, name);
            if (name.EndsWith(FullBackup.Ending, StringComparison.Ordinal) || name.EndsWith(Segment.Ending, StringComparison.Ordinal))
            {
                Opened?.Invoke(name, id);
                if (id is null && keys is not null && !AllowsUnencrypted)
                {
                    throw Unencrypted(name);
                }
            }

            return id is null ? new Rejoined(front, source)
                : keys?.Find(id.Value) is { } key ? new DecryptingStream(source, new Cipher(key, front, name), path)
                : throw new ArchiveKeyException($"{path} is {ArchiveKey.Describe(id)}, and "
                    + (keys is null ? "there is no --backup-key-file" : $"--backup-key-file has only {keys.Ids}. The file can have a line for each key"));
        }
        catch
        {
            source.Dispose();
            throw;
        }
    }

    /// <summary>Reads only the object's header, and needs no key.</summary>
    /// <returns>Null: it is not encrypted.</returns>
    /// <exception cref="InvalidDataException">The header is damaged.</exception>
    public ulong? KeyIdOf(string name)
    {
        using var source = target.Open(name);
        return KeyIdIn(Rejoined.TakeFront(source, Cipher.HeaderBytes), name);
    }

    public ArchiveKeyException Unencrypted(string name) => new(
        $"{Location}/{name} is not encrypted, so --backup-key-file cannot show that it is authentic. If it was written before the cluster had a key, add --allow-unencrypted");

    public IObjectWriter Create(string name, double urgency = 0) =>
        keys is null ? target.Create(name, urgency) : new EncryptingWriter(target, name, urgency, keys.First);

    public void Delete(string name) => target.Delete(name);

    public void DeleteDrafts(string folder) => target.DeleteDrafts(folder);

    public void Dispose() => target.Dispose();

    /// <summary>An encrypted object whose first bytes are damaged must not pass for one in clear.</summary>
    private ulong? KeyIdIn(ReadOnlySpan<byte> front, string name) =>
        Cipher.KeyIdIn(front, $"{Location}/{name}")
        ?? (keys is null || front.StartsWith(Envelope.Magic) || front.StartsWith(Lz4Magic)
            ? null
            : throw new InvalidDataException($"{Location}/{name} is damaged, or no object of an archive"));
}
