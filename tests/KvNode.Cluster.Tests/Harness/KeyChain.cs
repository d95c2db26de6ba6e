using System.Diagnostics;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>A reply that lists keys of a <see cref="KeyChain"/>.</summary>
/// <param name="Covered">The reply speaks of the keys with these numbers.</param>
/// <param name="Earlier">The read before it in its pipeline; null: there is none.</param>
internal sealed record ChainRead(string Command, long Called, long Returned, Func<int, bool> Covered, HashSet<int> Present, ChainRead? Earlier = null);

/// <summary>The history of keys that one writer makes and deletes in a known order, and the judge of its reads. Any thread.</summary>
/// <remarks>The writer's steps are a sequence, so each state is a <em>cut</em>: the number of steps that have run. A history is linearizable, and keeps
/// the order of each connection, if each read shows a cut of its own time, and no read shows an earlier cut than one that came before it.
/// The general checker does not look at the order of a pipeline across keys. A key with a step of unknown outcome is not judged.</remarks>
/// <param name="window">A key is deleted when so many later ones were made; null: never.</param>
internal sealed class KeyChain(string prefix, int? window)
{
    private readonly Lock _lock = new();
    private readonly List<Step> _steps = [];
    private readonly List<(int Made, int? Deleted)> _keys = [];
    private readonly List<(ChainRead Read, int? Cut)> _reads = [];
    private int _deletions;
    private int _readCount;

    public string Pattern => $"{prefix}*";

    /// <summary>The number of the next key.</summary>
    public int Count { get; private set; }

    /// <summary>The finished attempts of readers. The writer waits for them, because keys that never rest cannot be read.</summary>
    public int Attempts => Volatile.Read(ref _readCount);

    public string NameOf(int key) => $"{prefix}{key:D7}";

    public int NumberOf(string name) => int.Parse(name[prefix.Length..]);

    public void NoteAttempt() => Interlocked.Increment(ref _readCount);

    /// <summary>The writer calls it before it sends the step.</summary>
    public Step NextStep()
    {
        using var locked = _lock.EnterScope();
        var deletes = Count - _deletions > window;
        var step = new Step(_steps.Count, deletes ? _deletions++ : Count++, deletes, Stopwatch.GetTimestamp());
        if (deletes)
        {
            _keys[step.Key] = (_keys[step.Key].Made, step.Index);
        }
        else
        {
            _keys.Add((step.Index, null));
        }

        _steps.Add(step);
        return step;
    }

    /// <param name="cut">Of a read within the writer's pipeline.</param>
    public void Add(ChainRead read, int? cut = null)
    {
        using var locked = _lock.EnterScope();
        _reads.Add((read, cut));
    }

    /// <summary>The keys that were certainly made. All clients have stopped.</summary>
    public int[] Made() => [.. Enumerable.Range(0, Count).Where(key => _steps[_keys[key].Made].HasRun == true)];

    /// <summary>Gives each read the earliest cut that it can have, which leaves the most to the later ones. All clients have stopped.</summary>
    /// <returns>Null: the history is right.</returns>
    public string? FindViolation()
    {
        var cuts = new Dictionary<ChainRead, int>(ReferenceEqualityComparer.Instance);
        var returned = new PriorityQueue<int, long>();
        var floor = 0;
        foreach (var (read, fixedCut) in _reads.OrderBy(static pair => pair.Read.Called))
        {
            while (returned.TryPeek(out _, out var time) && time < read.Called)
            {
                floor = Math.Max(floor, returned.Dequeue());
            }

            var acknowledged = _steps.FindLastIndex(step => step.HasRun == true && step.Returned < read.Called) + 1;
            var first = Math.Max(Math.Max(floor, acknowledged), read.Earlier is null ? fixedCut ?? 0 : cuts[read.Earlier]);
            var last = fixedCut ?? _steps.FindLastIndex(step => step.Called < read.Returned) + 1;
            var cut = first;
            while (cut <= last && !Shows(read, cut))
            {
                cut++;
            }

            if (cut > last)
            {
                return Describe(read, first, last);
            }

            cuts[read] = cut;
            returned.Enqueue(cut, read.Returned);
        }

        return _steps.Find(step => step is { Deletes: true, HasRun: true } && _steps[_keys[step.Key].Made].HasRun is { } wasMade && wasMade != step.HasFound) is { } wrong
            ? $"the reply of {wrong} contradicts {_steps[_keys[wrong.Key].Made]}"
            : null;
    }

    public override string ToString() => $"{Pattern}: {_steps.Count} steps, {_steps.Count(static step => step.HasRun is null)} unknown, {_reads.Count} reads";

    private bool Shows(ChainRead read, int cut)
    {
        for (var key = Count - 1; key >= 0; key--)
        {
            if (read.Covered(key) && ExistsAt(key, cut) is { } exists && exists != read.Present.Contains(key))
            {
                return false;
            }
        }

        return true;
    }

    /// <returns>Null: nobody knows.</returns>
    private bool? ExistsAt(int key, int cut)
    {
        var (made, deleted) = _keys[key];
        return HasRun(made) & !HasRun(deleted);

        bool? HasRun(int? step) => step is not { } index || (index >= cut && _steps[index].HasRun is not null) ? false : _steps[index].HasRun;
    }

    private string Describe(ChainRead read, int first, int last)
    {
        var shown = Math.Max(0, Math.Min(first, last) - 4);
        return $"no moment has the reply of {read.Command}. It lists {string.Join(' ', read.Present.Order().TakeLast(40))}, and its cut must be from {first} to {last}:\n"
            + string.Join('\n', _steps.Skip(shown).Take(Math.Min(60, Math.Max(first, last) - shown + 2)));
    }

    /// <summary>Its writer fills in the outcome.</summary>
    internal sealed record Step(int Index, int Key, bool Deletes, long Called)
    {
        /// <summary>Null: unknown.</summary>
        public bool? HasRun { get; set; }

        /// <summary>A deletion has found its key.</summary>
        public bool HasFound { get; set; }

        public long Returned { get; set; }

        public override string ToString() => $"step {Index}: {(Deletes ? "delete" : "make")} {Key}, has run: {HasRun?.ToString() ?? "unknown"}";
    }
}
