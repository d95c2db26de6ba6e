using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;

namespace KvNode.Simulation.Copies;

/// <summary>
/// Gives the server's <see cref="SeatWitness"/> of one process the simulated network and time. A call to a seat and a question to the core take no
/// time, so their tasks are complete at once. Only the wait for pings takes ticks, and the witness goes on within the event that ends it.
/// No other thread runs, so a seed always gives the same story.
/// </summary>
internal sealed class SimulatedWitnessHost(CopyNetwork network, SeatedNode node) : IWitnessHost
{
    private readonly ulong _process = node.Process;

    public Func<Membership> Members => () => node.Core!.Membership;

    public HeldEntries Held => node.Held;

    public Action<bool, string> Note => static (_, _) => { };

    public Action<Exception> Fail => static failure => throw failure;

    public async Task<(SeatReport? Report, bool IsStalled)> AskAsync(string address, ulong expected, SeatClaim claim, TimeSpan patience)
    {
        if (network.Reach(node, address) is not { } other || other.Id != expected)
        {
            return (null, false);
        }

        return (await other.Witness.AnswerAsync(node.Id, claim, node.Address), false);
    }

    public string? HeardAt(ulong member) => Planted.Is(Bug.NewerStartWins) ? null : network.HeardAt(node, member);

    public void MovePeer(ulong member, string address)
    {
        network.Tell($"{node.Address} grants {member} {node.Seats.Granted[member]}");
        network.Disconnect(node, member);
    }

    public Task WaitAsync(TimeSpan time)
    {
        var end = new TaskCompletionSource();
        network.After(CopyNetwork.HeardTicks + 1, () => _ = node.Process == _process ? end.TrySetResult() : end.TrySetCanceled());
        return end.Task;
    }

    public void PostToCore(Action<RaftCore> use) => use(node.Core!);

    public Task<T> AskCoreAsync<T>(Func<RaftCore, T> question) => Task.FromResult(question(node.Core!));
}
