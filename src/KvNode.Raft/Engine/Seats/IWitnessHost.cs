using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// The network, the time and the core, as <see cref="SeatWitness"/> uses them. A server has <see cref="SeatHost"/>. The simulation has its own, so
/// that it runs the server's witness: a model of the witness could keep a check that the real one has lost, and no seed would show that.
/// </summary>
/// <remarks>Any thread. Each task is cancelled when the node stops.</remarks>
internal interface IWitnessHost
{
    /// <summary>The configuration in force.</summary>
    Func<Membership> Members { get; }

    HeldEntries Held { get; }

    /// <summary>As <see cref="RaftEngine.Noted"/>.</summary>
    Action<bool, string> Note { get; }

    Action<Exception> Fail { get; }

    /// <param name="expected">Only this node is asked; 0: whoever is there.</param>
    /// <returns>No report: no node of this cluster has answered. It is stalled if the address has accepted the connection.</returns>
    Task<(SeatReport? Report, bool IsStalled)> AskAsync(string address, ulong expected, SeatClaim claim, TimeSpan patience);

    /// <summary>The address of the process whose pings arrive in that member's name; null if none do.</summary>
    string? HeardAt(ulong member);

    /// <summary>Ends the connections with the member, and calls it at this address from then on.</summary>
    void MovePeer(ulong member, string address);

    Task WaitAsync(TimeSpan time);

    /// <inheritdoc cref="CoreMailbox.Post"/>
    void PostToCore(Action<RaftCore> use);

    /// <summary>Runs after all that was posted earlier.</summary>
    Task<T> AskCoreAsync<T>(Func<RaftCore, T> question);
}
