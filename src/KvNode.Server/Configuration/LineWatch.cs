using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Execution;
using KvNode.Server.Health;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Configuration;

/// <summary>Gives the cluster the edited lines of users, <c>--requirepass</c> and <c>rename-command</c>, once most voters have them.</summary>
/// <remarks>Each node knows its <see cref="OwnLines"/>. The leader reads those of all voters (<see cref="LineSurvey"/>) and proposes a
/// <see cref="LinePlan"/>, so an edit needs no follower that forwards writes. A node that is alone decides before it listens.</remarks>
internal sealed class LineWatch : IAsyncDisposable
{
    private readonly RaftEngine _engine;
    private readonly Store _store;
    private readonly ClusterState _state;
    private readonly UserWatch _userWatch;
    private readonly ILogger _log;
    private readonly OwnLines _own;
    private readonly LineSurvey _survey;
    private readonly bool _isNew;
    private readonly bool _hasConfigLines;
    private readonly bool _hasAclFile;
    private readonly AccessLine[] _renames;
    private readonly LogRateLimiter _failures = new(TimeSpan.FromMinutes(1), TimeProvider.System);
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _judged = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Proposer? _proposer;
    private volatile bool _hasLeaderJudged;

    // The rest belongs to the rounds. The inputs of the last plan that has succeeded; the same ones need no other.
    private string _planned = "";
    private bool _lacksRemovals;
    private bool _isReported;

    /// <summary>Call it before the engine starts.</summary>
    /// <exception cref="IOException">The notes cannot be read.</exception>
    public LineWatch(NodeOptions options, RaftEngine engine, Store store, ClusterState state, UserWatch users, ILogger log)
    {
        var wanted = options.Wanted;
        (_engine, _store, _state, _userWatch, _log) = (engine, store, state, users, log);
        _isNew = ClusterRecovery.IsNew(options.DataDirectory);
        _hasConfigLines = options.Security.HasConfigLines;
        _hasAclFile = options.Security.UserFile.Length > 0;
        _own = new OwnLines(options.DataDirectory, _isNew, _log);
        _survey = new LineSurvey(_engine);
        var source = wanted.OfFiles?.Contains(CommandRenames.Name) == true ? LineSource.ConfigFile : LineSource.Flag;
        _renames = wanted.Values.TryGetValue(CommandRenames.Name, out var text) ? [AccessLine.Of(LineRecord.RenamesKey, source, text)] : [];
        _state.Users.FileMatched += matched => _own.Take(
            matched.Select(static user => AccessLine.Of(user, LineSource.AclFile)), LineState.Settled, static line => line.UserName is not null);
        Rounds = new Rounds(RunAsync);
    }

    public Rounds Rounds { get; }

    /// <inheritdoc cref="OwnLines.HadNotes"/>
    public bool HadNotes => _own.HadNotes;

    /// <summary>Clients wait for it, so that a revoked user gets no moment of access after a start with edited lines.</summary>
    public Task Judged { get; private set; } = Task.CompletedTask;

    /// <summary>Call it before the node listens, after the first users and settings.</summary>
    public async Task BeginAsync(Proposer proposer)
    {
        var status = _engine.Status;
        var isAlone = status.Members is [var only] && only.Id == status.NodeId;
        var state = LineState.Edited;
        if (!HadNotes)
        {
            state = _isNew || HasRecords() ? LineState.Unknown : LineState.Settled;
        }

        _own.Take([.. _userWatch.First.Lines, .. _renames], state, IsRemoved);
        _lacksRemovals = state == LineState.Unknown;
        _proposer = proposer;
        if (_engine.IsFounding)
        {
            return;
        }

        if (isAlone && _userWatch.Settled.IsCompletedSuccessfully)
        {
            AddRemovals();
            if (await TryDecideAsync(status))
            {
                Report();
                return;
            }
        }

        if (_own.Present.Lines.Any(line => line is { State: LineState.Edited, Text: not null } && !line.HoldsIn(_state)))
        {
            // A member without a quorum must still serve its local commands.
            Judged = isAlone ? _judged.Task : Task.WhenAny(_judged.Task, Task.Delay(Limits.LinesJudgedTimeMax, _stop.Token));
        }
    }

    public byte[] Answer(ReadOnlySpan<byte> argument)
    {
        if (_proposer is null)
        {
            return [];
        }

        var own = _own.Present;
        if (LineSurvey.IsJudged(own, argument))
        {
            _hasLeaderJudged = true;
        }

        return LineSurvey.Answer(own, argument);
    }

    /// <summary>CONFIG REWRITE has written the cluster's users into the file. A line that differs from them is the operator's, and counts at the next start.</summary>
    public void NoteRewritten(FirstUsers written) => _own.Take(
        written.Lines.Where(line => line.HoldsIn(_state)),
        LineState.Settled,
        line => line.UserName is { } name && _state.Users.Find(name) is null && written.RightsOf(name) is null);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Rounds.StopAsync();
        _stop.Dispose();
    }

    /// <summary>For a noted line that this start has not read. A missing flag or an empty file removes nothing.</summary>
    private bool IsRemoved(AccessLine line) =>
        (line.Record.Source == LineSource.ConfigFile && _hasConfigLines)
        || (line.UserName is not null && (_userWatch.First.Lists(line.Record.Source) || _userWatch.First.Lists(LineSource.AclFile)));

    private bool HasRecords()
    {
        using var view = _store.OpenView();
        return LineRecord.RevisionIn(view) != 0;
    }

    /// <summary>A node without notes learns from the records which users its file lacks.</summary>
    private void AddRemovals()
    {
        if (!_lacksRemovals)
        {
            return;
        }

        _lacksRemovals = false;
        using var view = _store.OpenView();
        var own = _own.Present.Lines.Select(static line => line.Key).Append(LineRecord.KeyOf(User.DefaultName)).ToHashSet(StringComparer.Ordinal);
        var lacking = LineRecord.AllIn(view)
            .Where(one => one.Key != LineRecord.RenamesKey && one.Record.Digest != LineRecord.NoLine && !own.Contains(one.Key) && _userWatch.First.Lists(one.Record.Source));
        _own.Take([.. lacking.Select(static one => AccessLine.Of(one.Key, one.Record.Source, ""))], LineState.Unknown, static _ => false);
    }

    private async Task RunAsync(NodeStatus status)
    {
        if (!_userWatch.Settled.IsCompleted || _engine.IsFounding || !UserWatch.HasCaughtUp(status))
        {
            return;
        }

        try
        {
            // Read first: the barrier below must follow the leader's word.
            var isJudged = _hasLeaderJudged;
            if (!_isReported && !await TryCatchUpAsync())
            {
                return;
            }

            AddRemovals();
            if (status.LeaderId != status.NodeId)
            {
                _planned = "";
                _survey.Forget();
            }
            else if (await TryDecideAsync(status))
            {
                isJudged = true;
            }
            else
            {
                return;
            }

            await SettleAsync();
            if (!_isReported && (isJudged || !_own.Present.Lines.Any(IsWaiting) || !IsVoter(status)))
            {
                Report();
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }
    }

    private void Report()
    {
        _isReported = true;
        LineReport.Write(_log, _own.Present, _state, _hasAclFile);
        _ = _judged.TrySetResult();
    }

    private static bool IsVoter(NodeStatus status) => status.Members.Any(member => member.Voter && member.Id == status.NodeId);

    private static bool IsWaiting(AccessLine line) => line is { State: not LineState.Settled, Text: not null };

    private Task<bool> TryCatchUpAsync() => _engine.TryCatchUpAsync(ReadLevel.Linearizable).WaitAsync(_stop.Token);

    /// <returns>False: the next round tries again.</returns>
    private async Task<bool> TryDecideAsync(NodeStatus status)
    {
        var voters = status.Members.Where(static member => member.Voter).Select(static member => member.Id).ToList();
        var others = await _survey.CollectAsync(voters.Where(voter => voter != status.NodeId)).WaitAsync(_stop.Token);
        List<LineList> lists = voters.Contains(status.NodeId) ? [_own.Present, .. others.Values] : [.. others.Values];
        var inputs = $"{status.Term} {voters.Count} {string.Join(' ', lists.Select(static list => list.Version))}";
        if (2 * lists.Count <= voters.Count || (inputs != _planned && !await TryRunPlanAsync(lists, voters.Count)))
        {
            return false;
        }

        _planned = inputs;
        _survey.NoteJudged(others);
        return true;
    }

    private async Task<bool> TryRunPlanAsync(List<LineList> lists, int voters)
    {
        LinePlan plan;
        using (var view = _store.OpenView())
        {
            plan = new LinePlan(view, _state, lists, voters);
        }

        var reply = plan.Encode() is { } transaction ? await OwnReply.ToAsync(_proposer!, transaction, isLong: true).WaitAsync(_stop.Token) : [];
        if (OwnTransaction.FailureIn(reply) is { } failure)
        {
            if (_failures.TryLog(out _))
            {
                Log.LinesNotTaken(_log, AccessLine.NamesOf(plan.Decided), Encoding.UTF8.GetString(failure.AsSpan(1)).TrimEnd());
            }

            return false;
        }

        if (OwnTransaction.IsAborted(reply))
        {
            return false;
        }

        if (plan.Applied.Count > 0)
        {
            Log.LinesTaken(_log, AccessLine.NamesOf(plan.Applied));
        }

        if (plan.TooLong.Count > 0)
        {
            Log.LinesNotTaken(_log, AccessLine.NamesOf(plan.TooLong), RuleProblem.TooLong);
        }

        Settle(plan.Decided);
        return true;
    }

    /// <summary>A line stops waiting when the cluster has recorded it, or is as it says. It then cannot undo a later command.</summary>
    private async Task SettleAsync()
    {
        if (FindDone().Count > 0 && await TryCatchUpAsync())
        {
            Settle(FindDone());
        }

        List<AccessLine> FindDone()
        {
            using var view = _store.OpenView();
            return [.. _own.Present.Lines.Where(line => IsWaiting(line) && (LineRecord.Find(view, line.Key)?.Digest == line.Record.Digest || line.HoldsIn(_state)))];
        }
    }

    private void Settle(List<AccessLine> lines)
    {
        if (lines.Count == 0)
        {
            return;
        }

        // The operator has read that these lines wait, and must learn if a part of them stays without effect.
        var waiting = _own.Present.Lines.Where(IsWaiting).Select(static line => (line.Key, line.Record.Digest)).ToHashSet();
        _isReported &= !lines.Exists(line => waiting.Contains((line.Key, line.Record.Digest)) && !line.HoldsIn(_state));
        _own.Settle(lines);
    }
}
