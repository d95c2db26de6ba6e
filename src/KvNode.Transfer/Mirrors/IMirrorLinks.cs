namespace KvNode.Transfer.Mirrors;

/// <summary>The connections with other sites. Any thread.</summary>
internal interface IMirrorLinks
{
    /// <summary>The longest value that this node stores.</summary>
    int ValueBytesMax { get; }

    /// <summary>The cluster's time.</summary>
    long TimeMs { get; }

    /// <summary>Asks an address who is there.</summary>
    /// <returns>Why nobody can mirror with it; null: it is another site, or cannot be reached now. And whether it is a plain Redis.</returns>
    Task<(string? Problem, bool IsRedis)> AskAsync(MirrorAddress address, CancellationToken cancellation);

    /// <summary>The connection of a mirror.</summary>
    /// <returns>Null: another node has it, or the other site calls.</returns>
    MirrorProgress? Find(ReadOnlySpan<byte> prefix);
}

/// <summary>The state of a connection. Only the node knows it that has the connection.</summary>
internal sealed record MirrorProgress
{
    public bool IsConnected { get; init; }

    /// <summary>Why the last attempt failed; empty: it did not.</summary>
    public string Problem { get; init; } = "";

    /// <summary>Messages that were sent again.</summary>
    public long Retries { get; init; }

    /// <summary>How far the other site's clock is ahead.</summary>
    public long ClockDifferenceMs { get; init; }
}

/// <summary>A node without connections.</summary>
internal sealed class NoMirrorLinks : IMirrorLinks
{
    public static NoMirrorLinks Instance { get; } = new();

    public int ValueBytesMax => (int)Limits.ValueBytes.Default;

    public long TimeMs => 0;

    public Task<(string? Problem, bool IsRedis)> AskAsync(MirrorAddress address, CancellationToken cancellation) => Task.FromResult(((string?)null, false));

    public MirrorProgress? Find(ReadOnlySpan<byte> prefix) => null;
}
