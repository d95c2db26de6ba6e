using KvNode.Raft.Core;

namespace KvNode.Raft.Tests.Core.Units;

/// <summary>Cores with the server's timeouts, on a network with delay, in simulated milliseconds. Leaders hand over as the driver makes them.</summary>
internal sealed class DistantCluster
{
    private const int TickMs = 20;

    private readonly TinyNode[] _nodes;
    private readonly PriorityQueue<Message, (long DueMs, long Number)> _wire = new();
    private readonly List<Message> _sent = [];
    private long _nowMs;
    private long _messages;

    /// <param name="priorities">Of the nodes 1, 2 and so on.</param>
    public DistantCluster(params int[] priorities)
    {
        var members = TinyCluster.VotersTo(priorities.Length);
        _nodes = [.. priorities.Select((priority, i) => new TinyNode(OptionsOf((ulong)i + 1, priority), members))];
    }

    /// <summary>Null: the message is lost.</summary>
    public Func<Message, int?> DelayMs { get; set; } = static _ => 1;

    /// <summary>Each node that has led, in order.</summary>
    public List<ulong> Leaders { get; } = [];

    public RaftCore this[ulong id] => _nodes[id - 1].Core;

    public DistantCluster LedBy(ulong id)
    {
        this[id].Campaign();
        Run(seconds: 1);
        return this;
    }

    public void Run(int seconds, Action? eachSecond = null)
    {
        for (var ms = 0; ms < seconds * 1000; ms++)
        {
            if (ms % 1000 == 0)
            {
                eachSecond?.Invoke();
            }

            _nowMs++;
            while (_wire.TryPeek(out var message, out var at) && at.DueMs <= _nowMs)
            {
                _ = _wire.Dequeue();
                this[message.To].SetClock(_nowMs * 1_000_000);
                this[message.To].Step(message);
                Settle(_nodes[message.To - 1]);
            }

            if (_nowMs % TickMs == 0)
            {
                Array.ForEach(_nodes, Tick);
            }
        }
    }

    private static CoreOptions OptionsOf(ulong id, int priority) => new()
    {
        NodeId = id,
        ElectionTicks = 50,
        HeartbeatTicks = 5,
        HasQuickFailover = true,
        ProbeTicks = 50,
        Priority = priority,
    };

    private void Tick(TinyNode node)
    {
        var core = node.Core;
        core.SetClock(_nowMs * 1_000_000);
        core.Tick();
        core.TransferLeader(core.BetterLeader != 0 ? core.BetterLeader : core.PreferredLeader);
        Settle(node);
    }

    private void Settle(TinyNode node)
    {
        node.Settle(_sent);
        foreach (var message in _sent)
        {
            if (DelayMs(message) is { } delay)
            {
                _wire.Enqueue(message, (_nowMs + delay, _messages++));
            }
        }

        _sent.Clear();
        var core = node.Core;
        if (core.Role == CoreRole.Leader && Leaders.LastOrDefault() != core.NodeId && _nodes.All(other => other.Core.Term <= core.Term))
        {
            Leaders.Add(core.NodeId);
        }
    }
}
