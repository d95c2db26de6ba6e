using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Front;

/// <summary>The users of those shards whose users differ from this one's. Any thread.</summary>
/// <remarks>A change of a user may miss a shard that is down, and an operator may make one at a data port. The user could then do at one shard what is
/// revoked at the others. So a front admits only what each shard would admit. That costs nothing while the shards' records show equal users.</remarks>
internal sealed class OtherUsers(Fronts fronts)
{
    private readonly Lock _lock = new();
    private volatile Dictionary<ulong, Dictionary<string, UserRights>> _byShard = [];
    private Task _fetch = Task.CompletedTask;
    private Task? _nextFetch;

    // The differences in the records when all of those shards last answered.
    private string _fetchedFor = "";

    public bool AreEqual => _byShard.Count == 0;

    /// <summary>Finds a shard that would refuse the command.</summary>
    public ulong? FindRefusing(User user, CommandSpec spec, CommandArgs args, in AccessScope scope)
    {
        foreach (var (shard, users) in _byShard)
        {
            // The commands within a script meet only the rights of its own shard.
            if (!users.TryGetValue(user.Name, out var rights) || rights.Check(spec, args, scope, out _) != Denial.None
                || (spec.RunsScript && !rights.IsUnrestricted && !rights.HasReachOf(user.Rights)))
            {
                return shard;
            }
        }

        return null;
    }

    /// <summary>Finds a shard that would refuse the login.</summary>
    public ulong? FindRefusing(ClientLogin login)
    {
        foreach (var (shard, users) in _byShard)
        {
            if (users.GetValueOrDefault(login.User.Name) is not { } rights
                || !(rights.AcceptsHash(login.PasswordHash) || ClientLogin.PasswordsOf(rights).AsSpan().SequenceEqual(ClientLogin.PasswordsOf(login.User.Rights))))
            {
                return shard;
            }
        }

        return null;
    }

    /// <summary>Once a second.</summary>
    public void Poll()
    {
        if (Differences() != _fetchedFor && _fetch.IsCompleted)
        {
            _ = RefreshAsync();
        }
    }

    /// <summary>Completes when the users are no older than this call. A right may just have reached the last shard.</summary>
    public Task RefreshAsync()
    {
        lock (_lock)
        {
            return _fetch.IsCompleted && _nextFetch is null ? _fetch = FetchAsync() : _nextFetch ??= FetchAfterAsync(_fetch);
        }
    }

    private string Differences() =>
        string.Concat(fronts.Routes.Others.Where(static shard => shard.Difference is not null).Select(static shard => $"{shard.Id} {shard.Difference} "));

    private async Task FetchAfterAsync(Task earlier)
    {
        await earlier.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        Task fetch;
        lock (_lock)
        {
            _nextFetch = null;
            fetch = _fetch = FetchAsync();
        }

        await fetch;
    }

    private async Task FetchAsync()
    {
        await Task.Yield();
        var differences = Differences();
        var differing = fronts.Routes.Others.Where(static shard => shard.Difference is not null).ToArray();
        var replies = await fronts.Calls.AskEachAsync(differing, ChannelWords.Encode(ChannelWords.State, ChannelWords.Of(ChannelWords.Rules)), fronts.Patience);

        // A shard that is down keeps the users that it had when it last answered.
        var byShard = _byShard.Where(known => Array.Exists(differing, shard => shard.Id == known.Key)).ToDictionary();
        foreach (var (shard, reply) in replies.Where(static reply => reply.Bytes is not null))
        {
            byShard[shard.Id] = StateItem.Read(reply).ToDictionary(static user => user.Key, static user => UserRights.From(user.Value.Split('\n')), StringComparer.Ordinal);
        }

        _byShard = byShard;
        _fetchedFor = Array.TrueForAll(replies, static reply => reply.Bytes is not null) ? differences : "?";
    }
}
