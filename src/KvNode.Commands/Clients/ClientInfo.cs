namespace KvNode.Commands.Clients;

/// <summary>One connection as CLIENT LIST shows it.</summary>
internal sealed class ClientInfo : IErrorCounter
{
    public required long Id { get; init; }

    public required string RemoteAddress { get; init; }

    public required string LocalAddress { get; init; }

    public required int FileDescriptor { get; init; }

    /// <summary>Milliseconds of the monotonic clock (<see cref="Environment.TickCount64"/>).</summary>
    public required long ConnectedAtMs { get; init; }

    public string Name { get; set; } = "";

    public string LibraryName { get; set; } = "";

    public string LibraryVersion { get; set; } = "";

    public string User { get; set; } = "default";

    public bool NoEvict { get; set; }

    public bool NoTouch { get; set; }

    public bool IsMonitor { get; set; }

    /// <summary>Ends the connection after the replies that are due. Any thread.</summary>
    public Action? End { get; set; }

    /// <summary>Set when the client sends nothing more, or is gone.</summary>
    public CancellationToken Ended { get; set; }

    /// <summary>The command that waits, if CLIENT UNBLOCK may end it.</summary>
    public ClientWait? Wait { get; set; }

    /// <summary>All that it listens to; null: it never did.</summary>
    public Subscriptions? Subscriptions { get; set; }

    /// <summary>Its description of itself as a replica; null: it is none.</summary>
    public ReplicaInfo? Replica { get; set; }

    /// <summary>The keys that it caches; null: it never did.</summary>
    public TrackingClient? Tracking { get; set; }

    /// <summary>The client caches no more. Messages on their way to it are lost, so that none comes after the next CLIENT TRACKING ON.</summary>
    public void EndTracking()
    {
        Tracking?.End();
        Tracking = null;
    }

    public int Protocol { get; set; } = 2;

    public int Database { get; set; }

    /// <summary>Lower case, with subcommand (<c>client|list</c>).</summary>
    public string LastCommand { get; set; } = "NULL";

    public long LastActiveMs { get; set; }

    public long Commands { get; set; }

    /// <summary>Commands since MULTI; -1 without one.</summary>
    public int QueuedCommands { get; set; } = -1;

    /// <summary>Bytes of those commands.</summary>
    public long QueuedBytes { get; set; }

    /// <summary>Bytes received and not yet executed.</summary>
    public long QueryBufferBytes { get; set; }

    /// <summary>Bytes answered and not yet taken by the socket.</summary>
    public long OutputBufferBytes { get; set; }

    /// <summary>The node's counts of errors; null: nobody counts this client's.</summary>
    public ErrorCounts? Errors { get; init; }

    public void CountError(ReadOnlySpan<byte> text) => Errors?.Count(text);
}
