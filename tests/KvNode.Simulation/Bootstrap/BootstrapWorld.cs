using KvNode.Raft.Core;
using KvNode.Raft.Engine;

namespace KvNode.Simulation.Bootstrap;

/// <summary>Empty nodes with a list and the server's own <see cref="BootstrapRules"/>, from one seed. They start in any order, crash, lose their
/// disks and are cut off. Names come late, and every question and answer may take long. At one address the old process lives on beside the new one, and callers reach
/// either.</summary>
internal sealed class BootstrapWorld
{
    private const int CalmTicksMax = 3000;

    private readonly Dice _dice;
    private readonly PriorityQueue<Action, (int At, int Order)> _events = new();
    private readonly List<ListedNode> _all = [];
    private readonly ListedNode[] _nodes;
    private readonly int[] _namedFrom;
    private readonly int[] _side;
    private readonly Dictionary<ulong, FirstEntry> _entries = [];
    private readonly HashSet<ulong> _acknowledged = [];
    private readonly int _twinPlace;
    private readonly int _delayMax;
    private readonly double _faultRate;
    private readonly int _stormEnd;
    private ListedNode? _twin;
    private int _now;
    private int _order;

    private BootstrapWorld(ulong seed)
    {
        _dice = new Dice(seed);
        var size = _dice.Pick([2, 3, 3, 3, 4, 5, 5]);
        (_twinPlace, _delayMax) = (size > 2 ? _dice.Next(size) : -1, _dice.Pick([1, 4, 15]));
        (_faultRate, _stormEnd) = (_dice.Pick([0.01, 0.04, 0.15]), _dice.Between(30, 300));
        _side = new int[size];
        _namedFrom = [.. _side.Select(_ => _dice.Chance(0.3) ? _dice.Next(60) : 0)];
        _nodes = new ListedNode[size];
        for (var place = 0; place < size; place++)
        {
            Begin(place);
        }
    }

    public int Forgotten { get; private set; }

    public int Replaced { get; private set; }

    /// <summary>The run has ended with a cluster that has lost most of its voters.</summary>
    public bool IsMajorityLost { get; private set; }

    private bool IsStorm => _now < _stormEnd;

    private IEnumerable<ListedNode> Living => _all.Where(static node => !node.IsDead);

    /// <exception cref="ViolationException">A check has failed.</exception>
    public static BootstrapWorld Run(ulong seed)
    {
        var world = new BootstrapWorld(seed);
        while (world.IsStorm)
        {
            world.Misbehave();
            world.Tick();
        }

        world.Heal();
        while (!world.IsWhole())
        {
            Expect.That(world._now < world._stormEnd + CalmTicksMax, "stuck", $"{world.Describe()}");
            world.Tick();
        }

        return world;
    }

    private string Describe() => string.Concat(Living.Select(node =>
        $"\n{node.Id} at {node.Place}{(node == _twin ? ", the twin" : "")}: cluster {node.Cluster:x}, term {node.Core.Term}, commit {node.Core.Commit}, {node.Core.Membership}"));

    private void Begin(int place)
    {
        int[] list = [.. Enumerable.Range(0, _nodes.Length)];
        if (IsStorm && _dice.Chance(0.05))
        {
            Array.Reverse(list, 1, list.Length - 1);
        }

        _all.Add(_nodes[place] = new ListedNode((ulong)_all.Count + 1, place, list, _dice.Number()) { DownUntil = _now + _dice.Next(_dice.Pick([1, 30])) });
    }

    private void Misbehave()
    {
        if (!_dice.Chance(_faultRate))
        {
            return;
        }

        var node = _nodes[_twin is null && _twinPlace >= 0 && _dice.Chance(0.3) ? _twinPlace : _dice.Next(_nodes.Length)];
        switch (_dice.Next(4))
        {
            case 0:
                Crash(node);
                break;
            case 1:
                _side[node.Place] = _dice.Next(2);
                break;
            default:
                node.IsDead = node.Place != _twinPlace || _twin is not null;
                _twin = node.IsDead ? _twin : node;
                Begin(node.Place);
                break;
        }
    }

    private void Crash(ListedNode node) =>
        (node.IsAsking, node.Life, node.DownUntil) = (false, node.Life + 1, _now + _dice.Next(20));

    /// <summary>A node with a wrong list has it until somebody gives it a new directory.</summary>
    private void Heal()
    {
        Array.Clear(_side);
        _twin?.IsDead = true;
        foreach (var node in _nodes.Where(static node => node.Cluster == 0 && !node.List.SequenceEqual(node.List.Order())).ToList())
        {
            node.IsDead = true;
            Begin(node.Place);
        }
    }

    private bool IsWhole()
    {
        var leader = Array.Find(_nodes, static node => node.Core.Role == CoreRole.Leader);
        if (leader is not null && Array.TrueForAll(_nodes, node => node.Cluster == leader.Cluster && node.Core.Leader == leader.Id && node.Core.Membership.IsVoter(node.Id)))
        {
            return true;
        }

        // By Raft's rules, the node with the longest log needs the votes of its own configuration.
        IsMajorityLost = _now > _stormEnd + (CalmTicksMax / 10) && _nodes.Where(static node => node.HasBegun).ToList() is { Count: > 0 } begun
            && begun.Exists(node => node.Core.Membership.Voters.Count(id => Array.Exists(_nodes, one => one.Id == id && one.Cluster == node.Cluster))
                <= node.Core.Membership.Voters.Count / 2);
        return IsMajorityLost;
    }

    private void Tick()
    {
        _now++;
        while (_events.TryPeek(out _, out var next) && next.At <= _now)
        {
            _events.Dequeue()();
        }

        foreach (var node in Living.Where(IsUp).ToList())
        {
            node.Core.Tick();
            Drain(node);
            if (!node.IsAsking && !(node.HasBegun && node.Core.Membership.IsVoter(node.Id)))
            {
                Survey(node);
            }
        }

        var working = Living.Where(static node => node.HasBegun).GroupBy(static node => node.Cluster).Count(group => group.Count() > _nodes.Length / 2);
        Expect.That(working <= 1, "two clusters", "each has a majority of living nodes");
    }

    private bool IsUp(ListedNode node) => !node.IsDead && node.DownUntil <= _now;

    private void Later(Action action) => _events.Enqueue(action, (_now + _dice.Between(1, IsStorm ? _delayMax : 2), _order++));

    private ListedNode? Reach(ListedNode from, int place) =>
        (place == _twinPlace && _twin is { IsDead: false } && _dice.Chance(0.5) ? _twin : _nodes[place]) is var node
        && IsUp(node) && _side[from.Place] == _side[place] && _namedFrom[place] <= _now ? node : null;

    private void Drain(ListedNode node)
    {
        node.Drain(message => Later(() =>
        {
            if (_all[(int)message.To - 1] is var to && IsUp(to) && _side[node.Place] == _side[to.Place] && to.Cluster == node.Cluster)
            {
                to.Core.Step(message);
                Drain(to);
            }
        }));
        if (node.Core.Commit > 1 && _acknowledged.Add(node.Cluster))
        {
            var entry = _entries[node.Cluster];
            var holders = _all.Count(one => one.Cluster == node.Cluster && one.Core.Log.Last.Index > 0);
            Expect.That(holders > _nodes.Length / 2, "first voters", $"only {holders} have stored {entry}");

            // An empty twin can answer in the place of the last node that has data.
            Expect.That(
                !Array.Exists(_nodes, one => one.Cluster != node.Cluster && one.Core.Commit > 1 && (_twin is null || one.Place != _twinPlace)) || node == _twin,
                "two clusters",
                $"node {node.Id} acknowledges beside another cluster with data: {Describe()}");
        }
    }

    private void Survey(ListedNode node)
    {
        var (life, left) = (node.Life, node.List.Length);
        SeedReport[] reports = [.. node.List.Select(static place => new SeedReport(ListedNode.AddressOf(place), null))];
        node.IsAsking = true;
        foreach (var (i, place) in node.List.Index())
        {
            Later(() =>
            {
                var other = place == node.Place ? node : Reach(node, place);
                var isForeign = other is { Cluster: not 0 } && node.Cluster != 0 && other.Cluster != node.Cluster;
                var answer = isForeign ? null : other?.Status.Encode();
                Later(() =>
                {
                    reports[i] = reports[i] with { Status = answer is null ? null : SeedStatus.Decode(answer), IsOfOtherCluster = isForeign };
                    if (--left == 0 && node.Life == life && !node.IsDead)
                    {
                        node.IsAsking = false;
                        Take(node, node.HasBegun ? new BootstrapStep.Join([]) : BootstrapRules.Decide(node.Status, reports, callers: [], node.IsFirstVoter, _dice.Number() | 1));
                    }
                });
            });
        }
    }

    private void Take(ListedNode node, BootstrapStep step)
    {
        switch (step)
        {
            case BootstrapStep.Store store:
                Store(node, store.FirstEntry);
                break;
            case BootstrapStep.Begin begin:
                node.Core.Begin(begin.IsFirst);
                Drain(node);
                break;
            case BootstrapStep.Join when node != _twin:
                Join(node);
                break;
            case BootstrapStep.Forget when node != _twin:
                Forgotten++;
                node.IsDead = true;
                Begin(node.Place);
                break;
            default:
                break;
        }
    }

    private void Store(ListedNode node, FirstEntry entry)
    {
        var named = entry.Members.Voters.Select(id => _all[(int)id - 1]).ToList();
        Expect.That(named.Count == _nodes.Length && named.TrueForAll(one => one.ListText == node.ListText), "first voters", "they are not all of one list");
        Expect.That(
            _entries.TryAdd(entry.Cluster, entry) || _entries[entry.Cluster].ToChange().Encode().AsSpan().SequenceEqual(entry.ToChange().Encode()),
            "first voters",
            "two logs of one cluster begin differently");
        (node.Cluster, node.IsFirstVoter) = (entry.Cluster, true);
        if (IsStorm && _dice.Chance(_faultRate))
        {
            // Between the identity and the log.
            Crash(node);
            return;
        }

        node.Core.Bootstrap(entry.ToChange());
        Drain(node);
    }

    /// <summary>The leader's side is a model of the engine's.</summary>
    private void Join(ListedNode node)
    {
        var leader = node.List.Select(place => Reach(node, place)).FirstOrDefault(
            one => one is { Core.MayChange: true } && (node.Cluster == 0 || one.Cluster == node.Cluster) && one.Place != node.Place);
        if (leader is not null)
        {
            Replaced += node.Cluster == 0 ? 1 : 0;
            node.Cluster = leader.Cluster;
            leader.Admit(node);
            Drain(leader);
        }
    }
}
