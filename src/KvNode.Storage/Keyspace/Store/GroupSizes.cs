using System.Numerics;

namespace KvNode.Storage;

/// <summary>Adds up the prefixes of each <see cref="KeyGroup"/> over the disk and both buffers, for the <see cref="LiveSize"/> and under its lock.</summary>
/// <remarks>Each layer counts the prefixes that were wanted when it began, in the tables that the databases had then. After a new definition, a SWAPDB
/// or a FLUSHDB, a layer may lack a prefix. The group's count is then not exact until a flush has replaced that layer.</remarks>
internal sealed class GroupSizes
{
    private volatile SizeParts _published = new(KeyGroups.None, apart: 0);
    private SizeParts _parts;
    private ByteCounts[] _sums = [];

    // The sum of the groups that are apart.
    private ByteCounts _apart;

    // For each prefix of the active buffer its group; negative: it is no longer wanted.
    private int[] _groupsOfActive = [];

    // A bit for each group whose sum has changed since it was published.
    private ulong _changed;
    private volatile bool _needsSeal;
    private volatile bool _hasUncounted;

    public GroupSizes() => _parts = _published;

    /// <summary>Any thread.</summary>
    public SizeParts Parts => _published;

    /// <summary>Only a flush of the active buffer can make some count exact. Any thread.</summary>
    public bool NeedsSeal => _needsSeal;

    /// <summary>The flush thread has keys on disk to count. Any thread.</summary>
    public bool HasUncounted => _hasUncounted;

    /// <param name="isCounted">The tables on disk are counted.</param>
    public void Sum(KeyGroups groups, DatabaseTables databases, PrefixSizes disk, bool isCounted, CountedBuffer active, CountedBuffer flushing)
    {
        var map = groups.In(databases);
        Span<SizeState> states = stackalloc SizeState[groups.All.Count];
        states.Fill(isCounted ? SizeState.Exact : SizeState.Counting);
        _sums = _sums.Length == states.Length ? _sums : new ByteCounts[states.Length];
        Array.Clear(_sums);
        var (needsSeal, hasUncounted) = (false, false);
        foreach (var prefix in map.All)
        {
            var state = AddDisk(disk, prefix);
            var (hasActive, hasFlushing) = (TryAdd(active, prefix), TryAdd(flushing, prefix));
            needsSeal |= state == SizeState.New || (prefix.IsLimited && isCounted && !hasActive);
            hasUncounted |= state != SizeState.Exact;
            state = state == SizeState.Exact && !(hasActive && hasFlushing) ? SizeState.Lagging : state;
            states[prefix.Group] = (SizeState)Math.Max((int)state, (int)states[prefix.Group]);
        }

        (_needsSeal, _hasUncounted) = (needsSeal, hasUncounted);
        _groupsOfActive = active.Sizes?.Map is { Count: > 0 } ofActive ? FindGroups(ofActive, map) : [];
        SetStates(groups, states);
    }

    /// <summary>A batch has changed the keys under a prefix of the active buffer.</summary>
    public void Add(int prefix, ByteCounts counts)
    {
        if (prefix >= 0 && _groupsOfActive[prefix] is >= 0 and var group)
        {
            _sums[group] += counts;
            _apart += _parts.IsApart(group) ? counts : default;
            _changed |= 1UL << group;
        }
    }

    /// <param name="keys">Of all databases of clients.</param>
    /// <param name="state">Of the count of all tables.</param>
    public void Publish(ByteCounts keys, long otherBytes, SizeState state)
    {
        for (; _changed != 0; _changed &= _changed - 1)
        {
            var group = BitOperations.TrailingZeroCount(_changed);
            _parts.OfGroups[group].Set(_sums[group]);
            _parts.NoteChange();
        }

        _parts.Rest.Set(keys - _apart, otherBytes);
        _parts.Rest.State = state;
        _published = _parts;
    }

    private static int[] FindGroups(PrefixMap prefixes, PrefixMap wanted) =>
        Array.ConvertAll(prefixes.All, prefix => wanted.PositionOf(prefix) is >= 0 and var at ? wanted[at].Group : -1);

    private void SetStates(KeyGroups groups, ReadOnlySpan<SizeState> states)
    {
        var apart = 0UL;
        _apart = default;
        for (var group = 0; group < states.Length; group++)
        {
            if (groups.All[group].IsLimited && states[group] == SizeState.Exact)
            {
                apart |= 1UL << group;
                _apart += _sums[group];
            }
        }

        _parts = _parts.Has(groups, apart) ? _parts : new SizeParts(groups, apart);
        _changed = 0;
        for (var group = 0; group < states.Length; group++)
        {
            _parts.OfGroups[group].State = states[group];
            _changed |= 1UL << group;
        }
    }

    private SizeState AddDisk(PrefixSizes disk, in GroupPrefix prefix)
    {
        var at = disk.Map.PositionOf(prefix);
        if (at < 0)
        {
            return SizeState.New;
        }

        _sums[prefix.Group] += disk.Counts[at];
        return disk.NextKeys[at] is null ? SizeState.Exact : SizeState.Counting;
    }

    /// <returns>False: the buffer may have writes under the prefix that it has not counted.</returns>
    private bool TryAdd(CountedBuffer buffer, in GroupPrefix prefix)
    {
        if (buffer.Sizes is { } sizes && sizes.Map.PositionOf(prefix) is >= 0 and var at && sizes.Covers(at))
        {
            _sums[prefix.Group] += sizes.Prefixes[at];
            return true;
        }

        return !buffer.HasWrites;
    }
}
