using KvNode.Commands.Table;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>A key that clients of this node wait for.</summary>
internal sealed class WaitedKey(int database, byte[] name)
{
    public int Database { get; } = database;

    /// <summary>The database's number and the key.</summary>
    public byte[] Name { get; } = name;

    public ReadOnlySpan<byte> Key => DatabaseCode.Skip(Name);

    /// <summary>The queues of pops come first. There are two at most: for a list, and for a sorted set.</summary>
    public LinkedList<WaitQueue> Queues { get; } = [];

    /// <summary>Clients that wait to move an element to this key.</summary>
    public int Movers { get; set; }

    /// <summary>The number of its first write since it was looked at. Later writes of any key have higher numbers.</summary>
    public long FirstWrite { get; set; }

    /// <summary>The batch in progress has written it.</summary>
    public bool IsWritten { get; set; }

    /// <summary>The last logged entry that may write it, beside <see cref="LoggedPushes.UnknownAt"/>.</summary>
    public ulong LoggedAt { get; set; }

    /// <summary>The last such entry that adds or takes an unknown number of elements.</summary>
    public ulong UncountedAt { get; set; }

    /// <summary>The <see cref="LoggedPush.Guess"/> of the last logged write.</summary>
    public int? Guess { get; set; }

    /// <summary>Its queues whose rule <see cref="WaitRule.EndsWithKey"/>.</summary>
    public int Dependents { get; set; }
}

/// <param name="Group">See <see cref="WaitRule.Queue"/>.</param>
internal readonly record struct WaitQueueName(WaitedKey Key, ValueKind Kind, string? Group);

/// <summary>The clients that compete for the same things at one key: its pops, or a consumer group. A read takes nothing away, and has a queue of its own.</summary>
/// <remarks>One count decides for a whole queue, so a client that comes or goes costs the same however many wait.</remarks>
internal sealed class WaitQueue
{
    public WaitQueue(WaitQueueName name, WaitRule rule, byte[][] args)
    {
        (Name, Rule, Args) = (name, rule, args);
        Place = IsOfPops ? Key.Queues.AddFirst(this) : Key.Queues.AddLast(this);
    }

    public WaitQueueName Name { get; }

    public WaitedKey Key => Name.Key;

    public LinkedListNode<WaitQueue> Place { get; }

    public WaitRule Rule { get; }

    /// <summary>A command that stands for those of all its clients.</summary>
    public byte[][] Args { get; }

    public bool IsOfRead => Rule.ReadOfKey is not null;

    public bool IsOfPops => !IsOfRead && Name.Group is null;

    /// <summary>In the order in which they came.</summary>
    public LinkedList<Waiter> Waiters { get; } = [];

    /// <summary>The <see cref="Waiter.Number"/> of its oldest client.</summary>
    public long FirstNumber => Waiters.First?.Value.Number ?? long.MaxValue;

    /// <summary>A look has found its key. Only kept for a rule with a <see cref="WaitRule.LastRead"/>.</summary>
    public bool HasSeenKey { get; set; }

    /// <summary>Clients whose commands run for this queue.</summary>
    public int Running { get; set; }

    /// <summary>It is to be looked at.</summary>
    public bool IsReady { get; set; }

    /// <summary>It is being looked at.</summary>
    public bool IsTaken { get; set; }

    /// <summary>Has it looked at when its key expires, or when something becomes due for it.</summary>
    public Timer? Alarm { get; set; }

    /// <summary>The alarm has rung since the last look.</summary>
    public bool HasRung { get; set; }
}
