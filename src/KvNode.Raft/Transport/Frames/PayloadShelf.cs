using System.Buffers.Binary;
using KvNode.Raft.Core;

namespace KvNode.Raft.Transport;

/// <summary>
/// The large payloads that are here, and which peers have said that they have them too. Exchanges payloads for references on
/// the way out and back on the way in. Any thread.
/// </summary>
/// <remarks>
/// The owner is done with a payload once a majority has its entry, but a slower follower still needs it. So a payload stays for a grace.
/// If a reference in an Append still misses, the receiver says so, and the leader sends the bytes.
/// </remarks>
internal sealed class PayloadShelf
{
    /// <summary>A payload stays until more than so many bytes are over, its own included. References to it end after half of that.</summary>
    public const int GraceBytes = 16 << 20;

    /// <summary>A pooled payload stays so many ping intervals after the log has got it, unless it is over sooner.</summary>
    /// <remarks>After a change of leader its owner may forward it again, and a forward whose reference misses ends the connection.</remarks>
    public const int LoggedTicksMax = 20;

    /// <summary>Length of <see cref="PayloadId"/> in a frame.</summary>
    private const int IdBytes = 3 * sizeof(ulong);

    /// <summary>An entry of kind Normal whose payload is a reference: the id, then the payload's head. ON THE WIRE.</summary>
    public const EntryKind Reference = (EntryKind)0x81;

    private readonly Lock _lock = new();
    private readonly Dictionary<PayloadId, Place> _places = [];
    private readonly HashSet<(ulong Peer, PayloadId Id)> _holders = [];
    private long _overBytes;
    private long _ticks;

    /// <param name="oldest">Number of the owner's oldest payload in use: earlier ones are over.</param>
    public void Add(LargePayload payload, ulong oldest)
    {
        lock (_lock)
        {
            bool IsOver(PayloadId id) => id.Owner == payload.Id.Owner && (id.Number < oldest || id.Incarnation != payload.Id.Incarnation);
            foreach (var (id, place) in _places)
            {
                if (place.OverAt is null && IsOver(id))
                {
                    place.OverAt = _overBytes;
                    _overBytes += place.Bytes;
                    LetGoIfDone(place);
                }
            }

            foreach (var (id, place) in _places)
            {
                if (_overBytes - place.OverAt > GraceBytes || !place.Found.TryGetTarget(out _))
                {
                    place.LetGo();
                    _ = _places.Remove(id);
                    _ = _holders.RemoveWhere(holder => holder.Id == id);
                }
            }

            // A peer may say that it has a payload before that is here, and a slow one after it has gone.
            _ = _holders.RemoveWhere(holder => _places.TryGetValue(holder.Id, out var place) ? _overBytes - place.OverAt > GraceBytes / 2 : IsOver(holder.Id));

            var added = new Place(payload);
            _places.GetValueOrDefault(payload.Id)?.LetGo();
            _places[payload.Id] = added;
        }
    }

    /// <summary>Once in each ping interval.</summary>
    public void Tick()
    {
        lock (_lock)
        {
            _ticks++;
            foreach (var place in _places.Values)
            {
                LetGoIfDone(place);
            }
        }
    }

    /// <summary>A reference has missed its payload at a peer.</summary>
    public void ForgetHolder(ulong peer, PayloadId id)
    {
        lock (_lock)
        {
            _ = _holders.Remove((peer, id));
        }
    }

    public void NoteHolder(ulong peer, PayloadId id)
    {
        lock (_lock)
        {
            _ = _holders.Add((peer, id));
        }
    }

    public bool IsHeldBy(ulong peer, PayloadId id)
    {
        lock (_lock)
        {
            return _holders.Contains((peer, id));
        }
    }

    /// <summary>There is another connection to a peer, or none any more.</summary>
    /// <returns>The payloads that are here and in no log yet: their owners may wait to hear of that.</returns>
    public PayloadId[] OnConnectionChanged(ulong peer, bool isGone)
    {
        lock (_lock)
        {
            _ = _holders.RemoveWhere(holder => holder.Peer == peer);
            foreach (var (id, place) in _places)
            {
                if (isGone && id.Owner == peer)
                {
                    place.LetGo();
                }
            }

            return [.. _places.Where(static place => place.Value is { IsKept: true, LoggedAt: null }).Select(static place => place.Key)];
        }
    }

    /// <summary>The same message, with references in the place of the payloads that its receiver has.</summary>
    public Message Shorten(in Message message)
    {
        LogEntry[]? entries = null;
        for (var i = 0; i < message.Entries.Length; i++)
        {
            ref readonly var entry = ref message.Entries.Span[i];
            if (LargePayload.TryGet(entry.Payload, out var payload) && IsHeldBy(message.To, payload.Id))
            {
                entries ??= message.Entries.ToArray();
                entries[i] = new LogEntry(entry.Id, Reference, ReferenceTo(payload, payload.Head));
                NoteLogged(payload.Id);
            }
        }

        return entries is null ? message : message with { Entries = entries };
    }

    /// <summary>Puts the payloads in the place of their references.</summary>
    /// <param name="buffer">The frame's memory. It gets a hold of each payload.</param>
    /// <returns>False when one is not here. The entries are useless then.</returns>
    /// <exception cref="PeerProtocolException">A reference is malformed.</exception>
    public bool TryRestore(Span<LogEntry> entries, ref FrameBuffer? buffer, out PayloadId missing)
    {
        foreach (ref var entry in entries)
        {
            if (entry.Kind != Reference)
            {
                continue;
            }

            var id = IdOf(entry.Payload.Span, LargePayload.HeadBytes);
            if (HoldOrNull(id) is not { } payload)
            {
                missing = id;
                return false;
            }

            buffer = new PayloadBuffer(payload, buffer);
            entry = new LogEntry(entry.Id, EntryKind.Normal, payload.WithHead(entry.Payload.Span[IdBytes..]).Memory);
            NoteLogged(id);
        }

        missing = default;
        return true;
    }

    public static byte[] ReferenceTo(LargePayload payload, ReadOnlySpan<byte> head = default)
    {
        var reference = new byte[IdBytes + head.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(reference, payload.Id.Owner);
        BinaryPrimitives.WriteUInt64LittleEndian(reference.AsSpan(8), payload.Id.Incarnation);
        BinaryPrimitives.WriteUInt64LittleEndian(reference.AsSpan(16), payload.Id.Number);
        head.CopyTo(reference.AsSpan(IdBytes));
        return reference;
    }

    /// <returns>The caller's to release.</returns>
    /// <exception cref="PeerProtocolException">It is not here.</exception>
    public PayloadBuffer Find(ReadOnlySpan<byte> reference) =>
        new(HoldOrNull(IdOf(reference, headBytes: 0)) ?? throw new PeerProtocolException("a reference to bytes that are not here any more"));

    private static PayloadId IdOf(ReadOnlySpan<byte> reference, int headBytes)
    {
        if (reference.Length != IdBytes + headBytes)
        {
            throw new PeerProtocolException("a broken reference");
        }

        return new PayloadId(
            BinaryPrimitives.ReadUInt64LittleEndian(reference),
            BinaryPrimitives.ReadUInt64LittleEndian(reference[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(reference[16..]));
    }

    private LargePayload? HoldOrNull(PayloadId id)
    {
        lock (_lock)
        {
            return _places.TryGetValue(id, out var place) && place.Found.TryGetTarget(out var payload) && payload.TryHold() ? payload : null;
        }
    }

    /// <summary>The log keeps it from now on.</summary>
    private void NoteLogged(PayloadId id)
    {
        lock (_lock)
        {
            if (_places.TryGetValue(id, out var place))
            {
                place.LoggedAt ??= _ticks;
                LetGoIfDone(place);
            }
        }
    }

    // Under the lock. A payload that is not pooled may be huge, and can be found until the garbage collector takes it.
    private void LetGoIfDone(Place place)
    {
        if (place.LoggedAt is { } loggedAt && (!place.IsPooled || place.OverAt is not null || _ticks - loggedAt > LoggedTicksMax))
        {
            place.LetGo();
        }
    }

    /// <summary>One payload on the shelf, which holds it until <see cref="LetGo"/>.</summary>
    private sealed class Place
    {
        private LargePayload? _kept;

        public Place(LargePayload payload)
        {
            payload.Hold();
            _kept = payload;
            Found = new WeakReference<LargePayload>(payload);
            Bytes = payload.BodyBytes;
            IsPooled = payload.IsPooled;
        }

        /// <summary>The payload for as long as anybody uses it.</summary>
        public WeakReference<LargePayload> Found { get; }

        public int Bytes { get; }

        public bool IsPooled { get; }

        public bool IsKept => _kept is not null;

        /// <summary>The bytes that were over before this payload; null while its owner uses it.</summary>
        public long? OverAt { get; set; }

        /// <summary>The tick at which an entry of the log got it; null before that.</summary>
        public long? LoggedAt { get; set; }

        public void LetGo()
        {
            _kept?.Release();
            _kept = null;
        }
    }
}
