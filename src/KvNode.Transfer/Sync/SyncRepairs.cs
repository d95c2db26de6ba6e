using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync;

/// <summary>Copies single keys anew, where the stream alone may leave the target wrong. One thread.</summary>
/// <remarks>
/// <para>The source tells a key's value together with the offset of its stream. The target gets the value when the stream has reached that
/// offset, so no write is lost or repeated.</para>
/// <para>PERSISTED in the target: sets of <c>database key</c>. A request goes with its batch, so it outlives the process. Each sync has a set
/// of its own. Each master of a source cluster has one more, in which the syncs of other masters leave their requests. The sync of a
/// shard of KvNode has a third one for the keys of an import, and a master of Redis 8 for the keys that others have imported from it.</para>
/// </remarks>
internal sealed class SyncRepairs(SourceKeys source, ISyncTarget target, TargetPlaces places, SyncOptions options, SyncRefusals refusals, SyncProgress progress) : IDisposable
{
    private static readonly TimeSpan MailPause = TimeSpan.FromSeconds(1);

    private readonly string _ownSet = $"{SyncKeys.OwnPrefix}{options.Name}:repair";
    private readonly SyncItems _items = new(target, refusals);
    private readonly Queue<KeyImage> _images = new();

    // Requests that can go when the target has all that was added.
    private readonly HashSet<string> _served = new(StringComparer.Ordinal);

    // The offset of each of the images that will serve its request.
    private readonly Dictionary<string, long> _awaited = new(StringComparer.Ordinal);

    // See NoteWrong.
    private readonly HashSet<SourceKey> _wrong = [];

    // From this offset on the target has each key that was requested.
    private long _settledAt = long.MaxValue;

    // An earlier process may have left some.
    private bool _hasRequests = true;
    private long _mailReadAt;

    /// <summary>The source is a shard that imports slots at the present offset, so their keys cannot be read yet.</summary>
    public bool IsImporting
    {
        get;
        set => (field, _hasRequests) = (value, true);
    }

    public LateDeletions Deletions { get; } = new(source);

    private string ImportSet => _ownSet + ":imported";

    public void Dispose() => _items.Dispose();

    /// <summary>This key of a sync is one of the sets.</summary>
    public static bool IsSet(string key) => key.EndsWith(":repair", StringComparison.Ordinal) || key.EndsWith(":imported", StringComparison.Ordinal);

    /// <summary>False: a key may still wait to be read anew when the stream is at this offset.</summary>
    public bool IsSettledAt(long offset) => offset >= _settledAt;

    /// <summary>False: the key does not wait to be read anew.</summary>
    public bool MayAwait(SourceKey key) => _settledAt == long.MaxValue || _awaited.ContainsKey(TextOf(key));

    /// <summary>Adds a request to the target's batch.</summary>
    /// <param name="stranger">The node whose sync is to serve it; null: this sync.</param>
    /// <param name="offset">Of the command that causes it.</param>
    public void Request(SourceKey key, string? stranger, long offset)
    {
        var text = TextOf(key);
        target.AddMember(stranger is null ? _ownSet : MailOf(stranger), text, offset);
        if (stranger is null && !(_awaited.TryGetValue(text, out var readAt) && offset < readAt))
        {
            places.Add(key.Database, Encoding.Latin1.GetBytes(key.Name));

            // A value that was read before this command does not serve it.
            _ = _awaited.Remove(text);
            _ = _served.Remove(text);
            (_hasRequests, _settledAt) = (true, long.MaxValue);
        }
    }

    /// <summary>Adds a request that waits while <see cref="IsImporting"/>.</summary>
    public void RequestAfterImport(SourceKey key, long offset)
    {
        places.Add(key.Database, Encoding.Latin1.GetBytes(key.Name));
        target.AddMember(ImportSet, TextOf(key), offset);
        (_hasRequests, _settledAt) = (true, long.MaxValue);
    }

    /// <summary>Names an imported key to the sync of its old master. A late write of that sync can undo a deletion by this one.</summary>
    public void NoteExport(SourceKey key, string oldMaster, long offset) => target.AddMember(ExportsOf(oldMaster), TextOf(key), offset);

    /// <inheritdoc cref="KeyMending"/>
    /// <remarks>For a shard of KvNode, which has database 0 only. Its writes can reach the target before the last ones of a slot's old shard.</remarks>
    public bool Mend(CommandArgs command)
    {
        var isMended = false;
        foreach (var named in CommandTable.Default.TryFindForClients(command, out var spec) ? CommandKeys.Of(spec, command) : [])
        {
            foreach (var key in options.Rules.Keys.SourcesOf(command[named.At].ToArray()))
            {
                NoteWrong(new SourceKey(Database: 0, Encoding.Latin1.GetString(key)));
                isMended = true;
            }
        }

        return isMended;
    }

    /// <summary>The target may have another state of this key. It becomes a request, also if the stream is idle.</summary>
    public void NoteWrong(SourceKey key)
    {
        _ = _wrong.Add(key);
        _settledAt = long.MaxValue;
    }

    /// <summary>Adds the requests of <see cref="NoteWrong"/> to the target's batch.</summary>
    /// <returns>False: there are none.</returns>
    public bool RequestWrong()
    {
        SourceKey[] keys = [.. _wrong];
        _wrong.Clear();
        Array.ForEach(keys, key => Request(key, stranger: null, long.MaxValue));
        return keys.Length > 0;
    }

    /// <summary>Reads the next keys at the source. The target must have all that was added.</summary>
    /// <param name="offset">The stream is here.</param>
    /// <param name="isLast">The sync is about to end.</param>
    /// <returns>False: no request is open.</returns>
    public bool Fetch(long offset, bool isLast)
    {
        if (RequestWrong())
        {
            return true;
        }

        if (_served.Count > 0)
        {
            _ = Require(target.Ask(["SREM", _ownSet, .. _served]));
            _served.Clear();
        }

        if (_images.Count > 0)
        {
            return true;
        }

        if (source.IsCluster && (isLast || _hasRequests || Stopwatch.GetElapsedTime(_mailReadAt) >= MailPause))
        {
            TakeMail();
        }

        var requests = _hasRequests ? SomeOf(_ownSet) : [];
        _hasRequests = requests.Length > 0;
        var settledAt = _hasRequests ? Fetch(Array.ConvertAll(requests, KeyOf), offset) : 0;
        _settledAt = requests.Length < TransferLimits.SyncRepairKeys && !IsImporting ? settledAt : long.MaxValue;
        return _hasRequests;
    }

    public bool IsDue(long offset) => _images.TryPeek(out var image) && image.Offset <= offset;

    /// <summary>Adds the commands for the next key.</summary>
    /// <param name="added">Called after each command: a long collection needs several batches.</param>
    public void AddNext(Action added)
    {
        var image = _images.Dequeue();
        var database = options.Rules.DatabaseOf(image.Key.Database, target);
        var key = options.Rules.Keys.NameOf(Encoding.Latin1.GetBytes(image.Key.Name)).ToArray();
        _items.Begin(database, key).Command("DEL"u8, key);
        if (image.Payload is { } payload)
        {
            places.Add(image.Key.Database, Encoding.Latin1.GetBytes(image.Key.Name));
            AddValue(database, key, payload, added);
            if (image.ExpireAtMs != 0)
            {
                var time = SuspendedTtls.WithGrace(image.ExpireAtMs, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
                _items.Begin(database, key).Command("PEXPIREAT"u8.ToArray(), key, CommandNumbers.Text(time));
            }
        }
        else
        {
            Deletions.Add(image.Key);
        }

        _ = _awaited.Remove(TextOf(image.Key)) && _served.Add(TextOf(image.Key));
        added();
    }

    /// <summary>Any target takes commands, but only some take the source's form of a value.</summary>
    private void AddValue(int database, byte[] key, byte[] payload, Action added)
    {
        if (!RdbPayload.TryOpen(payload, out var value, RdbVersion.Newest) || value.IsEmpty || !_items.TryMake(database, key, value, added))
        {
            _items.Begin(database, key).Command("RESTORE"u8.ToArray(), key, "0"u8.ToArray(), payload);
        }
    }

    private static string TextOf(SourceKey key) => string.Create(CultureInfo.InvariantCulture, $"{key.Database} {key.Name}");

    private static ServerReply Require(ServerReply reply) => reply.IsError ? throw new SyncException($"the target refuses to write: {reply}") : reply;

    private SourceKey KeyOf(string text) =>
        text.Split(' ', 2) is [var number, var name] && int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var database)
            ? new SourceKey(database, name)
            : throw new SyncException($"the target's key {_ownSet} has a member that kvnode sync has not written: {text}");

    private string MailOf(string node) => $"{SyncKeys.OwnPrefix}{node}{options.Mark}:repair";

    private string ExportsOf(string node) => MailOf(node) + ":imported";

    /// <summary>A user who may not read sets has no requests either.</summary>
    private string[] SomeOf(string set) =>
        Array.ConvertAll(target.Ask("SRANDMEMBER", set, TransferLimits.SyncRepairKeys.ToString(CultureInfo.InvariantCulture)).Items, static member => member.ToString());

    /// <summary>Takes requests of other syncs before their keys are read. So one that comes again meanwhile is served again.</summary>
    private void TakeMail()
    {
        _mailReadAt = Stopwatch.GetTimestamp();
        var nodes = source.ReadShard();
        foreach (var set in nodes.Select(MailOf).Concat(source.IsKvNode && !IsImporting ? [ImportSet] : []))
        {
            Take(set, SomeOf(set));
        }

        foreach (var node in source.IsKvNode ? [] : nodes)
        {
            TakeExports(ExportsOf(node));
        }
    }

    /// <summary>This sync never again writes a key that has left. If no master has it, the target may still have it from the last such write.</summary>
    private void TakeExports(string set)
    {
        while (true)
        {
            var members = SomeOf(set);
            var gone = members.Zip(source.Locate(Array.ConvertAll(members, KeyOf))).Where(static pair => pair.Second.Stranger is not null).ToList();
            if (gone.Count == 0)
            {
                return;
            }

            Take(set, [.. gone.Where(static pair => !pair.Second.HasKey).Select(static pair => pair.First)]);
            _ = Require(target.Ask(["SREM", set, .. gone.Select(static pair => pair.First)]));
        }
    }

    private void Take(string set, string[] requests)
    {
        if (requests.Length > 0)
        {
            _ = Require(target.Ask(["SADD", _ownSet, .. requests]));
            _ = Require(target.Ask(["SREM", set, .. requests]));
            _hasRequests = true;
        }
    }

    /// <returns>The offset at which the target will have them all; <see cref="long.MaxValue"/>: some could not be read.</returns>
    private long Fetch(SourceKey[] keys, long offset)
    {
        var own = new List<(SourceKey, KeyHome)>();
        foreach (var (key, home) in keys.Zip(source.Locate(keys)))
        {
            if (home.Stranger is null)
            {
                own.Add((key, home));
            }
            else
            {
                Request(key, home.Stranger, long.MaxValue);
                _ = _served.Add(TextOf(key));
            }
        }

        var images = source.Dump(own, progress.Id);

        // A load balancer may have led to a member that is behind the stream.
        _ = images.RemoveAll(image => source.IsKvNode && image.Offset < offset);
        foreach (var image in images)
        {
            _images.Enqueue(image);
            _awaited[TextOf(image.Key)] = image.Offset;
        }

        return images.Count < own.Count ? long.MaxValue : images.LastOrDefault()?.Offset ?? 0;
    }
}
