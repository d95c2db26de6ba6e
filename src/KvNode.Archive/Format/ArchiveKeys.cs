using System.Buffers.Binary;
using System.Security.Cryptography;

namespace KvNode.Archive.Format;

/// <summary>One key of <c>--backup-key-file</c>. It encrypts nothing by itself: each object has a key that is derived from it.</summary>
internal sealed class ArchiveKey
{
    public const int Bytes = 32;

    private readonly byte[] _secret;

    public ArchiveKey(byte[] secret)
    {
        Invariant.Check(secret.Length == Bytes);
        _secret = secret;
        Id = BinaryPrimitives.ReadUInt64BigEndian(Derive(salt: [], "KVNCRYPT id"u8));
    }

    /// <summary>Names the key in objects and messages, and does not give it away. PERSISTED.</summary>
    public ulong Id { get; }

    /// <summary>For people: <c>encrypted with key ID</c>, or <c>not encrypted</c> for null.</summary>
    public static string Describe(ulong? id) => id is null ? "not encrypted" : $"encrypted with key {id:x16}";

    /// <summary>HKDF with SHA-256.</summary>
    public byte[] Derive(ReadOnlySpan<byte> salt, ReadOnlySpan<byte> purpose)
    {
        var key = new byte[Bytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _secret, key, salt, purpose);
        return key;
    }
}

/// <summary>The keys of <c>--backup-key-file</c>. The first one encrypts, and each one decrypts. Any thread.</summary>
/// <param name="keys">At least one.</param>
internal sealed class ArchiveKeys(ArchiveKey[] keys)
{
    private volatile ArchiveKey[] _keys = keys;

    public ArchiveKey First => _keys[0];

    /// <summary>For people.</summary>
    public string Ids => string.Join(", ", _keys.Select(static key => $"{key.Id:x16}"));

    public ArchiveKey? Find(ulong id) => Array.Find(_keys, key => key.Id == id);

    public void Replace(ArchiveKeys other) => _keys = other._keys;
}

/// <summary>An object does not fit the keys that were given. That says nothing about its soundness, so it is no <see cref="InvalidDataException"/>.</summary>
internal sealed class ArchiveKeyException(string message) : IOException(message);
