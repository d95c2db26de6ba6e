namespace KvNode.Storage;

/// <summary>The sender's description of a snapshot to install. The snapshot's own header must agree.</summary>
public sealed record InstallManifest
{
    /// <summary>Index and term of the last log entry the state contains.</summary>
    public required ulong Index { get; init; }
    public required ulong Term { get; init; }

    /// <summary>The consensus engine's own bytes as of that entry.</summary>
    public required ReadOnlyMemory<byte> EngineState { get; init; }

    /// <summary>The forms that the level of the state allows.</summary>
    public StoredForms Forms { get; init; }

    /// <summary>The bytes may be a backup of release 0.1.0. <see cref="EngineState"/> then takes the place of the engine's bytes in it.</summary>
    public bool TakesFirstFormat { get; init; }
}
