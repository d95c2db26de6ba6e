using KvNode.Commands.PubSub.Tracking;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>The channels that held a client's subscriptions or cached keys when their member went, until another member has taken their place.</summary>
/// <remarks>The front may notice such a loss in any of its waits, and replaces the channel in the next one. The front's task.</remarks>
internal sealed class LostChannels(Session session, ClientChannels channels, MessageOutlet messages)
{
    private readonly List<ShardChannel> _lost = [];

    /// <summary>Subscribes at another member in the place of a lost channel.</summary>
    public Func<ShardChannel, ValueTask>? ResumeSubscriptions { get; set; }

    /// <summary>The front's waits replace no channel now, because commands of subscriptions are in flight. Their sender calls <see cref="ResumeAsync"/>.</summary>
    public bool IsPaused { get; set; }

    public bool IsEmpty => _lost.Count == 0;

    public bool Has(ulong shard, Purpose purpose) => _lost.Exists(lost => lost.Shard == shard && lost.Purpose == purpose);

    /// <param name="closed">A vital channel that has nothing more to read.</param>
    /// <returns>False: its member has closed only this channel, and means it, as after CLIENT KILL.</returns>
    public bool TryAdd(ShardChannel closed)
    {
        if (!closed.End.IsRetired || closed.SetupError is not null)
        {
            return false;
        }

        closed.IsVital = false;
        channels.Close(closed);
        _lost.Add(closed);
        if (closed.Purpose == Purpose.Commands)
        {
            // No other member knows which keys the client has read.
            messages.InvalidateAll(closed);
        }

        return true;
    }

    /// <exception cref="FrontClosedException">A channel cannot be replaced.</exception>
    public async ValueTask ResumeAsync()
    {
        var wasPaused = IsPaused;
        IsPaused = true;
        while (_lost is [var lost, ..])
        {
            await (lost.Purpose == Purpose.Messages ? ResumeSubscriptions!(lost) : ResumeTrackingAsync(lost.Shard));
            _lost.RemoveAt(0);
        }

        IsPaused = wasPaused;
    }

    /// <summary>For a wait of the front, during which writes may be in flight.</summary>
    public async ValueTask ResumeOrDismissAsync()
    {
        try
        {
            await ResumeAsync();
        }
        catch (FrontClosedException e)
        {
            session.Connection.Dismiss(e.Message);
        }
    }

    /// <summary>Without BCAST, the client's next command at that shard opens the channel.</summary>
    private async ValueTask ResumeTrackingAsync(ulong shard)
    {
        if (session.Info.Tracking?.Options?.Has(TrackingModes.Broadcast) == true)
        {
            var channel = await channels.OpenAsync(shard) ?? throw new FrontClosedException("a shard whose keys it caches does not answer");
            channel.Flush();
        }
    }
}
