using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;

namespace KvNode.Simulation.Copies;

/// <summary>
/// A cluster whose members go back in time, from one seed. Its nodes crash, reboot and are cut off meanwhile. In most runs a minority is restored in place or
/// gets a damaged log, again and again, and no committed entry may be lost. In the others a majority is restored once, in place or under new names.
/// The members must then agree on one history, and only a minority may end.
/// </summary>
internal sealed class RollbackWorld
{
    private const int CalmTicksMax = 1500;

    private readonly Dice _dice;
    private readonly List<SeatedNode> _nodes = [];
    private readonly CopyNetwork _network;
    private readonly List<CopiedDirectory> _snapshots = [];

    // The entries after the first one that must never change, and for each process how many of them it is known to have.
    private readonly List<LogEntry> _history = [];
    private readonly Dictionary<ulong, int> _checked = [];

    // The members that have lost promises, with the length of the history at that moment.
    private readonly Dictionary<SeatedNode, int> _harmed = [];
    private readonly double _faultRate;
    private readonly double _writeRate;
    private readonly int _stormEnd;

    // 0: only minorities are harmed.
    private readonly int _restoreAt;

    private RollbackWorld(ulong seed)
    {
        _dice = new Dice(seed);
        _network = new CopyNetwork(_dice, _nodes) { DelayMax = _dice.Pick([1, 2, 4]), MayEnd = MayEnd };
        _faultRate = _dice.Pick([0.05, 0.1, 0.3]);
        _writeRate = _dice.Pick([0.03, 0.5]);
        _stormEnd = _dice.Between(200, 600);
        _restoreAt = _dice.Chance(0.4) ? _dice.Between(50, _stormEnd - 50) : 0;
        var size = _dice.Pick([3, 3, 5]);
        NodeChange[] voters = [.. Enumerable.Range(1, size).Select(static id => new NodeChange(MembershipChangeKind.AddVoter, (ulong)id, $"kv{id}"))];
        var founders = Membership.Empty.TryApply(new ConfigurationChange(ChangeTransition.Auto, voters), out _)!;
        foreach (var voter in voters)
        {
            var print = NewPrint();
            var files = new CopiedDirectory(voter.NodeId, founders, print) { Seats = new SeatState { Own = new Seat(0, voter.Address), Directory = print } };
            _nodes.Add(new SeatedNode(files, voter.Address) { IsProduction = true });
            _snapshots.Add(files);
        }
    }

    public int Restored { get; private set; }

    public int Damaged { get; private set; }

    public int Ended => _nodes.Count(static node => node.IsRefused);

    /// <summary>The run has ended without a leader, and with the advice to recover one member.</summary>
    public bool NeedsRecovery { get; private set; }

    private bool IsStorm => _network.Now < _stormEnd;

    private bool HasLostMajority => _restoreAt != 0 && _network.Now >= _restoreAt;

    private int Majority => (_nodes.Count / 2) + 1;

    /// <exception cref="ViolationException">A check has failed.</exception>
    public static RollbackWorld Run(ulong seed)
    {
        var world = new RollbackWorld(seed);
        while (world.IsStorm)
        {
            world.Misbehave();
            world.Tick();
        }

        world._network.DelayMax = 1;
        world._nodes.ForEach(static node => node.Side = 0);
        while (!world.IsWhole())
        {
            if (world._network.Now >= world._stormEnd + CalmTicksMax)
            {
                world.NeedsRecovery = world.AdvisesOneRecovery();
                Expect.That(world.NeedsRecovery, "stuck", $"{world.Describe()}");
                break;
            }

            if (world._network.Now == world._stormEnd + (CalmTicksMax / 2))
            {
                world.AdviseLateFifth();
                world.AdviseWaitingFork();
            }

            world.Tick();
        }

        return world;
    }

    private static bool AreSame(LogEntry one, LogEntry other) => one.Id == other.Id && one.Payload.Span.SequenceEqual(other.Payload.Span);

    private static LogEntry? CommittedAt(SeatedNode node, int position) =>
        node.Core is { } core && core.Commit >= (ulong)position + 2 ? core.Log.At((ulong)position + 2) : null;

    private string Describe() => string.Concat(_network.Story.Concat(_nodes.Select(static node => $"{node} {node.Obstacle}")).Select(static line => $"\n{line}"));

    private DirectoryPrint NewPrint() => new(_dice.Number());

    private bool MayEnd(SeatedNode node, Exception cause)
    {
        _network.Tell($"{node.Id} ends");
        return HasLostMajority && cause is LogCorruptException && Ended + 1 + Majority <= _nodes.Count;
    }

    private void Misbehave()
    {
        if (_restoreAt != 0 && _network.Now == _restoreAt)
        {
            RestoreMajority();
        }

        if (!_dice.Chance(_faultRate))
        {
            return;
        }

        var node = _dice.Pick(_nodes.FindAll(static node => !node.IsRefused));
        var mayHarm = _restoreAt == 0 && _harmed.Keys.Union([node]).Count() < Majority;
        switch (_dice.Next(10))
        {
            case < 2:
                Crash(node);
                node.Replace(_dice.Chance(0.5) ? node.Files with { Print = NewPrint() } : node.Files);
                break;
            case < 4:
                node.Side = _dice.Next(2);
                break;
            case 4:
                _nodes.ForEach(static node => node.Side = 0);
                break;
            case < 7:
                _snapshots.Add(node.Files);
                break;
            case < 9 when mayHarm:
                RestoreIfKnown(node);
                break;
            case 9 when mayHarm:
                Damage(node);
                break;
            default:
                break;
        }
    }

    private void Crash(SeatedNode node)
    {
        node.Stop();
        node.DownUntil = _network.Now + _dice.Next(_dice.Pick([5, 60, 150]));
    }

    private CopiedDirectory DrawSnapshot(SeatedNode node) => _dice.Pick(_snapshots.FindAll(snapshot => snapshot.Id == node.Id));

    /// <summary>The restored directory may have the print of the lost one, as after a rollback of its file system.</summary>
    private void Restore(SeatedNode node, CopiedDirectory snapshot, bool keepsPrint)
    {
        Crash(node);
        node.Replace(snapshot with { Print = keepsPrint ? snapshot.Seats.Directory : NewPrint() });
        _network.Tell($"{node.Id} is restored at {node.Address} to entry {snapshot.Entries.Length + 1}, with the {(keepsPrint ? "same" : "another")} print");
        Restored++;
    }

    /// <summary>A restored member and one that knows nothing of its later entries are a majority that no system can tell from a sound one. So all sound members know.</summary>
    private void RestoreIfKnown(SeatedNode node)
    {
        var snapshot = DrawSnapshot(node);
        var promised = Math.Max((ulong)snapshot.Entries.Length + 1, snapshot.Seats.Floor.Last.Index);
        if (_nodes.TrueForAll(other => other == node || _harmed.ContainsKey(other) || HeldEntries.Decode(other.Files.Held).Of(node.Id) > promised))
        {
            Restore(node, snapshot, keepsPrint: _dice.Chance(0.5));
            _harmed[node] = _history.Count;
        }
    }

    /// <summary>The log loses its end, and the terms and votes that were written there.</summary>
    private void Damage(SeatedNode node)
    {
        Crash(node);
        var files = node.Files;
        var kept = files.Entries[.._dice.Next(files.Entries.Length + 1)];
        node.Replace(files with
        {
            Entries = kept,
            Commit = Math.Min(files.Commit, (ulong)kept.Length + 1),
            HardState = new HardState(kept.Length == 0 ? 1 : kept[^1].Id.Term, 0),
            Seats = files.Seats with { Loss = Loss.Damage },
        });
        _network.Tell($"{node.Id} loses its log after entry {kept.Length + 1}");
        _harmed[node] = _history.Count;
        Damaged++;
    }

    private void RestoreMajority()
    {
        var getsNewNames = _dice.Chance(0.25);
        var spared = getsNewNames ? 0 : _dice.Next(Majority);
        _nodes.ForEach(Crash);
        foreach (var node in _nodes.Skip(spared))
        {
            node.Address = getsNewNames ? $"new{node.Id}" : node.Address;
            Restore(node, DrawSnapshot(node), keepsPrint: !getsNewNames && _dice.Chance(0.5));
        }

        _history.Clear();
    }

    /// <summary>Four of five members under new names may go on without the fifth. That one then looks like an old copy, or has another history.</summary>
    private void AdviseLateFifth()
    {
        if (_nodes.Count != 5 || _nodes.FindAll(static node => !node.IsSeated) is not [{ Obstacle: { } advice } late] || late.Address == late.Seats.Own.Address)
        {
            return;
        }

        late.Stop();
        late.IsRefused = advice.Contains("'kvnode set-aside", StringComparison.Ordinal);
        late.Replace(late.Files with { Seats = late.Seats with { IsVouchedFor = advice.Contains("'kvnode claim", StringComparison.Ordinal) } });
    }

    /// <summary>A restored member can learn of its loss from one of the lost history, while a restored majority begins another one.
    /// It then has no seat, so it does not end as a seated member of that history would. Its advice must say to set it aside.</summary>
    private void AdviseWaitingFork()
    {
        var waiting = _nodes.Find(static node => node is { IsSeated: false, IsRefused: false, Seats.Loss: Loss.Rollback, Obstacle: { } advice }
            && advice.Contains("has a leader of another history", StringComparison.Ordinal) && advice.Contains("'kvnode set-aside", StringComparison.Ordinal));
        if (waiting is not null && HasLostMajority && Ended + 1 + Majority <= _nodes.Count)
        {
            waiting.Stop();
            waiting.IsRefused = true;
        }
    }

    /// <summary>A restored member can take its floor from one of the lost history, which ends afterwards. If the leader then fails before its log has passed
    /// that floor, nobody can be elected. Each member must see that, as <see cref="QuorumWatch"/> does, and only one may advise a recovery.</summary>
    private bool AdvisesOneRecovery()
    {
        var left = _nodes.FindAll(static node => !node.IsRefused);
        if (Ended == 0 || !left.TrueForAll(static node => node is { IsSeated: true, Core.Leader: 0 }))
        {
            return false;
        }

        var advice = left.ConvertAll(node =>
        {
            var me = node.Book.Describe(node.Core!);
            List<SeatReport> witnesses = [.. left.Where(other => other != node).Select(other => Identify(node, other))];
            return SeatAdvice.HasQuorum(me, me.Members, witnesses) ? null : SeatAdvice.LastResort(me, me.Members, witnesses, "Only then");
        });
        return !advice.Contains(null) && advice.Count(static text => text!.Contains("'kvnode recover", StringComparison.Ordinal)) == 1;

        static SeatReport Identify(SeatedNode node, SeatedNode other) =>
            other.Witness.AnswerAsync(node.Id, SeatClaim.Identify(node.Book), node.Address).GetAwaiter().GetResult();
    }

    private void Tick()
    {
        _network.Tick();
        foreach (var node in _nodes.Where(static node => !node.IsRefused))
        {
            if (node.Core is null && node.DownUntil <= _network.Now)
            {
                node.Start(_dice.Number() | 1, _network);
            }

            if (node.Core is { } core)
            {
                core.Tick();
                if (core.Role == CoreRole.Leader)
                {
                    node.Propose(IsStorm && _dice.Chance(_writeRate) ? BitConverter.GetBytes(_dice.Number()) : null);
                }

                _network.Drain(node);
                CheckHistory(node);
                ClaimIfDue(node);
            }
        }
    }

    private void ClaimIfDue(SeatedNode node)
    {
        if (node.NeedsRound && _dice.Chance(0.3))
        {
            new SimulatedClaim(_network, node, _ => _network.Tell($"{node.Id} wins its seat with {node.Seats.Floor}")).Begin(_nodes.Select(static other => other.Address));
        }
    }

    /// <summary>After the restore of a majority, one member's commit may be of the lost history. So it takes a majority's commit then to fix an entry.</summary>
    private void CheckHistory(SeatedNode node)
    {
        while (CommittedAt(node, _history.Count) is { } next
            && (!HasLostMajority || _nodes.Count(other => CommittedAt(other, _history.Count) is { } theirs && AreSame(theirs, next)) >= Majority))
        {
            _history.Add(next);
        }

        if (node.Core!.Leader == 0)
        {
            return;
        }

        var position = _checked.GetValueOrDefault(node.Process);
        for (; position < _history.Count && CommittedAt(node, position) is { } entry; position++)
        {
            Expect.That(AreSame(entry, _history[position]), "two histories", $"at {entry.Id} of {node}: {Describe()}");
        }

        _checked[node.Process] = position;
        if (_harmed.TryGetValue(node, out var length) && position > length)
        {
            _ = _harmed.Remove(node);
        }
    }

    /// <summary>Each member that has not ended follows a leader, and has committed the whole history and nothing else.</summary>
    private bool IsWhole() => _nodes.Where(static node => !node.IsRefused).All(node =>
        node is { IsSeated: true, Core.Leader: not 0 } && node.Core.Commit == (ulong)_history.Count + 1 && _checked.GetValueOrDefault(node.Process) == _history.Count);
}
