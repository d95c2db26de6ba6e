using KvNode.Commands.Settings;

namespace KvNode.Transfer.Sync.Files;

/// <summary>The files of a Redis that become the first state of a node.</summary>
/// <param name="Path">A dump, an append-only file, or a manifest.</param>
/// <param name="Settings">The state begins with these.</param>
/// <param name="Level">The level of the new cluster.</param>
internal sealed record FileLoadOrder(string Path, ClusterSettings Settings, int Level, long NowMs)
{
    /// <summary>Commands may follow the dump, or stand in its place.</summary>
    public required bool IsAppendOnly { get; init; }

    /// <summary><c>aof-load-truncated</c>.</summary>
    public required bool AllowsTruncation { get; init; }

    /// <summary><c>aof-load-corrupt-tail-max-size</c>. As in Redis, only a shorter tail is left out.</summary>
    public required long CorruptTailBytesLimit { get; init; }

    /// <summary>Values and commands that KvNode lacks are left out. Otherwise they end the load.</summary>
    public required bool SkipsUnknown { get; init; }

    /// <summary>The names that commands have in an append-only file. Null: their own.</summary>
    public CommandRenames? Renames { get; init; }

    public required bool IsClusterMode { get; init; }

    /// <summary>For what does not fit into memory.</summary>
    public required string SpoolDirectory { get; init; }

    public required Action<string> Warn { get; init; }

    /// <summary>Hears how many bytes are loaded, and of how many. It may throw to end the load.</summary>
    public required Action<long, long> Progress { get; init; }
}
