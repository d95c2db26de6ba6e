using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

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

    // The write buffer reuses the memory of a value of this length. One that keeps growing takes about so many times its last length.
    private const int RewrittenBytesMin = 1024;
    private const int RewrittenCopiesMax = 8;

    // A read reports its work to its quota in portions of 2 to this power.
    private const int PortionBits = 16;

    // The load of a byte that is written in an exemption. A record then has about the price of a write.
    private const int ExemptByteLoad = 4;

    // A node rarely has to count a collection, so a batch bears only this part of the price, up to a bound.
    private const int CountLoadDivisor = 16;
    private const int CountLoadMax = 625_000;

    // The bytes that the versions of each rewritten value have taken from the budget.
    private readonly Dictionary<ulong, long> _rewritten = [];

    // The collections whose ranks are paid for.
    private readonly HashSet<ulong> _ranked = [];
    private readonly HashSet<ulong> _rankedInBatch = [];
    private long _countWork;
    private long _countLoad;
    private long _workMax = long.MaxValue;
    private long _bytesMax = long.MaxValue;
    private long _heldMax = long.MaxValue;
    private long _freeWork;
    private long _freeBytes;
    private bool _sparesRemovals;
    private bool _sparesRewrites;

    /// <summary>Units of work since <see cref="Start"/>.</summary>
    public long Work { get; private set; }

    /// <summary>Bytes that were added to the write buffer since <see cref="Start"/>.</summary>
    public long WrittenBytes { get; private set; }

    /// <summary>Bytes that the present command holds beside them.</summary>
    public long HeldBytes { get; private set; }

    /// <summary>The most of <see cref="HeldBytes"/> since somebody has set it to 0.</summary>
    public long HeldBytesPeak { get; set; }

    /// <summary>Units of work that no budget pays for. All nodes count the same.</summary>
    public long ExemptWork { get; private set; }

    /// <summary>Work and memory in one number. Its growth during a write is the same on all nodes, and decides where a batch of writes stops.</summary>
    public long Load => Work - _countWork + WrittenBytes + ExemptWork;

    /// <summary>There is a budget, and no pause. Without one, nobody need work to find a price.</summary>
    public bool IsOn => _workMax != long.MaxValue;

    /// <summary>A command may copy so many bytes of items that stay, in place of removing the others one by one.</summary>
    public long KeptBytesMax => IsOn && _sparesRemovals ? (_bytesMax - WrittenBytes - HeldBytes) / 2 : long.MaxValue;

    /// <summary>Counts from zero. Without arguments there is no budget.</summary>
    /// <param name="bytesMax">For written and held bytes together.</param>
    /// <param name="sparesRemovals">From cluster level 3 on: deleted items take none of these bytes.</param>
    /// <param name="sparesRewrites">From cluster level 4 on: see <see cref="NoteRewrite"/>.</param>
    public void Start(long workMax = long.MaxValue, long bytesMax = long.MaxValue, bool sparesRemovals = false, bool sparesRewrites = false)
    {
        _sparesRewrites = sparesRewrites;
        _rewritten.Clear();
        _sparesRemovals = sparesRemovals;
        (_workMax, _bytesMax, Work, WrittenBytes, HeldBytes) = (workMax, bytesMax, 0, 0, 0);
        (_freeWork, _freeBytes, _heldMax) = (0, 0, long.MaxValue);
        _ranked.Clear();
        _countWork = 0;
    }

    /// <summary>Forgets the collections of <see cref="TakeCountLoad"/>.</summary>
    public void BeginBatch()
    {
        _rankedInBatch.Clear();
        _countLoad = 0;
    }

    /// <summary>The load of counting the collections whose ranks the batch's writes have first asked for since the last call. <see cref="Load"/> leaves it out.</summary>
    public long TakeCountLoad()
    {
        var load = _countLoad;
        _countLoad = 0;
        return load;
    }

    /// <summary>Adds to the bytes of a budget.</summary>
    public void Allow(long bytes) => _bytesMax += IsOn ? bytes : 0;

    /// <summary>Takes bytes from a budget that only some nodes need. They are not counted as written.</summary>
    public void Reserve(long bytes)
    {
        Allow(-bytes);
        CheckBytes();
    }

    /// <summary>A command has ended, and holds nothing any more.</summary>
    public void EndCommand() => HeldBytes = 0;

    /// <summary>Lifts the budget, and keeps the counts.</summary>
    public void Stop() => (_workMax, _bytesMax, _heldMax) = (long.MaxValue, long.MaxValue, long.MaxValue);

    /// <summary>For commands without a budget: until <see cref="Stop"/>, each may <see cref="Hold"/> only so much.</summary>
    public void BoundHeld(long bytes) => _heldMax = bytes;

    /// <summary>A key or an item is looked up by a name of this length, whether it exists or not.</summary>
    public void Lookup(int nameBytes) => Charge(LookupPrice + ((uint)nameBytes / BytesPerUnit));

    /// <summary>A walk meets live keys or items, with so many bytes together.</summary>
    public void Visit(long bytes, long count = 1) => Charge((count * VisitPrice) + (bytes / BytesPerUnit));

    /// <summary>The same, unless it would exceed the budget.</summary>
    internal bool TryVisit(long bytes, long count)
    {
        var isWithin = Work + (count * VisitPrice) + (bytes / BytesPerUnit) <= _workMax;
        if (isWithin)
        {
            Visit(bytes, count);
        }

        return isWithin;
    }

    /// <summary>Keys or items are stored or deleted, with so many bytes together.</summary>
    public void Write(long bytes, long count = 1)
    {
        WrittenBytes += (count * RecordBytes) + bytes;
        Charge((count * WritePrice) + (bytes / BytesPerUnit));
        CheckBytes();
    }

    /// <summary>An item with a name of this length is deleted.</summary>
    public void RemoveItem(int nameBytes)
    {
        _bytesMax += _sparesRemovals && _bytesMax != long.MaxValue ? (long)RecordBytes + nameBytes : 0;
        Write(nameBytes);
    }

    /// <summary>The reply gets an item that the command removes. It must not be lost, so it counts where the removal does not.</summary>
    public void HoldRemoved(int bytes)
    {
        const int FrameBytes = 16;
        if (_sparesRemovals)
        {
            HeldBytes += (long)bytes + FrameBytes;
            CheckBytes();
        }
    }

    /// <summary>Bytes of a value are read, compared or copied.</summary>
    public void Read(long bytes) => Charge(bytes / BytesPerUnit);

    /// <summary>The command fills memory, and keeps it until it ends or calls <see cref="Release"/>.</summary>
    public void Hold(long bytes)
    {
        HeldBytes += bytes;
        Charge(bytes / BytesPerUnit);
        CheckBytes();
        if (HeldBytes > _heldMax)
        {
            Throw(isMemory: true);
        }

        HeldBytesPeak = Math.Max(HeldBytesPeak, HeldBytes);
        ReadQuota.Report(ReadMemory.Gathered, HeldBytes);
    }

    public void Release(long bytes) => HeldBytes -= bytes;

    /// <summary>Plain computing: see <see cref="StepPrice"/>.</summary>
    public void Compute(long steps) => Charge(steps * StepPrice);

    /// <summary>Begins a command that no budget may end. It is counted all the same.</summary>
    public Lifted Lift()
    {
        var lifted = new Lifted(_workMax, _bytesMax, Work, WrittenBytes);
        (_workMax, _bytesMax) = (IsOn ? long.MaxValue - 1 : long.MaxValue, long.MaxValue);
        return lifted;
    }

    /// <summary>That command has ended. The largest of its kind is free, and the others count against the budget.</summary>
    public void Lower(in Lifted lifted)
    {
        (_workMax, _bytesMax) = (lifted.WorkMax, lifted.BytesMax);
        if (IsOn)
        {
            var (work, bytes) = (Math.Max(_freeWork, Work - lifted.Work), Math.Max(_freeBytes, WrittenBytes - lifted.WrittenBytes));
            (_workMax, _bytesMax, _freeWork, _freeBytes) = (_workMax + work - _freeWork, _bytesMax + bytes - _freeBytes, work, bytes);
            Charge(0);
            CheckBytes();
        }
    }

    /// <summary>Until the result is disposed, nothing counts and no budget throws.</summary>
    public Paused Pause() => new(this, isExemption: false);

    /// <summary>A pause in which all nodes write the same. These writes count as <see cref="ExemptWork"/>.</summary>
    public Paused Exempt() => new(this, isExemption: true);

    public void AddExemptWork(long units) => ExemptWork += units;

    /// <summary>A collection's only item was written. Beyond a few copies, the budget gets these bytes back.</summary>
    internal void NoteRewrite(ulong id, int bytes)
    {
        if (!_sparesRewrites || _bytesMax == long.MaxValue || bytes < RewrittenBytesMin)
        {
            return;
        }

        var taken = _rewritten.GetValueOrDefault(id);
        var needed = Math.Clamp(((long)RewrittenCopiesMax * bytes) - taken, 0, bytes);
        _rewritten[id] = taken + needed;
        _bytesMax += bytes - needed;
    }

    /// <summary>Charges the counting of a collection's items once, whether this node has counted them already or not. A node remembers only so
    /// many counts, so the meter does too.</summary>
    /// <param name="isCounted">This node has the counts, so a read's quota need not hear of them.</param>
    /// <param name="isWriting">All nodes run the command.</param>
    internal void CountRanks(ulong id, long items, bool isCounted, bool isWriting)
    {
        if (!IsOn || !_ranked.Add(id))
        {
            return;
        }

        if (_ranked.Count > RankedCollections.RememberedMax / 2)
        {
            _ranked.Clear();
        }

        var price = items * VisitPrice;
        if (isWriting && _rankedInBatch.Add(id))
        {
            _countLoad += Math.Min(price / CountLoadDivisor, CountLoadMax);
        }

        _countWork += price;
        using var quota = ReadQuota.Enter(isCounted ? null : ReadQuota.Current);
        Charge(price);
    }

    /// <summary>The count of a collection is paid for, or leaves most of the budget.</summary>
    internal bool AffordsRanks(ulong id, long items) => IsOn && (_ranked.Contains(id) || Work + (items * VisitPrice) <= _workMax / 8);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Charge(long units)
    {
        var before = Work;
        Work = before + units;
        if (Work > _workMax || (Work ^ before) >> PortionBits != 0)
        {
            EndPortion(before);
        }
    }

    private void EndPortion(long workBefore)
    {
        if (Work > _workMax)
        {
            Throw(isMemory: false);
        }

        ReadQuota.Current?.Spend(((Work >> PortionBits) - (workBefore >> PortionBits)) << PortionBits);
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

    /// <summary>The meter as it was before <see cref="Lift"/>.</summary>
    public readonly record struct Lifted(long WorkMax, long BytesMax, long Work, long WrittenBytes);

    /// <summary>The meter as it was before a pause. The default pauses nothing.</summary>
    public readonly ref struct Paused
    {
        private readonly WorkMeter? _meter;
        private readonly (long, long, long, long, long, long) _before;
        private readonly long _exemptWork;
        private readonly bool _isExemption;

        internal Paused(WorkMeter meter, bool isExemption)
        {
            _meter = meter;
            _before = (meter._workMax, meter._bytesMax, meter._heldMax, meter.Work, meter.WrittenBytes, meter.HeldBytes);
            _exemptWork = meter.ExemptWork;
            _isExemption = isExemption;
            meter.Stop();
        }

        public void Dispose()
        {
            if (_meter is null)
            {
                return;
            }

            var written = _meter.WrittenBytes;
            (_meter._workMax, _meter._bytesMax, _meter._heldMax, _meter.Work, _meter.WrittenBytes, _meter.HeldBytes) = _before;
            _meter.ExemptWork = _isExemption ? _meter.ExemptWork + ((written - _meter.WrittenBytes) * ExemptByteLoad) : _exemptWork;
        }
    }
}

/// <summary>The commands on a view have used up the budget of its <see cref="WorkMeter"/>. Only the code that set the budget catches it.</summary>
public sealed class OverBudgetException(bool isMemory) : Exception("a command is beyond its budget")
{
    /// <summary>The bytes ran out, and not the work.</summary>
    public bool IsMemory { get; } = isMemory;
}
