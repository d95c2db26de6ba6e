using System.Buffers.Binary;
using KvNode.Commands.PubSub;

namespace KvNode.Server.Execution;

/// <summary>The last published messages. When a member dies, the fronts of other shards subscribe at another one, and fetch those that their clients
/// have missed. A disconnect would be the only honest alternative, and a worker of Celery then drops the job that it is popping.</summary>
/// <remarks>Any thread. The messages are in memory only, and no entry's result depends on them.</remarks>
/// <param name="bytesMax">The oldest messages go beyond this.</param>
internal sealed class KeptMessages(long bytesMax, TimeProvider time) : IKeptMessages
{
    // A record is a MessagePosition, a TopicKind and a body.
    private const int HeadBytes = sizeof(ulong) + 1;

    private readonly Lock _lock = new();
    private readonly RecordRing _ring = new(bytesMax, time);
    private ulong _next;
    private long _addedBytes;

    /// <param name="body">A <see cref="PublishedMessage.Body"/>.</param>
    public delegate void Visitor(ulong position, TopicKind kind, ReadOnlySpan<byte> body);

    public ulong EntryIndex { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The end of an entry. The messages up to there are kept, and on their way to this node's subscribers.</summary>
    public ulong Released { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>A counter that rises by 1 each time that an eighth of the memory is filled anew.</summary>
    public long Turnover => Volatile.Read(ref _addedBytes) / (bytesMax / 8);

    /// <summary>Forgets all, because messages up to the end of the present entry are missing.</summary>
    public void Forget()
    {
        lock (_lock)
        {
            _ring.BeginAfter(MessagePosition.EndOf(EntryIndex));
        }
    }

    /// <summary>After <see cref="Channels.Release"/>.</summary>
    public void EndBatch() => Released = MessagePosition.EndOf(EntryIndex);

    public ulong Add(ulong index, TopicKind kind, ReadOnlySpan<byte> body)
    {
        var position = Math.Max(_next, MessagePosition.FirstIn(index));
        if (MessagePosition.IsEnd(position))
        {
            // A script has published a million messages.
            Forget();
            return 0;
        }

        _next = position + 1;
        Volatile.Write(ref _addedBytes, _addedBytes + HeadBytes + body.Length);
        if (body.Length > _ring.RecordBytesMax)
        {
            Forget();
            return position;
        }

        lock (_lock)
        {
            var record = _ring.Add(position, HeadBytes + body.Length);
            BinaryPrimitives.WriteUInt64LittleEndian(record, position);
            record[sizeof(ulong)] = (byte)kind;
            body.CopyTo(record[HeadBytes..]);
        }

        return position;
    }

    /// <summary>Shows the messages of a range of positions, with both its ends.</summary>
    /// <returns>False: some are missing, so it has shown none.</returns>
    public bool TryVisit(ulong first, ulong last, Visitor visit)
    {
        lock (_lock)
        {
            if (_ring.CompleteAfter > first || (_ring.CompleteAfter == first && !MessagePosition.IsEnd(first)))
            {
                return false;
            }

            _ring.Visit(first - 1, record =>
            {
                if (BinaryPrimitives.ReadUInt64LittleEndian(record) is var position && position >= first && position <= last)
                {
                    visit(position, (TopicKind)record[sizeof(ulong)], record[HeadBytes..]);
                }
            });
            return true;
        }
    }

    /// <summary>Once a second.</summary>
    public void Trim()
    {
        lock (_lock)
        {
            _ring.DropOld();
        }
    }
}
