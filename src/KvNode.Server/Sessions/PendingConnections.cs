namespace KvNode.Server.Sessions;

/// <summary>
/// Connections that were accepted and have not said yet who they are, in the order they came. A feature of each connection,
/// so that whoever waits for its first words can say so, and whoever accepts can ask the oldest to go when room runs short.
/// </summary>
/// <remarks>Any thread. A peer says who it is in its first segment, a client with room is not pending: what stays here is mute.</remarks>
internal sealed class PendingConnections
{
    private readonly Lock _lock = new();
    private readonly LinkedList<Stay> _stays = new();

    /// <summary>Begins a wait, which ends when the stay is disposed.</summary>
    /// <param name="time">Bounds the wait; cancelled when the connection is asked to go. Disposed after the stay.</param>
    public Stay Enter(CancellationTokenSource time)
    {
        var stay = new Stay(this, time);
        lock (_lock)
        {
            stay.Place = _stays.AddLast(stay);
        }

        return stay;
    }

    /// <summary>Asks the one that has been mute for longest to go. Nothing when there is none.</summary>
    public void AskOldestToGo()
    {
        lock (_lock)
        {
            if (_stays.First is { } place)
            {
                _stays.Remove(place);
                place.Value.End();
            }
        }
    }

    private void Leave(LinkedListNode<Stay> place)
    {
        lock (_lock)
        {
            if (place.List is not null)
            {
                _stays.Remove(place);
            }
        }
    }

    /// <summary>The wait of one connection.</summary>
    internal sealed class Stay(PendingConnections pending, CancellationTokenSource time) : IDisposable
    {
        /// <summary>In the list until it ends.</summary>
        public LinkedListNode<Stay> Place { get; set; } = null!;

        /// <summary>It did not go by itself.</summary>
        public bool AskedToGo { get; private set; }

        public void Dispose() => pending.Leave(Place);

        // Under the lock, without which the source might be disposed meanwhile; what waits for it goes on elsewhere.
        internal void End()
        {
            AskedToGo = true;
            _ = time.CancelAsync();
        }
    }
}
