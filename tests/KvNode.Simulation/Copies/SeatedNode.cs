using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;

namespace KvNode.Simulation.Copies;

/// <summary>One directory, and the process that runs on it, with the server's own core and witness. Its disk takes no time.</summary>
internal sealed class SeatedNode(CopiedDirectory directory, string address)
{
    private readonly List<TermName> _appliedNames = [];
    private CopiedDirectory _directory = directory;

    public ulong Id => _directory.Id;

    public string Address { get; set; } = address;

    /// <summary>False: it advertises the address of another machine.</summary>
    public bool IsAtAddress { get; init; } = true;

    /// <summary>It is an original, or a node of production has admitted it. That ends when another process gets its seat.</summary>
    public bool IsProduction { get; set; }

    public bool IsRefused { get; set; }

    /// <summary>Its side of a partition.</summary>
    public int Side { get; set; }

    public int DownUntil { get; set; }

    /// <summary>Null while no process runs.</summary>
    public RaftCore? Core { get; private set; }

    /// <summary>Differs for each start; 0 while no process runs.</summary>
    public ulong Process { get; private set; }

    public SeatState Seats { get; private set; } = directory.Seats;

    /// <summary>Of the last start.</summary>
    public SeatBook Book { get; private set; } = null!;

    /// <inheritdoc cref="Book"/>
    public SeatWitness Witness { get; private set; } = null!;

    /// <inheritdoc cref="Book"/>
    public HistoryCheck History { get; private set; } = null!;

    public HeldEntries Held { get; private set; } = new();

    /// <summary>The last reason for which it has waited for its seat.</summary>
    public string? Obstacle { get; set; }

    public bool IsSeated => Core is not null && Book.IsSeated;

    public bool IsAsking { get; set; }

    public bool IsInDoubt { get; set; }

    /// <summary>Its keeper would ask the witnesses now.</summary>
    public bool NeedsRound => !IsAsking && (!IsSeated || IsInDoubt || !SeatRules.IsSettled(Id, Address, Seats, Core!.Membership, static _ => false));

    /// <summary>The addresses that witnesses have told it.</summary>
    public HashSet<string> Learned { get; } = [];

    /// <summary>The addresses from which this process has got messages.</summary>
    public HashSet<string> Connected { get; } = [];

    /// <summary>The files as they are now.</summary>
    public CopiedDirectory Files
    {
        get => (Core is null ? _directory : _directory.With(Core) with { Held = Held.Update(Core).Encode() }) with { Seats = Seats };
        set => _directory = value;
    }

    public override string ToString() =>
        $"{Id} at {Address}{(IsProduction ? "" : ", a copy")}{(IsSeated ? ", seated" : "")}{(IsRefused ? ", refused" : "")}: {Seats.Own}, term {Core?.Term}, last {Core?.Log.Last}, "
        + $"commit {Core?.Commit}, leader {Core?.Leader}, {Seats.Floor}, loss {Seats.Loss}, granted {string.Join(' ', Seats.Granted.OrderBy(static seat => seat.Key))}";

    public void Start(ulong process, CopyNetwork network)
    {
        (Core, Process, Held) = (_directory.Open(process), process, HeldEntries.Decode(_directory.Held));
        (IsAsking, IsInDoubt) = (false, false);
        Learned.Clear();
        Connected.Clear();
        _appliedNames.Clear();
        Drain(static _ => { });
        var start = new Claimant
        {
            Node = Id,
            Process = Process,
            Address = Address,
            Directory = _directory.Print,
            State = Seats,
            Members = Core.Membership,
        };
        Book = new SeatBook(start, state => Seats = state, () => _appliedNames);
        History = new HistoryCheck(Core, Held, new HistoryHost
        {
            AppliedNames = () => _appliedNames,
            Patience = Raft.Engine.Seats.ForkTimeouts * CopiedDirectory.ElectionTicks,
            RolledBack = (_, _) => NoteRollback(network),
        });
        Witness = new SeatWitness(Book, new SimulatedWitnessHost(network, this));
        SetSeated(Book.IsSeated);
    }

    public void Stop()
    {
        _directory = Files;
        (Core, Process) = (null, 0);
    }

    /// <summary>Gives a stopped node other files in the place of its own.</summary>
    public void Replace(CopiedDirectory files) => (_directory, Seats) = (files, files.Seats);

    public void NoteRollback(CopyNetwork network)
    {
        network.Tell($"{Id} at {Address} learns that it has gone back in time");
        Store(Seats with { Loss = Loss.Rollback });
        SetSeated(false);
    }

    public void SetSeated(bool isSeated)
    {
        Book.IsSeated = isSeated;
        Core!.SetSeated(isSeated, Seats.Floor);
        Obstacle = null;
        if (isSeated)
        {
            Store(Seats with { Own = Seats.Own with { Address = Address }, Directory = _directory.Print });
        }
    }

    public void Store(SeatState state) => Book.TryChange(_ => state);

    public string? SeatAddressOf(ulong member) => Seats.SeatOf(member, Core!.Membership)?.Address;

    /// <summary>Does what the core wants.</summary>
    public void Drain(Action<Message> send)
    {
        while (Core!.TakeReady() is { IsEmpty: false } ready)
        {
            var applied = ready.Committed.IsEmpty ? 0 : ready.Committed.Span[^1].Id.Index;
            _appliedNames.AddRange(ready.Committed.ToArray().Select(static entry => TermName.In(entry)).OfType<TermName>());
            Core.OnPersisted(ready.Persist.Sequence);
            foreach (var message in ready.Messages.Concat(ready.MessagesAfterPersist))
            {
                send(HeldEntries.Tell(message, Core) with { From = Id, Entries = message.Entries.ToArray() });
            }

            Core.OnApplied(applied);
        }
    }

    /// <summary>As the leader: a write, or else the address of a member that has moved.</summary>
    public void Propose(byte[]? write)
    {
        foreach (var (member, configured) in Core!.Membership.Addresses)
        {
            if ((member == Id ? Address : SeatAddressOf(member)!) is var address && address != configured && (member == Id || Connected.Contains(address))
                && Core.MayChange)
            {
                _ = Core.ProposeChange(new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.AddVoter, member, address)]), out _, out _);
            }
        }

        if (write is not null)
        {
            _ = Core.Propose(EntryKind.Normal, write, out _);
        }
    }
}
