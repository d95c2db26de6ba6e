namespace KvNode.Server.Sessions;

// A client that caches what it reads. Other clients do not pay for it: a pass asks once whether this one does.
internal sealed partial class RespSession : ITrackingOutput
{
    public TrackingClient Tracking => Info.Tracking ??= new TrackingClient(_services.Node.Channels.Tracking, this);

    private bool IsTracking => Info.Tracking is { IsOn: true };

    /// <summary>CLIENT CACHING speaks of one command, or of one transaction.</summary>
    private void BeginTrackedCommand()
    {
        if (Info.Tracking is { IsCaching: not null } tracking && !_transaction.IsOpen && !Info.LastCommand.StartsWith("client|", StringComparison.Ordinal))
        {
            tracking.IsCaching = null;
        }
    }

    /// <summary>All replies to what the client has read are on their way to it.</summary>
    private void RememberReads()
    {
        if (Info.Tracking is { HasReads: true } tracking && Outstanding == 0)
        {
            tracking.RememberReads(OpenView);
        }
    }

    /// <summary>The apply thread may run reads of this command: the next one waits for them.</summary>
    private static bool MayRead(CommandSpec spec) => spec is not WriteCommand || spec.Acl.HasFlag(AclCategories.Scripting);
}
