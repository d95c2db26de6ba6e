using System.Runtime.InteropServices;

namespace KvNode.Server.Execution;

/// <summary>The outcomes of one channel's writes.</summary>
/// <param name="Replies">By the <see cref="WriteOrigin.Offset"/>. An empty one: the write has run, and its reply is not known.</param>
/// <param name="IsComplete">No other write has run.</param>
internal sealed record ChannelOutcomes(Dictionary<long, byte[]> Replies, bool IsComplete);

/// <summary>The last replies to writes of other shards' fronts. Each member computes them from the log, so they outlive the member that had the
/// link. A job that BRPOP has taken, for example, would otherwise be lost with the leader, although the worker's own node runs on.</summary>
/// <remarks>Any thread. The replies are in memory only, and no entry's result depends on them.</remarks>
/// <param name="bytesMax">The oldest replies go beyond this.</param>
internal sealed class KeptReplies(long bytesMax, TimeProvider time)
{
    private const int HeadBytes = 20;

    private readonly Lock _lock = new();

    // A record is a Head and a reply, and its position is an index of the log.
    private readonly RecordRing _ring = new(bytesMax, time);

    // By link and channel, for links that were asked for since the last Trim. Thousands of blocked clients ask at once, and few of them have a reply.
    private readonly Dictionary<ulong, Dictionary<uint, long>> _lastOffsets = [];

    /// <summary>Of a longer reply, only the fact is kept that its write has run.</summary>
    public int ReplyBytesMax => _ring.RecordBytesMax;

    /// <summary>Forgets all, because this node has not applied the entries up to this one.</summary>
    public void BeginAfter(ulong index)
    {
        lock (_lock)
        {
            _ring.BeginAfter(index);
            _lastOffsets.Clear();
        }
    }

    /// <param name="index">Of the write's entry.</param>
    /// <param name="reply">Empty: it is not known.</param>
    public void Add(ulong index, in WriteOrigin origin, ReadOnlySpan<byte> reply)
    {
        if (reply.Length > ReplyBytesMax)
        {
            reply = default;
        }

        lock (_lock)
        {
            var record = _ring.Add(index, HeadBytes + reply.Length);
            MemoryMarshal.Write(record, new Head(origin.Link, origin.Offset, origin.Channel));
            reply.CopyTo(record[HeadBytes..]);
        }
    }

    /// <summary>The outcomes of a channel's last writes. This node must have applied the link's fence.</summary>
    /// <param name="offset">The writes begin at or after this one.</param>
    /// <param name="index">The writes were sent after this entry was committed.</param>
    public ChannelOutcomes Find(ulong link, uint channel, long offset, ulong index)
    {
        lock (_lock)
        {
            var replies = new Dictionary<long, byte[]>();
            if (LastOffsetsOf(link).GetValueOrDefault(channel) > offset)
            {
                _ring.Visit(index, record =>
                {
                    if (MemoryMarshal.Read<Head>(record) is var head && head.Link == link && head.Channel == channel && head.Offset > offset)
                    {
                        replies[head.Offset] = record[HeadBytes..].ToArray();
                    }
                });
            }

            return new ChannelOutcomes(replies, IsComplete: _ring.CompleteAfter <= index);
        }
    }

    /// <summary>Once a second.</summary>
    public void Trim()
    {
        lock (_lock)
        {
            _lastOffsets.Clear();
            _ring.DropOld();
        }
    }

    private Dictionary<uint, long> LastOffsetsOf(ulong link)
    {
        if (!_lastOffsets.TryGetValue(link, out var offsets))
        {
            _lastOffsets[link] = offsets = [];
            _ring.Visit(after: 0, record =>
            {
                if (MemoryMarshal.Read<Head>(record) is var head && head.Link == link)
                {
                    offsets[head.Channel] = head.Offset;
                }
            });
        }

        return offsets;
    }

    [StructLayout(LayoutKind.Sequential, Pack = 1)]
    private readonly record struct Head(ulong Link, long Offset, uint Channel);
}
