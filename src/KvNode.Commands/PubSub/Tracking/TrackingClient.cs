using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.PubSub.Tracking;

/// <summary>The words of CLIENT TRACKING.</summary>
[Flags]
internal enum TrackingModes
{
    None = 0,

    /// <summary>The client hears of all keys with its prefixes, whether it has read them or not.</summary>
    Broadcast = 1,

    /// <summary>The node remembers only what the client reads after CLIENT CACHING YES.</summary>
    OptIn = 2,

    /// <summary>The node does not remember what the client reads after CLIENT CACHING NO.</summary>
    OptOut = 4,

    /// <summary>The client does not hear of its own writes.</summary>
    NoLoop = 8,
}

/// <summary>The wishes of a client that caches, from CLIENT TRACKING ON.</summary>
/// <param name="Redirect">The number of the client that gets the messages; 0: the client itself.</param>
/// <param name="Prefixes">For <see cref="TrackingModes.Broadcast"/>, in order.</param>
internal sealed record TrackingOptions(TrackingModes Modes, long Redirect, byte[][] Prefixes)
{
    public bool Has(TrackingModes mode) => (Modes & mode) != TrackingModes.None;
}

/// <summary>The connection of a client that caches what it has read.</summary>
internal interface ITrackingOutput
{
    int Protocol { get; }

    bool IsSubscriber { get; }

    /// <summary>False: <see cref="MayHear"/> decides for each key of a prefix.</summary>
    bool HearsAllDatabases => true;

    /// <summary>Whether the client's user may learn the name of this key. Any thread.</summary>
    bool MayHear(int database, ReadOnlySpan<byte> key) => true;

    /// <summary>Sends a message that answers no command. Any thread; must not block.</summary>
    void Push(ReadOnlySpan<byte> message);

    /// <inheritdoc cref="ISubscriber.Dismiss"/>
    void Dismiss(string reason);
}

/// <summary>A client that caches what it has read, and hears when that is out of date.</summary>
/// <remarks>
/// <para>The client must not get an old value after the message that the value has changed. So the node remembers a read only when its reply
/// has been sent, and then looks whether the key has changed since it was read.</para>
/// <para>Reads are noted by one thread at a time: the session waits for those that the apply thread answers.</para>
/// </remarks>
internal sealed class TrackingClient(KeyTracking tracking, ITrackingOutput output)
{
    // Null after the end.
    private volatile ITrackingOutput? _output = output;

    [ThreadStatic]
    private static RespWriter? t_writer;

    private readonly List<NotedRead> _reads = [];

    // Messages about what the client itself has written. They follow the reply.
    private readonly List<byte[]?> _own = [];
    private int _readsBeforeScript;
    private long _scriptReadBytes;
    private volatile bool _hasOwn;
    private volatile TrackingOptions? _options;

    /// <summary>Null: the client does not cache.</summary>
    public TrackingOptions? Options => _options;

    public bool IsOn => _options is not null;

    /// <summary>CLIENT CACHING, for the next command; null: it was not said.</summary>
    public bool? IsCaching { get; set; }

    /// <summary>The client that gets the messages is gone.</summary>
    public bool IsRedirectBroken { get; private set; }

    public bool HasReads => _reads.Count > 0;

    public bool HasOwn => _hasOwn;

    /// <summary>Messages on their way to the client. The dispatcher's.</summary>
    public List<byte[]?> Inbox { get; } = [];

    /// <summary>The keys that the present command reads are to be remembered.</summary>
    public bool WantsReads => _options is { } options
        && (options.Has(TrackingModes.OptIn) ? IsCaching == true : IsCaching != false || !options.Has(TrackingModes.OptOut));

    /// <inheritdoc cref="ITrackingOutput.HearsAllDatabases"/>
    public bool HearsAllDatabases => _output is { HearsAllDatabases: true };

    /// <inheritdoc cref="ITrackingOutput.MayHear"/>
    public bool MayHear(int database, ReadOnlySpan<byte> key) => _output is { } output && output.MayHear(database, key);

    public void TurnOn(TrackingOptions options)
    {
        IsRedirectBroken = false;
        tracking.Add(this, _options, options);
        _options = options;
    }

    /// <summary>The client caches no more, or is gone.</summary>
    public void End()
    {
        _output = null;
        if (_options is { } options)
        {
            _options = null;
            _reads.Clear();
            tracking.Remove(this, options);
        }
    }

    /// <summary>Notes a key, as the client's command finds it in the view.</summary>
    public void Note(KeyspaceView view, ReadOnlySpan<byte> key) => _reads.Add(new NotedRead(key.ToArray(), view.Database, RevisionOf(view, key)));

    /// <summary>Notes a key that a command of a script reads, declared or not.</summary>
    public void NoteInScript(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var isRepeated = _reads.Count > _readsBeforeScript && _reads[^1].Database == view.Database && key.SequenceEqual(_reads[^1].Key);
        if (!isRepeated && (_scriptReadBytes += key.Length + CommandLimits.TrackedClientBytes) <= CommandLimits.NotedReadsBytesMax)
        {
            Note(view, key);
        }
    }

    /// <summary>As in Redis 7.0, the keys that a script declares count as read.</summary>
    public void BeginScript(KeyspaceView view, ReadOnlySpan<byte[]> keys)
    {
        // Only the client's node looks, so the meter must not see it.
        using var paused = view.Meter.Pause();
        _readsBeforeScript = _reads.Count;
        foreach (var key in keys)
        {
            Note(view, key);
        }
    }

    /// <param name="hasRead">The script has read something.</param>
    public void EndScript(bool hasRead)
    {
        if (!hasRead)
        {
            _reads.RemoveRange(_readsBeforeScript, _reads.Count - _readsBeforeScript);
        }
    }

    /// <summary>The replies to all noted reads have been sent.</summary>
    /// <param name="open">Opens the present state.</param>
    /// <param name="hasLeft">Finds a key whose slot another shard serves by now.</param>
    public void RememberReads(Func<StoreReadView> open, Func<KeyspaceView, ReadOnlySpan<byte>, bool>? hasLeft = null)
    {
        if (_options is { } options)
        {
            if (!options.Has(TrackingModes.Broadcast))
            {
                tracking.Remember(this, _reads);
            }

            using var view = open();
            foreach (var read in _reads)
            {
                view.Database = read.Database;
                if (RevisionOf(view, read.Key) != read.Revision || hasLeft?.Invoke(view, read.Key) == true)
                {
                    tracking.Invalidate(this, options, read.Key);
                }
            }

            if (_scriptReadBytes > CommandLimits.NotedReadsBytesMax)
            {
                Send([null]);
            }
        }

        _scriptReadBytes = 0;
        _reads.Clear();
    }

    /// <summary>The client itself has written a key, and gets the reply soon. Apply thread.</summary>
    public void AddOwn(byte[]? keys)
    {
        lock (_own)
        {
            _own.Add(keys);
            _hasOwn = true;
        }
    }

    /// <summary>The client has the replies to its writes.</summary>
    public void SendOwn()
    {
        lock (_own)
        {
            Send(_own);
            _own.Clear();
            _hasOwn = false;
        }
    }

    /// <summary>Sends messages.</summary>
    /// <param name="messages">Each an array of keys, as it stands in the message; null: all keys.</param>
    public void Send(List<byte[]?> messages)
    {
        if (_options is not { } options || _output is not { } output)
        {
            return;
        }

        var target = options.Redirect == 0 ? output : tracking.Find(options.Redirect);
        if (target is null)
        {
            TellBrokenRedirect(output, options.Redirect);
            return;
        }

        if (target.Protocol == 3 || (options.Redirect != 0 && target.IsSubscriber))
        {
            var writer = t_writer ??= new RespWriter();
            writer.Protocol = target.Protocol;
            foreach (var keys in messages)
            {
                Write(writer, keys);
            }

            target.Push(writer.Written);
            writer.Reset();
        }
    }

    public void Dismiss(string reason) => _output?.Dismiss(reason);

    private static void Write(RespWriter writer, byte[]? keys)
    {
        if (writer.Protocol == 3)
        {
            writer.PushHeader(2);
            writer.Bulk("invalidate"u8);
        }
        else
        {
            writer.ArrayHeader(3);
            writer.Bulk("message"u8);
            writer.Bulk("__redis__:invalidate"u8);
        }

        if (keys is null)
        {
            writer.Null();
        }
        else
        {
            writer.Raw(keys);
        }
    }

    private void TellBrokenRedirect(ITrackingOutput output, long redirect)
    {
        IsRedirectBroken = true;
        if (output.Protocol == 3)
        {
            using var writer = new RespWriter(3);
            writer.PushHeader(2);
            writer.Bulk("tracking-redir-broken"u8);
            writer.Integer(redirect);
            output.Push(writer.Written);
        }
    }

    private static long RevisionOf(KeyspaceView view, ReadOnlySpan<byte> key) => view.TryGetInfo(key, out var info) ? info.Revision : 0;
}

/// <summary>A key that a client has read.</summary>
/// <param name="Revision">Of the value that it got; 0: there was none.</param>
internal readonly record struct NotedRead(byte[] Key, int Database, long Revision);
