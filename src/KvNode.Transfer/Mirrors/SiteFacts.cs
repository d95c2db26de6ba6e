using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>The facts about a site that decide whether a mirror would destroy data. A one-way mirror deletes all keys that only the other site has,
/// and each eviction reaches the other site as a deletion.</summary>
/// <remarks>ON THE WIRE: a word of two digits after the header, in the answer to a message that has only a prefix.</remarks>
/// <param name="HasKeys">Under the prefix.</param>
/// <param name="Evicts">Keys under the prefix have a limit, and a policy other than <c>noeviction</c>.</param>
internal sealed record SiteFacts(bool HasKeys, bool Evicts)
{
    public byte[] Word => [HasKeys ? (byte)'1' : (byte)'0', Evicts ? (byte)'1' : (byte)'0'];

    /// <returns>Null: this node may lack some writes, so it cannot tell.</returns>
    public static async Task<SiteFacts?> OfOwnAsync(IFeatureHost host, byte[] prefix)
    {
        var isCurrent = await host.ReadBarrierAsync();

        // The barrier may end on a thread of Raft.
        await Task.Yield();
        return isCurrent ? new SiteFacts(HasKeysUnder(host, prefix), ClusterSettings.Of(host.Store).MayEvictUnder(prefix)) : null;
    }

    /// <returns>Null: the answer does not tell them.</returns>
    public static SiteFacts? In(byte[][] answer) => answer is [_, _, [var hasKeys, var evicts, ..], ..] ? new SiteFacts(hasKeys == '1', evicts == '1') : null;

    /// <summary>Says why eviction at one site would empty the other one; null: it would not. The receiver of a one-way mirror may evict,
    /// because its changes stay there.</summary>
    /// <param name="direction">As the calling site sees it.</param>
    public static string? ProblemOfEviction(IFeatureHost caller, byte[] prefix, MirrorDirection direction, bool otherEvicts)
    {
        const string Remedy = "Set maxmemory-policy noeviction at both sites, or let both evict";
        return (ClusterSettings.Of(caller.Store).MayEvictUnder(prefix), otherEvicts) switch
        {
            (true, false) => $"this site evicts keys and the other one does not, so eviction here would delete the keys there. {Remedy}",
            (false, true) when direction == MirrorDirection.Both => $"the other site evicts keys and this one does not, so eviction there would delete the keys here. {Remedy}",
            _ => null,
        };
    }

    private static bool HasKeysUnder(IFeatureHost host, byte[] prefix)
    {
        using var view = host.OpenView();
        using var keys = view.Scan(new KeyRange { Start = prefix });
        while (keys.Step() && keys.Key.StartsWith(prefix))
        {
            if (keys.IsLive && !view.IsFeed(keys.Key))
            {
                return true;
            }
        }

        return false;
    }
}
