namespace KvNode.Raft.Engine;

/// <summary>Logs why a node is no member yet: each reason once, and again when it changes or has lasted. One thread at a time.</summary>
/// <param name="note">As <see cref="RaftEngine.Noted"/>.</param>
internal sealed class JoinNotices(Action<bool, string> note, TimeProvider time)
{
    private const int NoticesMax = 256;

    private static readonly TimeSpan SayAgain = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, (string Text, bool IsWarning, long At)> _said = [with(StringComparer.Ordinal)];
    private readonly long _began = time.GetTimestamp();

    /// <param name="about">The node that was asked in vain, or the reason to wait.</param>
    /// <param name="mayPass">It is normal while the nodes start one after another, so it becomes a warning only later.</param>
    public void Say(string about, string text, bool mayPass = false)
    {
        var isWarning = !mayPass || time.GetElapsedTime(_began) >= Patience;
        if (_said.TryGetValue(about, out var said) && said.Text == text && said.IsWarning == isWarning && time.GetElapsedTime(said.At) < SayAgain)
        {
            return;
        }

        if (_said.Count >= NoticesMax)
        {
            _said.Clear();
        }

        _said[about] = (text, isWarning, time.GetTimestamp());
        note(isWarning, text);
    }

    /// <summary>An operator acts on the last advice in the log, so the log must say when that no longer holds.</summary>
    /// <param name="text">Logged only if a notice about this stands.</param>
    public void Withdraw(string about, string text)
    {
        if (_said.Remove(about))
        {
            note(false, text);
        }
    }

    /// <summary>The reason has ended, and the log says so elsewhere. If it comes back, it is news.</summary>
    public void Forget(string about) => _said.Remove(about);
}
