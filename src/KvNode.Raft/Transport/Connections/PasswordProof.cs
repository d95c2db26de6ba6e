using System.Security.Cryptography;

namespace KvNode.Raft.Transport;

/// <summary>A caller's proof of up to four passwords, in the place of the proof of a secret. It cannot know which of them the called node accepts.
/// ON THE WIRE: for each, the first eight bytes of HMAC-SHA256(SHA-256(password), "kvnode password 1" hello challenge); zeros after the last.</summary>
/// <remarks>The hello has the caller's address, which its certificate must name. So a node that gets a proof cannot pass it on as its own.</remarks>
internal static class PasswordProof
{
    private const int TagBytes = 8;
    private const int TagsMax = HMACSHA256.HashSizeInBytes / TagBytes;

    private static ReadOnlySpan<byte> Label => "kvnode password 1"u8;

    public static byte[] Of(IEnumerable<byte[]> hashes, byte[] hello, byte[] challenge)
    {
        var proof = new byte[TagsMax * TagBytes];
        foreach (var (at, hash) in hashes.Take(TagsMax).Index())
        {
            TagOf(hash, hello, challenge).CopyTo(proof, at * TagBytes);
        }

        return proof;
    }

    public static bool Has(byte[] proof, byte[] hash, byte[] hello, byte[] challenge)
    {
        var tag = TagOf(hash, hello, challenge);
        return proof.Chunk(TagBytes).Any(shown => CryptographicOperations.FixedTimeEquals(shown, tag));
    }

    private static byte[] TagOf(byte[] hash, byte[] hello, byte[] challenge) => HMACSHA256.HashData(hash.AsSpan(), [.. Label, .. hello, .. challenge])[..TagBytes];
}
