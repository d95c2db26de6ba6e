using System.Diagnostics;

namespace KvNode.Server.Front;

/// <summary>Paces the attempts of one request, and ends them after <c>--leader-wait</c>. Its time begins with the first failure.</summary>
internal sealed class Patience(ClientChannels channels, TimeSpan time)
{
    private static readonly Backoff Pauses = new(minMs: 1, FrontLimits.RepeatPauseMillisecondsMax);

    private readonly Stopwatch _clock = new();
    private int _repeats;

    /// <summary>The time until the next failure does not count.</summary>
    public void Pause() => _clock.Stop();

    /// <returns>False: the time is over.</returns>
    public async ValueTask<bool> TryRepeatAsync()
    {
        _clock.Start();
        if (++_repeats > FrontLimits.PromptRepeatsMax)
        {
            await channels.WaitAsync(Task.Delay(Pauses.After((_repeats / FrontLimits.PromptRepeatsMax) - 1)));
        }

        return _clock.Elapsed < time;
    }
}
