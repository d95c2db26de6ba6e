using System.Text;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync;

/// <summary>A Redis Cluster as a target. A transaction can write one slot only, so each slot has a checkpoint of its own.</summary>
/// <remarks>The global checkpoint is written when all slots have a batch. After a break the stream begins there again, and what a slot has
/// already is passed over.</remarks>
internal sealed class ClusterTarget : ISyncTarget
{
    private readonly ClusterNodes _nodes;
    private readonly ClusterCheckpoints _checkpoints;
    private readonly SyncRefusals _refusals;
    private readonly SyncProgress _progress;

    // The process that has connected last says here who it is.
    private readonly string _ownerKey;
    private readonly string _owner = Guid.NewGuid().ToString("N");
    private readonly Dictionary<int, SyncBatch> _batches = [];
    private readonly Stack<SyncBatch> _spares = new();
    private readonly RespWriter _known = new() { BytesMax = int.MaxValue };

    // Nobody knows what the masters have. Nothing is sent before they were asked.
    private bool _isInDoubt;

    // The batch that has got the last command, and its length before that. All others have this many bytes.
    private SyncBatch? _open;
    private int _openedAt;
    private int _bytes;

    /// <param name="key">Holds the global checkpoint.</param>
    public ClusterTarget(TargetAddresses addresses, string key, SyncRefusals refusals, SyncProgress progress)
    {
        _nodes = new ClusterNodes(addresses, key);
        _checkpoints = new ClusterCheckpoints(_nodes, key);
        (_ownerKey, _refusals, _progress) = (key + ":owner", refusals, progress);
    }

    public bool IsCluster => true;

    public IEnumerable<ServerAddress> Masters => _nodes.Masters;

    public bool HasFieldTimes { get; init; }

    public long KeyBytesMax { get; init; } = long.MaxValue;

    public bool HasNewestStreams { get; init; }

    public int Count { get; private set; }

    public int Bytes => _bytes + (_open is null ? 0 : _open.Bytes - _openedAt);

    public void Dispose()
    {
        _nodes.Dispose();
        _known.Dispose();
        foreach (var batch in _batches.Values.Concat(_spares))
        {
            batch.Dispose();
        }
    }

    public string Open()
    {
        _nodes.Disconnect();
        _nodes.Refresh();
        _ = _nodes.Ask("SET", _ownerKey, _owner);
        _nodes.CloseEarlierConnections();
        _checkpoints.Load();
        return _checkpoints.Global?.ToString() ?? "";
    }

    public RespWriter Begin(int database, int slot, long offset)
    {
        if (_checkpoints.OfSlots[slot] is { Id.Length: > 0 } checkpoint && offset < checkpoint.Offset)
        {
            _known.Reset();
            return _known;
        }

        if (!_batches.TryGetValue(slot, out var batch))
        {
            batch = _spares.TryPop(out var spare) ? spare : new SyncBatch(database: 0);
            _batches.Add(slot, batch);
        }

        (_bytes, _open, _openedAt) = (Bytes, batch, batch.Bytes);
        Count++;
        return batch.Begin(wanted: 0);
    }

    public void AddForAll(int database, ReadOnlySpan<byte> command)
    {
        var name = Encoding.Latin1.GetString(CommandReader.Parse(command)[0]).ToUpperInvariant();
        foreach (var node in _nodes.Masters)
        {
            var connection = _nodes.ConnectionTo(node);
            connection.Send(command);
            if (connection.Read() is { IsError: true } error)
            {
                _refusals.Add(name, TargetError.KindOf(error.ToString()) == TargetErrorKind.Refusal ? error.ToString() : throw ClusterNodes.ErrorOf(error));
            }
        }

        if (name.StartsWith("FLUSH", StringComparison.Ordinal) && _checkpoints.Global is { } whole)
        {
            _checkpoints.Reset(floor: whole.Id.Length == 0 ? 0 : whole.Offset);
            _checkpoints.Save(whole);
        }
    }

    public void Commit(SyncCheckpoint checkpoint)
    {
        if (checkpoint.FullSyncId != _checkpoints.Global?.FullSyncId)
        {
            _checkpoints.Reset(floor: 0);
        }

        var asked = new Dictionary<int, ServerAddress>();
        Repeat(() => TryCommit(checkpoint, asked));
        (Count, _bytes, _open) = (0, 0, null);
    }

    public void Wait()
    {
        // Commit has waited.
    }

    public void Check() => Repeat(() =>
    {
        _isInDoubt = _isInDoubt || !_checkpoints.AreAsSaved();
        return !_isInDoubt || TryCommit(_checkpoints.Global!, []);
    });

    public ServerReply Ask(params string[] words) =>
        _nodes.TryAskAll([words])[0] is var reply && reply is { IsError: true, IsUnavailable: false } ? throw ClusterNodes.ErrorOf(reply) : reply;

    public void Close(bool forgets)
    {
        _ = _nodes.Ask("DEL", _ownerKey);
        _checkpoints.Close(forgets);
    }

    /// <summary>Goes on until an attempt succeeds, also while nodes are away.</summary>
    private void Repeat(Func<bool> attempt)
    {
        var backoff = new Backoff(minMs: 10, maxMs: 2000);
        while (true)
        {
            try
            {
                if (attempt())
                {
                    return;
                }
            }
            catch (IOException e) when (e is not CheckpointLostException)
            {
                _progress.Note(e.Message);
                _nodes.Disconnect();
                _isInDoubt = true;
            }

            _progress.Pause(backoff.Next());
        }
    }

    /// <returns>False: something has to be sent again.</returns>
    private bool TryCommit(SyncCheckpoint checkpoint, Dictionary<int, ServerAddress> asked)
    {
        if (_isInDoubt)
        {
            asked.Clear();
            Recover(checkpoint);
            _isInDoubt = false;
        }

        var byNode = _batches.Keys.ToLookup(slot => asked.GetValueOrDefault(slot) ?? _nodes.OwnerOf(slot));
        foreach (var node in byNode)
        {
            Send(_nodes.ConnectionTo(node.Key), node, checkpoint, asked);
        }

        var isDone = true;
        foreach (var node in byNode)
        {
            foreach (var slot in node)
            {
                isDone &= TryFinish(node.Key, slot, checkpoint, asked);
            }
        }

        if (isDone)
        {
            _checkpoints.Save(checkpoint);
        }

        return isDone;
    }

    private void Send(RespClient connection, IEnumerable<int> slots, SyncCheckpoint checkpoint, Dictionary<int, ServerAddress> asked)
    {
        foreach (var slot in slots)
        {
            if (asked.ContainsKey(slot))
            {
                connection.Send("ASKING");
            }

            connection.Send("MULTI");
            connection.Send(_batches[slot].Commands);
            connection.Send("SET", _checkpoints.KeyOf(slot), checkpoint.ToString());
            connection.Send("EXEC");
        }

        connection.Flush();
    }

    /// <summary>Reads the replies to the batch of one slot.</summary>
    private bool TryFinish(ServerAddress node, int slot, SyncCheckpoint checkpoint, Dictionary<int, ServerAddress> asked)
    {
        var (connection, batch) = (_nodes.ConnectionTo(node), _batches[slot]);
        var error = asked.Remove(slot) && connection.Read() is { IsError: true } asking ? asking : null;
        var refused = -1;
        error ??= connection.Read() is { IsError: true } opening ? opening : null;
        for (var i = 0; i <= batch.Count; i++)
        {
            if (connection.Read() is { IsError: true } refusal && error is null)
            {
                (refused, error) = (i, refusal);
            }
        }

        var result = connection.Read();
        if (result.IsError)
        {
            Answer(error ?? result, refused, node, slot, asked);
            return false;
        }

        batch.Judge(result.Items, checkpoint, _refusals, ForgetCheckpoint);
        Finish(slot, checkpoint);
        return true;
    }

    private void ForgetCheckpoint() => Repeat(() =>
    {
        // Replies to other batches are on their way.
        _nodes.Disconnect();
        _nodes.Refresh();
        _checkpoints.Forget();
        return true;
    });

    private void Finish(int slot, SyncCheckpoint checkpoint)
    {
        _checkpoints.OfSlots[slot] = checkpoint;
        _ = _batches.Remove(slot, out var batch);
        batch!.Clear();
        _spares.Push(batch);
    }

    /// <summary>Sees what has to change before the batch is sent again.</summary>
    private void Answer(ServerReply error, int refused, ServerAddress node, int slot, Dictionary<int, ServerAddress> asked)
    {
        var text = TargetError.CauseOf(error.ToString());
        switch (TargetError.KindOf(text))
        {
            case TargetErrorKind.Elsewhere:
                var redirection = Redirection.Of(error, node) ?? throw new TargetBusyException($"the target: {text}");
                _nodes.Learn(redirection);
                if (redirection.IsOnce)
                {
                    asked[slot] = redirection.Node;
                }

                break;
            case TargetErrorKind.Later:
                _progress.Note($"the target: {text}");
                break;
            case TargetErrorKind.Refusal when refused >= 0 && refused < _batches[slot].Count:
                _refusals.Add(_batches[slot].NameOf(refused), text);
                _batches[slot].Remove(refused);
                break;
            default:
                throw new SyncException($"the target refuses to write: {text}");
        }
    }

    /// <summary>Finds out which batches have arrived, and whether a new master lacks what its slots had.</summary>
    private void Recover(SyncCheckpoint checkpoint)
    {
        _nodes.Refresh();
        if (_nodes.Ask("GET", _ownerKey).ToString() is { Length: > 0 } owner && owner != _owner)
        {
            throw new SyncException("another process writes the same copy to the target", isTaken: true);
        }

        _nodes.CloseEarlierConnections();
        var found = _checkpoints.ReadSlots(checkpoint.FullSyncId);
        foreach (var slot in _batches.Keys.Where(slot => found[slot] == checkpoint).ToArray())
        {
            Finish(slot, checkpoint);
        }

        var lost = _checkpoints.OfSlots.Where((had, slot) => found[slot] != had).ToArray();
        if (lost.Length > 0)
        {
            // The next attempt begins at the oldest witness. That has to be before all that was lost.
            if (_checkpoints.ReadStart() is not { } start || Array.Exists(lost, had => had is not { Id.Length: > 0 } || had.Offset <= start.Offset))
            {
                _checkpoints.Forget();
            }

            throw new CheckpointLostException();
        }
    }
}
