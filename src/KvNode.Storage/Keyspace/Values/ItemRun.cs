using System.Buffers;

namespace KvNode.Storage;

/// <summary>See <see cref="Collection.BeginRun"/>.</summary>
public readonly ref struct ItemRun
{
    private readonly ItemRemoval? _removal;

    internal ItemRun(ItemRemoval removal) => _removal = removal;

    public void Dispose() => _removal?.EndRun();
}

/// <summary>Deletes items in records. The first ones of a run get a tombstone each, and one <see cref="ItemTombstone"/> stands for the rest.</summary>
/// <remarks>Nodes may draw that line at different items. Watchers, ranks and the meter do not show it.</remarks>
internal sealed class ItemRemoval(LayerStack layers)
{
    // The open runs, the innermost last. Each is of another kind.
    private readonly Run[] _runs = [new(), new()];
    private readonly WaitingTombstones _waiting = new();
    private int _open;

    /// <summary>So many items of a run go one by one, and as many more for each range tombstone that the buffer has. So it is full before it has
    /// many. Only tests change it.</summary>
    public int SinglesMin { get; set; } = 16 * 1024;

    public ItemRun BeginRun(byte kind, ItemTwins twins, byte[]? onlyValue)
    {
        Invariant.Check(_open == 0 || (_open == 1 && _runs[0].Kind != kind), "two runs of items at most are deleted at a time, of different kinds");
        var run = _runs[_open++];
        (run.Kind, run.Twins, run.OnlyValue, run.SinglesLeft) = (kind, twins, onlyValue, (long)SinglesMin * (1 + layers.Top.ItemRanges.Length));
        return new ItemRun(this);
    }

    /// <param name="name">With the collection's id and the kind of the item.</param>
    public void Delete(ulong id, byte kind, ReadOnlySpan<byte> name)
    {
        layers.Top.Notes.NoteDeleted(++layers.Sequence, id, name);
        foreach (var run in _runs.AsSpan(0, _open))
        {
            if (!run.Covers(kind))
            {
                continue;
            }

            run.NoteDead(kind, name);
            if (!run.TryTake(kind, name))
            {
                _waiting.Add(layers.Top, layers.Sequence, name);
            }

            return;
        }

        layers.Top.Items.Delete(layers.Sequence, name);
    }

    public void EndRun()
    {
        var run = _runs[--_open];
        _waiting.Write(layers.Top);
        if (run.HasTaken)
        {
            layers.DeleteRange(run.End(++layers.Sequence));
        }

        run.EndStretch(layers.Top.Items, layers.Sequence);
    }

    private sealed class Run
    {
        // The names of the first and the last item that have no tombstone of their own.
        private byte[] _first = [];
        private ArrayBufferWriter<byte>? _last;
        private long _taken;

        // The ends of the run as a dead stretch. Walks pass its first few items without a search, so a short run copies no name.
        private DeadName _firstDead;
        private DeadName _lastDead;
        private long _dead;

        public byte Kind { get; set; }

        public ItemTwins Twins { get; set; }

        public byte[]? OnlyValue { get; set; }

        public long SinglesLeft { get; set; }

        public bool HasTaken => _taken > 0;

        public bool Covers(byte kind) => kind == Kind || kind == Twins.Kind;

        public void NoteDead(byte kind, ReadOnlySpan<byte> name)
        {
            if (kind != Kind || OnlyValue is not null || ++_dead < DeadRun.StepsPerSearch)
            {
                return;
            }

            _lastDead.Set(Tables.Items, name);
            if (_dead == DeadRun.StepsPerSearch)
            {
                _firstDead.Set(Tables.Items, name);
            }
        }

        /// <summary>Notes a long run as a dead stretch, so that not even the first walk passes its items.</summary>
        public void EndStretch(BufferItems items, ulong sequence)
        {
            if (_dead >= DeadRun.StepsMin)
            {
                // The stretch against the run's direction is empty, and is dropped.
                var moment = new WalkMoment(sequence, items.Added.Count, ClockMs: 0);
                items.Dead.Learn(_firstDead.AtOrAbove(), _lastDead.End(), moment, _dead);
                items.Dead.Learn(_lastDead.AtOrAbove(), _firstDead.End(), moment, _dead);
            }

            _firstDead.Clear();
            _lastDead.Clear();
            _dead = 0;
        }

        /// <returns>True when the run's tombstone will delete the item.</returns>
        public bool TryTake(byte kind, ReadOnlySpan<byte> name)
        {
            if (kind != Kind || --SinglesLeft >= 0)
            {
                return HasTaken && kind == Twins.Kind;
            }

            _first = _taken++ == 0 ? name.ToArray() : _first;
            (_last ??= new()).ResetWrittenCount();
            _last.Write(name);
            return true;
        }

        public ItemTombstone End(ulong sequence)
        {
            var last = _last!.WrittenSpan;
            var isAscending = last.SequenceCompareTo(_first) >= 0;

            // A zero byte behind a name is the next name there can be.
            byte[] end = [.. isAscending ? last : _first, 0];
            var range = new KeyRange { Start = isAscending ? _first : last, End = end, HasEnd = true };
            var tombstone = new ItemTombstone(range, Twins, OnlyValue) { Sequence = sequence, Keys = _taken };
            (_first, _last, _taken) = ([], null, 0);
            return tombstone;
        }
    }
}
