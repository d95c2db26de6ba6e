using System.Buffers.Binary;
using KvNode.Raft;

namespace KvNode.Simulation;

// A cluster as one Raft group of a simulation of shards, which has the loop and the clients.
internal sealed partial class Simulation
{
    public long NextAt => _queue.NextAt;

    public static Simulation FoundGroup(ulong seed)
    {
        var group = new Simulation(seed, steps: long.MaxValue, new Swarm(seed, Faults.All), trace: null);
        group.Found(clients: 0);
        group.Plan(group.Swarm.FaultEvery, EventType.Fault, -1, -1);
        return group;
    }

    public void StepGroup()
    {
        Step();
        if (!IsStormy && (Steps & (DigestEvery - 1)) == 0)
        {
            KeepOperating();
        }
    }

    public void HealGroup(long now)
    {
        Now = now;
        Heal();
    }

    /// <summary>Gives a write or a read barrier to a running node.</summary>
    /// <param name="done">Hears of the end, unless the node dies first.</param>
    /// <returns>The number by which the <see cref="Ledger"/> knows a write.</returns>
    public ulong ProposeAt(long now, SimulationNode node, bool isWrite, Action<bool> done)
    {
        Now = now;
        Expect.That(node.Mailbox.TryPropose(new Numbered(++_proposals, isWrite, done)), "proposals", "the mailbox is closed");
        Wake(node.Number);
        return _proposals;
    }

    /// <summary>A <see cref="CommandBatch"/> without commands: the log gives it a position, and its owner gives it a meaning.</summary>
    private sealed class Numbered(ulong number, bool isWrite, Action<bool> done) : Proposal
    {
        public override bool MayBeOvertaken => isWrite && number % 4 == 0;

        public override ReadOnlyMemory<byte> Seal()
        {
            var bytes = new byte[sizeof(ulong) + 1];
            BinaryPrimitives.WriteUInt64LittleEndian(bytes, number);
            return isWrite ? bytes : [];
        }

        public override void Complete(ProposalOutcome outcome) => done(outcome.Status == ProposalStatus.Committed);
    }
}
