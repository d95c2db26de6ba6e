namespace KvNode.Storage;

/// <summary>Matches the speed of a flush and that of the writers, who fill the next buffer meanwhile. Any thread.</summary>
/// <remarks>
/// The flush rests while that buffer is nearly empty, and hurries as it fills. Writers that are too fast meet a token bucket, whose rate is the
/// buffer's remaining room divided by the flush's remaining time. So they wait many times for a moment, also while the flush reports nothing.
/// </remarks>
internal sealed class FlushPace(BufferSize size, TimeProvider time)
{
    // In parts of the buffer's size. Writers run freely below a fill that rises with the flush's progress.
    private const double HurriedFrom = 0.5;
    private const double FreeFillFirst = 0.6;
    private const double FreeFillLast = 1.3;

    // In parts of the flush's time: the room that is kept for a late end, and the unused room that a burst may take at once.
    private const double Reserve = 0.05;
    private const double Burst = 0.02;

    // The next batches share the wait for a large one.
    private const double SharingBatches = 8;

    // The rate changes, so a waiting batch asks again.
    private const int WaitMillisecondsMax = 10;
    private const double HorizonSecondsMin = 0.02;
    private const double UrgentSeconds = 0.1;

    private readonly Lock _lock = new();
    private readonly FlushForecast _forecast = new();
    private volatile bool _isRunning;
    private volatile bool _isInDebt;
    private long _beganAt;
    private double _roomShare;
    private double _progress;
    private double _unchargedBytes;
    private double _debtBytes;

    // Seconds since the beginning.
    private double _settledAt;
    private double _urgentUntil;

    /// <summary>The disk has held the writers up during this flush or the last. They get no head start then, which they would pay for with longer waits.</summary>
    public bool IsOverloaded
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>False: <see cref="WaitMilliseconds"/> is 0 until the next <see cref="Charge"/>.</summary>
    public bool IsInDebt => _isInDebt;

    private double Now => time.GetElapsedTime(_beganAt).TotalSeconds;

    /// <summary>Work begins during which no buffer can be sealed.</summary>
    /// <param name="sealedBytes">The size of the buffer that it flushes, or 0.</param>
    /// <param name="roomShare">Writers get this share of their room. The rest is for work that follows at once.</param>
    public void Begin(long sealedBytes, double roomShare = 1)
    {
        lock (_lock)
        {
            _forecast.Begin(sealedBytes >= size.Bytes / 4 ? sealedBytes : 0);
            _beganAt = time.GetTimestamp();
            _roomShare = roomShare;
            _progress = _settledAt = _urgentUntil = _debtBytes = _unchargedBytes = 0;
            _isRunning = true;
        }
    }

    /// <param name="progress">The part of the work that is done, 0 to 1, without the commit.</param>
    public void Report(double progress)
    {
        lock (_lock)
        {
            _progress = Math.Max(_progress, progress);
            _forecast.Report(_progress, Now);
        }
    }

    /// <summary>The work is done, or the disk is full.</summary>
    public void End(bool hasCommitted = false)
    {
        lock (_lock)
        {
            if (hasCommitted)
            {
                _forecast.Learn(Now);
            }

            _isRunning = _isInDebt = false;
        }
    }

    /// <summary>A batch has added so many bytes to the active buffer.</summary>
    public void Charge(long bytes, long activeBytes)
    {
        if (!_isRunning || size.IsReplaying)
        {
            return;
        }

        lock (_lock)
        {
            _unchargedBytes += bytes;
            var charged = _unchargedBytes / SharingBatches;
            _unchargedBytes -= charged;
            _debtBytes += charged;
            _ = Settle(activeBytes);
        }
    }

    /// <summary>The next batch waits so long, and then asks again. 0: it may begin, if the buffer is not full.</summary>
    public int WaitMilliseconds(long activeBytes)
    {
        lock (_lock)
        {
            var seconds = Settle(activeBytes);
            if (seconds > 0)
            {
                _urgentUntil = _settledAt + UrgentSeconds;
            }

            return (int)Math.Ceiling(Math.Min(seconds * 1000, WaitMillisecondsMax));
        }
    }

    /// <summary>See <see cref="WriteBack.Urgency"/>. The flush does not rest any more when writers are about to be slowed.</summary>
    public double UrgencyAt(long activeBytes)
    {
        lock (_lock)
        {
            if (Now < _urgentUntil)
            {
                return DiskShare.UrgencyMax;
            }

            var fill = activeBytes / (size.Bytes * HurriedFrom);
            var least = IsOverloaded ? 1 : 0;
            return fill >= 1 ? Math.Min(fill, DiskShare.UrgencyMax) : Math.Max(least, fill - _progress);
        }
    }

    /// <summary>Takes the room that has come since the last call off the debt.</summary>
    /// <returns>The seconds that the rest of the debt takes.</returns>
    private double Settle(long activeBytes)
    {
        var now = Now;
        var (total, left) = _forecast.Estimate(now);
        var following = total * ((1 / _roomShare) - 1);
        var horizon = Math.Max(left + following + (Reserve * total), HorizonSecondsMin);
        var rate = Math.Max(size.BytesMax - activeBytes, 1) / horizon;
        var burstBytes = rate * Math.Max(Burst * total, HorizonSecondsMin);
        var isFree = !IsOverloaded && activeBytes < size.Bytes * double.Lerp(FreeFillFirst, FreeFillLast, _forecast.Share * _roomShare);
        _debtBytes = isFree || !_isRunning ? 0 : Math.Max(_debtBytes - (rate * (now - _settledAt)), -burstBytes);
        _settledAt = now;
        _isInDebt = _debtBytes > 0;
        return _isInDebt ? _debtBytes / rate : 0;
    }
}
