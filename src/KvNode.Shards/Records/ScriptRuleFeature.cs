using KvNode.Commands.Scripting;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;

namespace KvNode.Shards.Records;

/// <summary>Gives a new Redis Cluster Redis's rule for the slots of scripts, and warns in a shard whose operator has not chosen a rule.</summary>
internal sealed class ScriptRuleFeature : IFeature
{
    private const int RepeatMilliseconds = 60_000;

    private bool _hasWarned;
    private long _quietUntilMs;

    /// <summary>A cluster calls it before it admits a shard, which then takes its settings.</summary>
    public static async Task ChooseForFirstShardAsync(IFeatureHost host, CancellationToken cancellation)
    {
        if (!host.State.Shards.HasOthers && IsUnset(host))
        {
            _ = await host.LogAsync([.. ((string[])["CONFIG", "SET", "script-slots", "strict"]).Select(ShardWords.Of)], cancellation);
        }
    }

    public void Poll(IFeatureHost host)
    {
        var script = host.State.Scripts.TakeRuleBreaker();
        if (!host.State.Shards.HasOthers || !IsUnset(host))
        {
            return;
        }

        if (!_hasWarned)
        {
            _hasWarned = true;
            ShardLog.RuleIsUnset(host.Logger);
        }

        if (script is not null && Environment.TickCount64 >= _quietUntilMs)
        {
            _quietUntilMs = Environment.TickCount64 + RepeatMilliseconds;
            ShardLog.ScriptBreaksRule(host.Logger, script);
        }
    }

    private static bool IsUnset(IFeatureHost host) => ClusterSettings.Of(host.Store).ScriptSlots == ScriptSlotRule.Unset;
}
