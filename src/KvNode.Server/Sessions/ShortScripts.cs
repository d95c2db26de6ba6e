using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Learns which scripts have been short in all their last runs. The owner decides whether that means their reply or their time. Any thread.</summary>
internal sealed class ShortScripts
{
    private const int ShortRunsMin = 16;

    // A script with so many short runs in a row may have one long time, and still counts as short.
    private const int TrustedRuns = 4 * ShortRunsMin;

    private readonly Lock _lock = new();
    private readonly (int Hash, int ShortRuns)[] _scripts = new (int, int)[byte.MaxValue + 1];

    public bool AreShort(CommandArgs call)
    {
        var hash = KeyComparer.Instance.GetHashCode(call[1]);
        using var locked = _lock.EnterScope();
        var script = _scripts[(byte)hash];
        return script.Hash == hash && script.ShortRuns >= ShortRunsMin;
    }

    /// <param name="mayBePause">The verdict is a time, which a garbage collection or another process can make long. Each such pause would send the
    /// script of all clients to the slow threads, where it costs ten times as much.</param>
    public void Note(CommandArgs call, bool isLong, bool mayBePause = false)
    {
        var hash = KeyComparer.Instance.GetHashCode(call[1]);
        using var locked = _lock.EnterScope();
        ref var script = ref _scripts[(byte)hash];
        var earlier = script.Hash == hash ? script.ShortRuns : 0;
        var afterLong = mayBePause && earlier == TrustedRuns ? ShortRunsMin : 0;
        script = (hash, isLong ? afterLong : Math.Min(earlier + 1, TrustedRuns));
    }
}
