using System.Buffers.Binary;

namespace KvNode.Raft;

/// <summary>The clocks of a majority have stepped, and the cluster's time has not.</summary>
/// <param name="AtMs">The cluster's time at the step.</param>
/// <param name="OffsetMs">From then on, the cluster's time is so far ahead of wall time. Negative: it is behind.</param>
public readonly record struct ClockStep(long AtMs, long OffsetMs);

/// <summary>The relation between the cluster's time and wall time, through the life of a cluster. Immutable.</summary>
/// <remarks>
/// <para>The cluster's time never goes back, and keys expire by it. Wall time is what the members' clocks say, and what clients read and write.
/// The two are equal until the first step. After a step back some wall times occur twice, and a step ahead skips some.</para>
/// <para>PERSISTED, little-endian, oldest first: <code>per step: i64 the cluster's time   i64 offset</code></para>
/// </remarks>
public sealed class ClockSteps
{
    public const int StepBytes = 16;

    private readonly ClockStep[] _steps;

    private ClockSteps(ClockStep[] steps) => _steps = steps;

    public static ClockSteps None { get; } = new([]);

    /// <summary>Oldest first.</summary>
    public ReadOnlySpan<ClockStep> All => _steps;

    /// <summary>The offset after the last step.</summary>
    public long OffsetMs => OffsetBefore(_steps.Length);

    /// <exception cref="FormatException">Not what <see cref="Encode"/> makes.</exception>
    public static ClockSteps Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length % StepBytes != 0)
        {
            throw new FormatException("the steps of the clock have a wrong length");
        }

        var steps = new ClockStep[bytes.Length / StepBytes];
        for (var i = 0; i < steps.Length; i++)
        {
            var step = bytes[(i * StepBytes)..];
            steps[i] = new ClockStep(BinaryPrimitives.ReadInt64LittleEndian(step), BinaryPrimitives.ReadInt64LittleEndian(step[sizeof(long)..]));
        }

        return steps.Length == 0 ? None : new ClockSteps(steps);
    }

    public byte[] Encode()
    {
        var bytes = new byte[_steps.Length * StepBytes];
        for (var i = 0; i < _steps.Length; i++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(i * StepBytes), _steps[i].AtMs);
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan((i * StepBytes) + sizeof(long)), _steps[i].OffsetMs);
        }

        return bytes;
    }

    /// <summary>Adds a step. The result is this object if the step is older than the last one, or changes nothing.</summary>
    public ClockSteps With(ClockStep step) =>
        step.OffsetMs == OffsetMs || (_steps is [.., var last] && step.AtMs < last.AtMs) ? this : new ClockSteps([.. _steps, step]);

    /// <summary>Adds the steps that are new. The result is this object if none is.</summary>
    public ClockSteps With(ClockSteps later)
    {
        var all = this;
        foreach (var step in later._steps)
        {
            all = all.With(step);
        }

        return all;
    }

    /// <summary>The wall time at a moment of the cluster's time. 0 means an unknown time, and stays.</summary>
    public long WallOf(long timeMs)
    {
        var count = _steps.Length;
        while (count > 0 && _steps[count - 1].AtMs > timeMs)
        {
            count--;
        }

        return timeMs <= 0 ? timeMs : Math.Max(1, timeMs - OffsetBefore(count));
    }

    /// <summary>The moments of the cluster's time at which the clocks reached a wall time, earliest first. There is at least one.</summary>
    /// <remarks>The clocks reach a time that they skip at the moment of the step. That moment counts only if they never show the time.</remarks>
    public List<long> MomentsOf(long wallMs)
    {
        List<long> moments = [];
        long? skippedAtMs = null;
        for (var i = 0; i <= _steps.Length; i++)
        {
            var timeMs = wallMs + OffsetBefore(i);
            if (i > 0 && timeMs < _steps[i - 1].AtMs)
            {
                skippedAtMs ??= _steps[i - 1].AtMs;
            }
            else if (i == _steps.Length || timeMs < _steps[i].AtMs)
            {
                moments.Add(timeMs);
            }
        }

        return moments.Count > 0 ? moments : [skippedAtMs!.Value];
    }

    internal ClockSteps Newest(int count) => _steps.Length <= count ? this : new ClockSteps(_steps[^count..]);

    /// <summary>The part of a gap that only undoes an earlier step back. The rest of the gap is time that has passed.</summary>
    /// <remarks>After all members were down, the clocks are ahead of the state by a gap. That is normally the downtime, and TTLs must run out by it.
    /// But a machine that booted in 1970 comes back 57 years ahead, and no TTL may end by that. So a gap counts as the correction of a step back if
    /// it has at least half of that step's size.</remarks>
    internal long CorrectionIn(long gapMs)
    {
        var correctionMs = 0L;
        foreach (var earlierMs in (ReadOnlySpan<long>)[0, OffsetBefore(_steps.Length - 1)])
        {
            var backMs = OffsetMs - earlierMs;
            if (OffsetMs > 0 && gapMs >= backMs / 2)
            {
                correctionMs = Math.Max(correctionMs, Math.Min(gapMs, backMs));
            }
        }

        return correctionMs;
    }

    private long OffsetBefore(int step) => step <= 0 ? 0 : _steps[step - 1].OffsetMs;
}
