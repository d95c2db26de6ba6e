using KvNode.Server.Commands;
using KvNode.Server.Resp;
using KvNode.Server.Sources;

namespace KvNode.Server.Sync;

/// <summary>One server as a target. Each batch is a transaction that also sets the place.</summary>
/// <remarks>
/// <para>The place is watched while a batch is on its way. So a batch has no effect if another process has taken the copy over, or if this one
/// has connected again because it did not know whether the batch had arrived.</para>
/// <para>One batch is on its way while the next one is gathered.</para>
/// </remarks>
/// <param name="key">Holds the place, in database 0.</param>
internal sealed class ServerTarget(ServerAddress address, string key, SyncRefusals refusals, SyncProgress progress) : ISyncTarget
{
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(5);

    private SyncBatch _gathering = new();
    private SyncBatch _sent = new();

    // Another server took writes when the target was asked last.
    private ServerAddress? _writer;
    private ServerConnection? _connection;
    private readonly HashSet<int> _databases = [];
    private string _place = "";

    // Null: the target has all that was sent.
    private string? _nextPlace;

    public bool IsCluster => false;

    public int Count => _gathering.Count;

    public int Bytes => _gathering.Bytes;

    public void Dispose()
    {
        _connection?.Dispose();
        _gathering.Dispose();
        _sent.Dispose();
    }

    public string Open() => _place = TakeOver();

    public RespWriter Begin(int database, int slot, long offset) => _gathering.Begin(database);

    public void AddForAll(int database, ReadOnlySpan<byte> command) => _gathering.Begin(database).Raw(command);

    public void Commit(SyncPlace place)
    {
        Wait();
        (_gathering, _sent) = (_sent, _gathering);
        _gathering.Clear();
        _nextPlace = place.ToString();
        try
        {
            Send();
        }
        catch (IOException e)
        {
            // The next call finds out what has arrived.
            progress.Note(e.Message);
        }
    }

    public void Wait()
    {
        for (var pause = TimeSpan.FromMilliseconds(10); _nextPlace is { } next; pause = pause * 2 < PauseMax ? pause * 2 : PauseMax)
        {
            try
            {
                if (TryFinish())
                {
                    (_place, _nextPlace) = (next, null);
                    return;
                }

                Send();
            }
            catch (IOException e)
            {
                progress.Note(e.Message);
                progress.Pause(pause);
                Recover(next);
            }
        }
    }

    public void ReleaseTimes(bool isFinal) => HeldTimes.Release(_writer ?? address, isFinal);

    public void Close(bool forgets)
    {
        if (forgets)
        {
            _ = _connection?.Ask("DEL", key);
        }
    }

    /// <summary>Connects again, and finds out whether the batch has arrived.</summary>
    private void Recover(string next)
    {
        try
        {
            var place = TakeOver();
            if (place == next)
            {
                (_place, _nextPlace) = (next, null);
            }
            else if (place == _place)
            {
                Send();
            }
            else
            {
                throw new PlaceLostException();
            }
        }
        catch (IOException e) when (e is not PlaceLostException)
        {
            progress.Note(e.Message);
        }
    }

    /// <summary>Connects to the server that takes writes, and sets the place to what it is: so transactions that another process, or this one,
    /// still has on its way fail.</summary>
    private string TakeOver()
    {
        _connection?.Dispose();
        _connection = null;
        var connection = ServerConnection.Open(_writer ?? address);
        _connection = connection;
        while (true)
        {
            _ = Require(connection.Ask("WATCH", key));
            var place = Require(connection.Ask("GET", key)).ToString();
            connection.Send("MULTI");
            connection.Send("SET", key, place);
            connection.Send("EXEC");
            _ = Require(connection.Read());
            _ = Require(connection.Read());
            var isSet = Require(connection.Read()).Items.Length > 0;
            _ = Require(connection.Ask("WATCH", key));
            if (isSet && Require(connection.Ask("GET", key)).ToString() == place)
            {
                return place;
            }
        }
    }

    /// <summary>A SELECT that fails within a transaction would not keep the rest of it from being written, to another database.</summary>
    private void RequireDatabases(ServerConnection connection)
    {
        try
        {
            foreach (var database in _sent.Databases)
            {
                if (!_databases.Contains(database) && Require(connection.Ask("SELECT", $"{database}")).IsError)
                {
                    throw new SyncException($"the target has no database {database}; --database {database}=0 puts its keys into another one");
                }

                _ = _databases.Add(database);
            }
        }
        catch (IOException)
        {
            // Nobody may wait for the replies to a batch that was not sent.
            _connection = null;
            connection.Dispose();
            throw;
        }
    }

    /// <summary>The target is not as the source any more, although the batch has set its place. So the next start copies all keys anew.</summary>
    private void ForgetPlace(ServerConnection connection) => _ = Require(connection.Ask("DEL", key));

    private void Send()
    {
        var connection = _connection ?? throw new IOException("there is no connection");
        RequireDatabases(connection);
        connection.Send("MULTI");
        connection.Send(_sent.Commands);
        connection.Send("SELECT", "0");
        connection.Send("SET", key, _nextPlace!);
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
        var connection = _connection ?? throw new IOException("there is no connection");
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
        var place = Require(connection.Read()).ToString();
        if (result.IsError)
        {
            var isKnown = refused >= 0 && refused < _sent.Count;
            _ = Require(isKnown ? refusal! : result);
            refusals.Add(isKnown ? _sent.NameOf(refused) : throw WholeRefused($"{result}"), refusal!.ToString());
            _sent.Remove(refused);
            return false;
        }

        if (result.Items.Length == 0)
        {
            throw place.Length == 0 ? new PlaceLostException() : new SyncException("another process writes the same copy to the target", isTaken: true);
        }

        var isStream = SyncPlace.Parse(_nextPlace!) is not null;
        for (var i = 0; i < _sent.Count; i++)
        {
            var reply = result.Items[i];
            if (reply.IsError)
            {
                if (!refusals.Skips)
                {
                    ForgetPlace(connection);
                }

                refusals.Add(_sent.NameOf(i), reply.ToString());
            }
            else if (isStream && reply is { Type: ':', Text: [(byte)'0'] } && !refusals.HasAny && _sent.NameOf(i) is "PERSIST" or "PEXPIREAT" or "EXPIREAT")
            {
                ForgetPlace(connection);
                throw new KeyExpiredException();
            }
        }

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
                throw new IOException($"the target: {text}");
            case TargetErrorKind.Elsewhere:
                _writer = FindWriter(text);
                throw new IOException($"the target: {text}");
            default:
                return reply;
        }
    }

    private ServerAddress? FindWriter(string text)
    {
        if (!text.StartsWith("READONLY", StringComparison.Ordinal))
        {
            return ServerAddress.Parse(text.Split(' ')[^1]) is { } named ? address with { Host = named.Host, Port = named.Port } : null;
        }

        using var connection = ServerConnection.Open(_writer ?? address);
        return connection.Ask("ROLE").Items is [_, var host, var port, ..] && int.TryParse(port.ToString(), out var number)
            ? address with { Host = host.ToString(), Port = number }
            : null;
    }
}

/// <summary>The target has deleted a key by its clock that the source then let live on. That happens when a copy goes on after a pause.</summary>
internal sealed class KeyExpiredException() : Exception("a key that lives on at the source has expired at the target meanwhile, so all keys are copied anew");

/// <summary>The target has another place than the one that was written last: it was emptied, or it is a replica that had not got all.</summary>
internal sealed class PlaceLostException() : IOException("the target has lost what was written last");
