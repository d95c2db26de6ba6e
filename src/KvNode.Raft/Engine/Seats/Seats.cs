using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>Puts the parts of this folder together for one start of a node.</summary>
internal sealed class Seats
{
    /// <summary>A leader of another history has a majority if it lasts for so many election timeouts.</summary>
    public const int ForkTimeouts = 3;

    /// <summary>Raft thread, before the transport starts and the core takes its first turn.</summary>
    /// <exception cref="InvalidDataException">The node has lost promises, and no other voter can stand in for them.</exception>
    public Seats(RaftOptions options, SeatFiles files, SeatHost host, RaftCore core, Func<IReadOnlyList<TermName>> appliedNames)
    {
        var start = new Claimant
        {
            Node = core.NodeId,
            Process = NodeIdentity.RandomId(),
            Address = options.Address,
            Directory = DirectoryPrint.Of(options.DataDirectory),
            State = files.ReadSeats(),
            Members = core.Membership,
            Last = core.Log.Last,
            MayLoseTail = options.Durability != Durability.High,
            Commands = options.Commands,
        };
        if (start.State is { Loss: not Loss.None, IsVouchedFor: false } && core.Membership.IsOnlyVoter(core.NodeId))
        {
            throw new InvalidDataException($"{Path.Combine(files.Location, DataFiles.Seats)} is damaged, or notes a loss of entries, and no other voter can make up for that. "
                + $"To start on the files that are there, run {options.Commands.Claim}");
        }

        Book = new SeatBook(start, files.WriteSeats, appliedNames);
        Witness = new SeatWitness(Book, host);
        Keeper = new SeatKeeper(options, Book, files, host);
        History = new HistoryCheck(core, host.Held, new HistoryHost
        {
            AppliedNames = appliedNames,
            MayLoseTail = start.MayLoseTail,
            Errors = options.HistoryErrors,
            Patience = ForkTimeouts * (long)options.ElectionTimeout.TotalNanoseconds,
            RolledBack = Keeper.OnRolledBack,
            Forked = peer => host.Note(true, $"node {peer:x16} at {Book.AddressOf(peer, host.Members()) ?? "an unknown address"} has another history than this node, "
                + "because most members have gone back in time. Neither takes the other's messages, and the one without a majority exits"),
        });
        core.SetSeated(Book.IsSeated, start.State.Floor);
        host.MovePeers(start.State);
    }

    public SeatBook Book { get; }

    public SeatWitness Witness { get; }

    public SeatKeeper Keeper { get; }

    public HistoryCheck History { get; }

    /// <exception cref="JoinRefusedException">An earlier start has learned that the directory is a copy.</exception>
    public static void CheckNotRefused(IDisk data, NodeIdentity? identity)
    {
        if (identity is not null && new SeatFiles(data, identity).ReadSeats().Refusal is { Length: > 0 } finding)
        {
            throw SeatKeeper.Refusal(finding, data.Location);
        }
    }
}
