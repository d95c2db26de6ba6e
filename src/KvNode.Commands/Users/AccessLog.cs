using KvNode.Commands.Clients;

namespace KvNode.Commands.Users;

/// <summary>The refusals of this node, for ACL LOG. Any thread.</summary>
internal sealed class AccessLog
{
    // So many of the newest entries may stand for the same event again.
    private const int CompareMax = 10;
    private const long SameEventMs = 60_000;

    private readonly Lock _lock = new();
    private readonly List<Entry> _newestFirst = [];

    /// <summary>Somebody used a wrong name or password.</summary>
    public event Action<ClientInfo, string>? LoginFailed;

    public Entry[] Newest(int count)
    {
        lock (_lock)
        {
            return [.. _newestFirst.Take(count)];
        }
    }

    public void Clear()
    {
        lock (_lock)
        {
            _newestFirst.Clear();
        }
    }

    /// <param name="subject">The command, the key or the channel. One character for each byte.</param>
    public void Add(Denial reason, bool isWithinTransaction, string subject, string user, ClientInfo client)
    {
        var cut = subject[..Math.Min(subject.Length, CommandLimits.RefusedNameBytesMax)];
        var entry = new Entry(
            reason, isWithinTransaction ? "multi" : "toplevel", cut, user[..Math.Min(user.Length, CommandLimits.RefusedNameBytesMax)], 1,
            Environment.TickCount64, client.Describe());
        lock (_lock)
        {
            var same = _newestFirst.FindIndex(0, Math.Min(CompareMax, _newestFirst.Count), entry.IsSameEvent);
            if (same >= 0)
            {
                entry = entry with { Count = _newestFirst[same].Count + 1 };
                _newestFirst.RemoveAt(same);
            }

            _newestFirst.Insert(0, entry);
            if (_newestFirst.Count > CommandLimits.RefusalsMax)
            {
                _newestFirst.RemoveAt(CommandLimits.RefusalsMax);
            }
        }

        if (reason == Denial.Login)
        {
            LoginFailed?.Invoke(client, entry.User);
        }
    }

    /// <param name="AtMs">Of the monotonic clock.</param>
    internal sealed record Entry(Denial Reason, string Context, string Subject, string User, long Count, long AtMs, string Client)
    {
        public bool IsSameEvent(Entry other) =>
            (Reason, Context, Subject, User) == (other.Reason, other.Context, other.Subject, other.User)
            && Math.Abs(AtMs - other.AtMs) <= SameEventMs;
    }
}
