namespace KvNode.Commands.Stats;

/// <summary>Events that took long on this node, for LATENCY: of each kind, the greatest time of each second.</summary>
/// <remarks>Any thread. Nothing is noted while <see cref="MillisecondsMin"/> is 0.</remarks>
internal sealed class LatencyEvents
{
    /// <summary>Seconds that are remembered of each event, as in Redis.</summary>
    private const int SamplesMax = 160;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, Event> _events = new(StringComparer.Ordinal);

    /// <summary>Events that take at least so long are noted; 0: none.</summary>
    public long MillisecondsMin { get; set; }

    /// <summary>A batch of SLOWLOG, whatever <see cref="MillisecondsMin"/> is. A slower one replaces it, and after ten minutes any.</summary>
    public SlowBatch? SlowestBatch { get; private set; }

    /// <summary>The same for the writes of clients, at any member, and then the latest slow write if that is another one. They outlast their
    /// entries in SLOWLOG, which the commands that have waited may push out.</summary>
    public CommandLog.Entry[] NotableWrites { get; private set; } = [];

    public void OfferWrite(CommandLog.Entry write)
    {
        lock (_lock)
        {
            var slowest = NotableWrites.FirstOrDefault();
            var isNewSlowest = slowest is null || write.Amount > slowest.Amount || write.TimeMs - slowest.TimeMs > 1000L * CommandLimits.TimelineSeconds;
            NotableWrites = isNewSlowest ? [write] : [slowest!, write];
        }
    }

    public void OfferCommand(bool isFast, TimeSpan time) => Offer(isFast ? LatencyEventNames.FastCommand : LatencyEventNames.Command, (long)time.TotalMilliseconds);

    public void Offer(SlowBatch batch)
    {
        if (SlowestBatch is not { } known || batch.Split.Total > known.Split.Total || (batch.Time - known.Time).TotalSeconds > CommandLimits.TimelineSeconds)
        {
            SlowestBatch = batch;
        }
    }

    public void Offer(string name, long milliseconds)
    {
        if (MillisecondsMin == 0 || milliseconds < MillisecondsMin)
        {
            return;
        }

        lock (_lock)
        {
            if (!_events.TryGetValue(name, out var known))
            {
                _events.Add(name, known = new Event(name));
            }

            known.Add(DateTimeOffset.UtcNow.ToUnixTimeSeconds(), milliseconds);
        }
    }

    /// <summary>The samples of an event, oldest first; empty when there is none.</summary>
    public Sample[] History(string name)
    {
        lock (_lock)
        {
            return _events.TryGetValue(name, out var known) ? [.. known.Samples] : [];
        }
    }

    /// <summary>For each event its newest sample and the greatest time ever.</summary>
    public (string Name, Sample Latest, long Greatest)[] Latest()
    {
        lock (_lock)
        {
            return [.. _events.Values.Select(static each => (each.Name, each.Samples.Last(), each.Greatest))];
        }
    }

    /// <returns>How many events were forgotten.</returns>
    public int Clear(IReadOnlyCollection<string> names)
    {
        lock (_lock)
        {
            var before = _events.Count;
            if (names.Count == 0)
            {
                _events.Clear();
                SlowestBatch = null;
                NotableWrites = [];
            }

            foreach (var name in names)
            {
                _ = _events.Remove(name);
            }

            return before - _events.Count;
        }
    }

    /// <param name="Time">Seconds since 1970.</param>
    public readonly record struct Sample(long Time, long Milliseconds);

    public sealed record SlowBatch(DateTimeOffset Time, RequestSplit Split, bool IsWrite);

    private sealed class Event(string name)
    {
        public string Name { get; } = name;

        public LinkedList<Sample> Samples { get; } = new();

        public long Greatest { get; private set; }

        public void Add(long time, long milliseconds)
        {
            Greatest = Math.Max(Greatest, milliseconds);
            if (Samples.Last is { } last && last.Value.Time == time)
            {
                last.Value = new Sample(time, Math.Max(last.Value.Milliseconds, milliseconds));
                return;
            }

            Samples.AddLast(new Sample(time, milliseconds));
            if (Samples.Count > SamplesMax)
            {
                Samples.RemoveFirst();
            }
        }
    }
}

/// <summary>Redis's names for the events that are noted here.</summary>
internal static class LatencyEventNames
{
    public const string Command = "command";
    public const string FastCommand = "fast-command";
    public const string LogSync = "aof-fsync-always";
}
