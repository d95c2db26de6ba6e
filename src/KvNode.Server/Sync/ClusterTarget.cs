using System.Globalization;
using System.Text;
using KvNode.Server.Commands;
using KvNode.Server.Resp;
using KvNode.Server.Sources;

namespace KvNode.Server.Sync;

/// <summary>A Redis Cluster as a target. A transaction can write one slot only, so each slot has a place of its own.</summary>
/// <remarks>The place of the whole is written when all slots have a batch. After a break the stream begins there again, and what a slot has
/// already is passed over.</remarks>
/// <param name="key">Holds the place of the whole.</param>
internal sealed class ClusterTarget(ServerAddress address, string key, SyncRefusals refusals, SyncProgress progress) : ISyncTarget
{
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(2);
    private static readonly string[] Tags = MakeTags();

    private readonly ClusterNodes _nodes = new(address, key);

    // The process that has connected last says here who it is.
    private readonly string _ownerKey = key + ":owner";
    private readonly string _owner = Guid.NewGuid().ToString("N");
    private readonly Dictionary<int, SyncBatch> _batches = [];
    private readonly Stack<SyncBatch> _spares = new();
    private readonly RespWriter _known = new() { BytesMax = int.MaxValue };

    // The place that each slot has got last; null: none since the copy began.
    private readonly SyncPlace?[] _places = new SyncPlace?[ClusterSlots.Count];
    private SyncPlace? _place;

    // The batch that has got the last command, and its length before that. All others have this many bytes.
    private SyncBatch? _open;
    private int _openedAt;
    private int _bytes;

    public bool IsCluster => true;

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
        _nodes.Refresh();
        _ = AskFor("SET", _ownerKey, _owner);
        _nodes.Disconnect();
        _nodes.CloseEarlierConnections();
        var place = AskFor("GET", key).ToString();
        _place = SyncPlace.Parse(place);
        if (_place is not null)
        {
            ReadPlaces(_place.Copy).CopyTo(_places, 0);
        }

        return place;
    }

    public RespWriter Begin(int database, int slot, long offset)
    {
        if (_places[slot] is { Id.Length: > 0 } place && offset < place.Offset)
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
                refusals.Add(name, error.ToString());
            }
        }

        if (name.StartsWith("FLUSH", StringComparison.Ordinal))
        {
            Array.Clear(_places);
            _ = AskFor("SET", key, _place?.ToString() ?? "");
        }
    }

    public void Commit(SyncPlace place)
    {
        if (place.Copy != _place?.Copy)
        {
            Array.Clear(_places);
        }

        var asked = new Dictionary<int, ServerAddress>();
        for (var pause = TimeSpan.FromMilliseconds(10); !TryCommit(place, asked); pause = pause * 2 < PauseMax ? pause * 2 : PauseMax)
        {
            progress.Pause(pause);
        }

        (Count, _bytes, _open) = (0, 0, null);
        _place = place;
    }

    public void Wait()
    {
        // Commit has waited.
    }

    public void ReleaseTimes(bool isFinal)
    {
        foreach (var node in _nodes.Masters)
        {
            HeldTimes.Release(node, isFinal);
        }
    }

    /// <summary>Every slot has what the place of the whole says, so the places of the slots can go.</summary>
    public void Close(bool forgets)
    {
        if (forgets)
        {
            _ = AskFor("DEL", key);
        }

        _ = AskFor("DEL", _ownerKey);

        foreach (var node in Enumerable.Range(0, _places.Length).ToLookup(_nodes.OwnerOf))
        {
            var connection = _nodes.ConnectionTo(node.Key);
            foreach (var slot in node)
            {
                connection.Send("DEL", KeyOf(slot));
            }

            for (var replies = node.Count(); replies > 0; replies--)
            {
                _ = connection.Read();
            }
        }
    }

    /// <summary>Short words, one for each slot: a key with the word in braces belongs there.</summary>
    private static string[] MakeTags()
    {
        var tags = new string[ClusterSlots.Count];
        for (var (number, left) = (0, tags.Length); left > 0; number++)
        {
            var tag = number.ToString(CultureInfo.InvariantCulture);
            var slot = ClusterSlots.Of(Encoding.ASCII.GetBytes(tag));
            left -= tags[slot] is null ? 1 : 0;
            tags[slot] ??= tag;
        }

        return tags;
    }

    private string KeyOf(int slot) => $"{key}:{{{Tags[slot]}}}";

    /// <returns>False: something has to be sent again.</returns>
    private bool TryCommit(SyncPlace place, Dictionary<int, ServerAddress> asked)
    {
        try
        {
            var byNode = _batches.Keys.ToLookup(slot => asked.GetValueOrDefault(slot) ?? _nodes.OwnerOf(slot));
            foreach (var node in byNode)
            {
                Send(_nodes.ConnectionTo(node.Key), node, place, asked);
            }

            var isDone = true;
            foreach (var node in byNode)
            {
                foreach (var slot in node)
                {
                    isDone &= TryFinish(node.Key, slot, place, asked);
                }
            }

            if (isDone)
            {
                _ = AskFor("SET", key, place.ToString());
            }

            return isDone;
        }
        catch (IOException e) when (e is not PlaceLostException)
        {
            progress.Note(e.Message);
            _nodes.Disconnect();
            Recover(place);
            return false;
        }
    }

    private void Send(ServerConnection connection, IEnumerable<int> slots, SyncPlace place, Dictionary<int, ServerAddress> asked)
    {
        foreach (var slot in slots)
        {
            if (asked.ContainsKey(slot))
            {
                connection.Send("ASKING");
            }

            connection.Send("MULTI");
            connection.Send(_batches[slot].Commands);
            connection.Send("SET", KeyOf(slot), place.ToString());
            connection.Send("EXEC");
        }

        connection.Flush();
    }

    /// <summary>Reads the replies to the batch of one slot.</summary>
    private bool TryFinish(ServerAddress node, int slot, SyncPlace place, Dictionary<int, ServerAddress> asked)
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

        for (var i = 0; i < batch.Count; i++)
        {
            if (result.Items[i].IsError)
            {
                refusals.Add(batch.NameOf(i), result.Items[i].ToString());
            }
        }

        Finish(slot, place);
        return true;
    }

    private void Finish(int slot, SyncPlace place)
    {
        _places[slot] = place;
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
            case TargetErrorKind.Elsewhere when text.StartsWith("MOVED", StringComparison.Ordinal):
                _ = _nodes.Learn(text, node);
                break;
            case TargetErrorKind.Elsewhere when text.StartsWith("ASK", StringComparison.Ordinal):
                asked[slot] = _nodes.Learn(text, node);
                break;
            case TargetErrorKind.Elsewhere:
                _nodes.Refresh();
                break;
            case TargetErrorKind.Later:
                progress.Note($"the target: {text}");
                break;
            case TargetErrorKind.Refusal when refused >= 0 && refused < _batches[slot].Count:
                refusals.Add(_batches[slot].NameOf(refused), text);
                _batches[slot].Remove(refused);
                break;
            default:
                throw new SyncException($"the target refuses to write: {text}");
        }
    }

    /// <summary>Finds out which batches have arrived, and whether a new master lacks what its slots had.</summary>
    private void Recover(SyncPlace place)
    {
        try
        {
            _nodes.Refresh();
            if (AskFor("GET", _ownerKey).ToString() is { Length: > 0 } owner && owner != _owner)
            {
                throw new SyncException("another process writes the same copy to the target", isTaken: true);
            }

            var found = ReadPlaces(place.Copy);
            foreach (var slot in _batches.Keys.Where(slot => found[slot] == place).ToArray())
            {
                Finish(slot, place);
            }

            var lost = Enumerable.Range(0, found.Length).Where(slot => found[slot] != _places[slot]).ToArray();
            if (lost.Length > 0)
            {
                // The stream begins again where the slot that lacks most is.
                _ = AskFor("SET", key, Array.Exists(lost, slot => found[slot] is null) ? "" : lost.Select(slot => found[slot]!).MinBy(static place => place.Offset)!.ToString());
                throw new PlaceLostException();
            }
        }
        catch (IOException e) when (e is not PlaceLostException)
        {
            progress.Note(e.Message);
            _nodes.Disconnect();
        }
    }

    /// <summary>Reads the places of all slots, as far as they belong to a copy.</summary>
    private SyncPlace?[] ReadPlaces(string copy)
    {
        var places = new SyncPlace?[ClusterSlots.Count];
        foreach (var node in Enumerable.Range(0, places.Length).ToLookup(_nodes.OwnerOf))
        {
            var connection = _nodes.ConnectionTo(node.Key);
            foreach (var slot in node)
            {
                connection.Send("GET", KeyOf(slot));
            }

            foreach (var slot in node)
            {
                var reply = connection.Read();
                places[slot] = reply.IsError ? throw new IOException($"the target: {reply}") : SyncPlace.Read(reply.ToString());
                places[slot] = places[slot]?.Copy == copy ? places[slot] : null;
            }
        }

        return places;
    }

    /// <summary>Asks the master that has a key.</summary>
    /// <param name="words">The second one is the key.</param>
    private ServerReply AskFor(params string[] words)
    {
        var slot = ClusterSlots.Of(Encoding.UTF8.GetBytes(words[1]));
        while (true)
        {
            var node = _nodes.OwnerOf(slot);
            var reply = _nodes.ConnectionTo(node).Ask(words);
            if (!reply.IsError)
            {
                return reply;
            }

            if (!reply.ToString().StartsWith("MOVED", StringComparison.Ordinal))
            {
                throw new IOException($"the target: {reply}");
            }

            _ = _nodes.Learn(reply.ToString(), node);
        }
    }
}
