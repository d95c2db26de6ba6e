using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Learns which scripts have been short in all their last runs. The owner decides whether that means their reply or their time. Any thread.</summary>
internal sealed class ShortScripts
{
    private const int ShortRunsMin = 16;

    private readonly Lock _lock = new();
    private readonly (int Hash, int ShortRuns)[] _scripts = new (int, int)[byte.MaxValue + 1];

    public bool AreShort(CommandArgs call)
    {
        var hash = KeyComparer.Instance.GetHashCode(call[1]);
        using var locked = _lock.EnterScope();
        return _scripts[(byte)hash] == (hash, ShortRunsMin);
    }

    public void Note(CommandArgs call, bool isLong)
    {
        var hash = KeyComparer.Instance.GetHashCode(call[1]);
        using var locked = _lock.EnterScope();
        ref var script = ref _scripts[(byte)hash];
        var earlier = script.Hash == hash ? script.ShortRuns : 0;
        script = (hash, isLong ? 0 : Math.Min(earlier + 1, ShortRunsMin));
    }
}
