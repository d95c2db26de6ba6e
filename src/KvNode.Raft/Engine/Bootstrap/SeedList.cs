using KvNode.Raft.Identity;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Gives the <see cref="BootstrapRules"/> what it decides by: the answers of the list, and the host's objection.</summary>
/// <remarks>One caller at a time, but for <see cref="Objection"/>.</remarks>
internal sealed class SeedList
{
    // The members of a cluster call each other at least once a second.
    private static readonly TimeSpan ListenForMembers = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AskHostAgain = TimeSpan.FromSeconds(5);

    private readonly RaftOptions _options;
    private readonly Func<SeedStatus> _own;
    private readonly SeedSurvey _survey;
    private readonly JoinNotices _notices;
    private readonly Task _listening;
    private volatile string _objection = "it is starting";
    private Task _asking = Task.CompletedTask;

    /// <param name="own">This node's answer.</param>
    public SeedList(RaftOptions options, IPeerTransport links, Func<SeedStatus> own, JoinNotices notices)
    {
        (_options, _own, _survey) = (options, own, new SeedSurvey(links, options.JoinList, own));
        _notices = notices;
        _listening = ListenAsync();
    }

    /// <inheritdoc cref="SeedStatus.Objection"/>
    public string Objection => _objection;

    /// <returns>Null: the node's cluster has begun meanwhile.</returns>
    public async Task<BootstrapStep?> NextAsync(bool isFirstVoter, CancellationToken end)
    {
        // A member that is not on the list may have the data, and it calls this address.
        if (_asking.IsCompleted && _objection != "" && _own().Cluster == 0 && _listening.IsCompleted)
        {
            await _asking;
            _asking = AskHostAsync(end);
        }

        var (list, callers) = await _survey.AskAllAsync(end);
        if (_own() is not { HasBegun: false } own)
        {
            return null;
        }

        foreach (var stray in callers.Where(caller => BootstrapRules.IsStray(caller, own, list)))
        {
            _notices.Say(
                stray.Address,
                $"this node ignores the call of {stray.Address}, whose cluster has no member at {own.Address}. Its DNS may still give this IP address for another name");
        }

        var step = BootstrapRules.Decide(own, list, callers, isFirstVoter, NodeIdentity.RandomId());
        if (step is not BootstrapStep.Store || own.Cluster != 0)
        {
            return step;
        }

        // The host's consent may be old: a shard may have called since, while the node waited for its list.
        if (_objection == "")
        {
            await UpdateObjectionAsync().WaitAsync(end);
        }

        // A survey can take seconds, and a member may have called meanwhile.
        if (_survey.Callers.FirstOrDefault(address => !Array.Exists(callers, caller => caller.Address == address)) is { } unasked)
        {
            return new BootstrapStep.Wait($"it waits for {unasked}, which has called it as a member");
        }

        return _objection is { Length: > 0 } objection ? new BootstrapStep.Wait(objection, IsConflict: true) : step;
    }

    private async Task ListenAsync()
    {
        await _options.WhenListening();
        await Task.Delay(ListenForMembers, RunningTime.Shared);
    }

    private async Task UpdateObjectionAsync() => _objection = (_options.FoundingObjection is { } ask ? await ask() : null) ?? "";

    /// <summary>The answer may take long, and a node that can join a cluster does not need it.</summary>
    private async Task AskHostAsync(CancellationToken end)
    {
        await UpdateObjectionAsync();
        await Task.Delay(AskHostAgain, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
