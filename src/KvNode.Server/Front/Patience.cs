using System.Diagnostics;

namespace KvNode.Server.Front;

/// <summary>Paces the attempts of one request, and ends them after <c>--leader-wait</c>. Its time begins with the first failure.</summary>
internal sealed class Patience(ClientChannels channels, TimeSpan time)
{
    private static readonly Backoff Pauses = new(minMs: 1, FrontLimits.RepeatPauseMillisecondsMax);

    private long _began;
    private int _repeats;

    /// <returns>False: the time is over.</returns>
    public async ValueTask<bool> TryRepeatAsync()
    {
        if (_repeats++ == 0)
        {
            _began = Stopwatch.GetTimestamp();
        }

        if (_repeats > FrontLimits.PromptRepeatsMax)
        {
            await channels.WaitAsync(Task.Delay(Pauses.After((_repeats / FrontLimits.PromptRepeatsMax) - 1)));
        }

        return Stopwatch.GetElapsedTime(_began) < time;
    }
}
