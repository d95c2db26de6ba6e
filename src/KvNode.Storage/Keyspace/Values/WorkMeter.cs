using System.Diagnostics.CodeAnalysis;

namespace KvNode.Storage;

/// <summary>Counts the logical work of the commands on a view, and ends them at a budget. A unit of work is about a nanosecond of Redis.</summary>
/// <remarks>A write must be charged the same on every node. So no charge depends on tombstones, expired keys, cached ranks, the form of a value,
/// the reply or a watcher. Such work runs in a <see cref="Pause"/>. Each charge may throw <see cref="OverBudgetException"/>: charge before the
/// work, and hold what must be given back in a using or a finally. The prices are a part of the log's meaning.</remarks>
public sealed class WorkMeter
{
    public const int LookupPrice = 100;
    public const int VisitPrice = 40;
    public const int WritePrice = 250;

    /// <summary>A comparison, a hash, a cell of a table.</summary>
    public const int StepPrice = 5;

    /// <summary>So many bytes that are read or copied cost one unit.</summary>
    public const int BytesPerUnit = 4;

    /// <summary>The memory of a record in the write buffer, beside its name and value.</summary>
    public const int RecordBytes = 64;

    private long _workMax = long.MaxValue;
    private long _bytesMax = long.MaxValue;

    /// <summary>Units of work since <see cref="Start"/>.</summary>
    public long Work { get; private set; }

    /// <summary>Bytes that were added to the write buffer since <see cref="Start"/>.</summary>
    public long WrittenBytes { get; private set; }

    /// <summary>Bytes that the present command holds beside them.</summary>
    public long HeldBytes { get; private set; }

    /// <summary>Counts from zero. Without arguments there is no budget.</summary>
    /// <param name="bytesMax">For written and held bytes together.</param>
    public void Start(long workMax = long.MaxValue, long bytesMax = long.MaxValue) =>
        (_workMax, _bytesMax, Work, WrittenBytes, HeldBytes) = (workMax, bytesMax, 0, 0, 0);

    /// <summary>Lifts the budget, and keeps the counts.</summary>
    public void Stop() => (_workMax, _bytesMax) = (long.MaxValue, long.MaxValue);

    /// <summary>A key or an item is looked up by a name of this length, whether it exists or not.</summary>
    public void Lookup(int nameBytes) => Charge(LookupPrice + ((uint)nameBytes / BytesPerUnit));

    /// <summary>A walk meets live keys or items, with so many bytes together.</summary>
    public void Visit(long bytes, long count = 1) => Charge((count * VisitPrice) + (bytes / BytesPerUnit));

    /// <summary>Keys or items are stored or deleted, with so many bytes together.</summary>
    public void Write(long bytes, long count = 1)
    {
        WrittenBytes += (count * RecordBytes) + bytes;
        Charge((count * WritePrice) + (bytes / BytesPerUnit));
        CheckBytes();
    }

    /// <summary>Bytes of a value are read, compared or copied.</summary>
    public void Read(long bytes) => Charge(bytes / BytesPerUnit);

    /// <summary>The command fills memory, and keeps it until it ends or calls <see cref="Release"/>.</summary>
    public void Hold(long bytes)
    {
        HeldBytes += bytes;
        Charge(bytes / BytesPerUnit);
        CheckBytes();
    }

    public void Release(long bytes) => HeldBytes -= bytes;

    /// <summary>Plain computing: see <see cref="StepPrice"/>.</summary>
    public void Compute(long steps) => Charge(steps * StepPrice);

    /// <summary>Until the result is disposed, nothing counts and nothing throws.</summary>
    public Paused Pause() => new(this);

    private void Charge(long units)
    {
        if ((Work += units) > _workMax)
        {
            Throw(isMemory: false);
        }
    }

    private void CheckBytes()
    {
        if (WrittenBytes + HeldBytes > _bytesMax)
        {
            Throw(isMemory: true);
        }
    }

    [DoesNotReturn]
    private static void Throw(bool isMemory) => throw new OverBudgetException(isMemory);

    /// <summary>The meter as it was before a pause.</summary>
    public readonly ref struct Paused
    {
        private readonly WorkMeter _meter;
        private readonly (long, long, long, long, long) _before;

        internal Paused(WorkMeter meter)
        {
            _meter = meter;
            _before = (meter._workMax, meter._bytesMax, meter.Work, meter.WrittenBytes, meter.HeldBytes);
            meter.Stop();
        }

        public void Dispose() => (_meter._workMax, _meter._bytesMax, _meter.Work, _meter.WrittenBytes, _meter.HeldBytes) = _before;
    }
}

/// <summary>The commands on a view have used up the budget of its <see cref="WorkMeter"/>. Only the code that set the budget catches it.</summary>
public sealed class OverBudgetException(bool isMemory) : Exception("a command is beyond its budget")
{
    /// <summary>The bytes ran out, and not the work.</summary>
    public bool IsMemory { get; } = isMemory;
}
