using System.Net;
using KvNode.Commands.Table.Features;
using KvNode.Shards.Records;

namespace KvNode.Shards.Startup;

/// <summary>Tells a cluster that has moved from a copy whose original still runs, and keeps a copy from each <see cref="Tie"/>.</summary>
/// <remarks>
/// Copies of all volumes are a whole cluster with production's ids, and Raft sees nothing wrong. A node is at home if it runs where its <see cref="HomeNote"/> says,
/// and one member at home vouches for all. So the original is never checked, and a restart or a rolling move waits for nothing. Otherwise the leader calls the old
/// addresses, and asks the other end of each tie whether the original still uses it. The members take its findings. Evidence stays in the note, because the original
/// may be rebooting at the copy's next start. None of this is in the log, which the original shares up to the moment of the copy.
/// One task runs the check. Any thread may ask for its state.
/// </remarks>
internal sealed class CopyCheck : ICopyCheck
{
    private const string FormerAddresses = "the former addresses";

    private readonly IFeatureHost _host;
    private readonly string _directory;
    private readonly string _place;
    private readonly Dictionary<string, Task<TieFinding>> _questions = new(StringComparer.Ordinal);
    private volatile MemberStanding _standing;
    private volatile string? _doubt;
    private volatile string[] _ties = [];

    // The leader's term in which the questions were asked, and when that began.
    private (ulong Term, long SinceMs) _asking;
    private CancellationTokenSource? _endQuestions;
    private string? _stored;
    private bool _hasWriteFailed;
    private long _warnsAtMs = Environment.TickCount64 + ShardLimits.CopyFirstWarningMilliseconds;

    public CopyCheck(IFeatureHost host, string directory)
    {
        (_host, _directory) = (host, directory);
        var address = host.Setting("advertise") ?? "";
        _place = $"{address} {Dns.GetHostName()}";
        var note = Read();
        var isHome = note is not null && note.Cluster == host.ClusterId && note.Place == _place;
        _stored = note?.Text;

        // A node that has deleted its state inherits nothing.
        _standing = new MemberStanding(address, isHome) { Away = isHome || host.ClusterId == 0 ? null : note };
        host.State.CopyCheck = _standing.Away is null ? null : this;
    }

    public MemberStanding Standing => _standing;

    public ulong OriginalCluster => _standing.Away?.Cluster ?? _host.ClusterId;

    public bool IsCopy => _standing.Away?.Evidence is not null;

    public bool IsClaimed => _standing.Away is { IsClaimed: true };

    /// <summary>For people. Null: nothing is held.</summary>
    public string? Reason => _standing.Away is null
        ? null
        : ReasonFor(_ties is [_, ..] ties ? string.Join(", ", ties) : "its original's --backup-to, shards, mirrors or REPLICAOF");

    private string NotePath => Path.Join(_directory, HomeNote.FileName);

    public string? HoldOn(string tie) => _standing is { Away: { } note } standing
        && !note.OwnTies.Contains(tie, StringComparer.Ordinal) && (note.Evidence is not null || !standing.UnusedTies.Contains(tie, StringComparer.Ordinal))
            ? ReasonFor(tie) : null;

    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            while (!_standing.IsHome)
            {
                await StepAsync(stop);
                Warn();
                await Task.Delay(ShardLimits.CopyPollMilliseconds, stop);
            }
        }
        finally
        {
            await EndQuestionsAsync();
        }

        while (true)
        {
            StoreHome();
            await Task.Delay(IdleBeat.Round(TimeSpan.FromMilliseconds(ShardLimits.ShardPollMilliseconds)), stop);
        }
    }

    private string ReasonFor(string ties) => _standing.Away?.Evidence is { } evidence
        ? $"this cluster is a copy, because {evidence}. So it does not use {ties}. To keep the copy, remove that from its flags and settings; "
            + (_host.State.Shards.HasOthers ? "a shard needs 'kvnode recover --force-new-cluster' and CLUSTER DETACH. " : "it then goes on by itself. ")
            + $"If it must replace an original that is stopped for good, stop all its nodes, run 'kvnode claim --data {_directory}' for each, and start them"
        : $"this cluster has moved or was restored, and does not use {ties} until it knows that its original has stopped{(_doubt is { } doubt ? $": {doubt}" : "")}";

    private async Task StepAsync(CancellationToken stop)
    {
        var members = (await MemberStanding.AskAllAsync(_host, stop)).Values;
        if (members.Any(static member => member.IsHome))
        {
            Settle(reason: null);
            return;
        }

        foreach (var member in members.Where(static member => member.Away is not null))
        {
            _standing = _standing with { Away = _standing.Away ?? member.Away! with { Place = "" } };
            Note(member.Away!.Evidence, member.Away.OwnTies, member.UnusedTies);
        }

        // A node without a note that has a quorum has heard a member of a copy, if it is in one.
        var term = _host.RaftStatus.Term;
        if (!_host.IsLeader || !await _host.ReadBarrierAsync().AsTask().WaitAsync(stop).OnPoolAsync() || term != _host.RaftStatus.Term)
        {
            await EndQuestionsAsync();
        }
        else if (_standing.Away is not { } note)
        {
            SettleIfHeard(members.Count);
        }
        else if (note.Cluster != _host.ClusterId && _host.State.Shards is { HasOthers: true, Own: { } own })
        {
            // A restored shard has a check of its own, and is suspended until it has passed.
            if (!own.IsSuspended)
            {
                Settle(reason: null);
            }
        }
        else
        {
            await DecideAsync(note, term, stop);
        }
    }

    private void SettleIfHeard(int answers)
    {
        if (2 * (answers + 1) > _host.RaftStatus.Members.Count(static member => member.Voter))
        {
            Settle(reason: null);
        }
    }

    private async Task DecideAsync(HomeNote note, ulong term, CancellationToken stop)
    {
        if (_asking.Term != term)
        {
            await EndQuestionsAsync();
            (_asking, _endQuestions) = ((term, Environment.TickCount64), CancellationTokenSource.CreateLinkedTokenSource(stop));
        }

        var ties = _host.State.Features.OfType<ITies>().SelectMany(feature => feature.TiesOf(_host, this))
            .Where(tie => !note.OwnTies.Contains(tie.Name, StringComparer.Ordinal)).ToList();
        _ties = [.. ties.Select(static tie => tie.Name)];
        if (ties.Count == 0)
        {
            Settle(note.Evidence is null ? null : "it shares nothing with its original any more");
            return;
        }

        // A tie that is in use already would show this cluster's own work.
        ties.Add(new Tie(FormerAddresses, cancellation => TwinSearch.CallHomeAsync(_host, note, cancellation)));
        var open = ties.FindAll(tie => tie.AskAsync is not null && !_standing.UnusedTies.Contains(tie.Name, StringComparer.Ordinal));
        var findings = new Dictionary<string, TieFinding>(StringComparer.Ordinal);
        foreach (var tie in open)
        {
            if (await PollAsync(tie) is { } finding)
            {
                findings.Add(tie.Name, finding);
            }
        }

        // One slow tie does not keep the others waiting, but each has a moment to bring evidence.
        var isComplete = findings.Count == open.Count;
        var mayUse = isComplete || (Environment.TickCount64 - _asking.SinceMs >= ShardLimits.ShardAnswerMilliseconds
            && (findings.ContainsKey(FormerAddresses) || !open.Exists(static tie => tie.Name == FormerAddresses)));
        Note(
            findings.Values.Select(static finding => finding.Evidence).FirstOrDefault(static evidence => evidence is not null),
            [.. findings.Where(static pair => pair.Value.IsOwn).Select(static pair => pair.Key)],
            mayUse ? [.. findings.Keys] : []);
        if (isComplete && !IsCopy)
        {
            Settle("nothing shows that its original runs");
        }
    }

    /// <returns>Null: the answer is not there yet.</returns>
    private async Task<TieFinding?> PollAsync(Tie tie)
    {
        if (!_questions.TryGetValue(tie.Name, out var question))
        {
            var cancellation = _endQuestions!.Token;
            _questions.Add(tie.Name, question = Task.Run(() => AskAsync(tie, cancellation), CancellationToken.None));
        }

        return question.IsCompleted ? await question : null;
    }

    private async Task<TieFinding> AskAsync(Tie tie, CancellationToken cancellation)
    {
        var retries = new Backoff(ShardLimits.CopyPollMilliseconds, ShardLimits.ShardPollMilliseconds);
        while (true)
        {
            try
            {
                return await tie.AskAsync!(cancellation);
            }
            catch (IOException e)
            {
                _doubt = e.Message;
            }

            await Task.Delay(retries.Next(), cancellation);
        }
    }

    /// <summary>Another leader may use a tie meanwhile, so an answer counts only within its term.</summary>
    private async Task EndQuestionsAsync()
    {
        if (_endQuestions is { } source)
        {
            await source.CancelAsync();
            await Task.WhenAll(_questions.Values.Cast<Task>()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            source.Dispose();
            _questions.Clear();
            (_asking, _endQuestions) = (default, null);
        }
    }

    private void Note(string? evidence, string[] own, string[] unused)
    {
        var before = _standing.Away!;
        var note = before with { Evidence = before.Evidence ?? evidence, OwnTies = [.. before.OwnTies.Union(own, StringComparer.Ordinal)] };
        _standing = _standing with { Away = note, UnusedTies = [.. _standing.UnusedTies.Union(unused, StringComparer.Ordinal)] };
        _host.State.CopyCheck = this;
        _warnsAtMs = note.Evidence == before.Evidence ? _warnsAtMs : 0;
        Store(note);
    }

    /// <param name="reason">Null: nothing is worth a line.</param>
    private void Settle(string? reason)
    {
        if ((reason ?? (IsCopy ? "a member is the original" : null)) is { } text)
        {
            ShardLog.CopyReleased(_host.Logger, text);
        }

        StoreHome();
        _standing = new MemberStanding(_standing.Address, IsHome: true);
        _host.State.CopyCheck = null;
    }

    private void StoreHome()
    {
        if (_host.ClusterId != 0)
        {
            // The own address may not be in the list yet.
            var members = _host.Members.Select(static member => member.Address).Append(_standing.Address).Distinct(StringComparer.Ordinal);
            Store(new HomeNote(_host.ClusterId, _place, [.. members.Order(StringComparer.Ordinal)]));
        }
    }

    private void Warn()
    {
        if (Environment.TickCount64 >= _warnsAtMs && (IsCopy || _doubt is not null) && Reason is { } reason)
        {
            _warnsAtMs = Environment.TickCount64 + ShardLimits.CopyWarningMilliseconds;
            ShardLog.CopyHeld(_host.Logger, reason);
        }
    }

    private HomeNote? Read()
    {
        try
        {
            return HomeNote.TryRead(_directory);
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            ShardLog.HomeNoteFailed(_host.Logger, NotePath, e.Message);
            return new HomeNote(_host.ClusterId, Place: "", Members: []);
        }
    }

    /// <summary>A node with a full disk must go on. The next step tries again.</summary>
    private void Store(HomeNote note)
    {
        try
        {
            if (note.Text != _stored)
            {
                note.Write(_directory);
                (_stored, _hasWriteFailed) = (note.Text, false);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            if (!_hasWriteFailed)
            {
                _hasWriteFailed = true;
                ShardLog.HomeNoteFailed(_host.Logger, NotePath, e.Message);
            }
        }
    }
}
