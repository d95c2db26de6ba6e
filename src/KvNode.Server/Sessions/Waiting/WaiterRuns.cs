using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>The command of a waiting client, ready for the proposer.</summary>
internal readonly record struct WaiterRun(Waiter Waiter, byte[] Raw, long Cost, long ReplyBytes)
{
    public static WaiterRun Of(Waiter waiter, byte[][] args, StoreReadView view, bool holdsLongValues)
    {
        var raw = CommandArgs.Encode(args);
        var command = CommandReader.Parse(raw);
        var cost = CommandCost.EstimateWork(waiter.Spec, command, view);
        if (waiter.Spec is ReadCommand)
        {
            return new WaiterRun(waiter, raw, cost, ReplyBytes: cost);
        }

        var mayBeLong = holdsLongValues || cost >= Limits.ReservedReplyBytesMin;
        return new WaiterRun(waiter, raw, cost, mayBeLong ? ReplyEstimate.OfTaken(waiter.Spec, command, view) : 0);
    }
}

/// <summary>Gives the chosen commands of waiting clients to the proposer. Any thread, but not under the lock of <see cref="WaitingClients"/>, because the
/// engine may answer at once.</summary>
/// <remarks>One entry of a stream can wake all clients. Their commands go in waves, so the replies need bounded memory and other clients get their turn.</remarks>
/// <param name="refuse">Gets the reply to a command that does not run.</param>
internal sealed class WaiterRuns(Proposer proposer, Action<Waiter, byte[]> refuse) : INodeWorkItem
{
    private readonly Lock _lock = new();
    private readonly Queue<WaiterRun> _waiting = new();
    private long _waveBytes;

    public void Begin(WaiterRun run)
    {
        if (run.Waiter is { Spec: WriteCommand, Connection: { } connection } && connection.WhenUnpausedAsync(connection.Info.Ended) is { IsCompletedSuccessfully: false } pause)
        {
            _ = BeginAfterAsync(pause, run);
        }
        else if (run.ReplyBytes >= Limits.ReservedReplyBytesMin)
        {
            _ = ProposeWithRoomAsync(run);
        }
        else
        {
            lock (_lock)
            {
                _waiting.Enqueue(run);
            }

            Execute();
        }
    }

    /// <summary>The client's command has its reply.</summary>
    public void End(Waiter waiter)
    {
        if (waiter.WaveBytes == 0)
        {
            return;
        }

        using var locked = _lock.EnterScope();
        _waveBytes -= waiter.WaveBytes;
        waiter.WaveBytes = 0;
        if (_waveBytes == 0 && _waiting.Count > 0)
        {
            // Behind the work items that send the replies of this wave.
            NodeWork.Queue(this);
        }
    }

    NodeScope INodeWorkItem.Scope { get; } = NodeScope.Current;

    void INodeWorkItem.Run() => Execute();

    /// <summary>Proposes the commands that have room.</summary>
    public void Execute()
    {
        while (TryTake(out var run))
        {
            Propose(run);
        }
    }

    private bool TryTake(out WaiterRun run)
    {
        using var locked = _lock.EnterScope();
        run = default;
        if (_waveBytes >= Limits.WaveBytesMax || !_waiting.TryDequeue(out run))
        {
            return false;
        }

        run.Waiter.WaveBytes = Math.Max(Math.Max(run.Cost, run.ReplyBytes) + run.Raw.Length, Limits.WokenCommandBytesMin);
        _waveBytes += run.Waiter.WaveBytes;
        return true;
    }

    private void Propose(WaiterRun run)
    {
        var waiter = run.Waiter;
        if (waiter.LastWord is { } failure && OutcomeError.IsUnavailable(failure))
        {
            // Otherwise each wave would wait for a leader anew.
            refuse(waiter, failure);
        }
        else if (waiter.Refusal?.Invoke() is { } refusal)
        {
            refuse(waiter, refusal);
        }
        else if (waiter.Spec is WriteCommand)
        {
            proposer.AddLoneWrite(waiter.Sink, run.Raw, WriteCost.Of(run.Cost));
        }
        else
        {
            // This thread may be a socket loop, and would run wave after wave.
            NodeWork.Queue(static work => work.Runs.Read(work.Run), (Runs: this, Run: run));
        }
    }

    private void Read(WaiterRun run)
    {
        if (run.Waiter.TryRead?.Invoke(run.Raw) != true)
        {
            proposer.AddLoneRead(run.Waiter.Sink, run.Raw);
        }
    }

    /// <summary>A pop is a write, so CLIENT PAUSE holds it. The client keeps its element meanwhile, also beyond its timeout.</summary>
    private async Task BeginAfterAsync(Task pause, WaiterRun run)
    {
        await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        if (pause.IsCompletedSuccessfully)
        {
            Begin(run);
            return;
        }

        // The client has left, so its wait ends as if the command had not been chosen.
        using var refusal = new RespWriter();
        refusal.Error(OutcomeError.TryAgain);
        refuse(run.Waiter, refusal.Written.ToArray());
    }

    /// <summary>See <see cref="ReplyRoom"/>.</summary>
    private async Task ProposeWithRoomAsync(WaiterRun run)
    {
        using var refusal = new RespWriter();
        if (run.Waiter.Connection is not { } connection
            || ((!connection.MayOutgrowOutput || connection.TryPlaceReply(run.ReplyBytes, isWhole: true, "ERR", refusal))
                && await connection.TryReserveReplyAsync(run.ReplyBytes, refusal)))
        {
            Propose(run);
        }
        else
        {
            refuse(run.Waiter, refusal.Written.ToArray());
        }
    }
}
