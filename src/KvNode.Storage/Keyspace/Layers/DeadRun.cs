using System.Buffers;

namespace KvNode.Storage;

/// <summary>The deleted and expired records that a walk has met since its last live one. It looks for a known stretch to jump over, and notes a
/// new one.</summary>
/// <remarks>A field of one <see cref="MergedCursor"/>; never copy it.</remarks>
/// <param name="stretches">Null: the walk does not jump.</param>
internal struct DeadRun(DeadStretches? stretches, byte table, WalkMoment moment, bool isDescending)
{
    /// <summary>A walk that has passed so many records one by one notes them.</summary>
    public const int StepsMin = 32;

    // Few records are passed without the price of a search.
    private const int StepsPerSearch = 4;

    // The table, and enough of a name to know that it is long.
    private const int NameBytes = DeadStretches.NameBytesMax + 1;

    // The first name, and behind it the last one.
    private byte[]? _names;
    private int _firstLength;
    private int _lastLength;
    private long _steps;
    private int _jumps;
    private long _expiredAtMs;

    /// <summary>The walk stands on a dead record.</summary>
    public readonly bool IsOpen => _steps > 0;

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

        _names ??= ArrayPool<byte>.Shared.Rent(2 * NameBytes);
        _lastLength = Copy(name, _names.AsSpan(NameBytes));
        if (_steps == StepsPerSearch)
        {
            _firstLength = Copy(name, _names);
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
        target = (isDescending ? stretch.Start : stretch.End).AsSpan(1);
        return true;
    }

    /// <summary>The walk has come to a live record, or ends.</summary>
    public void Close()
    {
        if (_names is not null)
        {
            if (_steps >= StepsMin || _jumps > 1)
            {
                var first = _names.AsSpan(0, _firstLength);
                var last = _names.AsSpan(NameBytes, _lastLength);
                stretches?.Learn(isDescending ? last : first, isDescending ? first : last, moment with { ClockMs = _expiredAtMs }, _steps);
            }

            ArrayPool<byte>.Shared.Return(_names);
        }

        (_names, _steps, _jumps, _expiredAtMs) = (null, 0, 0, 0);
    }

    private readonly int Copy(ReadOnlySpan<byte> name, Span<byte> target)
    {
        var length = Math.Min(name.Length, NameBytes - 1);
        target[0] = table;
        name[..length].CopyTo(target[1..]);
        return 1 + length;
    }
}
