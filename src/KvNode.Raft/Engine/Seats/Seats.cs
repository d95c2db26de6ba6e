using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>Puts the parts of this folder together for one start of a node.</summary>
internal sealed class Seats
{
    /// <summary>Raft thread, before the transport starts and the core takes its first turn.</summary>
    public Seats(RaftOptions options, SeatFiles files, SeatHost host, WriteAheadLog log, RaftCore core)
    {
        var start = new Claimant
        {
            Node = core.NodeId,
            Process = NodeIdentity.RandomId(),
            Address = options.Address,
            Directory = DirectoryPrint.Of(options.DataDirectory),
            State = files.ReadSeats(),
            Members = core.Membership,
            MayLoseTail = options.Durability != Durability.High,
            Contradicts = entry => entry.Term != 0 && entry.Index <= log.Commit && log.TryTerm(entry.Index, out var term) && term != entry.Term,
        };
        Book = new SeatBook(start, files.WriteSeats);
        Witness = new SeatWitness(Book, host);
        Keeper = new SeatKeeper(options, Book, files, host);
        core.SetSeated(Book.IsSeated, start.State.Floor);
        host.MovePeers(start.State);
    }

    public SeatBook Book { get; }

    public SeatWitness Witness { get; }

    public SeatKeeper Keeper { get; }

    /// <exception cref="JoinRefusedException">An earlier start has learned that the directory is a copy.</exception>
    public static void CheckNotRefused(IDisk data, NodeIdentity? identity)
    {
        if (identity is not null && new SeatFiles(data, identity).ReadSeats().Refusal is { Length: > 0 } finding)
        {
            throw SeatKeeper.Refusal(finding, data.Location);
        }
    }
}
