using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Execution;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Configuration;

/// <summary>Gives the cluster each of the <see cref="WantedSettings"/> that is new, changed or gone since the node's last start, and logs those that differ.</summary>
/// <remarks>A restart with the same settings must not undo a CONFIG SET, a REPLICAOF NO ONE or another member's change. A node that joins
/// changes nothing. A founder gives the cluster those that still have their defaults.
/// <para>A node that begins a cluster also gives it <c>collection-order redis</c>. The default in the log stays <c>bytes</c>, so older clusters keep theirs.</para>
/// <para>An edited password or <c>rename-command</c> needs most voters, so it is left to the <see cref="LineWatch"/> wherever that can act.</para></remarks>
internal sealed class SettingsWatch : IAsyncDisposable
{
    private const string Source = "replicaof";
    private const string Password = "requirepass";
    private const string Order = ClusterSettings.CollectionOrderName;

    // The note of the order until a new cluster has stored one. The first start may fail before that.
    private const string Unchosen = "unchosen";

    // This note stays for good: the node has begun its cluster with that line.
    private const string ClusterEnabled = "cluster-enabled";

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    private readonly SettingNotes _notes;
    private readonly NamespaceLines _namespaces;
    private readonly Store _store;
    private readonly ClusterState _state;
    private readonly ILogger _log;
    private readonly NodeOptions _options;
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _firstStored = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // CONFIG REWRITE changes the notes and the wanted settings on its own thread.
    private readonly Lock _noting = new();
    private volatile WantedSettings _wanted;
    private Func<bool> _leavesAccessLines = static () => false;

    /// <summary>Call it before the engine starts.</summary>
    /// <exception cref="IOException">The notes cannot be read or written.</exception>
    public SettingsWatch(NodeOptions options, Store store, ClusterState state, ILogger log)
    {
        (_wanted, _store, _state, _log, _options) = (options.Wanted, store, state, log, options);
        _namespaces = new NamespaceLines(store, log);
        var isNew = ClusterRecovery.IsNew(options.DataDirectory);
        _notes = new SettingNotes(options.DataDirectory, isNew);
        if (isNew)
        {
            if (!options.HasJoin)
            {
                NoteNewCluster();
            }

            Note(_ => options.HasJoin);
        }
    }

    /// <summary>Completes when no change waits any more. False: the node stops first.</summary>
    public Task<bool> Settled { get; private set; } = Task.FromResult(true);

    /// <summary>Completes when a new cluster has this node's settings, except for those that wait for a cluster level or for this node to lead.</summary>
    public Task FirstStored => Task.WhenAny(Settled, _firstStored.Task);

    /// <summary>Call it before the node listens. A node that is alone makes its changes at once. A member makes them when it has caught up.</summary>
    /// <param name="knowsEditedLines">See <see cref="LineWatch.HadNotes"/>.</param>
    /// <exception cref="IOException">The log refused them, or the notes cannot be written.</exception>
    public async Task BeginAsync(RaftEngine engine, Proposer proposer, bool knowsEditedLines)
    {
        _leavesAccessLines = () => knowsEditedLines && !engine.IsFounding;
        var settings = ClusterSettings.Of(_store);
        WarnIfOverridden("timeout", _options.IdleSeconds, CommandLimits.IdleSeconds, settings.IdleSeconds);
        WarnIfOverridden("tcp-keepalive", _options.KeepAliveSeconds, CommandLimits.KeepAliveSeconds, settings.KeepAliveSeconds);
        _state.AwaitsSlots = () => _options.HasClusterEnabled && (MayFound(engine) || _notes.Has(ClusterEnabled));
        if (ReferenceEquals(_wanted, WantedSettings.None) && _notes.Names.Count == 0 && !MayFound(engine))
        {
            return;
        }

        _ = CommandRenames.TryParse(_wanted.Values.GetValueOrDefault(CommandRenames.Name, ""), out var renames);
        _state.PendingRenames = renames;
        if (_options.HasJoin ? _options.JoinList.Length == 1 && engine.CanReadLocally(ReadLevel.Linearizable) && !engine.IsFounding : engine.Status.Members.Count <= 1)
        {
            var (_, failure) = await TakeAsync(proposer, engine.ClusterLevel, settings);
            if ((failure ?? await FollowAsync(proposer)) is { } problem)
            {
                throw new IOException(problem);
            }
        }
        else if (!_notes.AreCurrent)
        {
            Note(name => IsOfFile(name) || _notes.Has(name));
        }

        Settled = SettleAsync(engine, proposer);
    }

    /// <summary>CONFIG REWRITE has written the cluster's values into the file. The next start must not take them for changes of the operator's,
    /// because it would set them again for the whole cluster.</summary>
    /// <param name="next">As that start will find them. Its other differences are the operator's.</param>
    /// <returns>The wanted settings from now on.</returns>
    /// <exception cref="IOException">The notes cannot be written.</exception>
    public WantedSettings NoteRewritten(WantedSettings next, int level)
    {
        lock (_noting)
        {
            var written = ConfigRewrite.RowsAt(level, next.Values.Keys).Select(static row => row.Name).Where(name => next.OfFiles?.Contains(name) == true).ToList();
            var values = _wanted.Values.ToDictionary(StringComparer.Ordinal);
            written.ForEach(name => values[name] = next.Values[name]);
            var ofFiles = (_wanted.OfFiles ?? Enumerable.Empty<string>()).Where(static name => name != Source).Concat(written).ToHashSet(StringComparer.Ordinal);
            ofFiles.UnionWith(next.OfFiles?.Where(static name => name == Source) ?? []);
            _wanted = _wanted with { Values = values, Source = next.Source, Password = next.Password, OfFiles = ofFiles };
            Note(name => name is Source or Password || written.Contains(name));
            return _wanted;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        _ = await Settled;
        _stop.Dispose();
    }

    private bool MayFound(RaftEngine engine) => (_options.JoinList.Length > 0 && engine.Status.ClusterId == 0) || engine.IsFounding;

    private void WarnIfOverridden(string name, int ofFlag, Bounds bounds, long? ofCluster)
    {
        if (ofFlag != bounds.Default && ofCluster is { } value && value != ofFlag)
        {
            Log.SettingWarning(_log, $"--{name} has no effect: CONFIG SET has given the cluster the value {value}");
        }
    }

    /// <returns>The problem, or null.</returns>
    private async Task<string?> RunAsync(Proposer proposer, params string[] command)
    {
        var reply = await OwnReply.ToAsync(proposer, CommandArgs.Encode(Array.ConvertAll(command, Encoding.Latin1.GetBytes))).WaitAsync(_stop.Token);
        return reply is [(byte)'+', ..] ? null : $"{command[0]} {command[1]} failed: {Encoding.UTF8.GetString(reply).Trim()}";
    }

    /// <summary>A change waits for its cluster level, for a leader, and on a follower that forwards no writes until the node leads.</summary>
    private async Task<bool> SettleAsync(RaftEngine engine, Proposer proposer)
    {
        try
        {
            for (ClusterSettings? first = null; ; await Task.Delay(Pause, _stop.Token))
            {
                if (!await engine.TryCatchUpAsync(ReadLevel.Linearizable).WaitAsync(_stop.Token))
                {
                    continue;
                }

                var isFirst = first is null;
                first ??= engine.IsFounding ? ForgetNotes() : ClusterSettings.Of(_store);
                var (waiting, failure) = await TakeAsync(proposer, engine.ClusterLevel, first);
                if (engine.IsFounding && await FollowAsync(proposer, isDone: _state.Primary is not null) is { } problem)
                {
                    waiting.Add(Source);
                    failure ??= problem;
                }

                _state.PendingRenames = waiting.Contains(CommandRenames.Name) ? _state.PendingRenames : null;
                if (waiting.Count == 0)
                {
                    Compare();
                    return true;
                }

                if (failure is null || !engine.IsFounding || (_options.Follower != FollowerReply.Forward && !engine.IsLastLeader))
                {
                    _ = _firstStored.TrySetResult();
                }

                if (isFirst && waiting.Exists(IsOfOperator))
                {
                    Log.SettingsWait(_log, string.Join(", ", waiting), failure ?? "not all members have a version that knows them");
                }
            }
        }
        catch (OperationCanceledException)
        {
            return false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _state.PendingRenames = null;
            Log.SettingWarning(_log, $"The node cannot note its settings of the cluster, so its next start will set them again: {e.Message}");
            return true;
        }
    }

    /// <summary>An empty node has noted its settings as one that joins, before it knew that it is a founder.</summary>
    private ClusterSettings ForgetNotes()
    {
        foreach (var name in _notes.Names)
        {
            _notes.Remove(name);
        }

        NoteNewCluster();
        return ClusterSettings.Default;
    }

    private void NoteNewCluster()
    {
        _notes.Set(Order, Unchosen, isOfFile: false);
        if (_options.HasClusterEnabled)
        {
            _notes.Set(ClusterEnabled, "yes", isOfFile: false);
        }
    }

    /// <param name="first">The settings when the node had caught up. A later change of the cluster wins over one that still waits here.</param>
    /// <returns>The names that still wait, and the log's refusal if there was one.</returns>
    private async Task<(List<string> Waiting, string? Problem)> TakeAsync(Proposer proposer, int level, ClusterSettings first)
    {
        var settings = ClusterSettings.Of(_store);
        var changes = ClusterSettings.RowsWith(_wanted.Values.Keys.Concat(_notes.Names)).Select(row => (Row: row, Text: NextOf(row, row.TextOf(settings))))
            .Where(change => change.Text != change.Row.TextOf(settings))
            .Where(change => change.Row.Name == ClusterSettings.DatabasesName || change.Row.TextOf(settings) == change.Row.TextOf(first)).ToList();
        var refused = _namespaces.FindRefused(settings, NamespaceLines.FindDue(changes, level), _wanted.Typed);
        _ = changes.RemoveAll(change => refused.Contains(change.Row.Name));
        var due = NamespaceLines.FindDue(changes, level);
        var failure = due.Count == 0 ? null
            : await RunAsync(proposer, ["CONFIG", "SET", .. due.SelectMany(static change => (string[])[change.Row.Name, change.Text])]);
        var taken = due.Select(static change => change.Row.Name).Where(IsOfOperator).ToList();
        if (taken.Count > 0 && failure is null)
        {
            Log.SettingsTaken(_log, string.Join(", ", taken));
        }

        var waiting = (failure is null ? changes.Except(due) : changes).Select(static change => change.Row.Name).ToList();
        Note(name => name != Source && !waiting.Contains(name) && !refused.Contains(name));
        return (waiting, failure);
    }

    private string NextOf(ClusterSetting row, string present)
    {
        if (row.Name == ClusterSettings.DatabasesName)
        {
            // The number only grows, so the highest of all members holds.
            return row.TextOf(row.Change(ClusterSettings.Of(_store), _wanted.Values.GetValueOrDefault(row.Name, present)).Changed!);
        }

        if (row.Name == ClusterSettings.SpreadKeysName && SlotTable.Of(_store) is not null)
        {
            // A shard refuses most changes, and that must not keep the node from starting. It warns of the difference.
            return present;
        }

        if (!IsOfOperator(row.Name))
        {
            // Programs depend on the order, so a removed line changes nothing. A founder that comes late finds keys, or the order of other shards.
            return _notes.Has(Order, Unchosen) && !_store.HasKeys() && SlotTable.Of(_store) is null ? row.TextOf(ClusterSettings.OfNewCluster) : present;
        }

        if (row.Name is Password or CommandRenames.Name && _leavesAccessLines())
        {
            return present;
        }

        if (row.Name == Password)
        {
            // The first password is one of the first users. A flag that is forgotten must not open the cluster.
            return _wanted.Password is { } password && _notes.Has(Password) && !_notes.Has(Password, password) ? password : present;
        }

        return _wanted.Values.TryGetValue(row.Name, out var text) ? _notes.Has(row.Name, text) ? present : text
            : !IsGone(row.Name) || !_notes.Has(row.Name, present) ? present
            : row.Name == ClassLimits.Name ? ClassLimits.Default.ToString()
            : row.TextOf(ClusterSettings.Default);
    }

    /// <param name="isDone">Another founder has done it.</param>
    /// <returns>The problem, or null.</returns>
    private async Task<string?> FollowAsync(Proposer proposer, bool isDone = false)
    {
        var failure = _wanted.Source switch
        {
            _ when isDone => null,

            // The entry would stop this node at each start.
            not null when !_state.Table.TryFindFull("RAFT|FOLLOW"u8, out _) => "this program has no feature for the setting replicaof",

            // Following replaces all keys. A line that somebody forgot must not do that to keys that clients have written here.
            { } source when !_notes.Has(Source, source.Address) && (_state.Primary is not null || !_store.HasKeys()) =>
                await RunAsync(proposer, "RAFT", "FOLLOW", source.Host, $"{source.Port}"),
            null when IsGone(Source) && _state.Primary is { } followed && _notes.Has(Source, followed) => await RunAsync(proposer, "RAFT", "UNFOLLOW"),
            _ => null,
        };
        Note(name => name == Source && failure is null);
        return failure;
    }

    /// <summary>False for the order, unless a flag or a line names it.</summary>
    private bool IsOfOperator(string name) => name != Order || _wanted.Values.ContainsKey(Order);

    private bool IsOfFile(string name) => _wanted.OfFiles?.Contains(name) == true;

    /// <summary>For a setting that is not wanted. A start without any file says nothing about the lines of one.</summary>
    private bool IsGone(string name) => name is not (Password or ClusterEnabled) && (_wanted.OfFiles is not null || !_notes.IsOfFile(name));

    /// <summary>Brings the notes of some settings up to date.</summary>
    private void Note(Func<string, bool> isDone)
    {
        lock (_noting)
        {
            var hadOnlyOrder = _notes.Names.Count == 1 && _notes.Has(Order, Unchosen);
            foreach (var name in _notes.Names.Union(_wanted.Values.Keys, StringComparer.Ordinal).Concat([Source, Password]).Where(isDone).ToList())
            {
                if ((name == Source ? _wanted.Source?.Address : name == Password ? _wanted.Password : _wanted.Values.GetValueOrDefault(name)) is { } text)
                {
                    _notes.Set(name, text, IsOfFile(name));
                }
                else if (IsGone(name))
                {
                    _notes.Remove(name);
                }
            }

            if (hadOnlyOrder && _notes.Names.Count == 0)
            {
                // A member without a file of notes only notes its first configuration file, and changes no setting of the cluster for it.
                _notes.DeleteFile();
            }

            _notes.Save(evenIfEmpty: _wanted.OfFiles is not null);
        }
    }

    private void Compare()
    {
        var settings = ClusterSettings.Of(_store);
        var names = ClusterSettings.RowsWith(_wanted.Values.Keys).Where(row => _wanted.Values.TryGetValue(row.Name, out var text) && text != row.TextOf(settings))
            .Select(static row => row.Name).ToList();
        if (_wanted.Source is { } source && source.Address != _state.Primary)
        {
            names.Add(Source);
        }

        if (_wanted.Password is null && _notes.Has(Password, settings.Password))
        {
            names.Add(Password);
        }

        if (names.Count > 0)
        {
            Log.SettingsDiffer(_log, string.Join(", ", names));
        }
    }
}
