using System.Buffers;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.PubSub.Tracking;

/// <summary>Client-side caching: tells this node's clients which of the keys that they have cached have changed, at whatever node.</summary>
/// <remarks>The store names each key that an entry writes. When clients can see what the entry wrote, <see cref="Release"/> finds those that
/// have cached it. Nobody pays for this while no client caches.</remarks>
internal sealed class KeyTracking(int keysMax = CommandLimits.TrackedKeysMax, long? bytesMax = null)
{
    private readonly Lock _lock = new();
    private readonly InvalidationDispatcher _dispatcher = new();
    private readonly TrackedKeys _keys = new(bytesMax ?? CommandLimits.TrackedBytesMax) { KeysMax = keysMax };
    private readonly PrefixClients _prefixes = new();
    private readonly HashSet<TrackingClient> _clients = [];
    private volatile int _count;
    private long _lastOffMs = long.MinValue / 2;

    // The apply thread's: the keys that the present batch writes, one after another.
    private readonly ArrayBufferWriter<byte> _changedBytes = new();
    private readonly List<(int Database, int Length, TrackingClient? Writer)> _changed = [];
    private bool _hasAllChanged;
    private TrackingClient? _writerOfAll;
    private bool _isListening;

    /// <summary>Finds a client of this node by its number.</summary>
    public Func<long, ITrackingOutput?> Find { get; set; } = static _ => null;

    /// <summary>Called when the first client begins to cache: the store must name the keys that expire.</summary>
    public Action Begun { get; set; } = static () => { };

    /// <summary>Some client caches.</summary>
    public bool IsOn => _count > 0;

    /// <summary>The store names the keys that expire. It goes on for a while, as a client may come back.</summary>
    public bool WantsExpired => IsOn || Environment.TickCount64 - Volatile.Read(ref _lastOffMs) < CommandLimits.TrackingLingerMilliseconds;

    public int Clients => _count;

    /// <summary>Keys, the clients of each key together, and prefixes.</summary>
    public (int Keys, long Items, int Prefixes) Counts
    {
        get
        {
            lock (_lock)
            {
                return (_keys.Count, _keys.Clients, _prefixes.Count);
            }
        }
    }

    /// <summary>The client whose command writes now; null: a client of another node, or one that does not cache. Apply thread.</summary>
    public TrackingClient? Writer { get; set; }

    public void Add(TrackingClient client, TrackingOptions? before, TrackingOptions options)
    {
        var isFirst = false;
        lock (_lock)
        {
            isFirst = _clients.Add(client) && ++_count == 1;
            _prefixes.Remove(client, before?.Prefixes ?? []);
            _prefixes.Add(client, options.Prefixes);
        }

        if (isFirst)
        {
            Begun();
        }
    }

    public void Remove(TrackingClient client, TrackingOptions options)
    {
        lock (_lock)
        {
            _prefixes.Remove(client, options.Prefixes);
            _ = _clients.Remove(client);
            if (--_count == 0)
            {
                Volatile.Write(ref _lastOffMs, Environment.TickCount64);
                _keys.Clear();
            }
        }
    }

    /// <summary>Whether so many more prefixes may be added.</summary>
    public bool HasRoomFor(int prefixes)
    {
        lock (_lock)
        {
            return _prefixes.Count + prefixes <= CommandLimits.TrackedPrefixesMax;
        }
    }

    /// <summary>The client has cached these keys.</summary>
    public void Remember(TrackingClient client, List<NotedRead> reads)
    {
        lock (_lock)
        {
            foreach (var read in reads)
            {
                _keys.Add(read.Key, client);
                DropExcess();
            }
        }
    }

    /// <summary>Takes <c>tracking-table-max-keys</c> over. A much lower value takes several calls. Any thread.</summary>
    public void Limit(long keys)
    {
        lock (_lock)
        {
            _keys.KeysMax = keys == 0 ? long.MaxValue : Math.Max(keys, _keys.Count - CommandLimits.TrackedKeysDroppedMax);
            DropExcess();
        }
    }

    /// <summary>The key has changed since the client read it.</summary>
    public void Invalidate(TrackingClient client, TrackingOptions options, byte[] key)
    {
        lock (_lock)
        {
            if (options.Has(TrackingModes.Broadcast) ? PrefixClients.Covers(options, key) : _keys.Remove(key, client))
            {
                _dispatcher.Take(client, MessageOf(key));
            }
        }
    }

    /// <summary>Entries are about to be applied. Apply thread, as all that follows.</summary>
    public void BeginBatch()
    {
        _isListening = IsOn;
        Writer = null;
    }

    /// <summary>A key gets another value, or goes.</summary>
    public void Change(int database, ReadOnlySpan<byte> key)
    {
        if (!_isListening || _hasAllChanged)
        {
            return;
        }

        if (_changedBytes.WrittenCount + key.Length > CommandLimits.ChangedKeysBytesMax || _changed.Count == CommandLimits.ChangedKeysMax)
        {
            ChangeAll();
            return;
        }

        _changedBytes.Write(key);
        _changed.Add((database, key.Length, Writer));
    }

    /// <summary>The changes so far, for <see cref="UndoTo"/>.</summary>
    public TrackingMark Mark() => new(_changed.Count, _changedBytes.WrittenCount, _hasAllChanged, _writerOfAll);

    /// <summary>Nothing has changed since the mark.</summary>
    public void UndoTo(in TrackingMark mark)
    {
        _changed.RemoveRange(mark.Keys, _changed.Count - mark.Keys);
        _changedBytes.ResetWrittenCount();
        _changedBytes.Advance(mark.Bytes);
        (_hasAllChanged, _writerOfAll) = (mark.HasAllChanged, mark.WriterOfAll);
    }

    /// <summary>All keys may have changed.</summary>
    public void ChangeAll()
    {
        _hasAllChanged = true;
        _writerOfAll = Writer;
    }

    /// <summary>Another state has taken the place of the present one.</summary>
    public void ReleaseAll()
    {
        lock (_lock)
        {
            TellAll();
        }
    }

    /// <summary>Clients can see what was applied.</summary>
    /// <param name="hasWritten">The entries held writes.</param>
    public void Release(bool hasWritten)
    {
        if (IsOn && hasWritten)
        {
            lock (_lock)
            {
                // The first client may have come while the entries were applied. Nobody knows what they have written.
                if (_hasAllChanged || !_isListening)
                {
                    TellAll();
                }
                else
                {
                    TellChanged();
                }
            }
        }

        _hasAllChanged = false;
        _changed.Clear();
        _changedBytes.ResetWrittenCount();
    }

    // Under the lock.
    private void DropExcess()
    {
        while (_keys.TryTakeExcess(out var excess))
        {
            var message = MessageOf(excess.Key);
            foreach (var owner in excess.Clients)
            {
                _dispatcher.Take(owner, message);
            }
        }
    }

    // Under the lock.
    private void TellAll()
    {
        _keys.Clear();
        foreach (var client in _clients)
        {
            if (client == _writerOfAll)
            {
                client.AddOwn(null);
            }
            else
            {
                _dispatcher.Take(client, null);
            }
        }

        _writerOfAll = null;
    }

    // Under the lock.
    private void TellChanged()
    {
        var rest = _changedBytes.WrittenSpan;
        foreach (var (database, length, writer) in _changed)
        {
            var key = rest[..length];
            rest = rest[length..];
            if (_keys.Take(key) is { } clients)
            {
                var message = MessageOf(key);
                foreach (var client in clients)
                {
                    Notify(client, message, isOwn: client == writer);
                }
            }

            _prefixes.Change(database, key, writer);
        }

        _prefixes.Release(Notify);
    }

    private void Notify(TrackingClient client, byte[] keys, bool isOwn)
    {
        if (!isOwn)
        {
            _dispatcher.Take(client, keys);
        }
        else if (client.Options is { } options && !options.Has(TrackingModes.NoLoop))
        {
            client.AddOwn(keys);
        }
    }

    private static byte[] MessageOf(ReadOnlySpan<byte> key) => CommandArgs.Encode(key.ToArray());
}

/// <summary>The changes that <see cref="KeyTracking"/> has noted up to a moment within a batch.</summary>
internal readonly record struct TrackingMark(int Keys, int Bytes, bool HasAllChanged, TrackingClient? WriterOfAll);
