using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Codis;

/// <summary>A batch of keys that leaves for another server, as the node that moves it sees it. <see cref="SlotBatchCommands"/> are its steps in
/// the log.</summary>
internal sealed class SlotBatch(AsyncContext cx, long number, long slotKeys, long heldUntilMs)
{
    // The node must have said for so long that it is still there.
    private static readonly byte[] HoldText = CommandNumbers.Text(TransferLimits.MoveHoldMilliseconds);

    // Until then the cluster keeps the batch for this node, in milliseconds of the monotonic clock.
    private long _heldUntilMs = heldUntilMs;
    private bool _isOver;

    /// <summary>Keys that its slots had before.</summary>
    public long SlotKeys { get; } = slotKeys;

    /// <summary>There is a key to move.</summary>
    public bool HasKeys => number != 0;

    /// <summary>Chooses keys of some slots.</summary>
    /// <param name="withTags">With each key, all that have its tag.</param>
    /// <returns>The batch, or the reply that says why there is none.</returns>
    public static async ValueTask<(SlotBatch? Batch, byte[] Error)> BeginAsync(AsyncContext cx, bool withTags, SlotRange slots, long count)
    {
        // The last call for each slot finds nothing, and most slots of a small database are empty: that needs no entry.
        var keys = slots.Count == 1 ? await cx.RunAsync("SLOTS.INFO"u8.ToArray(), CommandNumbers.Text(slots.First), CommandNumbers.Text(1)) : [];
        return keys.AsSpan().SequenceEqual("*0\r\n"u8)
            ? (new SlotBatch(cx, 0, 0, 0), [])
            : await ProposeAsync(cx, withTags, ["SLOTS"u8.ToArray(), CommandNumbers.Text(slots.First), CommandNumbers.Text(slots.Last), CommandNumbers.Text(count)]);
    }

    /// <summary>Chooses keys by name.</summary>
    /// <inheritdoc cref="BeginAsync(AsyncContext, bool, SlotRange, long)"/>
    public static ValueTask<(SlotBatch? Batch, byte[] Error)> BeginAsync(AsyncContext cx, bool withTags, params ReadOnlySpan<byte[]> keys) =>
        ProposeAsync(cx, withTags, ["KEYS"u8.ToArray(), .. keys]);

    /// <summary>The keys of the batch. One that was chosen by itself may have gone.</summary>
    public List<byte[]> Keys()
    {
        var keys = new List<byte[]>();
        using var view = cx.Node.OpenView();
        view.Database = cx.Client.Database;
        using var moving = new MovingKeys(view);
        if (moving.Batch == number)
        {
            moving.Find(keys);
        }

        return keys;
    }

    /// <summary>The cluster may take the batch for abandoned: nothing more may be sent.</summary>
    public bool IsLost { get; private set; }

    /// <summary>Waits for the end of some work on the batch, and says meanwhile that the node is still there.</summary>
    /// <param name="stop">Ends the work. That happens when the cluster has not heard of the node for too long.</param>
    /// <param name="look">Runs now and then.</param>
    public async ValueTask<T> HoldWhileAsync<T>(Task<T> work, CancellationTokenSource stop, Action? look = null)
    {
        try
        {
            StopInTime(stop);
            while (await Task.WhenAny(work, Task.Delay(TransferLimits.MoveLookMilliseconds)) != work)
            {
                look?.Invoke();
                var askedMs = Environment.TickCount64;
                var reply = await cx.RunAsync("SLOTS.HOLD"u8.ToArray(), CommandNumbers.Text(number), HoldText);
                if (reply.AsSpan().SequenceEqual(":1\r\n"u8))
                {
                    _heldUntilMs = askedMs + TransferLimits.MoveHoldMilliseconds;
                    StopInTime(stop);
                }
                else if (reply.AsSpan().SequenceEqual(":0\r\n"u8))
                {
                    await stop.CancelAsync();
                }

                // After any other answer there may soon be a leader again.
            }
        }
        finally
        {
            IsLost = stop.IsCancellationRequested && !cx.Gone.IsCancellationRequested;
            if (!work.IsCompleted)
            {
                await stop.CancelAsync();
                _ = await work;
            }
        }

        return await work;
    }

    /// <summary>The other server has the keys: deletes them here.</summary>
    /// <returns>How many were deleted, how many keys and tags stay because somebody has written them, and an error if there is one.</returns>
    public ValueTask<(long Moved, long Changed, byte[]? Error)> DeleteAsync() => EndAsync("1"u8.ToArray());

    /// <summary>The rest of the batch stays here, if there is any.</summary>
    /// <param name="mayBeCopied">The proxy may find its keys at the other server too.</param>
    public async ValueTask KeepAsync(bool mayBeCopied = false)
    {
        try
        {
            _ = _isOver ? default : await EndAsync(mayBeCopied ? SlotBatchCommands.Copied.ToArray() : "0"u8.ToArray());
        }
        catch (OperationCanceledException)
        {
            // Nobody waits any more. The log has it all the same.
        }
    }

    /// <summary>Nothing is sent any more when another node may begin a batch.</summary>
    private void StopInTime(CancellationTokenSource stop) => stop.CancelAfter((int)Math.Max(0, _heldUntilMs - Environment.TickCount64));

    private static async ValueTask<(SlotBatch? Batch, byte[] Error)> ProposeAsync(AsyncContext cx, bool withTags, byte[][] selection)
    {
        var askedMs = Environment.TickCount64;
        var reply = await cx.RunAsync(["SLOTS.BEGIN"u8.ToArray(), HoldText, withTags ? "1"u8.ToArray() : "0"u8.ToArray(), .. selection]);
        return TryReadPair(reply, out var number, out var slotKeys) ? (new SlotBatch(cx, number, slotKeys, askedMs + TransferLimits.MoveHoldMilliseconds), []) : (null, reply);
    }

    private async ValueTask<(long Moved, long Changed, byte[]? Error)> EndAsync(byte[] isMoved)
    {
        var reply = await cx.RunAsync("SLOTS.END"u8.ToArray(), CommandNumbers.Text(number), isMoved);
        var error = TryReadPair(reply, out var moved, out var changed) ? null : reply;
        _isOver = changed == 0;
        return (moved, changed, error);
    }

    private static bool TryReadPair(byte[] reply, out long first, out long second)
    {
        (first, second) = (0, 0);
        var reader = new ReplyReader(reply);
        return reader.ReadArray() == 2 && CommandNumbers.TryParse(reader.ReadText(), out first) && CommandNumbers.TryParse(reader.ReadText(), out second);
    }
}
