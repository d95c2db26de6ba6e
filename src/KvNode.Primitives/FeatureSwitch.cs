namespace KvNode;

/// <summary>Whether a feature is in use, so that its timer can rest while it is not. One thread at a time sets it; any thread reads it.</summary>
/// <remarks>Each timer that fires wakes several threads, and most nodes use none of these features. So a timer fires once, and sets itself again
/// only while the switch is on. <see cref="TurnedOn"/> starts it anew. Nobody ever cancels the timer, so no order of the two can lose a start.</remarks>
public sealed class FeatureSwitch
{
    private volatile bool _isOn;

    /// <summary>Raised on the thread that turns the switch on. A handler must not wait.</summary>
    public event EventHandler? TurnedOn;

    public bool IsOn
    {
        get => _isOn;
        set
        {
            if (_isOn == value)
            {
                return;
            }

            _isOn = value;
            if (value)
            {
                TurnedOn?.Invoke(this, EventArgs.Empty);
            }
        }
    }
}
