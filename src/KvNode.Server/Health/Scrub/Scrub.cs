using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>Creates the parts of one node's scrub, and stops them. A rotten value would otherwise sleep until a client or a snapshot needs it, and a
/// member that has missed a write would never be noticed.</summary>
#pragma warning disable CA1001 // the source has no timer
internal sealed class Scrub
#pragma warning restore CA1001
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly Rounds _rounds;

    /// <param name="share"><c>--scrub-share</c>.</param>
    /// <param name="fail">Ends the node.</param>
    public Scrub(
        IConsensusEngine engine, Store store, ScrubPasses passes, StoreHealth health, StoreSource source, IScrubOutcomes outcomes, int share, Action<Exception> fail, ILogger log)
    {
        Ranges = new HashedRanges(store);
        Steps = new ScrubSteps(engine, store, Ranges, passes, health, source, outcomes, fail, log);
        Scrubber = new Scrubber(engine, Steps, passes, share, _stopping.Token);
        _rounds = new Rounds(Scrubber.RunRoundAsync);
    }

    public HashedRanges Ranges { get; }

    public ScrubSteps Steps { get; }

    public Scrubber Scrubber { get; }

    /// <inheritdoc cref="Rounds.Poll"/>
    public void Poll(NodeStatus status) => _rounds.Poll(status);

    /// <inheritdoc cref="Rounds.StopAsync"/>
    public async Task StopAsync()
    {
        await _stopping.CancelAsync();
        await _rounds.StopAsync();
        await Steps.StopAsync();
    }
}
