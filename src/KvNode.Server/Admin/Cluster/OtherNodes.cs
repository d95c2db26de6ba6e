using System.Buffers.Binary;
using KvNode.Commands.PubSub;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>
/// Tells the other nodes how many subscribers each channel and pattern has here, and hears of theirs. So PUBLISH and PUBSUB answer
/// for the whole cluster.
/// </summary>
/// <remarks>
/// <para>A new connection begins with all topics. After that, only changes are told. A note, little-endian: u64 start of the sender,
/// u64 number, u8 1 if all that came before it is to be forgotten, else 0. Then for each topic: i32 subscribers, u16 length of the
/// key, and the <see cref="Topic.Key"/>.</para>
/// <para>A note of an old connection can arrive after those of a new one. Its number shows that.</para>
/// </remarks>
internal sealed class OtherNodes(Channels channels, IPeerNotes notes) : IOtherNodes, IPeerNotesReader
{
    private const int HeadBytes = 17;
    private const int TopicBytes = sizeof(int) + sizeof(ushort);

    private readonly Lock _lock = new();
    private readonly ulong _start = (ulong)Random.Shared.NextInt64();
    private readonly Dictionary<ulong, Recipient> _recipients = [];
    private readonly Dictionary<ulong, Known> _known = [];
    private readonly byte[] _note = new byte[IPeerNotes.BytesMax];
    private ulong _number;

    /// <summary>Hears of each new connection too, on the thread pool.</summary>
    public Action<ulong>? Connected { get; init; }

    /// <inheritdoc/>
    public void Add(Topic topic)
    {
        lock (_lock)
        {
            foreach (var (_, recipient) in _recipients)
            {
                _ = recipient.Waiting.Add(topic.Key);
            }
        }
    }

    /// <inheritdoc/>
    public void Notify()
    {
        lock (_lock)
        {
            foreach (var (node, recipient) in _recipients)
            {
                while ((recipient.IsNew || recipient.Waiting.Count > 0) && TrySend(node, recipient))
                {
                    recipient.IsNew = false;
                }
            }
        }
    }

    /// <inheritdoc/>
    public void OnConnected(ulong node) => Later(() =>
    {
        lock (_lock)
        {
            _recipients[node] = new Recipient([.. channels.OwnTopics()]);
        }

        Notify();
        Connected?.Invoke(node);
    });

    /// <inheritdoc/>
    public void OnUnreachable(ulong node) => Later(() =>
    {
        lock (_lock)
        {
            // There may be a new connection by now, and notes that came on it.
            if (!notes.IsConnected(node))
            {
                _ = _recipients.Remove(node);
                Forget(node);
            }
        }
    });

    /// <inheritdoc/>
    public void OnNote(ulong node, ReadOnlySpan<byte> note)
    {
        if (note.Length < HeadBytes)
        {
            return;
        }

        var start = BinaryPrimitives.ReadUInt64LittleEndian(note);
        var number = BinaryPrimitives.ReadUInt64LittleEndian(note[sizeof(ulong)..]);
        var isFirst = note[HeadBytes - 1] == 1;
        lock (_lock)
        {
            var known = _known.GetValueOrDefault(node);
            if (known?.Start == start ? number <= known.Number : !isFirst)
            {
                return;
            }

            if (isFirst)
            {
                Forget(node);
                _known[node] = known = new Known(start);
            }

            known!.Number = number;
            Read(known, note[HeadBytes..]);
        }
    }

    // The transport calls while it holds locks of its own.
    private static void Later(Action action) =>
        NodeWork.Queue(static action => action(), action);

    // Under the lock.
    private bool TrySend(ulong node, Recipient recipient)
    {
        var length = HeadBytes;
        var sent = new List<byte[]>();
        BinaryPrimitives.WriteUInt64LittleEndian(_note, _start);
        BinaryPrimitives.WriteUInt64LittleEndian(_note.AsSpan(sizeof(ulong)), ++_number);
        _note[HeadBytes - 1] = recipient.IsNew ? (byte)1 : (byte)0;
        foreach (var key in recipient.Waiting)
        {
            if (length + TopicBytes + key.Length > _note.Length)
            {
                break;
            }

            BinaryPrimitives.WriteInt32LittleEndian(_note.AsSpan(length), channels.OwnSubscribersOf(key));
            BinaryPrimitives.WriteUInt16LittleEndian(_note.AsSpan(length + sizeof(int)), (ushort)key.Length);
            key.CopyTo(_note.AsSpan(length + TopicBytes));
            length += TopicBytes + key.Length;
            sent.Add(key);
        }

        if (!notes.Send(node, _note.AsSpan(0, length)))
        {
            return false;
        }

        recipient.Waiting.ExceptWith(sent);
        if (recipient.Waiting.Count == 0)
        {
            // An enumeration visits all slots that the set has ever used.
            recipient.Waiting.TrimExcess();
        }

        return true;
    }

    // Under the lock.
    private void Read(Known known, ReadOnlySpan<byte> topics)
    {
        while (topics.Length > TopicBytes)
        {
            var subscribers = BinaryPrimitives.ReadInt32LittleEndian(topics);
            var length = BinaryPrimitives.ReadUInt16LittleEndian(topics[sizeof(int)..]);
            if (length == 0 || TopicBytes + length > topics.Length || topics[TopicBytes] > (byte)TopicKind.ShardChannel)
            {
                // A newer program knows more kinds.
                return;
            }

            var key = topics.Slice(TopicBytes, length);
            topics = topics[(TopicBytes + length)..];
            var subscribersOf = known.Subscribers.GetAlternateLookup<ReadOnlySpan<byte>>();
            _ = subscribersOf.TryGetValue(key, out var before);
            channels.AddElsewhere(key, subscribers - before);
            if (subscribers == 0)
            {
                _ = subscribersOf.Remove(key);
            }
            else
            {
                subscribersOf[key] = subscribers;
            }
        }
    }

    // Under the lock.
    private void Forget(ulong node)
    {
        if (_known.Remove(node, out var known))
        {
            foreach (var (key, subscribers) in known.Subscribers)
            {
                channels.AddElsewhere(key, -subscribers);
            }
        }
    }

    /// <summary>A node that is told what changes here.</summary>
    private sealed class Recipient(IEnumerable<byte[]> topics)
    {
        /// <summary>The next note is the first on this connection.</summary>
        public bool IsNew { get; set; } = true;

        public HashSet<byte[]> Waiting { get; } = new(topics, KeyComparer.Instance);
    }

    /// <summary>All that a node has told.</summary>
    private sealed class Known(ulong start)
    {
        public ulong Start { get; } = start;

        public ulong Number { get; set; }

        public Dictionary<byte[], int> Subscribers { get; } = new(KeyComparer.Instance);
    }
}
