using KvNode.Raft.Identity;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Gives the <see cref="Founder"/> what it decides by: the answers of the list, and the host's objection.</summary>
/// <remarks>One caller at a time, but for <see cref="Objection"/>.</remarks>
internal sealed class ListJoiner
{
    // The members of a cluster call each other at least once a second.
    private static readonly TimeSpan ListenForMembers = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AskHostAgain = TimeSpan.FromSeconds(5);

    private readonly RaftOptions _options;
    private readonly Func<Standing> _own;
    private readonly ListSurvey _survey;
    private readonly Task _listening = Task.Delay(ListenForMembers, RunningTime.Shared);
    private volatile string _objection = "it is starting";
    private Task _asking = Task.CompletedTask;

    /// <param name="own">This node's answer.</param>
    public ListJoiner(RaftOptions options, IPeerTransport links, Func<Standing> own) =>
        (_options, _own, _survey) = (options, own, new ListSurvey(links, options.JoinList, own));

    /// <inheritdoc cref="Standing.Objection"/>
    public string Objection => _objection;

    /// <returns>Null: the node's cluster has begun meanwhile.</returns>
    public async Task<FoundingStep?> NextAsync(bool isFirstVoter, CancellationToken end)
    {
        // A member that is not on the list may have the data, and it calls this address.
        if (_asking.IsCompleted && _objection != "" && _own().Cluster == 0 && _listening.IsCompleted)
        {
            await _asking;
            _asking = AskHostAsync(end);
        }

        var (list, caller) = await _survey.AskAllAsync(end);
        return _own() is { HasBegun: false } own ? Founder.Decide(own, list, caller, isFirstVoter, NodeIdentity.RandomId()) : null;
    }

    /// <summary>The answer may take long, and a node that can join a cluster does not need it.</summary>
    private async Task AskHostAsync(CancellationToken end)
    {
        _objection = (_options.FoundingObjection is { } ask ? await ask() : null) ?? "";
        await Task.Delay(AskHostAgain, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
