using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>One XREADGROUP: it gives the entries of its streams to one consumer, and writes them to the reply.</summary>
internal ref struct GroupDelivery(scoped in WriteContext cx, StreamReadRequest request)
{
    private readonly ReadOnlySpan<byte> _groupName = cx.Args[request.GroupAt];
    private readonly ReadOnlySpan<byte> _name = cx.Args[request.GroupAt + 1];
    private readonly RespWriter _reply = cx.Reply;
    private readonly long _nowMs = cx.NowMs;
    private readonly int _level = cx.Level;
    private DeliveryRoom _room = new(cx.Level, cx.State.EntryMemory);

    // Of the stream in hand.
    private StreamGroup _group;
    private StreamConsumer _consumer;
    private long _delivered;

    /// <summary>The reply has no room for a further entry.</summary>
    public readonly bool IsFull => _room.IsFull;

    private readonly bool WantsMore => _delivered < request.Count && !_room.IsFull;

    /// <summary>Delivers from a stream that has the group, and saves it.</summary>
    /// <param name="id">The command's id for this stream.</param>
    /// <returns>False when there was nothing new. The reply is unchanged then.</returns>
    public bool TryServe(ref StreamValue stream, ReadOnlySpan<byte> id)
    {
        _ = stream.TryGetGroup(_groupName, out _group);
        var isNew = StreamReadCommands.IsNew(id, out var after);
        using var entries = isNew ? StreamReadCommands.NewEntries(ref stream, _group) : default;
        var hasNew = entries.MoveNext();
        if (isNew && !hasNew && _level < Since.Redis8StreamCounters)
        {
            return false;
        }

        var (start, items, hadQueue) = (_reply.Length, stream.Items.Items, _group.Queues.HasOwned);
        _delivered = 0;
        _consumer = StreamGroupCommands.Seen(ref stream, ref _group, _name, _nowMs, _level);
        if (!isNew)
        {
            DeliverAgain(ref stream, after);
        }
        else if (request.ClaimIdleMs >= 0)
        {
            DeliveryQueues.AddOwned(ref stream, ref _group);
            using var released = _group.Queues.Scan(stream.Items, _group.Number, isReleased: true);
            using var owned = _group.Queues.Scan(stream.Items, _group.Number, isReleased: false);
            Claim(ref stream, released);
            Claim(ref stream, owned);
        }

        for (; hasNew && WantsMore; hasNew = WantsMore && entries.MoveNext())
        {
            DeliverNew(ref stream, entries.Id, entries.Value);
        }

        var isServed = !isNew || _delivered > 0;
        if (isServed)
        {
            _reply.InsertArrayHeader(start, _delivered);
        }

        // A consumer that only polls leaves the revision as it is, so WATCH, tracking and mirrors see no change.
        stream.Save(_group, ref _consumer);
        if (isServed || stream.Items.Items != items || _group.Queues.HasOwned != hadQueue || _group.Queues.IsFirstGone)
        {
            stream.Save(ref _group);
            stream.Dispose();
        }
        else
        {
            stream.Items.SaveUnnoticed();
        }

        return isServed;
    }

    private void DeliverNew(ref StreamValue stream, StreamId id, ReadOnlySpan<byte> entry)
    {
        Write(id, entry, hasHistory: request.ClaimIdleMs >= 0, idleMs: 0, deliveries: 0);
        stream.CountRead(ref _group, id, _level);
        if (!request.IsWithoutAcknowledgement)
        {
            // XGROUP SETID can make a group read what is pending already.
            _ = stream.TryGetPending(_group, id, out var before);
            stream.SetPending(ref _group, ref _consumer, id, before.Consumer, _nowMs, count: 1);
            _consumer.ActiveMs = _nowMs;
        }
    }

    /// <summary>Takes the entries of a queue that have been idle long enough.</summary>
    private void Claim(ref StreamValue stream, in StreamCursor queue)
    {
        while (WantsMore && queue.MoveNext() && QueuePosition.At(queue) is var position && position.TimeMs <= _nowMs - request.ClaimIdleMs)
        {
            _ = stream.TryGetPending(_group, position.Id, out var before);
            if (!stream.TryGet(position.Id, out var entry))
            {
                // It stays pending, but no later command has to pass it.
                _group.Queues.Remove(ref stream.Items, _group.Number, position.Id, before);
                continue;
            }

            Write(position.Id, entry, hasHistory: true, _nowMs - before.TimeMs, before.Count);
            stream.SetPending(ref _group, ref _consumer, position.Id, before.Consumer, _nowMs, StreamDelivery.OneMore(before.Count, _level));
            _consumer.ActiveMs = _nowMs;
        }
    }

    /// <summary>Returns what is pending for the consumer. Of an entry that was deleted only the id is left.</summary>
    private void DeliverAgain(ref StreamValue stream, StreamId after)
    {
        using var pending = stream.ScanPending(_group, _consumer, after.Next, StreamId.Last);
        while (WantsMore && pending.MoveNext())
        {
            var id = pending.Id;
            if (!stream.TryGet(id, out var entry))
            {
                _reply.ArrayHeader(2);
                StreamIds.Write(_reply, id);
                _reply.NullArray();
                _room.Take(default);
                _delivered++;
                continue;
            }

            Write(id, entry, hasHistory: false, idleMs: 0, deliveries: 0);
            _ = stream.TryGetPending(_group, id, out var before);
            stream.SetPending(ref _group, ref _consumer, id, before.Consumer, _nowMs, StreamDelivery.OneMore(before.Count, _level));
        }
    }

    /// <param name="hasHistory">The two numbers follow the entry's fields.</param>
    private void Write(StreamId id, ReadOnlySpan<byte> entry, bool hasHistory, long idleMs, long deliveries)
    {
        StreamReplies.WriteEntry(_reply, id, entry, further: hasHistory ? 2 : 0);
        _room.Take(entry);
        _delivered++;
        if (hasHistory)
        {
            _reply.Integer(idleMs);
            _reply.Integer(deliveries);
            _room.TakeNumbers();
        }
    }
}
