using System.Collections.Concurrent;
using KvNode.Storage;
using Microsoft.Extensions.Logging;

namespace KvNode.Transfer.Mirrors;

/// <summary>Names the keys whose changes a mirror has set aside, for the log and for the alert. Only their number is a part of the replicated state,
/// so a node knows the keys of those entries that it has applied since its start. Any thread.</summary>
internal sealed class SetAsideKeys
{
    // Between two polls. The count in the log covers the rest.
    private const int UnloggedMax = 20;

    private readonly ConcurrentDictionary<string, SetAsideKey> _last = new(StringComparer.Ordinal);
    private readonly ConcurrentQueue<SetAsideKey> _unlogged = new();

    public void Note(byte[] prefix, ReadOnlySpan<byte> key, long wallMs)
    {
        var noted = new SetAsideKey(prefix, key[..Math.Min(key.Length, TransferLimits.MirrorShownKeyBytesMax)].ToArray(), wallMs);
        _last[Convert.ToHexString(prefix)] = noted;
        if (_unlogged.Count < UnloggedMax)
        {
            _unlogged.Enqueue(noted);
        }
    }

    public SetAsideKey? LastOf(byte[] prefix) => _last.GetValueOrDefault(Convert.ToHexString(prefix));

    public void Log(ILogger log)
    {
        while (_unlogged.TryDequeue(out var noted))
        {
            TransferLog.MirrorKeySetAside(log, KeyText.Show(noted.Prefix), KeyText.Show(noted.Key));
        }
    }
}

/// <param name="Key">Its beginning, if it is long.</param>
/// <param name="WallMs">The time of the entry.</param>
internal sealed record SetAsideKey(byte[] Prefix, byte[] Key, long WallMs);
