namespace KvNode.Storage;

/// <summary>The deleted and expired records that a walk has met since its last live one. It looks for a known stretch to jump over, and notes a
/// new one.</summary>
/// <remarks>A field of one <see cref="MergedCursor"/>; never copy it.</remarks>
/// <param name="stretches">Null: the walk does not jump.</param>
internal struct DeadRun(DeadStretches? stretches, int table, WalkMoment moment, bool isDescending)
{
    /// <summary>A walk that has passed so many records one by one notes them.</summary>
    public const int StepsMin = 32;

    /// <summary>The same after a jump from the walk's edge. Each pop of a queue passes the records that the stretch lacks yet.</summary>
    public const int StepsAfterEdgeMin = 8;

    /// <summary>Few records are passed without the price of a search.</summary>
    public const int StepsPerSearch = 4;

    private DeadName _first;
    private DeadName _last;
    private long _steps;
    private int _jumps;
    private long _expiredAtMs;

    // The bound at which the walk began, if it has met no live record since; else null.
    private byte[]? _edge;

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

    /// <summary>Finds the far end of a stretch at the bound where a walk over items begins, which spares the walk one seek in each layer.</summary>
    /// <param name="edge">The first name of the range; when descending, the name after its last one.</param>
    public readonly bool TryJumpFrom(ReadOnlySpan<byte> edge, out ReadOnlySpan<byte> target)
    {
        target = default;
        if (stretches is null || !stretches.TryFind(table, edge, moment, out var stretch, mayEndThere: isDescending))
        {
            return false;
        }

        target = (isDescending ? stretch.Start : stretch.End).AsSpan(DeadName.TableBytes);
        return true;
    }

    /// <summary>The open run has the walk's first record, so its stretch may reach back to the edge of <see cref="TryJumpFrom"/>.</summary>
    public void BeginAt(byte[] edge, bool hasJumped)
    {
        _edge = edge;
        _jumps = hasJumped ? 1 : 0;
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
        var stepsMin = _edge is not null && _jumps > 0 ? StepsAfterEdgeMin : StepsMin;
        if (stretches is not null && (_steps >= stepsMin || _jumps > 1))
        {
            var edge = _edge is null ? null : DeadName.BoundOf(table, _edge);
            var start = isDescending ? _last.AtOrAbove() : edge ?? _first.AtOrAbove();
            var end = isDescending ? edge ?? _first.End() : _last.End();
            stretches.Learn(start, end, moment with { ClockMs = _expiredAtMs }, _steps);
        }

        _edge = null;
        _first.Clear();
        _last.Clear();
        (_steps, _jumps, _expiredAtMs) = (0, 0, 0);
    }
}
