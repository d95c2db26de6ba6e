using System.Buffers;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using KvNode.Search.Records;
using KvNode.Search.Records.Vectors;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries.Vectors;

/// <summary>Searches a field by its <see cref="CodeBlock"/>s. It measures only vectors whose lower bounds are within the limit, so hard data costs time, and no recall.</summary>
/// <remarks>It first computes the bounds of a window of blocks. The best of these are the seeds: they are measured first, and make the limit tight for all others.</remarks>
internal sealed class BlockSearch : IDisposable
{
    private const int WindowSlotsMax = 128 * 1024;
    private const int SeedsPerResult = 2;
    private const int SpareSeeds = 4;
    private const int QueueMax = 1024;
    private const int CodeBytesPerStep = 128;

    // A cold block of bytes is read as a whole. From so many survivors of its signs on, that costs less than their vectors.
    private const int ColdRefinedMin = 64;

    // As a bound, it is within no limit.
    private const float Excluded = float.NaN;

    private readonly IndexView _index;
    private readonly Field _field;
    private readonly CodeForm _form;
    private readonly CodeState _state;
    private readonly Neighbors _nearest;
    private readonly ByteBounds _bytes;

    // Null: the search is exact.
    private readonly SignBounds? _signs;
    private readonly int[] _slots;
    private readonly float[] _bounds;
    private readonly List<(byte[] Name, int At, int Slots)> _window = [];
    private readonly List<Neighbor> _queue = [];

    // The priority is the negative bound, so the worst seed comes first.
    private readonly PriorityQueue<(long Number, int At), float> _seeds = new();
    private int _used;
    private int _coldBlocks;

    /// <param name="query">See <see cref="CodeForm.TryPrepare"/>.</param>
    public BlockSearch(IndexView index, Field field, CodeState state, float[] query, Neighbors nearest)
    {
        _index = index;
        _field = field;
        _form = new CodeForm(field.Vector!);
        _state = state;
        _nearest = nearest;
        var candidates = Math.Min(nearest.Candidates.Count, state.Vectors);
        var usesSigns = _form.HasSigns && candidates > SearchLimits.ExactVectorsMax;

        // It pays in advance, so a long search leaves its socket loop before it has done any work.
        index.Budget.Spend((usesSigns ? state.Vectors / 8 : candidates) * _form.Width / CodeBytesPerStep);
        _signs = usesSigns ? new SignBounds(_form, query) : null;
        _bytes = new ByteBounds(new CenteredQuery(_form.Metric, query, usesSigns ? CenteredQuery.UsualRounding : CenteredQuery.WorstRounding(_form.Width)));
        _slots = new int[_form.BlockCodes];
        var windowSlots = (int)Math.Min(WindowSlotsMax, (2 * state.Vectors) + _form.BlockCodes);
        index.Budget.Fit(windowSlots * sizeof(float));
        _bounds = ArrayPool<float>.Shared.Rent(windowSlots);
    }

    public void Run()
    {
        var start = Items.Of(_signs is null ? Items.ByteBlock : Items.SignBlock, _field);
        using (var blocks = _index.Scan(start, Items.EndOf(start)))
        {
            while (blocks.MoveNext())
            {
                if (_used + _form.BlockCodes > _bounds.Length)
                {
                    EndWindow();
                }

                _index.Budget.Spend(SearchLimits.LookupSteps);
                Add(blocks.Name.ToArray(), new CodeBlock(blocks.Value, _form.Width));
            }
        }

        EndWindow();
        if (_state.MarkedVectors > 0)
        {
            _nearest.Measure(Marked().Where(_nearest.Candidates.Contains));
        }

        if (_state.TailVectors > 0)
        {
            _nearest.MeasureFrom(_state.CodedNumber + 1);
        }
    }

    public void Dispose() => ArrayPool<float>.Shared.Return(_bounds);

    /// <summary>The first position behind another whose number is not below this one.</summary>
    private static int Seek(ReadOnlySpan<long> numbers, int after, long number)
    {
        var stride = 1;
        while (after + stride < numbers.Length && numbers[after + stride] < number)
        {
            after += stride;
            stride *= 2;
        }

        var found = numbers[(after + 1)..Math.Min(after + stride, numbers.Length)].BinarySearch(number);
        return after + 1 + (found < 0 ? ~found : found);
    }

    private IEnumerable<long> Marked()
    {
        var start = Items.Of(Items.Mark, _field);
        using var marks = _index.Scan(start, Items.EndOf(start));
        while (marks.MoveNext())
        {
            _index.Budget.Spend(1);
            yield return Items.NumberOf(marks.Name);
        }
    }

    private void Add(byte[] name, CodeBlock block)
    {
        var bounds = _bounds.AsSpan(_used, block.Slots);
        if (_signs is not null && _nearest.Candidates.Listed is null)
        {
            _signs.Compute(block, bounds);
            bounds[block.Count..].Fill(Excluded);
        }
        else if (!TryBoundCandidates(block, bounds))
        {
            return;
        }

        // A search by radius alone has its limit from the start.
        if (_nearest.Most != long.MaxValue)
        {
            PickSeeds(block.Numbers, bounds);
        }

        _window.Add((name, _used, bounds.Length));
        _used += bounds.Length;
    }

    /// <returns>False: the block has no candidate.</returns>
    private bool TryBoundCandidates(CodeBlock block, Span<float> bounds)
    {
        var slots = CandidatesAmong(block.Numbers);
        if (slots.IsEmpty)
        {
            return false;
        }

        if (_signs is null)
        {
            bounds.Fill(Excluded);
            _bytes.Compute(block, slots, bounds);
            return true;
        }

        _signs.Compute(block, bounds);
        var next = 0;
        foreach (var slot in slots)
        {
            bounds[next..slot].Fill(Excluded);
            next = slot + 1;
        }

        bounds[next..].Fill(Excluded);
        return true;
    }

    /// <summary>The slots of the candidates. Without a filter, those of expired keys are among them.</summary>
    private Span<int> CandidatesAmong(ReadOnlySpan<long> numbers)
    {
        var count = 0;
        if (_nearest.Candidates.Listed is null)
        {
            for (; count < numbers.Length; count++)
            {
                _slots[count] = count;
            }

            return _slots.AsSpan(0, count);
        }

        var listed = CollectionsMarshal.AsSpan(_nearest.Candidates.Listed);
        for (int slot = 0, at = 0; slot < numbers.Length && at < listed.Length;)
        {
            if (numbers[slot] < listed[at])
            {
                slot = Seek(numbers, slot, listed[at]);
            }
            else if (listed[at] < numbers[slot])
            {
                at = Seek(listed, at, numbers[slot]);
            }
            else
            {
                _slots[count++] = slot++;
                at++;
            }
        }

        return _slots.AsSpan(0, count);
    }

    private Span<int> SlotsWithin(ReadOnlySpan<float> bounds, float limit)
    {
        var fours = FixedMath.Fours(bounds);
        var limits = Vector128.Create(limit);
        var count = 0;
        for (var i = 0; i < fours.Length; i += 4)
        {
            var some = fours.Slice(i, 4);
            var mask = Vector128.LessThanOrEqual(some[0], limits).ExtractMostSignificantBits()
                | (Vector128.LessThanOrEqual(some[1], limits).ExtractMostSignificantBits() << 4)
                | (Vector128.LessThanOrEqual(some[2], limits).ExtractMostSignificantBits() << 8)
                | (Vector128.LessThanOrEqual(some[3], limits).ExtractMostSignificantBits() << 12);
            for (; mask != 0; mask &= mask - 1)
            {
                _slots[count++] = (4 * i) + BitOperations.TrailingZeroCount(mask);
            }
        }

        return _slots.AsSpan(0, count);
    }

    private void PickSeeds(ReadOnlySpan<long> numbers, ReadOnlySpan<float> bounds)
    {
        var most = (SeedsPerResult * _nearest.Most) + SpareSeeds;
        var limit = _seeds.Count == most && _seeds.TryPeek(out _, out var worst) ? -worst : _nearest.Limit;
        foreach (var slot in SlotsWithin(bounds, limit))
        {
            if (float.IsNegativeInfinity(bounds[slot]))
            {
                // Its code tells nothing.
                continue;
            }

            if (_seeds.Count < most)
            {
                _seeds.Enqueue((numbers[slot], _used + slot), -bounds[slot]);
            }
            else
            {
                _ = _seeds.EnqueueDequeue((numbers[slot], _used + slot), -bounds[slot]);
            }
        }
    }

    private void EndWindow()
    {
        while (_seeds.TryDequeue(out var seed, out _))
        {
            Enqueue(_bounds[seed.At], seed.Number);
            _bounds[seed.At] = Excluded;
        }

        MeasureQueue();
        foreach (var (name, at, slots) in _window)
        {
            EnqueueSurvivors(name, _bounds.AsSpan(at, slots));
            if (_queue.Count >= QueueMax)
            {
                MeasureQueue();
            }
        }

        MeasureQueue();
        _window.Clear();
        _used = 0;
    }

    private void EnqueueSurvivors(byte[] name, Span<float> bounds)
    {
        var slots = SlotsWithin(bounds, _nearest.Limit);
        if (slots.IsEmpty)
        {
            return;
        }

        byte[] nameOfBytes = [Items.ByteBlock, .. name.AsSpan(1)];
        var refines = _signs is not null && IsWorthReading(nameOfBytes, slots.Length);
        _index.Budget.Spend(SearchLimits.LookupSteps + (slots.Length * _form.Width / CodeBytesPerStep));
        var block = new CodeBlock(_index.RecordOf(refines ? nameOfBytes : name), _form.Width);
        if (refines)
        {
            _bytes.Compute(block, slots, bounds);
        }

        foreach (var slot in slots)
        {
            if (bounds[slot] <= _nearest.Limit)
            {
                Enqueue(bounds[slot], block.Numbers[slot]);
            }
        }
    }

    /// <summary>Each search reads one cold block, so that all get into memory where there is room.</summary>
    private bool IsWorthReading(byte[] nameOfBytes, int survivors)
    {
        if (survivors < ColdRefinedMin && _index.Ahead.IsCold(nameOfBytes))
        {
            _coldBlocks++;
            return _coldBlocks == 1;
        }

        return true;
    }

    private void Enqueue(float bound, long number)
    {
        if (_nearest.Candidates.Contains(number))
        {
            _queue.Add(new Neighbor(bound, number));
        }
    }

    private void MeasureQueue()
    {
        if (_nearest.Most != long.MaxValue)
        {
            _queue.Sort(Neighbor.Compare);
        }

        _nearest.Measure(_queue);
        _queue.Clear();
    }
}
