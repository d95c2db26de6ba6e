using System.Diagnostics;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Configuration;

namespace KvNode.Server.Hosting;

/// <summary>Decides when the <see cref="Sessions.StartupGate"/> opens: once the node has had its cluster's state at the minimum level, and a new
/// cluster has its first users and settings.</summary>
internal sealed class StartupWatch(RaftEngine engine) : IAsyncDisposable
{
    // ON THE WIRE. A node that has nothing to store gives the empty answer.
    private const byte IsStoring = 1;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(10);

    // The links between the first voters may come up after the first election.
    private static readonly TimeSpan ConnectTime = TimeSpan.FromSeconds(3);

    private readonly CancellationTokenSource _stop = new();
    private volatile bool _hasStored;

    public static MemberQuestion Question { get; } = new("first-writes", ArgumentShape.None, firstRelease: "1.3.0");

    /// <summary>False: the node stops first.</summary>
    public Task<bool> Opened { get; private set; } = Task.FromResult(true);

    /// <summary>Call it before the node listens.</summary>
    /// <param name="linesJudged">See <see cref="LineWatch.Judged"/>.</param>
    public void Begin(UserWatch users, SettingsWatch settings, Task linesJudged)
    {
        if (engine.IsFounding || !engine.CanReadLocally(ReadLevel.Local) || users.IsPending || engine.Status.IsBelowLevelMin || !linesJudged.IsCompleted)
        {
            Opened = OpenAsync(users, settings, linesJudged);
        }
    }

    public byte[] Answer() => engine.IsFounding && !_hasStored ? [IsStoring] : [];

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        _ = await Opened;
        _stop.Dispose();
    }

    private async Task<bool> OpenAsync(UserWatch users, SettingsWatch settings, Task linesJudged)
    {
        try
        {
            while (!engine.CanReadLocally(ReadLevel.Local) || !IsMember(engine.Status) || engine.Status.IsBelowLevelMin)
            {
                await Task.Delay(Pause, _stop.Token);
            }

            if ((engine.IsFounding || users.IsPending) && !await users.Settled.WaitAsync(_stop.Token))
            {
                return false;
            }

            await settings.FirstStored.WaitAsync(_stop.Token);
            await linesJudged.WaitAsync(_stop.Token);
            _hasStored = true;
            var clock = Stopwatch.StartNew();
            while (engine.IsFounding && !(await HaveOthersStoredAsync(needsAll: clock.Elapsed < ConnectTime) && await engine.TryCatchUpAsync(ReadLevel.Linearizable)))
            {
                await Task.Delay(Pause, _stop.Token);
            }

            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private static bool IsMember(NodeStatus status) => status.Members.Any(member => member.Id == status.NodeId);

    /// <summary>The first voters may have different flags. A quorum must have stored theirs, and so must each one that is connected.</summary>
    private async Task<bool> HaveOthersStoredAsync(bool needsAll)
    {
        var status = engine.Status;
        var voters = status.Members.Where(static member => member.Voter).ToList();
        var done = 0;
        foreach (var voter in voters.Where(static voter => voter.Role is not null))
        {
            if (voter.Id != status.NodeId && await engine.AskHostAsync(voter.Id, Question.Encode()) is null or [IsStoring])
            {
                return false;
            }

            done++;
        }

        return needsAll ? done == voters.Count : 2 * done > voters.Count;
    }
}
