using KvNode.Protocol.Resp;

namespace KvNode.Commands.Scripting;

/// <summary>The scripts that have called a command such as KEYS on this node. A shard runs them as it runs that command: alone, so that they can
/// wait for a hand-over. The table is small and forgets. Any thread.</summary>
internal sealed class WalkingScripts
{
    private const int Size = 1024;

    // Null while there is none, so that other scripts are not hashed.
    private volatile int[]? _hashes;

    /// <param name="args">EVAL, FCALL or one of their like.</param>
    public void Add(CommandArgs args)
    {
        var hash = HashOf(args);
        (_hashes ??= new int[Size])[hash % Size] = hash;
    }

    /// <inheritdoc cref="Add"/>
    public bool Contains(CommandArgs args) => _hashes is { } hashes && HashOf(args) is var hash && hashes[hash % Size] == hash;

    /// <summary>Of the source, the SHA-1 or the function's name. Positive.</summary>
    private static int HashOf(CommandArgs args)
    {
        var hash = new HashCode();
        hash.AddBytes(args[1]);
        return Math.Max(1, hash.ToHashCode() & int.MaxValue);
    }
}
