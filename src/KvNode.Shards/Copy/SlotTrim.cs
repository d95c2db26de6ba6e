using System.Buffers;
using System.Buffers.Binary;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Storage;
using KvNode.Transfer;

namespace KvNode.Shards.Copy;

/// <summary>Deletes a stretch of the keys that a shard does not serve.</summary>
/// <remarks>PERSISTED in the log: a stretch has each key behind its length, 4 bytes, little-endian. It names the keys, so that no node walks or
/// waits for a cold page while it applies the entry.</remarks>
internal static class SlotTrim
{
    /// <summary>It raises no event and wakes no client. A node command calls it, with database 0 selected.</summary>
    /// <param name="stretch">From a <see cref="TrimWalk"/>.</param>
    /// <param name="slots">Keys of other slots stay.</param>
    public static void Apply(WriteView view, ReadOnlySpan<byte> stretch, SlotSet slots)
    {
        using var paused = view.Meter.Pause();
        while (BinaryPrimitives.TryReadUInt32LittleEndian(stretch, out var length) && length <= Math.Min(StoreLimits.KeyBytesMax, stretch.Length - sizeof(uint)))
        {
            var key = stretch.Slice(sizeof(uint), (int)length);
            stretch = stretch[(sizeof(uint) + key.Length)..];
            if (slots.ContainsKey(SpreadRule.In(view), database: 0, key))
            {
                view.Discard(key);
            }
        }
    }
}

/// <summary>The leader's walk over the keys of some slots that nobody writes any more. One thread at a time, and one that may block.</summary>
internal sealed class TrimWalk(SlotSet slots)
{
    private readonly ArrayBufferWriter<byte> _stretch = new();

    // The last key that it has passed; null: none.
    private byte[]? _mark;
    private bool _isAtEnd;

    /// <summary>Sees each key of a stretch, in the view that has it.</summary>
    public Action<StoreReadView, ReadOnlySpan<byte>>? Found { get; init; }

    /// <summary>The number of keys in the last stretch.</summary>
    public int Keys { get; private set; }

    /// <summary>The next stretch, for <see cref="SlotTrim.Apply"/>. Stretches may be applied in any order.</summary>
    /// <returns>Null at the end. Empty: the walk has passed only keys that stay.</returns>
    public byte[]? Next(Store store, int keysMax = TransferLimits.SlotKeysMax)
    {
        if (_isAtEnd)
        {
            return null;
        }

        if (_mark is null)
        {
            // A DROP starts the walk before its batch has ended, and the last pieces may be in that batch.
            store.AwaitBatch();
        }

        _stretch.ResetWrittenCount();
        Keys = 0;
        ColdWalk.Step(store, view => Walk(view, keysMax));
        return _stretch.WrittenSpan.ToArray();
    }

    private void Walk(StoreReadView view, int keysMax)
    {
        using var keys = view.Scan(new KeyRange { Start = _mark, StartExclusive = _mark is not null });
        for (var passed = 1; keys.Step(); passed++)
        {
            if (keys.IsLive && slots.ContainsKey(SpreadRule.In(view), database: 0, keys.Key))
            {
                BinaryPrimitives.WriteInt32LittleEndian(_stretch.GetSpan(sizeof(int)), keys.Key.Length);
                _stretch.Advance(sizeof(int));
                _stretch.Write(keys.Key);
                Found?.Invoke(view, keys.Key);
                Keys++;
            }

            if (Keys == keysMax || passed == ShardLimits.CopyStretchKeysMax || _stretch.WrittenCount >= ShardLimits.CopyPieceBytes)
            {
                _mark = keys.Key.ToArray();
                return;
            }
        }

        _isAtEnd = true;
    }
}
