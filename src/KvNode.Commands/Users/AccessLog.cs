using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>The refusals of this node, for ACL LOG. Any thread.</summary>
internal sealed class AccessLog
{
    // So many of the newest entries may stand for the same event again.
    private const int CompareMax = 10;
    private const long SameEventMs = 60_000;

    private readonly Lock _lock = new();
    private readonly List<Entry> _newestFirst = [];
    private readonly long[] _counts = new long[Enum.GetValues<Denial>().Length];
    private long _nextId;

    /// <summary>Somebody used a wrong name or password.</summary>
    public event Action<ClientInfo, string>? LoginFailed;

    /// <summary>The key for which the handler of a write has last answered NOPERM. A script's host logs that denial. Apply thread only.</summary>
    public string KeyOfDeniedWrite { get; set; } = "";

    public Entry[] Newest(int count)
    {
        lock (_lock)
        {
            return [.. _newestFirst.Take(count)];
        }
    }

    /// <summary>Refusals for this reason since the start. As in Redis, CONFIG RESETSTAT keeps them.</summary>
    public long CountOf(Denial reason) => Volatile.Read(ref _counts[(int)reason]);

    public void Clear()
    {
        lock (_lock)
        {
            _newestFirst.Clear();
        }
    }

    /// <summary>The command, the database, the key or the channel. One character for each byte.</summary>
    /// <param name="at">The place of the database, the key or the channel.</param>
    public static string SubjectOf(Denial reason, CommandSpec command, CommandArgs args, int at)
    {
        if (reason is Denial.Command or Denial.Keyspace || (reason == Denial.Database && at == 0))
        {
            return command.DisplayName;
        }

        var name = CommandKeys.NameAt(command, args, at);
        return Encoding.Latin1.GetString(name[..Math.Min(name.Length, CommandLimits.RefusedNameBytesMax)]);
    }

    /// <inheritdoc cref="Add(Denial, string, string, string, ClientInfo, string)"/>
    public void Add(Denial reason, bool isWithinTransaction, string subject, string user, ClientInfo client) =>
        Add(reason, isWithinTransaction ? "multi" : "toplevel", subject, user, client, ByteText.Encode(client.Describe()));

    /// <summary>Adds an entry, or counts a recent one again.</summary>
    public void Add(Denial reason, string context, string subject, string user, ClientInfo client, string description)
    {
        if (reason == Denial.Keyspace)
        {
            reason = Denial.Key;
        }

        var cut = subject[..Math.Min(subject.Length, CommandLimits.RefusedNameBytesMax)];
        var nowMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        var entry = new Entry(reason, context, cut, user[..Math.Min(user.Length, CommandLimits.RefusedNameBytesMax)], 1, Environment.TickCount64, description)
        {
            CreatedMs = nowMs,
            UpdatedMs = nowMs,
        };
        var length = (int)Math.Min(client.Stats?.Settings.AccessLogLength ?? CommandLimits.RefusalsDefault, CommandLimits.RefusalsMax);
        lock (_lock)
        {
            _counts[(int)reason]++;
            var same = _newestFirst.FindIndex(0, Math.Min(CompareMax, _newestFirst.Count), entry.IsSameEvent);
            if (same >= 0)
            {
                var first = _newestFirst[same];
                entry = entry with { Count = first.Count + 1, Id = first.Id, CreatedMs = first.CreatedMs };
                _newestFirst.RemoveAt(same);
            }

            _newestFirst.Insert(0, same >= 0 ? entry : entry with { Id = _nextId++ });
            if (_newestFirst.Count > length)
            {
                _newestFirst.RemoveRange(length, _newestFirst.Count - length);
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
        public long Id { get; init; }

        /// <summary>Milliseconds since 1970.</summary>
        public long CreatedMs { get; init; }

        /// <inheritdoc cref="CreatedMs"/>
        public long UpdatedMs { get; init; }

        public bool IsSameEvent(Entry other) =>
            (Reason, Context, Subject, User) == (other.Reason, other.Context, other.Subject, other.User)
            && Math.Abs(AtMs - other.AtMs) <= SameEventMs;
    }
}
