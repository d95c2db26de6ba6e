using System.Globalization;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>A key as the source calls it.</summary>
/// <param name="Name">One letter for each byte.</param>
internal readonly record struct SourceKey(int Database, string Name);

/// <summary>The server that answers for a key now.</summary>
/// <param name="IsAsked">It does so only after ASKING, because the key's slot is on its way there.</param>
internal sealed record KeyHome(ServerAddress Node, bool IsAsked = false)
{
    /// <summary>The id of that node, if it belongs to another shard than the source.</summary>
    public string? Stranger { get; init; }

    public bool HasKey { get; init; }
}

/// <summary>A key as it was when the source's stream had reached an offset.</summary>
/// <param name="Payload">Of DUMP; null: there was no such key.</param>
/// <param name="ExpireAtMs">0: never.</param>
internal sealed record KeyImage(SourceKey Key, long Offset, byte[]? Payload, long ExpireAtMs);

/// <summary>Reads a source as a client does, beside its stream. One thread.</summary>
/// <remarks>Each method throws <see cref="IOException"/> if the source is away.</remarks>
internal sealed class SourceKeys(ServerAddress address) : IDisposable
{
    private const int RedirectionsMax = 8;

    private readonly Dictionary<ServerAddress, Peer> _peers = [];
    private readonly KeyHome _home = new(address);
    private readonly Dictionary<int, bool> _databases = new() { [0] = true };
    private bool _knowsMoments;
    private bool _hasExists;

    public bool IsKvNode { get; private set; }

    public bool IsCluster { get; private set; }

    /// <summary>It is a KvNode that has met other shards. Set it before <see cref="Open"/> if the stream says so: the shard may have left since.</summary>
    public bool IsShard { get; set; }

    /// <summary>Other masters or shards may have the rest of the keys.</summary>
    public bool IsPart => IsCluster || IsShard;

    /// <summary>The user may call all that <see cref="Locate"/> and <see cref="Dump"/> need.</summary>
    public bool IsReadable { get; private set; }

    /// <summary>The end of the source's stream at <see cref="Open"/>; null: the source does not say it.</summary>
    public long? Offset { get; private set; }

    public void Dispose()
    {
        foreach (var peer in _peers.Values)
        {
            peer.Connection.Dispose();
        }

        _peers.Clear();
    }

    /// <summary>Finds out what kind of server the source is.</summary>
    public void Open()
    {
        var connection = PeerAt(address).Connection;
        var info = connection.Ask("INFO");
        if (info.IsError && TargetError.KindOf(info.ToString()) == TargetErrorKind.Later)
        {
            throw new IOException($"the source: {info}");
        }

        if (ClusterNodes.HasAnchor(info))
        {
            throw new SyncException(SlotNote.SpreadRefusal);
        }

        // Its answers about keys could be of another database. A node that replays its log shows an old level only for a while.
        if (NumberOf(info.Field("raft_cluster_level")) is < Since.ManyDatabases and var level)
        {
            throw new IOException($"the source is a KvNode at cluster level {level}: upgrade it, and end its hold");
        }

        IsKvNode = info.Field("kvnode_version") is not null;
        IsShard = IsKvNode && (IsShard || info.Field("shard_id") is not null);
        IsCluster = IsKvNode ? IsShard : info.Field("cluster_enabled") == "1";

        // HELLO needs no permission.
        IsCluster |= info.IsForbidden && connection.Ask("HELLO", "2").ValueOf("mode") == "cluster";
        Offset = NumberOf(info.Field("master_repl_offset"));
        if (IsKvNode && info.Field("master_sync_in_progress") is not null)
        {
            // It follows a Redis itself, and INFO shows the offset of that one.
            Offset = NumberOf(connection.Ask("ROLE").Items.LastOrDefault(static item => item.Type == ':')?.ToString());
        }

        // KvNode's INFO is not of the same moment as the other commands of its transaction, so it has a command of its own.
        _hasExists = Has("EXISTS", SyncKeys.OwnPrefix);
        IsReadable = Offset is not null && _hasExists && (IsKvNode
            ? (!IsCluster || Has("CLUSTER", "MYSHARDID")) && Has("RAFT", "DUMP", SyncKeys.OwnPrefix)
            : Has("DUMP", SyncKeys.OwnPrefix) && Has("PTTL", SyncKeys.OwnPrefix)
                && (!IsCluster || (Has("CLUSTER", "MYID") && Has("ASKING"))) && Has("MULTI") && Has("EXEC"));
        _knowsMoments = IsReadable && !IsKvNode && Has("PEXPIRETIME", SyncKeys.OwnPrefix);
        Dispose();

        bool Has(params string[] words) => !connection.Ask(words).IsUnavailable;
    }

    /// <summary>Returns when the source answers, with whatever reply. Its stream alone does not tell an idle source from one that is gone.</summary>
    public void Ping() => _ = Twice(() => PeerAt(address).Connection.Ask("PING"));

    /// <summary>The ids of the source in its cluster, and of its master if it is a replica. The members of a shard of KvNode have one id.</summary>
    public string[] ReadShard() => Twice(ReadShardOnce);

    /// <summary>The slots of the source's shard or master.</summary>
    /// <returns>Null: the source does not say them.</returns>
    public SlotSet? ReadSlots()
    {
        using var connection = RespClient.Open(address);
        var nodes = connection.Ask("CLUSTER", "NODES").ToString().Split('\n').Select(static line => line.Trim().Split(' ')).Where(static fields => fields.Length >= 8).ToList();
        var own = nodes.Find(static fields => fields[2].Split(',').Contains("myself"));

        // A slot in brackets is on its way.
        return (nodes.Find(fields => fields[0] == own?[3]) ?? own) is { } master
            && SlotSet.TryParse(string.Join(' ', master[8..].Where(static word => !word.StartsWith('['))), out var slots) ? slots : null;
    }

    /// <summary>Asks the cluster where keys are now.</summary>
    public KeyHome[] Locate(IReadOnlyList<SourceKey> keys) => IsCluster ? Twice(() => LocateOnce(keys)) : [.. keys.Select(_ => _home)];

    /// <summary>Asks where keys are now, and whether they exist. It leaves out those about which the source cannot be asked.</summary>
    public Dictionary<SourceKey, KeyHome> Find(IEnumerable<SourceKey> keys)
    {
        var mayAsk = IsPart ? IsReadable : _hasExists;
        var asked = keys.Where(key => mayAsk && HasDatabase(key.Database)).Distinct().ToList();
        return asked.Zip(Twice(() => LocateOnce(asked))).ToDictionary();
    }

    /// <summary>Asks the present masters of slots for their keys, one slot at a time. Only Redis needs it, whose cluster has one database.</summary>
    public IEnumerable<SourceKey> KeysIn(IReadOnlyList<SlotRange> slots)
    {
        foreach (var owned in Twice(() => PeerAt(address).Connection.Require("CLUSTER", "SLOTS")).Items)
        {
            var (range, master) = (SlotMigration.Ranges([$"{owned.Items[0]}", $"{owned.Items[1]}"])[0], ClusterNodes.AddressOf(owned.Items[2], address));
            foreach (var slot in slots.SelectMany(static wanted => Enumerable.Range(wanted.First, Math.Max(0, wanted.Last - wanted.First + 1))).Where(range.Contains))
            {
                foreach (var key in Twice(() => PeerAt(master).Connection.Require("CLUSTER", "GETKEYSINSLOT", $"{slot}", $"{int.MaxValue}")).Items)
                {
                    yield return new SourceKey(Database: 0, key.ToString());
                }
            }
        }
    }

    /// <summary>Reads keys of the source's own shard. It leaves out one that has moved meanwhile.</summary>
    /// <param name="id">The history of the stream that the caller reads.</param>
    public List<KeyImage> Dump(IReadOnlyList<(SourceKey Key, KeyHome Home)> keys, string id) => IsKvNode ? Twice(() => DumpAtNode(keys)) : Twice(() =>
    {
        var preambles = keys.Select(wanted => SendDump(wanted.Key, wanted.Home)).ToArray();
        return keys.Select((wanted, i) => ReadDump(wanted.Key, PeerAt(wanted.Home.Node), preambles[i], id)).OfType<KeyImage>().OrderBy(static image => image.Offset).ToList();
    });

    private static long? NumberOf(string? text) => long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) ? number : null;

    /// <summary>A server closes connections that are idle for too long, so the first failure says nothing.</summary>
    private T Twice<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (IOException)
        {
            Dispose();
            return read();
        }
    }

    private bool HasDatabase(int database)
    {
        if (!_databases.TryGetValue(database, out var exists))
        {
            using var connection = RespClient.Open(address);
            exists = ServerDatabases.Select(connection, database) is null;
            _databases.Add(database, exists);
        }

        return exists;
    }

    private List<KeyImage> DumpAtNode(IReadOnlyList<(SourceKey Key, KeyHome Home)> keys) =>
        [.. keys.Select(static wanted => wanted.Key).GroupBy(static key => key.Database).SelectMany(group => DumpAtNode(group.Key, [.. group]))];

    private List<KeyImage> DumpAtNode(int database, List<SourceKey> keys)
    {
        var peer = PeerAt(address);
        var reply = peer.Read(peer.Send(database, isAsked: false, ["RAFT", "DUMP", .. keys.Select(static key => key.Name)]));
        var offset = reply.Items.Length == 1 + keys.Count && NumberOf(reply.Items[0].ToString()) is { } number ? number : throw new IOException($"the source: {reply}");
        var images = new List<KeyImage>();
        foreach (var (key, item) in keys.Zip(reply.Items.Skip(1)))
        {
            if (item.IsError)
            {
                throw new SyncException($"the source does not let a key be read: {item}");
            }

            if (item.Items is [var payload, var time])
            {
                images.Add(new KeyImage(key, offset, payload.Text, NumberOf(time.ToString()) ?? 0));
            }
        }

        return images;
    }

    private string[] ReadShardOnce()
    {
        if (IsKvNode)
        {
            return [PeerAt(address).Id];
        }

        var info = PeerAt(address).Connection.Require("INFO", "replication");
        return info.Field("master_host") is { } host && NumberOf(info.Field("master_port")) is { } port
            ? [PeerAt(address).Id, PeerAt(address with { Host = host, Port = (int)port }).Id]
            : [PeerAt(address).Id];
    }

    private KeyHome[] LocateOnce(IReadOnlyList<SourceKey> keys)
    {
        var homes = keys.Select(_ => _home).ToArray();
        var open = Enumerable.Range(0, keys.Count).ToList();
        string[]? shard = null;
        for (var round = 0; open.Count > 0; round++)
        {
            shard = round == 1 ? ReadShardOnce() : shard;
            var preambles = open.ConvertAll(i => PeerAt(homes[i].Node).Send(keys[i].Database, homes[i].IsAsked, "EXISTS", keys[i].Name));
            var asked = open;
            open = [];
            foreach (var (i, preamble) in asked.Zip(preambles))
            {
                var peer = PeerAt(homes[i].Node);
                var reply = peer.Read(preamble);
                if (Redirection.Of(reply, homes[i].Node) is { } redirection && round < RedirectionsMax)
                {
                    homes[i] = new KeyHome(redirection.Node, redirection.IsOnce);
                    open.Add(i);
                }
                else if (reply.IsError)
                {
                    throw new IOException($"the source: {reply}");
                }
                else
                {
                    homes[i] = homes[i] with { Stranger = shard?.Contains(peer.Id) == false ? peer.Id : null, HasKey = reply.Text is [(byte)'1'] };
                }
            }
        }

        return homes;
    }

    private int SendDump(SourceKey key, KeyHome home)
    {
        var peer = PeerAt(home.Node);
        var preamble = peer.Send(key.Database, home.IsAsked, "MULTI");
        peer.Connection.Send("DUMP", key.Name);
        peer.Connection.Send(_knowsMoments ? "PEXPIRETIME" : "PTTL", key.Name);
        peer.Connection.Send("INFO", "replication");
        peer.Connection.Send("EXEC");
        return preamble;
    }

    private KeyImage? ReadDump(SourceKey key, Peer peer, int preamble, string id)
    {
        ServerReply[] replies = [peer.Read(preamble), peer.Read(0), peer.Read(0), peer.Read(0), peer.Read(0)];
        if (replies.Concat(replies[^1].Items).FirstOrDefault(static reply => reply.IsError) is { } error)
        {
            return TargetError.KindOf(TargetError.CauseOf(error.ToString())) is TargetErrorKind.Elsewhere or TargetErrorKind.Later ? null
                : throw new SyncException($"the source does not let a key be read: {error}");
        }

        if (replies[^1].Items is not [var payload, var time, var info] || (info.Field("master_replid") ?? id) != id)
        {
            throw new IOException("the source has a new master");
        }

        var ms = NumberOf(time.ToString()) ?? -1;
        var expireAtMs = ms < 0 ? 0 : ms + (_knowsMoments ? 0 : DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        return new KeyImage(key, NumberOf(info.Field("master_repl_offset")) ?? throw new IOException("the source does not say how much it has written"), payload.Text, expireAtMs);
    }

    private Peer PeerAt(ServerAddress node)
    {
        if (!_peers.TryGetValue(node, out var peer))
        {
            _peers.Add(node, peer = new Peer(RespClient.Open(node)));
            peer.Id = IsCluster && IsReadable ? peer.Connection.Require("CLUSTER", IsKvNode ? "MYSHARDID" : "MYID").ToString() : "";
        }

        return peer;
    }

    private sealed class Peer(RespClient connection)
    {
        private int _database;

        public RespClient Connection => connection;

        public string Id { get; set; } = "";

        /// <returns>The number of commands that had to go before this one.</returns>
        public int Send(int database, bool isAsked, params string[] words)
        {
            var selects = database != _database;
            if (selects)
            {
                _database = database;
                connection.Send("SELECT", database.ToString(CultureInfo.InvariantCulture));
            }

            if (isAsked)
            {
                connection.Send("ASKING");
            }

            connection.Send(words);
            return (selects ? 1 : 0) + (isAsked ? 1 : 0);
        }

        /// <param name="preamble">The result of <see cref="Send"/>.</param>
        public ServerReply Read(int preamble)
        {
            for (; preamble > 0; preamble--)
            {
                if (connection.Read() is { IsError: true } error)
                {
                    throw new IOException($"the source: {error}");
                }
            }

            return connection.Read();
        }
    }
}
