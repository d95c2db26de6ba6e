using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync;

/// <summary>Sees to it that the keys of a command are copied anew.</summary>
/// <returns>False: it cannot.</returns>
internal delegate bool KeyMending(CommandArgs command);

/// <summary>Values and commands that the target does not have because it, or KvNode, does not know them.</summary>
/// <param name="skips">They are counted and left out. Otherwise the first one ends the sync.</param>
internal sealed class SyncRefusals(bool skips)
{
    private readonly Dictionary<string, long> _counts = new(StringComparer.Ordinal);
    private bool _isTrial;
    private bool _hasFailed;

    /// <summary>Takes a command that has met a wrong value at the target. Null: that is a refusal.</summary>
    public KeyMending? Mend { get; set; }

    /// <summary>A refusal does not end the sync.</summary>
    public bool Skips => skips || _isTrial;

    /// <summary>The target does not have all.</summary>
    public bool HasAny
    {
        get
        {
            lock (_counts)
            {
                return _counts.Count > 0;
            }
        }
    }

    /// <summary>For people: what was left out, and how often.</summary>
    public string Text
    {
        get
        {
            lock (_counts)
            {
                return string.Join(", ", _counts.OrderBy(static pair => pair.Key, StringComparer.Ordinal).Select(static pair => $"{PrintableText.Of(pair.Key)} ({pair.Value})"));
            }
        }
    }

    /// <param name="what">The command or the type of the value.</param>
    /// <exception cref="SyncException">Nothing is to be left out.</exception>
    public void Add(string what, string reason)
    {
        if (_isTrial)
        {
            _hasFailed = true;
            return;
        }

        if (!skips)
        {
            throw new SyncException(PrintableText.Of($"{what}: {reason}; --skip-unknown leaves it out, so the target's data then differs from the source's"));
        }

        lock (_counts)
        {
            _counts[what] = _counts.GetValueOrDefault(what) + 1;
        }
    }

    /// <summary>Does something that the target may refuse.</summary>
    /// <returns>False when it has.</returns>
    public bool Try(Action action)
    {
        (_isTrial, _hasFailed) = (true, false);
        try
        {
            action();
            return !_hasFailed;
        }
        finally
        {
            _isTrial = false;
        }
    }
}
