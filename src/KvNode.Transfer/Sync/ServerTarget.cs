using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync;

/// <summary>One server as a target. Each batch is a transaction that also sets the checkpoint.</summary>
/// <remarks>
/// <para>The checkpoint is watched while a batch is on its way. So a batch has no effect if another process has taken the sync over, or if this one
/// has connected again because it did not know whether the batch had arrived.</para>
/// <para>One batch is on its way while the next one is gathered.</para>
/// </remarks>
/// <param name="key">Holds the checkpoint, in database 0.</param>
internal sealed class ServerTarget(TargetAddresses addresses, string key, SyncRefusals refusals, SyncProgress progress) : ISyncTarget
{
    private SyncBatch _gathering = new();
    private SyncBatch _sent = new();

    // The server that was connected last.
    private ServerAddress? _server;
    private RespClient? _connection;
    private readonly HashSet<int> _databases = [];
    private string _checkpoint = "";
    private Backoff _backoff = new(minMs: 10, maxMs: 5000);

    // Null: the target has all that was sent.
    private string? _nextCheckpoint;

    public bool IsCluster => false;

    public bool HasFieldTimes { get; init; }

    public long KeyBytesMax { get; init; } = long.MaxValue;

    public bool HasNewestStreams { get; init; }

    public bool IsRedis { get; init; }

    public int Count => _gathering.Count;

    public int Bytes => _gathering.Bytes;

    public IEnumerable<ServerAddress> Masters => [_server!];

    private RespClient Connection => _connection ?? throw new IOException("the target is away");

    public void Dispose()
    {
        _connection?.Dispose();
        _gathering.Dispose();
        _sent.Dispose();
    }

    public string Open() => _checkpoint = TakeOver();

    public RespWriter Begin(int database, int slot, long offset) => _gathering.Begin(database);

    public void AddForAll(int database, ReadOnlySpan<byte> command) => _gathering.Begin(database).Raw(command);

    public void Commit(SyncCheckpoint checkpoint)
    {
        Wait();
        (_gathering, _sent) = (_sent, _gathering);
        _gathering.Clear();
        _nextCheckpoint = checkpoint.ToString();
        try
        {
            Send();
        }
        catch (IOException e)
        {
            // The next call finds out what has arrived.
            Disconnect(e);
        }
    }

    public void Wait()
    {
        while (_nextCheckpoint is { } next)
        {
            try
            {
                if (TryFinish())
                {
                    (_checkpoint, _nextCheckpoint) = (next, null);
                    _backoff.Reset();
                    return;
                }

                Send();
            }
            catch (IOException e) when (e is not CheckpointLostException)
            {
                Recover(e);
            }
        }
    }

    public void Check()
    {
        try
        {
            // This write changes nothing, and a replica refuses it all the same.
            _ = Ask("SET", key, "", "NX");
            if (Ask("GET", key).ToString() is var checkpoint && checkpoint != _checkpoint)
            {
                throw Surprise(checkpoint);
            }
        }
        catch (IOException e) when (e is not CheckpointLostException)
        {
            Recover(e);
        }
    }

    public ServerReply Ask(params string[] words) =>
        Connection.Ask(words) is var reply && reply.IsUnavailable ? reply : Require(reply);

    public void Close(bool forgets)
    {
        if (forgets)
        {
            _ = _connection?.Ask("DEL", key);
        }
    }

    /// <summary>Nobody may wait for the replies on a connection after it has failed.</summary>
    private void Disconnect(IOException reason)
    {
        progress.Note(reason.Message);
        _connection?.Dispose();
        _connection = null;
    }

    /// <summary>Connects again, however long that takes. It sends the last batch again if that has not arrived.</summary>
    private void Recover(IOException reason)
    {
        while (true)
        {
            Disconnect(reason);
            progress.Pause(_backoff.Next());
            try
            {
                var checkpoint = TakeOver();
                if (checkpoint == _nextCheckpoint)
                {
                    (_checkpoint, _nextCheckpoint) = (checkpoint, null);
                }
                else if (checkpoint != _checkpoint)
                {
                    throw new CheckpointLostException();
                }
                else if (_nextCheckpoint is not null)
                {
                    Send();
                }

                return;
            }
            catch (IOException e) when (e is not CheckpointLostException)
            {
                reason = e;
            }
        }
    }

    /// <summary>The checkpoint has changed under a connection that still works. A proxy hides a failover in this way.</summary>
    private Exception Surprise(string checkpoint) =>
        SyncCheckpoint.Read(checkpoint) is not { } found || (SyncCheckpoint.Read(_checkpoint) is { } own && found.FullSyncId == own.FullSyncId && found.Offset < own.Offset)
            ? new CheckpointLostException()
            : new SyncException("another process writes the same copy to the target", isTaken: true);

    /// <summary>Connects to the server that takes writes, and sets the checkpoint to what it is: so transactions that another process, or this one,
    /// still has on its way fail.</summary>
    private string TakeOver()
    {
        _connection?.Dispose();
        var connection = _connection = addresses.Connect(out _server);
        while (true)
        {
            _ = Require(connection.Ask("WATCH", key));
            var checkpoint = Require(connection.Ask("GET", key)).ToString();
            connection.Send("MULTI");
            connection.Send("SET", key, checkpoint);
            connection.Send("EXEC");
            _ = Require(connection.Read());
            _ = Require(connection.Read());
            var isSet = Require(connection.Read()).Items.Length > 0;
            _ = Require(connection.Ask("WATCH", key));
            if (isSet && Require(connection.Ask("GET", key)).ToString() == checkpoint)
            {
                return checkpoint;
            }
        }
    }

    /// <summary>A SELECT that fails within a transaction would not keep the rest of it from being written, to another database.</summary>
    private void RequireDatabases()
    {
        foreach (var database in _sent.Databases.Where(database => !_databases.Contains(database)))
        {
            if (ServerDatabases.Select(Connection, database) is { } refusal && Require(refusal).IsError)
            {
                throw new SyncException($"the target has no database {database}; --database {database}=0 puts its keys into another one");
            }

            _ = Require(Connection.Ask("SELECT", "0"));
            _ = _databases.Add(database);
        }
    }

    private void Send()
    {
        var connection = Connection;
        RequireDatabases();
        connection.Send("MULTI");
        connection.Send(_sent.Commands);
        connection.Send("SELECT", "0");
        connection.Send("SET", key, _nextCheckpoint!);
        connection.Send("EXEC");
        connection.Send("WATCH", key);
        connection.Send("GET", key);
        connection.Flush();
    }

    /// <summary>Reads the replies to a batch.</summary>
    /// <returns>False: it had no effect, and a command was taken out of it.</returns>
    /// <exception cref="IOException">Nobody knows whether it had an effect.</exception>
    private bool TryFinish()
    {
        var connection = Connection;
        var refused = -1;
        ServerReply? refusal = null;
        _ = Require(connection.Read());
        for (var i = 0; i < _sent.Count + 2; i++)
        {
            if (connection.Read() is { IsError: true } error && refused < 0)
            {
                (refused, refusal) = (i, error);
            }
        }

        var result = connection.Read();
        _ = Require(connection.Read());
        var checkpoint = Require(connection.Read()).ToString();
        if (result.IsError)
        {
            var isKnown = refused >= 0 && refused < _sent.Count;
            _ = Require(refusal ?? result);
            refusals.Add(isKnown ? _sent.NameOf(refused) : throw WholeRefused($"{result}"), refusal!.ToString());
            _sent.Remove(refused);
            return false;
        }

        if (result.Items.Length == 0)
        {
            throw Surprise(checkpoint);
        }

        var next = SyncCheckpoint.Read(_nextCheckpoint!)!;
        _sent.Judge(result.Items, next, refusals, forgetCheckpoint: () => Ask("SET", key, SyncCheckpoint.Forgotten(next.Places)));
        return true;
    }

    /// <summary>The target refuses a transaction for its length or its cost, and would do so again.</summary>
    private static Exception WholeRefused(string text) => text.StartsWith("EXECABORT", StringComparison.Ordinal)
        ? new SyncException($"the target refuses keys together: {TargetError.CauseOf(text)}")
        : new IOException($"the target: {text}");

    /// <summary>Sees whether somebody has to do something, or another server has to be asked.</summary>
    private ServerReply Require(ServerReply reply)
    {
        var text = reply.IsError ? TargetError.CauseOf(reply.ToString()) : "";
        switch (reply.IsError ? TargetError.KindOf(text) : TargetErrorKind.Refusal)
        {
            case TargetErrorKind.Final:
                throw new SyncException($"the target refuses to write: {text}");
            case TargetErrorKind.Later:
                throw new TargetBusyException($"the target: {text}");
            case TargetErrorKind.Elsewhere:
                var writer = FindWriter(text) ?? throw new IOException($"the target: {text}");
                addresses.Learned = [writer];
                throw new TargetBusyException($"{_server} takes no writes, so the copy goes to {writer}");
            default:
                return reply;
        }
    }

    private ServerAddress? FindWriter(string text)
    {
        var server = _server!;
        if (!text.StartsWith("READONLY", StringComparison.Ordinal))
        {
            return ServerAddress.Parse(text.Split(' ')[^1]) is { } named ? server with { Host = named.Host, Port = named.Port } : null;
        }

        using var connection = RespClient.Open(server);
        return connection.Ask("ROLE").Items is [_, var host, var port, ..] && int.TryParse(port.ToString(), out var number)
            ? RequireHeir(server with { Host = host.ToString(), Port = number })
            : null;
    }

    /// <summary>A replica may follow any server, even the source. Only one that has replaced the target in a failover gets the writes.</summary>
    private ServerAddress RequireHeir(ServerAddress master)
    {
        using var connection = new TargetAddresses(master).Connect(out _);
        var checkpoint = connection.Ask("GET", key);
        if (connection.Ask("INFO", "replication").Field("master_replid") is { } id && (id == progress.Id || id == SyncCheckpoint.Read(checkpoint.ToString())?.Id))
        {
            throw new SyncException($"the target {_server} is a replica of the source, so nothing is written");
        }

        return checkpoint.IsError ? throw new IOException($"{master}: {checkpoint}")
            : checkpoint.IsNull ? throw new SyncException($"the target {_server} is a read only replica of {master}, which has nothing of this copy; name {master} to write there")
            : master;
    }
}
