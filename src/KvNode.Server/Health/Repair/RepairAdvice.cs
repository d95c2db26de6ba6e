using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Options;

namespace KvNode.Server.Health;

/// <summary>Tells the operator what to do when no member can send a snapshot for a repair.</summary>
internal sealed class RepairAdvice(NodeOptions options)
{
    private string Salvage =>
        $"stop all members, and begin a new cluster from the sound keys of only one: {new OperatorCommands(options.DataDirectory, options.LogDirectory).Salvage}";

    /// <param name="isServing">This member still serves from its damaged store.</param>
    public string WithoutSender((RaftMember Member, MemberHealth? Health)[] others, bool isServing) => $"no other member can send a snapshot. {RemedyFor(others, isServing)}";

    private string RemedyFor((RaftMember Member, MemberHealth? Health)[] others, bool isServing)
    {
        if (Find(static other => other is { Fallback: FallbackState.Running }) is { } trying)
        {
            return $"{trying} tries its old store";
        }

        if (Find(static other => other is { State: HealthState.Ok }) is { } sound)
        {
            return $"{sound} has a sound store, but it is still starting";
        }

        if (Find(static other => other is { State: HealthState.Damaged }) is { } damaged)
        {
            return $"{damaged} is damaged too. Overwrite the keys that its log names with SET, and then restart it";
        }

        if (Find(static other => other is { State: HealthState.Disputed }) is { } disputed)
        {
            return $"The store of {disputed} is disputed. Follow the advice in its log, and replace this member by an empty node too";
        }

        if (Find(static other => other is null) is { } down)
        {
            return isServing ? $"Start {down}" : $"Start {down}. Only if the members that are down are lost for good, {Salvage}";
        }

        if (isServing)
        {
            return "Overwrite the keys that this log names with SET, and then restart this member";
        }

        return Find(static other => other is { Fallback: FallbackState.Possible }) is { } next ? $"{next} has yet to try its old store" : $"All have damage, so {Salvage}";

        string? Find(Func<MemberHealth?, bool> isMeant) => others.Where(other => isMeant(other.Health)).Select(static other => other.Member.Address).FirstOrDefault();
    }
}
