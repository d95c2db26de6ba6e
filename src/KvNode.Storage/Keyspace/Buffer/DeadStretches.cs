namespace KvNode.Storage;

/// <summary>Stretches of names in which all layers together have only deleted or expired records. A walk that has passed one notes it, and
/// later walks jump over it.</summary>
/// <remarks>
/// <para>Writes do not look at the stretches. The buffer logs each key that may have come to life, and walks check that log before they jump.</para>
/// <para>Invariant: a stretch has no live record for a view that it <see cref="Stretch.HoldsFor"/>, if the log is checked up to that view's position.</para>
/// <para>Any thread that holds a reference to the buffer.</para>
/// </remarks>
internal sealed unsafe class DeadStretches(KeyLog log)
{
    private const int StretchesMax = 16 * 1024;
    private const int BytesMax = 4 * 1024 * 1024;

    // One search checks so many keys of the log. The walk goes on step by step meanwhile, so no walk waits for a long log.
    private const int ChecksPerSearch = 32;

    // A view that is further behind in the log notes nothing: all that came since would have to be checked again.
    private const int RechecksMax = 4096;

    private readonly Lock _gate = new();

    // In order, and disjoint.
    private readonly List<Stretch> _stretches = [];
    private volatile bool _hasAny;
    private int _checked;
    private long _bytes;

    // Steps that walks took to find the stretches. Checking a log that is much longer costs more than finding them again.
    private long _steps;

    /// <summary>Finds the stretch that a deleted record is in.</summary>
    /// <param name="mayEndThere">A stretch that ends just before the name will do too.</param>
    public bool TryFind(int table, ReadOnlySpan<byte> name, in WalkMoment moment, out Stretch found, bool mayEndThere = false)
    {
        found = default;
        if (!_hasAny)
        {
            return false;
        }

        lock (_gate)
        {
            if (!TryCheckLog(moment) || IndexOf(table, name, mayEndThere) is not (>= 0 and var index))
            {
                return false;
            }

            found = _stretches[index];
            return found.HoldsFor(moment);
        }
    }

    /// <summary>Notes that a view has no live record between the bounds of a <see cref="Stretch"/>.</summary>
    /// <param name="moment">The view's, with the time at which the last of the records expired.</param>
    /// <param name="steps">The walk has taken so many.</param>
    public void Learn(byte[] start, byte[] end, in WalkMoment moment, long steps)
    {
        var learned = new Stretch(start, end, moment.Sequence, moment.ClockMs);
        lock (_gate)
        {
            if (learned.IsEmpty || (_hasAny && _checked - moment.Logged > RechecksMax))
            {
                return;
            }

            ClearIfFull();
            _checked = _hasAny ? Math.Min(_checked, moment.Logged) : moment.Logged;
            _steps += steps;
            Merge(learned);
            _hasAny = true;
        }
    }

    /// <summary>Records have come to life that the log does not name.</summary>
    public void Forget()
    {
        lock (_gate)
        {
            Clear();
        }
    }

    private static int Compare(byte[] bound, int table, ReadOnlySpan<byte> name) =>
        DeadName.TableOf(bound) != table ? DeadName.TableOf(bound) - table : bound.AsSpan(DeadName.TableBytes).SequenceCompareTo(name);

    /// <returns>True when the log is checked up to the view's position.</returns>
    private bool TryCheckLog(in WalkMoment moment)
    {
        if (moment.Logged - _checked > RechecksMax + (4 * _steps))
        {
            Clear();
            return false;
        }

        for (var checks = 0; checks < ChecksPerSearch && _checked < moment.Logged; checks++)
        {
            Check(log[_checked++], moment);
        }

        return _checked >= moment.Logged;
    }

    private void Check(BufferKey* key, in WalkMoment moment)
    {
        var index = IndexOf(key->Table, BufferKey.Bytes(key));
        if (index < 0)
        {
            return;
        }

        var stretch = _stretches[index];
        var version = BufferKey.VisibleAt(key, moment.Sequence);
        if (version != null && version->Length == BufferVersion.Tombstone)
        {
            // The key has come and gone. If it comes again, it stands in the log again.
            _stretches[index] = stretch with { Sequence = Math.Max(stretch.Sequence, version->Sequence) };
            return;
        }

        RemoveAt(index, 1);
        var name = default(DeadName);
        name.Set(key->Table, BufferKey.Bytes(key));
        Insert(index, stretch with { Start = name.Above() });
        Insert(index, stretch with { End = name.AtOrBelow() });
        name.Clear();
        ClearIfFull();
    }

    /// <summary>One stretch takes the place of all that it meets.</summary>
    private void Merge(Stretch learned)
    {
        var from = CountEndingUpTo(DeadName.TableOf(learned.Start), learned.Start.AsSpan(DeadName.TableBytes));
        var to = from;
        for (; to < _stretches.Count && _stretches[to] is var old && old.Start.AsSpan().SequenceCompareTo(learned.End) <= 0; to++)
        {
            learned = new Stretch(
                old.Start.AsSpan().SequenceCompareTo(learned.Start) < 0 ? old.Start : learned.Start,
                old.End.AsSpan().SequenceCompareTo(learned.End) > 0 ? old.End : learned.End,
                Math.Max(old.Sequence, learned.Sequence), Math.Max(old.ClockMs, learned.ClockMs));
        }

        RemoveAt(from, to - from);
        Insert(from, learned);
    }

    private int IndexOf(int table, ReadOnlySpan<byte> name, bool mayEndThere = false)
    {
        var index = CountEndingUpTo(table, name);
        if (mayEndThere && index > 0 && Compare(_stretches[index - 1].End, table, name) == 0)
        {
            return index - 1;
        }

        return index < _stretches.Count && Compare(_stretches[index].Start, table, name) <= 0 ? index : -1;
    }

    private int CountEndingUpTo(int table, ReadOnlySpan<byte> name)
    {
        var (low, high) = (0, _stretches.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = Compare(_stretches[middle].End, table, name) <= 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    private void Insert(int index, in Stretch stretch)
    {
        if (!stretch.IsEmpty)
        {
            _stretches.Insert(index, stretch);
            _bytes += stretch.Bytes;
        }
    }

    private void RemoveAt(int index, int count)
    {
        for (var i = index; i < index + count; i++)
        {
            _bytes -= _stretches[i].Bytes;
        }

        _stretches.RemoveRange(index, count);
    }

    private void ClearIfFull()
    {
        if (_stretches.Count >= StretchesMax || _bytes >= BytesMax)
        {
            Clear();
        }
    }

    private void Clear()
    {
        _stretches.Clear();
        (_hasAny, _bytes, _steps) = (false, 0, 0);
    }

    /// <summary>Names from <paramref name="Start"/> to before <paramref name="End"/>. Both have the table in front.</summary>
    /// <param name="Sequence">It holds from this write on.</param>
    /// <param name="ClockMs">And from this time on.</param>
    internal readonly record struct Stretch(byte[] Start, byte[] End, ulong Sequence, long ClockMs)
    {
        public bool IsEmpty => Start.AsSpan().SequenceCompareTo(End) >= 0;

        public int Bytes => Start.Length + End.Length;

        public bool HoldsFor(in WalkMoment moment) => Sequence <= moment.Sequence && ClockMs <= moment.ClockMs;
    }
}

/// <summary>The moment that a walk shows.</summary>
/// <param name="Logged">The length at that moment of the log that <see cref="DeadStretches"/> checks.</param>
/// <param name="ClockMs">Keys that expire by this time are absent; 0 in a walk over items.</param>
internal readonly record struct WalkMoment(ulong Sequence, int Logged, long ClockMs);
