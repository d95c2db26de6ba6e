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
/// of its own. Each master of a source cluster has one more, in which the syncs of other masters leave their requests.</para>
/// </remarks>
internal sealed class SyncRepairs(SourceKeys source, ISyncTarget target, SyncOptions options, SyncRefusals refusals, SyncProgress progress) : IDisposable
{
    private static readonly TimeSpan MailPause = TimeSpan.FromSeconds(1);

    private readonly string _ownSet = $"{SyncKeys.OwnPrefix}{options.Name}:repair";
    private readonly SyncItems _items = new(target, refusals);
    private readonly Queue<KeyImage> _images = new();

    // Requests that can go when the target has all that was added.
    private readonly List<string> _served = [];

    // An earlier process may have left some.
    private bool _hasRequests = true;
    private long _mailReadAt;

    public void Dispose() => _items.Dispose();

    /// <summary>Adds a request to the target's batch.</summary>
    /// <param name="stranger">The node whose sync is to serve it; null: this sync.</param>
    /// <param name="offset">Of the command that causes it.</param>
    public void Request(SourceKey key, string? stranger, long offset)
    {
        var set = Encoding.Latin1.GetBytes(stranger is null ? _ownSet : MailOf(stranger));
        target.Begin(database: 0, ClusterSlots.Of(set), offset).Command("SADD"u8.ToArray(), set, Encoding.Latin1.GetBytes(TextOf(key)));
        _hasRequests |= stranger is null;
    }

    /// <summary>Reads the next keys at the source. The target must have all that was added.</summary>
    /// <param name="isLast">The sync is about to end.</param>
    /// <returns>False: no request is open.</returns>
    public bool Fetch(bool isLast)
    {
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
        if (_hasRequests)
        {
            Fetch(Array.ConvertAll(requests, KeyOf));
        }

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
            AddValue(database, key, payload, added);
            if (image.ExpireAtMs != 0)
            {
                var time = SuspendedTtls.WithGrace(image.ExpireAtMs, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
                _items.Begin(database, key).Command("PEXPIREAT"u8.ToArray(), key, CommandNumbers.Text(time));
            }
        }

        _served.Add(TextOf(image.Key));
        added();
    }

    /// <summary>Any target takes commands, but only some take the source's form of a value.</summary>
    private void AddValue(int database, byte[] key, byte[] payload, Action added)
    {
        if (!RdbPayload.TryOpen(payload, out var value, takesNewest: true) || value.IsEmpty || !_items.TryMake(database, key, value, added))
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

    /// <summary>A user who may not read sets has no requests either.</summary>
    private string[] SomeOf(string set) =>
        Array.ConvertAll(target.Ask("SRANDMEMBER", set, TransferLimits.SyncRepairKeys.ToString(CultureInfo.InvariantCulture)).Items, static member => member.ToString());

    /// <summary>Takes requests of other syncs before their keys are read. So one that comes again meanwhile is served again.</summary>
    private void TakeMail()
    {
        _mailReadAt = Stopwatch.GetTimestamp();
        foreach (var set in source.ReadShard().Select(MailOf))
        {
            if (SomeOf(set) is { Length: > 0 } requests)
            {
                _ = Require(target.Ask(["SADD", _ownSet, .. requests]));
                _ = Require(target.Ask(["SREM", set, .. requests]));
                _hasRequests = true;
            }
        }
    }

    private void Fetch(SourceKey[] keys)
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
                _served.Add(TextOf(key));
            }
        }

        source.Dump(own, progress.Id).ForEach(_images.Enqueue);
    }
}
