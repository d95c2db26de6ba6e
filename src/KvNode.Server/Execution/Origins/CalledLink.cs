using System.Security.Cryptography;

namespace KvNode.Server.Execution;

/// <summary>The link of another shard's front, as the log knows it. Any thread.</summary>
internal sealed class CalledLink(EntryOrigins origins)
{
    private volatile uint _seenFences = origins.Fences.Count;

    /// <summary>Never 0.</summary>
    public ulong Id { get; } = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;

    public WriteOrigin OriginOf(uint channel, long offset, OriginKind kind, int protocol) => new(Id, offset, channel, _seenFences, kind, (byte)protocol);

    /// <summary>Looks at the fences since the last call.</summary>
    /// <returns>False: the log refuses the link's writes, so it must close.</returns>
    public bool TryRenew()
    {
        var fences = origins.Fences;
        if (!fences.Admit(Id, _seenFences))
        {
            return false;
        }

        _seenFences = fences.Count;
        return true;
    }
}
