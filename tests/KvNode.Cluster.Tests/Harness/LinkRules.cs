using System.Collections.Concurrent;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>The lasting delay and packet loss of one direction.</summary>
internal readonly record struct Route(int DelayMilliseconds, double LossShare)
{
    private const int SegmentBytes = 1448;

    // Linux's least retransmission timeout.
    private const int TimeoutMilliseconds = 200;

    /// <summary>A proxy cannot drop packets, so it does what TCP makes of a loss. The bytes, and all behind them, wait for a fast retransmit or a timeout.</summary>
    public int DrawMilliseconds(int bytes)
    {
        var segments = (bytes + SegmentBytes - 1) / SegmentBytes;
        var isLost = Random.Shared.NextDouble() >= Math.Pow(1 - LossShare, segments);
        return isLost ? (3 * DelayMilliseconds) + (Random.Shared.Next(2) * TimeoutMilliseconds) : DelayMilliseconds;
    }
}

/// <summary>What the network does to bytes that one node sends to another, whoever opened the connection.</summary>
internal sealed class Link
{
    private volatile bool _isCut;
    private volatile bool _isHeld;
    private volatile int _delayMilliseconds;
    private volatile int _bytesPerSecond;
    private int _passedMarks;

    /// <summary>It is no fault, so it is never healed.</summary>
    public Route Route { get; init; }

    /// <summary>Nothing passes; what was sent waits, and passes when it is healed, as TCP would send it again.</summary>
    public bool IsCut
    {
        get => _isCut;
        set => _isCut = value;
    }

    /// <summary>Bytes wait as on a cut link, but new connections succeed.</summary>
    public bool IsHeld
    {
        get => _isHeld;
        set => _isHeld = value;
    }

    /// <summary>The link <see cref="IsHeld"/> from the first read that has these bytes.</summary>
    public byte[]? HeldAt
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The reads that <see cref="HeldAt"/> has held, and that have been sent on. A held read leaves only some time after <see cref="Heal"/>.</summary>
    public int PassedMarks => Volatile.Read(ref _passedMarks);

    /// <summary>Every byte arrives so much later.</summary>
    public int DelayMilliseconds
    {
        get => _delayMilliseconds;
        set => _delayMilliseconds = value;
    }

    /// <summary>0: as fast as it goes.</summary>
    public int BytesPerSecond
    {
        get => _bytesPerSecond;
        set => _bytesPerSecond = value;
    }

    public void NoteMarkPassed() => Interlocked.Increment(ref _passedMarks);

    public void Heal()
    {
        IsCut = false;
        HeldAt = null;
        IsHeld = false;
        DelayMilliseconds = 0;
        BytesPerSecond = 0;
    }
}

/// <summary>The links of a cluster, one for each ordered pair of nodes, however many there have been.</summary>
internal sealed class LinkRules(Func<int, int, Route>? route = null)
{
    private readonly ConcurrentDictionary<(int From, int To), Link> _links = [];

    public Link this[int from, int to] => _links.GetOrAdd((from, to), pair => new Link { Route = route?.Invoke(pair.From, pair.To) ?? default });

    /// <summary>No byte passes between a node of one side and one of the other.</summary>
    public void Partition(int[] side, int[] other)
    {
        foreach (var one in side)
        {
            foreach (var two in other)
            {
                this[one, two].IsCut = true;
                this[two, one].IsCut = true;
            }
        }
    }

    /// <summary>Cuts one direction only: these nodes are heard by nobody among those, and hear them.</summary>
    public void Silence(int[] from, int[] to)
    {
        foreach (var one in from)
        {
            foreach (var two in to)
            {
                this[one, two].IsCut = true;
            }
        }
    }

    public void HealAll()
    {
        foreach (var link in _links.Values)
        {
            link.Heal();
        }
    }
}
