using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>The memory for long replies of writes. Such a write reserves its part before it enters the log, and keeps it until its client has
/// taken the reply. Otherwise the node would have to drop a client whose GETDEL has run. Any thread.</summary>
/// <param name="bytesMax">A longer reply is admitted alone.</param>
internal sealed class ReplyRoom(long bytesMax, TimeSpan patience)
{
    private const int SampledItems = 4;
    private const KeyAccess Pops = KeyAccess.Access | KeyAccess.Delete;

    private readonly Lock _lock = new();
    private readonly LinkedList<(long Bytes, TaskCompletionSource Admitted)> _waiting = [];
    private long _bytes;
    private long _releases;

    public static ReadOnlySpan<byte> Refusal => "TRYAGAIN The command was not executed: other clients have not read their long replies, which fill the node's memory"u8;

    public ScriptReplies Scripts { get; } = new();

    /// <summary>Its reply may be the only copy of what it removes.</summary>
    public static bool IsPop(CommandSpec spec) => (spec.KeyAccess & Pops) == Pops;

    /// <summary>The stored bytes that a write may return, by its largest key.</summary>
    public static long Estimate(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var returnsString = spec.Group.Values == GroupValues.Strings && spec.KeyAccess.HasFlag(KeyAccess.Access) && spec.Cost.Parts is null;
        var returnsItems = spec.Group.Values == GroupValues.Collections && IsPop(spec);
        var isScript = ScriptCommands.RunsScript(spec);
        if (!(returnsString || returnsItems || isScript) || spec.Cost.IsBlind?.Invoke(args) == true)
        {
            return 0;
        }

        try
        {
            if (isScript)
            {
                return OfOneItem(spec, args, view);
            }

            return returnsString ? CommandCost.OfLargestKey(spec, args, view) : Math.Max(spec.Cost.Work?.Invoke(args, view) ?? 0, OfOneItem(spec, args, view));
        }
        catch (LongWalkException)
        {
            return Limits.ReservedReplyBytesMin;
        }
    }

    /// <summary>Writes are admitted in the order of their arrival. Pair with <see cref="Release"/> after success.</summary>
    /// <returns>False: the client is gone, or no other client has finished its reply for a long time.</returns>
    public async Task<bool> TryReserveAsync(long bytes, CancellationToken gone)
    {
        var admitted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        LinkedListNode<(long, TaskCompletionSource)> place;
        lock (_lock)
        {
            place = _waiting.AddLast((bytes, admitted));
            Admit();
        }

        for (var seen = -1L; !admitted.Task.IsCompleted && seen != Volatile.Read(ref _releases);)
        {
            seen = Volatile.Read(ref _releases);
            await admitted.Task.WaitAsync(patience, gone).ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing);
        }

        lock (_lock)
        {
            if (!admitted.Task.IsCompleted)
            {
                _waiting.Remove(place);
                Admit();
            }

            return admitted.Task.IsCompleted;
        }
    }

    public void Release(long bytes)
    {
        using var locked = _lock.EnterScope();
        _bytes -= bytes;
        _releases++;
        Admit();
    }

    /// <summary>A string counts as one item.</summary>
    private static long OfOneItem(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var most = 0L;
        foreach (var at in new KeyPositions(spec, args))
        {
            var isString = view.TryGet(args[at], out var value, out var kind) && kind == ValueKind.String;
            var (items, bytes) = isString ? (1L, value.Length) : view.SampleItems(args[at], SampledItems);
            most = Math.Max(most, bytes / Math.Max(items, 1));
        }

        return most;
    }

    // Under the lock.
    private void Admit()
    {
        while (_waiting.First is { Value: var first } && (_bytes == 0 || _bytes + first.Bytes <= bytesMax))
        {
            _waiting.RemoveFirst();
            _bytes += first.Bytes;
            first.Admitted.SetResult();
        }
    }
}
