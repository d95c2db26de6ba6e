using System.Collections.Concurrent;

namespace KvNode.Transfer.Codis;

/// <summary>The moves of a node to other servers, and its connections to them. Any thread.</summary>
internal sealed class SlotMoves
{
    private readonly Lock _lock = new();
    private readonly List<MoveConnection> _idle = [];
    private readonly ConcurrentDictionary<int, AsyncMove> _running = [];
    private readonly ConcurrentDictionary<int, MoveConnection> _ofDatabase = [];
    private readonly ConcurrentDictionary<int, SemaphoreSlim> _turns = [];
    private bool _isClosing;

    /// <summary>For each database a turn: the commands that wait for their target's answer go one after another.</summary>
    public SemaphoreSlim TurnOf(int database) => _turns.GetOrAdd(database, static _ => new SemaphoreSlim(1));

    /// <summary>Takes an idle connection that still works; null: there is none.</summary>
    public MoveConnection? TakeIdle(string name)
    {
        lock (_lock)
        {
            while (_idle.Find(connection => connection.Name == name) is { } kept)
            {
                _ = _idle.Remove(kept);
                if (kept.Client.IsReady)
                {
                    return kept;
                }

                kept.Dispose();
            }

            return null;
        }
    }

    /// <summary>Keeps a connection for the next command that needs it.</summary>
    public void GiveBack(MoveConnection connection)
    {
        connection.LastUsedMs = Environment.TickCount64;
        lock (_lock)
        {
            _idle.Add(connection);
        }

        _ = CloseUnusedLaterAsync();
    }

    /// <summary>Begins an asynchronous move, unless there is one.</summary>
    public bool TryBegin(int database, AsyncMove move) => _running.TryAdd(database, move);

    /// <summary>The asynchronous move is over.</summary>
    public void End(int database) => _running.TryRemove(database, out _);

    /// <summary>The asynchronous move of a database; null: there is none.</summary>
    public AsyncMove? Running(int database) => _running.GetValueOrDefault(database);

    /// <summary>Takes the connection for the asynchronous moves of a database, if there is one.</summary>
    public MoveConnection? Take(int database) => _ofDatabase.TryRemove(database, out var kept) ? kept : null;

    /// <summary>Keeps it for the next move.</summary>
    public void Keep(int database, MoveConnection connection)
    {
        connection.LastUsedMs = Environment.TickCount64;
        _ofDatabase[database] = connection;
        _ = CloseUnusedLaterAsync();
    }

    /// <summary>The connection that <see cref="Keep"/> keeps.</summary>
    public MoveConnection? Kept(int database) => _ofDatabase.GetValueOrDefault(database);

    /// <summary>Looks at the connections once a second while there are any.</summary>
    private async Task CloseUnusedLaterAsync()
    {
        lock (_lock)
        {
            if (_isClosing)
            {
                return;
            }

            _isClosing = true;
        }

        do
        {
            await Task.Delay(TransferLimits.MoveLookMilliseconds, NodeScope.Current.Ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        while (CloseUnused());
    }

    /// <returns>False when there are no more connections.</returns>
    private bool CloseUnused()
    {
        var now = NodeScope.Current.Ending.IsCancellationRequested ? long.MaxValue : Environment.TickCount64;
        lock (_lock)
        {
            foreach (var old in _idle.Where(connection => now - connection.LastUsedMs >= TransferLimits.MoveIdleMilliseconds).ToArray())
            {
                old.Dispose();
                _ = _idle.Remove(old);
            }

            foreach (var (database, kept) in _ofDatabase)
            {
                if (now - kept.LastUsedMs >= TransferLimits.AsyncMoveIdleMilliseconds
                    && _ofDatabase.TryRemove(KeyValuePair.Create(database, kept)))
                {
                    kept.Dispose();
                }
            }

            return _isClosing = _idle.Count > 0 || !_ofDatabase.IsEmpty;
        }
    }
}
