using KvNode.Archive;
using KvNode.Commands;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Backups;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Decides what follows a start that its files have refused. A member of a larger cluster cuts a damaged log, because the others have those
/// entries. Any other node keeps its files as they are, and its message names the one command that helps.</summary>
/// <param name="isRepairing">The log must then continue the file <c>position</c>, and not the store.</param>
internal sealed class RefusedStart(NodeOptions options, bool isRepairing, ILogger log)
{
    private static readonly TimeSpan RoomPause = TimeSpan.FromSeconds(1);

    private readonly string _data = options.DataDirectory;
    private readonly string _log = options.LogDirectory;
    private readonly StoppedNode _node = new(options.DataDirectory, options.LogDirectory);

    /// <summary>The writes in a lost part of the log, for people.</summary>
    public static string Describe(LostEntries loss)
    {
        var entries = loss.Last < loss.First ? $"any entries from {loss.First} on" : $"at least the entries {loss.First} to {loss.Last} ({loss.Last - loss.First + 1} in all)";
        var after = loss.AfterMs == 0 ? "" : $", after {Moment.Text(loss.AfterMs)}";
        var until = loss.UntilMs == 0 ? "" : $", up to {Moment.Text(loss.UntilMs)}";
        return $"the writes of {entries}{after}{until}";
    }

    /// <summary>The message for a log or an identity that is missing, or that are of different nodes. It ends with the remedy of this kind of node.</summary>
    public string AdviseOnOwner(string finding)
    {
        var known = _node.FindMembers();
        var remedy = _node.IsOnlyVoter(known) ? $"{RecoverCommand()} goes on with the data that is left"
            : _node.IsMember(known) ? $"run {_node.SetAsideCommand(known, options)}, and the node joins its cluster as a new member"
            : OwnLog.IfLost;
        return $"{finding}, {remedy}";
    }

    /// <summary>A member repairs its store by itself, but only with a sound file <c>position</c>.</summary>
    /// <returns>Null: the refusal stays as it is.</returns>
    public string? AdviseOnStore(Exception damage)
    {
        if (_node.ReadPosition() is not null)
        {
            return null;
        }

        // A store that has failed is not opened again.
        var known = KnownMembers.Find(_data, _log, default);
        return _node.IsMember(known) ? $"{StoreDamage.FindingOf(damage).TrimEnd('.')}. {SetAsideAdvice(known)}" : null;
    }

    /// <returns>False: the node was stopped while it waited for room.</returns>
    /// <exception cref="LogCorruptException">The node cannot go on by itself. Nothing was changed.</exception>
    public async Task<bool> TryCutLogAsync(LogCorruptException refusal, Task stopping)
    {
        var finding = refusal.Message.TrimEnd('.');
        StoredState? stored = null;
        await NodeWork.BlockAsync(() => stored = isRepairing ? _node.ReadPosition() : _node.ReadStore());
        using var dataLock = DirectoryLock.Acquire(_data);
        using var logLock = NodeOptions.IsSameDirectory(_log, _data) ? null : DirectoryLock.Acquire(_log);
        DamagedLog? damaged = null;
        await NodeWork.BlockAsync(() => damaged = FindCut(finding, stored));
        var aside = AsideFolder.New(_data, _log);
        for (var isFirst = true; !stopping.IsCompleted; isFirst = false)
        {
            try
            {
                await NodeWork.BlockAsync(() => damaged!.Cut(aside.MakePlaceForLog));
                Log.LogCut(log, finding, damaged!.Last.Index, aside.Log);
                return true;
            }
            catch (IOException e) when (DamagedLog.IsDiskFull(e))
            {
                if (isFirst)
                {
                    Log.LogCutWaits(log, finding, aside.Log, e.Message);
                }

                _ = await Task.WhenAny(stopping, Task.Delay(RoomPause));
            }
        }

        return false;
    }

    private DamagedLog FindCut(string finding, StoredState? stored)
    {
        var known = KnownMembers.Find(_data, _log, stored ?? default);
        var damaged = stored is { } state ? DamagedLog.Find(_data, _log, state, ClusterLevel.OfThisProgram) : null;
        var isOnlyVoter = _node.IsOnlyVoter(known);
        if (damaged is { KeepsOtherVoter: true } && !isOnlyVoter)
        {
            return damaged;
        }

        if (isOnlyVoter && damaged is not null)
        {
            throw new LogCorruptException(
                $"{finding}. No other voter has this log. Restore a backup, or run {RecoverCommand()}, "
                + $"which sets the damaged files aside and loses {Describe(damaged.FindLoss())}");
        }

        throw new LogCorruptException(_node.IsMember(known)
            ? $"{finding}. {SetAsideAdvice(known)}"
            : $"{finding}. A single node needs a backup, or kvnode salvage. A member of a larger cluster joins it again after kvnode set-aside with --join");
    }

    private string SetAsideAdvice(KnownMembers known) =>
        $"This member cannot go on with its files. Run {_node.SetAsideCommand(known, options)}, which keeps them, and the node joins its cluster as a new member";

    private string RecoverCommand() => new OperatorCommands(_data, _log).Recover(options.Advertise);
}
