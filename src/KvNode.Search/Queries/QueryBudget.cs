using KvNode.Commands.Table.Costs;
using KvNode.Storage;

namespace KvNode.Search.Queries;

/// <summary>Bounds the time and the memory of one query. No estimate can tell its work, so it begins on its socket loop, and begins anew on another
/// thread when it turns out long.</summary>
internal sealed class QueryBudget(KeyspaceView view, MemoryBound memory) : IBudget
{
    private const int MeterStepsPerStep = 8;
    private const long QueryBytesMax = 1L << 30;

    private readonly long _beganMs = Environment.TickCount64;
    private long _checkedSteps;
    private long _heldBytes;

    public long Steps { get; private set; }

    public long TimeoutMs { get; set; } = SearchLimits.TimeoutMilliseconds;

    /// <summary>The wait for a backfill, which counts for the timeout.</summary>
    public long WaitedMs { get; init; }

    public long BytesMax { get; } = Math.Min(QueryBytesMax, memory.Bytes);

    /// <summary>The end of the error for memory.</summary>
    public string Remedy { get; set; } = "narrow it, or ask for fewer results";

    public void Spend(long steps)
    {
        if ((Steps += steps) - _checkedSteps > SearchLimits.PromptStepsMax)
        {
            Check();
        }
    }

    /// <summary>So many steps will follow. If they are too many for a socket loop, the query leaves it now.</summary>
    public void Expect(long steps)
    {
        if (Steps + steps - _checkedSteps > SearchLimits.PromptStepsMax)
        {
            Check();
        }
    }

    /// <summary>Holds memory that only saves time, while the query has used less than a quarter of its own.</summary>
    public bool TryCache(long bytes)
    {
        if (_heldBytes + bytes > BytesMax / 4)
        {
            return false;
        }

        Hold(bytes);
        return true;
    }

    /// <summary>Counts memory that stays in use. Negative: it is free again.</summary>
    public void Hold(long bytes)
    {
        _heldBytes += bytes;
        Fit(0);
    }

    /// <summary>Checks memory that is in use for a moment.</summary>
    public void Fit(long bytes)
    {
        if (_heldBytes + bytes > BytesMax)
        {
            throw new SearchException($"ERR the query needs more than {BytesMax} bytes of memory; {Remedy}");
        }

        ReadQuota.Report(ReadMemory.Query, _heldBytes + bytes);
    }

    /// <summary>Adds to a list that may grow with the data. A list that doubles has each element three times.</summary>
    public void Add<T>(List<T> list, T element)
    {
        Fit(list.Count == list.Capacity ? 3L * list.Count * System.Runtime.CompilerServices.Unsafe.SizeOf<T>() : 0);
        list.Add(element);
    }

    private void Check()
    {
        if (view.IsPrompt)
        {
            throw new LongWalkException("a query is long");
        }

        // The meter tells the read's quota, and has the budget of a transaction.
        view.Meter.Compute((Steps - _checkedSteps) * MeterStepsPerStep);
        _checkedSteps = Steps;
        if (Environment.TickCount64 - _beganMs + WaitedMs > TimeoutMs)
        {
            throw new SearchException("Timeout limit was reached");
        }
    }
}
