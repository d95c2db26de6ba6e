using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Shards.Copy;

/// <summary>Reads the first pages of the next collections of a walk together. Items lie in the order of their collections' ids, so the walk would
/// wait for the disk once for each key.</summary>
/// <remarks>One thread at a time, and one that may block.</remarks>
internal sealed class ItemWarmer(SlotSet slots)
{
    private const int PassedMax = 16 * ColdPages.ReadsMax;

    private readonly ColdPages _cold = new();
    private readonly List<byte[]> _keys = [];

    /// <summary>The walk is about to read the items or chunks of this key.</summary>
    public void WarmFrom(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        if (_keys is [.., var last] && key.SequenceCompareTo(last) <= 0)
        {
            return;
        }

        Collect(view, key);
        view.Cold = _cold;
        try
        {
            for (var round = 0; _cold.BeginRound(round); round++)
            {
                foreach (var next in _keys)
                {
                    _ = view.Warm(next, out var chunked);
                    chunked.Warm(0, 1);
                }
            }
        }
        finally
        {
            view.Cold = null;
        }
    }

    private void Collect(KeyspaceView view, ReadOnlySpan<byte> first)
    {
        _keys.Clear();
        using var keys = view.Scan(new KeyRange { Start = first });
        for (var passed = 0; passed < PassedMax && _keys.Count < ColdPages.ReadsMax && keys.Step(); passed++)
        {
            if (keys.IsLive && slots.ContainsKey(SpreadRule.In(view), database: 0, keys.Key) && (keys.Info.Kind != ValueKind.String || keys.Value.IsInChunks))
            {
                _keys.Add(keys.Key.ToArray());
            }
        }
    }
}
