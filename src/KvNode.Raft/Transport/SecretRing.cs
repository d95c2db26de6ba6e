namespace KvNode.Raft.Transport;

/// <summary>The secrets by which a peer may prove that it belongs. A called node accepts each, and a caller tries them in this order.</summary>
/// <remarks>Any thread. A handshake takes the secrets that are there when it begins.</remarks>
public sealed class SecretRing(params byte[][] secrets)
{
    /// <summary>A shorter secret can be guessed offline by anyone who has seen one handshake.</summary>
    public const int SecretBytesMin = 16;

    private volatile byte[][] _secrets = secrets;

    public IReadOnlyList<byte[]> All => _secrets;

    public bool IsEmpty => _secrets.Length == 0;

    /// <summary>Open connections stay. A node that has a secret keeps at least one.</summary>
    public void Replace(byte[][] others)
    {
        Invariant.Check(!IsEmpty);
        Invariant.Check(others.Length > 0);
        _secrets = others;
    }
}
