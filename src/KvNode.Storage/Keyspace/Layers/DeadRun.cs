namespace KvNode.Storage;

/// <summary>The deleted and expired records that a walk has met since its last live one. It looks for a known stretch to jump over, and notes a
/// new one.</summary>
/// <remarks>A field of one <see cref="MergedCursor"/>; never copy it.</remarks>
/// <param name="stretches">Null: the walk does not jump.</param>
internal struct DeadRun(DeadStretches? stretches, int table, WalkMoment moment, bool isDescending)
{
    /// <summary>A walk that has passed so many records one by one notes them.</summary>
    public const int StepsMin = 32;

    // Few records are passed without the price of a search.
    private const int StepsPerSearch = 4;

    private DeadName _first;
    private DeadName _last;
    private long _steps;
    private int _jumps;
    private long _expiredAtMs;

    /// <summary>The walk stands on a dead record.</summary>
    public readonly bool IsOpen => _steps > 0;

    public readonly bool Jumps => stretches is not null;

    public readonly long ClockMs => moment.ClockMs;

    /// <summary>The walk has come to a dead record.</summary>
    /// <param name="expiredAtMs">0 for a deleted one.</param>
    public void Add(ReadOnlySpan<byte> name, long expiredAtMs)
    {
        _expiredAtMs = Math.Max(_expiredAtMs, expiredAtMs);
        if (++_steps < StepsPerSearch)
        {
            return;
        }

        _last.Set(table, name);
        if (_steps == StepsPerSearch)
        {
            _first.Set(table, name);
        }
    }

    /// <summary>Finds the far end of a stretch that the last record is in.</summary>
    public bool TryJump(ReadOnlySpan<byte> name, out ReadOnlySpan<byte> target)
    {
        target = default;
        if (_steps % StepsPerSearch != 0 || stretches is null || !stretches.TryFind(table, name, moment, out var stretch))
        {
            return false;
        }

        _jumps++;
        _expiredAtMs = Math.Max(_expiredAtMs, stretch.ClockMs);
        target = (isDescending ? stretch.Start : stretch.End).AsSpan(DeadName.TableBytes);
        return true;
    }

    /// <summary>A known stretch covers the range. The run that is open, or begins next, may leave out its records.</summary>
    public bool TryCover(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        if (stretches is null || !stretches.TryFind(table, start, moment, out var stretch) || stretch.End.AsSpan(DeadName.TableBytes).SequenceCompareTo(end) < 0)
        {
            return false;
        }

        _expiredAtMs = Math.Max(_expiredAtMs, stretch.ClockMs);
        return true;
    }

    /// <summary>The walk has found no live record in its whole range.</summary>
    public readonly void LearnRange(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, long steps) =>
        stretches?.Learn(DeadName.BoundOf(table, start), DeadName.BoundOf(table, end), moment, steps);

    /// <summary>The walk has come to a live record, or ends.</summary>
    public void Close()
    {
        if (_steps >= StepsMin || _jumps > 1)
        {
            stretches?.Learn(isDescending ? _last : _first, isDescending ? _first : _last, moment with { ClockMs = _expiredAtMs }, _steps);
        }

        _first.Clear();
        _last.Clear();
        (_steps, _jumps, _expiredAtMs) = (0, 0, 0);
    }
}
