namespace KvNode.Commands.Stats;

/// <summary>The times from arrival to reply of this node's reads, or of its writes.</summary>
/// <remarks>Any thread. Commands that arrive and end together are added in one call, so the cost is per pass or batch.</remarks>
/// <param name="eventPrefix">Begins the names of its events for LATENCY. The stage that took longest ends them.</param>
internal sealed class RequestTimes(string eventPrefix, LatencyEvents events)
{
    private readonly string[] _eventNames = [.. RequestSplit.StageNames.Select(stage => $"{eventPrefix}-{stage}")];
    private readonly Durations[] _stages = [new(), new(), new(), new()];

    /// <summary>False: only LATENCY's events are noted.</summary>
    public bool IsTracked { get; set; } = true;

    public Durations Total { get; } = new();

    /// <summary>The sums of all stages. Together they are the sum of <see cref="Total"/>.</summary>
    public RequestSplit Sums => new(_stages[0].Sum, _stages[1].Sum, _stages[2].Sum, _stages[3].Sum);

    /// <summary>The commands that have passed a stage.</summary>
    public Durations this[RequestStage stage] => _stages[(int)stage];

    /// <summary>The stage that an event of these commands names; null for any other event.</summary>
    public RequestStage? StageOf(string eventName) => Array.IndexOf(_eventNames, eventName) is >= 0 and var at ? (RequestStage)at : null;

    /// <summary>Counts commands in the histograms.</summary>
    public void Add(in RequestSplit split, int commands)
    {
        if (commands == 0 || !IsTracked)
        {
            return;
        }

        Total.Add(split.Total, commands);
        for (var stage = RequestStage.Queue; stage <= RequestStage.Apply; stage++)
        {
            if (split[stage].Ticks > 0)
            {
                this[stage].Add(split[stage], commands);
            }
        }
    }

    /// <summary>Notes an event for LATENCY if the time reaches its threshold.</summary>
    public void Offer(in RequestSplit split)
    {
        if (events.MillisecondsMin > 0)
        {
            events.Offer(_eventNames[(int)split.Cause], split.Total.Ticks / TimeSpan.TicksPerMillisecond);
        }
    }

    public void Clear()
    {
        Total.Clear();
        Array.ForEach(_stages, static stage => stage.Clear());
    }
}
