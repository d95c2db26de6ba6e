using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;

namespace KvNode.Simulation.Copies;

/// <summary>
/// A cluster whose directories are copied or moved at any moment, from one seed. Its nodes crash, reboot and are cut off meanwhile, and so are the
/// copies. Production must keep one history, and in the end have each of its members once.
/// </summary>
internal sealed class CopyWorld
{
    private const int CalmTicksMax = 1500;

    private readonly Dice _dice;
    private readonly List<SeatedNode> _nodes = [];
    private readonly CopyNetwork _network;
    private readonly Dictionary<ulong, (ulong Term, byte[] Payload)> _committed = [];
    private readonly Dictionary<ulong, ulong> _checkedThrough = [];
    private readonly int _size;
    private readonly bool _isMoving;
    private readonly double _faultRate;
    private readonly double _writeRate;
    private readonly int _stormEnd;
    private int _addresses;

    private CopyWorld(ulong seed)
    {
        _dice = new Dice(seed);
        _network = new CopyNetwork(_dice, _nodes) { DelayMax = _dice.Pick([1, 2, 4]) };
        (_size, _isMoving) = (_dice.Pick([2, 3, 3, 3, 3, 5]), _dice.Chance(0.25));
        (_faultRate, _writeRate, _stormEnd) = (_dice.Pick([0.05, 0.1, 0.3]), _dice.Pick([0, 0.03, 0.5]), _dice.Between(100, 600));
        NodeChange[] voters = [.. Enumerable.Range(1, _size).Select(id => new NodeChange(MembershipChangeKind.AddVoter, (ulong)id, NewAddress()))];
        var founders = Membership.Empty.TryApply(new ConfigurationChange(ChangeTransition.Auto, voters), out _)!;
        foreach (var voter in voters)
        {
            var print = NewPrint();
            var files = new CopiedDirectory(voter.NodeId, founders, print) { Seats = new SeatState { Own = new Seat(0, voter.Address), Directory = print } };
            _nodes.Add(new SeatedNode(files, voter.Address) { IsProduction = true });
        }
    }

    /// <summary>Copies that production has admitted, because their original was out of reach and they lacked nothing.</summary>
    public int Admitted { get; private set; }

    public int Moved { get; private set; }

    public int Refused => _nodes.Count(static node => node.IsRefused);

    private bool IsStorm => _network.Now < _stormEnd;

    private IEnumerable<SeatedNode> Production => _nodes.Where(static node => node.IsProduction && !node.IsRefused);

    /// <exception cref="ViolationException">A check has failed.</exception>
    public static CopyWorld Run(ulong seed)
    {
        var world = new CopyWorld(seed);
        while (world.IsStorm)
        {
            world.Misbehave();
            world.Tick();
        }

        world._network.DelayMax = 1;
        world._nodes.ForEach(static node => node.Side = 0);
        while (!world.IsWhole())
        {
            // Once admitted copies are half of the members, they can admit further ones, and the others may wait for an operator.
            if (2 * world.Admitted >= Math.Min(world._size, 4) && world._network.Now == world._stormEnd + (CalmTicksMax / 5))
            {
                break;
            }

            Expect.That(world._network.Now < world._stormEnd + CalmTicksMax, "stuck", $"{world.Describe()}");
            world.Tick();
        }

        return world;
    }

    private string Describe() => string.Concat(_network.Story.Concat(_nodes.Where(static node => !node.IsRefused).Select(static node => $"{node}")).Select(static line => $"\n{line}"));

    private string NewAddress() => $"kv{_addresses++}:4920";

    private DirectoryPrint NewPrint() => new(_dice.Number());

    private void Misbehave()
    {
        if (!_dice.Chance(_faultRate))
        {
            return;
        }

        var node = _dice.Pick(_nodes.FindAll(static node => !node.IsRefused));
        switch (_dice.Next(8))
        {
            case < 2:
                Crash(node, reboots: _dice.Chance(0.5) && (!_isMoving || node.Id == 1));
                break;
            case < 5:
                node.Side = _dice.Next(2);
                break;
            case 5:
                _nodes.ForEach(static node => node.Side = node.IsProduction ? 0 : node.Side);
                break;
            default:
                (_isMoving ? Move : (Action<SeatedNode>)Copy)(node);
                break;
        }
    }

    private void Crash(SeatedNode node, bool reboots)
    {
        node.Stop();
        node.DownUntil = _network.Now + _dice.Next(_dice.Pick([5, 60, 150]));
        if (reboots)
        {
            node.Files = node.Files with { Print = NewPrint() };
        }
    }

    /// <summary>Of five members only two have copies: four cannot be told from members that have moved while the fifth was down. A cluster of copies
    /// is not copied again, because its second history may look like entries that a lagging member has missed.</summary>
    private void Copy(SeatedNode source)
    {
        if ((_size == 5 && source.Id > 2) || (!source.IsProduction && source.Seats.Own.Epoch > 0))
        {
            return;
        }

        var keepsAddress = _dice.Chance(0.2);
        var files = source.Files with { Print = NewPrint() };
        var address = keepsAddress ? source.Address : NewAddress();
        _network.Tell($"{source.Id} at {source.Address} is copied to {address}");
        _nodes.Add(new SeatedNode(files, address)
        {
            IsAtAddress = !keepsAddress,
            Side = _dice.Next(2),
            DownUntil = _network.Now + _dice.Next(_dice.Pick([1, 30, 100])),
        });
    }

    /// <summary>One member or all get new addresses, and all may get new machines too. No member moves again before the others know of its last move.</summary>
    private void Move(SeatedNode drawn)
    {
        var known = _nodes.FindAll(node => _nodes.TrueForAll(other => other.Core?.Membership.Addresses[node.Id] == node.Address));
        var movesAll = known.Count == _size && _dice.Chance(0.4);
        var leavesMachines = movesAll && _dice.Chance(0.5);
        foreach (var node in known.Where(node => movesAll || node == drawn))
        {
            Crash(node, reboots: leavesMachines || node.Id == 1);
            node.Address = NewAddress();
            _network.Tell($"{node.Id} moves to {node.Address}");
            Moved++;
        }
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
            // The --join of moved members names each other, and so does that of copies.
            var join = _nodes.Where(other => _isMoving || (!other.IsProduction && !node.IsProduction)).Select(static other => other.Address);
            var last = node.Core!.Log.Last.Index;
            var known = _nodes.Where(static other => other.IsProduction && other.Core is not null).ToDictionary(static other => other, other => other.Held.Of(node.Id));
            new SimulatedClaim(_network, node, witnesses => OnWon(node, witnesses, witnesses.Exists(witness => known.GetValueOrDefault(witness) > last))).Begin(join);
        }
    }

    private void OnWon(SeatedNode node, List<SeatedNode> witnesses, bool wasOld)
    {
        _network.Tell($"{node.Id} at {node.Address} wins epoch {node.Seats.Own.Epoch} by {string.Join(' ', witnesses.Select(static witness => witness.Address))}");
        if (_isMoving || !witnesses.Exists(static witness => witness.IsProduction))
        {
            return;
        }

        Expect.That(node.IsProduction || !wasOld, "old copy admitted", $"{node}: {Describe()}");
        Admitted += node.IsProduction ? 0 : 1;
        foreach (var other in _nodes.Where(other => other.Id == node.Id && other != node))
        {
            other.IsProduction = false;
        }

        node.IsProduction = true;
    }

    private void CheckHistory(SeatedNode node)
    {
        if (!node.IsProduction)
        {
            return;
        }

        for (var index = _checkedThrough.GetValueOrDefault(node.Process, 1UL) + 1; index <= node.Core!.Commit; index++)
        {
            var entry = node.Core.Log.Slice(index, index, long.MaxValue).Span[0];
            _ = _committed.TryAdd(index, (entry.Id.Term, entry.Payload.ToArray()));
            var (term, payload) = _committed[index];
            Expect.That(term == entry.Id.Term && entry.Payload.Span.SequenceEqual(payload), "two histories", $"at {entry.Id} of {node}: {Describe()}");
            _checkedThrough[node.Process] = index;
        }
    }

    /// <summary>Each member serves once, with all that was ever committed. Each copy that knows one of them has ended.</summary>
    private bool IsWhole()
    {
        var serving = Production.ToList();
        return serving.Count == _size && serving.DistinctBy(static node => node.Id).Count() == _size
            && serving.TrueForAll(node => node is { IsSeated: true, Core.Leader: not 0 } && node.Core.Commit > (ulong)_committed.Count)
            && _nodes.TrueForAll(node => node.IsProduction || node.IsRefused || (node.Core is not null && !KnowsOneOf(node, serving)));
    }

    private static bool KnowsOneOf(SeatedNode copy, List<SeatedNode> serving) => copy.Seats.Own.Epoch == 0 && serving.Exists(node =>
        node.Id != copy.Id && copy.SeatAddressOf(node.Id) == node.Address && copy.Core!.Membership.Addresses[node.Id] == node.Address);
}
