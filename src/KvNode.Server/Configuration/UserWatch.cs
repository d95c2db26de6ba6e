using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Configuration;

/// <summary>Gives a cluster its first users, tells connections of changes, and the log of failed logins.</summary>
/// <remarks>A node whose flags restrict the user <c>default</c> serves no client until it knows the cluster's users. Only a node that is
/// alone, or founds the cluster, stores its own: the flag of one member must not lock out the clients of all others. <see cref="LineWatch"/> has later edits.</remarks>
internal sealed class UserWatch : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan PauseAfterFailure = TimeSpan.FromMilliseconds(500);

    private readonly UserDirectory _users;
    private readonly ClientList _clients;
    private readonly FirstUsers _first;
    private readonly Store _store;
    private readonly ILogger _log;
    private readonly LogRateLimiter _failures = new(TimeSpan.FromSeconds(10), TimeProvider.System);
    private readonly LogRateLimiter _notStored = new(TimeSpan.FromMinutes(1), TimeProvider.System);
    private readonly CancellationTokenSource _stop = new();
    private bool _isCompared;
    private bool _hadNotes;

    public UserWatch(UserDirectory users, ClientList clients, FirstUsers first, Store store, ILogger log)
    {
        _users = users;
        _clients = clients;
        _first = first;
        _store = store;
        _log = log;
        users.Changed += OnChanged;
        users.Warned += text => Log.UserWarning(log, text);
        users.Refusals.LoginFailed += (client, user) =>
        {
            if (_failures.TryLog(out var suppressed))
            {
                Log.LoginFailed(log, client.RemoteAddress, user, suppressed);
            }
        };
    }

    /// <summary>Completes when the node knows the cluster's users. False: it stops first.</summary>
    public Task<bool> Settled { get; private set; } = Task.FromResult(true);

    public FirstUsers First => _first;

    /// <inheritdoc cref="UserDirectory.IsPending"/>
    public bool IsPending => _users.IsPending;

    /// <summary>Call it before the node listens. A node that is alone stores its first users at once. Other nodes catch up first.</summary>
    /// <param name="hadNotes">The <see cref="LineWatch"/> knows which users of the lines are new, and which were deleted.</param>
    /// <exception cref="TextFileException">The ACL file of a new cluster is empty.</exception>
    public async Task BeginAsync(RaftEngine engine, Proposer proposer, bool hadNotes)
    {
        _hadNotes = hadNotes;
        if (_first.OverridesPassword)
        {
            Log.UserWarning(_log, $"requirepass has no effect, because '{_first.File}' has a line for the user default without that password");
        }

        var status = engine.Status;
        var isAlone = status.Members is [var only] && only.Id == status.NodeId;
        if (isAlone && _first.Objection is { } objection && IsUnused())
        {
            throw new TextFileException(objection);
        }

        if (!_users.Default.Rights.IsOpen || (isAlone && await TryStoreAsync(proposer)))
        {
            return;
        }

        _users.IsPending = _first.AreStricterThan(_users);
        if (_users.IsPending)
        {
            Log.WaitingForUsers(_log);
        }

        Settled = SettleAsync(engine, proposer, isAlone);
    }

    /// <summary>Says once that the cluster needs no password, against the flags or because of them. Every second.</summary>
    public void Compare(NodeStatus status)
    {
        if (_isCompared || !Settled.IsCompleted || !HasCaughtUp(status))
        {
            return;
        }

        _isCompared = true;
        if (_first.AreStricterThan(_users))
        {
            Log.UserWarning(_log, "this cluster serves clients without a password, although the flags of this node forbid that. Users belong to "
                + "the cluster: add the flags to most voters, or run CONFIG SET requirepass, or ACL LOAD at this node");
        }

        if (_first is { File.Length: > 0, HasDefault: false } && _users.Default.Rights is { IsOpen: true, IsUnrestricted: true })
        {
            Log.UserWarning(_log, AclFileCommands.NoDefault(_first.File));
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        _ = await Settled;
        _stop.Dispose();
    }

    public static bool HasCaughtUp(NodeStatus status) =>
        status is { LeaderId: not 0, AppliedIndex: > 0, IsLoading: false } && status.AppliedIndex >= status.CommitIndex;

    /// <summary>A follower that sends clients to the leader has no read barrier.</summary>
    private static async Task<bool> IsCurrentAsync(IConsensusEngine engine) =>
        await engine.ReadBarrierAsync(ReadLevel.Linearizable) is var barrier
        && (barrier.Ok || (barrier.Outcome.Status == ProposalStatus.NotLeader && engine.Status is var status
            && HasCaughtUp(status) && status.Members.Any(member => member.Id == status.NodeId)));

    private async Task<bool> SettleAsync(RaftEngine engine, Proposer proposer, bool isAlone)
    {
        try
        {
            while (true)
            {
                var isCurrent = engine.Status.LeaderId != 0 && await IsCurrentAsync(engine).WaitAsync(_stop.Token);
                var storesOwn = isCurrent && (isAlone || (engine.IsFounding && RevisionOfDefault() == 0));
                if (isCurrent && (!storesOwn || await TryStoreAsync(proposer).WaitAsync(_stop.Token)))
                {
                    _users.IsPending = false;
                    return true;
                }

                await Task.Delay(isCurrent ? PauseAfterFailure : Pause, _stop.Token);
            }
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Stores the users of the flags if the user default was never set, or if it needs no password although the flags ask for one.</summary>
    /// <remarks>The cluster may have keys: a service often runs before its flags are written.</remarks>
    /// <returns>False: they are still missing.</returns>
    private async Task<bool> TryStoreAsync(Proposer proposer)
    {
        // An entry that is not applied yet may set the user default. The transaction then has no effect.
        var revision = RevisionOfDefault();
        if (_first.IsEmpty || (revision != 0 && !_first.AreStricterThan(_users)))
        {
            return true;
        }

        var problem = RuleProblem.TooLong;
        if (_first.CommandsFor(_users, addsUsers: revision == 0 || !_hadNotes) is { } commands)
        {
            var reply = await OwnReply.ToAsync(proposer, Transaction(commands, revision), isLong: true);
            if (OwnTransaction.FailureIn(reply) is not { } failure)
            {
                var isStored = !OwnTransaction.IsAborted(reply);
                if (isStored)
                {
                    Log.FirstUsersStored(_log);
                }

                return isStored;
            }

            problem = Encoding.UTF8.GetString(failure.AsSpan(1)).TrimEnd();
        }

        if (_notStored.TryLog(out _))
        {
            Log.FirstUsersNotStored(_log, problem);
        }

        return false;
    }

    private static byte[] Transaction(List<byte[][]> commands, long revision)
    {
        using var watch = new RespWriter();
        TransactionHeader.WriteWatch(watch, KeyspaceView.SystemDatabase, UserDirectory.KeyOfDefault, revision);
        return OwnTransaction.Encode(commands, watch.Written);
    }

    private long RevisionOfDefault()
    {
        using var view = _store.OpenView();
        return UserDirectory.RevisionOfDefault(view);
    }

    private bool IsUnused()
    {
        using var view = _store.OpenView();
        return !KvStateMachine.HasDataIn(view);
    }

    /// <summary>There may be many clients, and the apply thread has no time for them.</summary>
    private void OnChanged(User user) => NodeWork.Queue(_clients.NoteChange, user);
}
