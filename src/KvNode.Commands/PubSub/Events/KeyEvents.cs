using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Storage;

namespace KvNode.Commands.PubSub.Events;

/// <summary>A key that the present command has written.</summary>
/// <param name="Existed">Before the command.</param>
/// <param name="ExpiresAt">Before the command; 0: never.</param>
/// <param name="Metadata">Of its collection before the command; see <see cref="Collection.Metadata"/>.</param>
internal readonly record struct ChangedKey(int Database, byte[] Key, bool Existed, long ExpiresAt, byte[] Metadata);

/// <summary>Keyspace notifications: tells this node's subscribers what each entry does to keys, in the order of the log.</summary>
/// <remarks>The store says which keys a command writes. The table of commands says what Redis calls it. The apply thread's, but for
/// <see cref="Miss"/>.</remarks>
internal sealed class KeyEvents(Channels channels, KeyTracking tracking) : IKeyWatcher
{
    private static readonly Prefixes KeyPrefixes = new("__keyspace@");
    private static readonly Prefixes EventPrefixes = new("__keyevent@");

    private readonly List<ChangedKey> _changed = [];
    private readonly List<ExpiredKey> _expired = [];
    private volatile KeyEventKinds _kinds;
    private WriteView? _view;

    // The name of the channel of the present event.
    private readonly ArrayBufferWriter<byte> _channel = new();

    /// <summary>The name is that of a channel on which each shard tells of its own keys.</summary>
    public static bool IsEventChannel(ReadOnlySpan<byte> name) => name.StartsWith("__keyspace@"u8) || name.StartsWith("__keyevent@"u8);

    /// <summary>The classes of events that the cluster wants; none without a kind of channel.</summary>
    public KeyEventKinds Kinds
    {
        get => _kinds;
        set
        {
            _kinds = (value & (KeyEventKinds.ByKey | KeyEventKinds.ByEvent)) == KeyEventKinds.None ? KeyEventKinds.None : value;
            InUse.IsOn = IsOn;
        }
    }

    /// <summary>The same as <see cref="IsOn"/>, for a timer.</summary>
    public FeatureSwitch InUse { get; } = new();

    /// <summary>Finds the keys that raise no events, because another shard serves them.</summary>
    public Func<KeyspaceView, int, ReadOnlySpan<byte>, bool> IsHidden { get; set; } = static (_, _, _) => false;

    /// <summary>Decides in the place of <see cref="IsHidden"/> whether this shard tells of an expired key now; null: no slot has moved.</summary>
    public Func<WriteView, ReadOnlySpan<byte>, bool>? ClaimsExpiry { get; set; }

    /// <summary>The store's writer asks this first: without events nothing here runs.</summary>
    public bool IsOn => _kinds != KeyEventKinds.None;

    public EventListeners Listeners { get; } = new();

    /// <summary>A client of this node could hear of the present command when that began. If not, <see cref="Changed"/> lacks keys.</summary>
    public bool IsHeard { get; private set; }

    /// <summary>There are events, or a client caches.</summary>
    public bool IsWanted => IsOn || tracking.IsOn;

    /// <summary>The store may have hashes whose fields expire.</summary>
    public bool HasTimedFields { get; set; }

    /// <summary>A key that expires is an event too. A hash that goes with its last field has events of other classes.</summary>
    public bool WantsExpired => (_kinds & (HasTimedFields ? KeyEventKinds.Expired | KeyEventKinds.Hash | KeyEventKinds.Generic : KeyEventKinds.Expired)) != KeyEventKinds.None;

    /// <summary>So is a read that finds no key.</summary>
    public bool WantsMissed => _kinds.HasFlag(KeyEventKinds.Missed);

    /// <summary>The keys that the present command has written, in order.</summary>
    public IReadOnlyList<ChangedKey> Changed => _changed;

    /// <summary>A command is about to run.</summary>
    /// <param name="mayEvict">Only the nodes' own commands do.</param>
    public void BeginCommand(WriteView view, bool mayEvict)
    {
        var others = KeyEventKinds.Expired | KeyEventKinds.Missed | (mayEvict ? KeyEventKinds.None : KeyEventKinds.Evicted);
        _changed.Clear();
        _view = view;
        IsHeard = (Listeners.Hear(_kinds) & ~others) != KeyEventKinds.None;
    }

    /// <summary>The present command has no event of its own for what it has written until now.</summary>
    public void EndWithoutEvent()
    {
        foreach (var key in _changed)
        {
            if (!key.Existed)
            {
                Publish(KeyEventKinds.New, "new"u8, key.Database, key.Key);
            }
        }

        _changed.Clear();
    }

    /// <summary>The present command has removed the keys in <see cref="Changed"/>. It may remove millions, so their names do not wait for its end.</summary>
    public void PublishRemovals()
    {
        foreach (var key in _changed)
        {
            Publish(KeyEventKinds.Generic, "del"u8, key.Database, key.Key);
        }

        _changed.Clear();
    }

    /// <summary>The state's clock has moved: publishes which keys have expired.</summary>
    /// <returns>These keys, until the next call.</returns>
    public IReadOnlyList<ExpiredKey> TakeExpired(WriteView view)
    {
        _expired.Clear();
        _view = view;
        view.TakeExpired(_expired, CommandLimits.ExpiredKeysMax);
        foreach (var (database, key) in _expired)
        {
            PublishExpired(view, database, key);
            tracking.Change(database, key);
        }

        return _expired;
    }

    // There is no event for it.
    public void Clearing(int database) => tracking.ChangeAll();

    public void Replacing(int database) => tracking.ChangeAll();

    public void Swapping(int first, int second) => tracking.ChangeAll();

    public void Changing(int database, ReadOnlySpan<byte> key)
    {
        if (database < StoreLimits.DatabasesMax)
        {
            tracking.Change(database, key);
        }

        if (_view is not { } view || database >= StoreLimits.DatabasesMax
            || !(IsHeard || (view.HasPendingExpiry && Listeners.Hear(_kinds) != KeyEventKinds.None)) || Knows(database, key))
        {
            return;
        }

        using var paused = view.Meter.Pause();
        var selected = view.Database;
        view.Database = database;
        var exists = view.TryGetInfo(key, out var info);
        if (!exists && view.IsExpiryPending(key))
        {
            PublishExpired(view, database, key);
        }

        var metadata = info.Kind == ValueKind.String ? [] : view.MetadataOf(key).ToArray();
        _changed.Add(new ChangedKey(database, key.ToArray(), exists, info.ExpireAtMs, metadata));
        view.Database = selected;
    }

    /// <summary>It needs neither a lookup nor a place in <see cref="Changed"/>.</summary>
    public void Removing(int database, ReadOnlySpan<byte> key)
    {
        tracking.Change(database, key);
        if (IsHeard)
        {
            Publish(KeyEventKinds.Generic, "del"u8, database, key);
        }
    }

    /// <summary>Publishes an event, if the cluster wants it.</summary>
    public void Publish(KeyEventKinds kind, ReadOnlySpan<byte> name, int database, ReadOnlySpan<byte> key)
    {
        if (Hears(kind) && !(_view is { } view && IsHidden(view, database, key)))
        {
            Send(name, database, key);
        }
    }

    /// <summary>Publishes that a key has expired, also if it is hidden.</summary>
    /// <param name="hasEndedEarly">It went with its last field.</param>
    public void TellExpired(int database, ReadOnlySpan<byte> key, bool hasEndedEarly)
    {
        if (hasEndedEarly && Hears(KeyEventKinds.Hash))
        {
            Send("hexpired"u8, database, key);
        }

        if (Hears(hasEndedEarly ? KeyEventKinds.Generic : KeyEventKinds.Expired))
        {
            Send(hasEndedEarly ? "del"u8 : "expired"u8, database, key);
        }
    }

    /// <summary>A read has found no key. Any thread.</summary>
    public void Miss(int database, ReadOnlySpan<byte> key)
    {
        if (_kinds.HasFlag(KeyEventKinds.ByKey))
        {
            channels.Announce([.. KeyPrefixes[database], .. key], "keymiss"u8);
        }

        if (_kinds.HasFlag(KeyEventKinds.ByEvent))
        {
            channels.Announce([.. EventPrefixes[database], .. "keymiss"u8], key);
        }
    }

    private bool Hears(KeyEventKinds kind) => (Listeners.Hear(_kinds) & kind) != KeyEventKinds.None;

    private void Send(ReadOnlySpan<byte> name, int database, ReadOnlySpan<byte> key)
    {
        if ((_kinds & KeyEventKinds.ByKey) != KeyEventKinds.None)
        {
            Send(KeyPrefixes[database], key, name);
        }

        if ((_kinds & KeyEventKinds.ByEvent) != KeyEventKinds.None)
        {
            Send(EventPrefixes[database], name, key);
        }
    }

    private void Send(byte[] prefix, ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message)
    {
        _channel.ResetWrittenCount();
        _channel.Write(prefix);
        _channel.Write(channel);
        _ = channels.Publish(TopicKind.Channel, _channel.WrittenSpan, message);
    }

    private void PublishExpired(WriteView view, int database, ReadOnlySpan<byte> key)
    {
        if (IsOn && (database == 0 && ClaimsExpiry is { } claims ? claims(view, key) : !IsHidden(view, database, key)))
        {
            TellExpired(database, key, view.HasEndedEarly(database, key));
        }
    }

    // A command that writes thousands of keys names each once, or twice in a row.
    private bool Knows(int database, ReadOnlySpan<byte> key)
    {
        for (var i = _changed.Count - 1; i >= Math.Max(0, _changed.Count - 2); i--)
        {
            if (_changed[i].Database == database && key.SequenceEqual(_changed[i].Key))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The beginning of the channels of each database. Any thread.</summary>
    private sealed class Prefixes(string start)
    {
        private readonly ConcurrentDictionary<int, byte[]> _made = [];

        public byte[] this[int database] => _made.GetOrAdd(database, static (number, text) => Encoding.ASCII.GetBytes($"{text}{number}__:"), start);
    }
}
