using System.Runtime.CompilerServices;
using KvNode.Commands.Table;

namespace KvNode.Server.Sessions;

/// <summary>Serves CLIENT REPLY and CLIENT TRACKING, which both concern single replies. The output can only be muted as a whole, and the apply thread
/// makes most replies later. So after CLIENT REPLY SKIP, the session waits for the one reply that it drops before it runs the next command.
/// Otherwise it would drop the wrong reply, or several.</summary>
internal sealed class ReplyModeCheck : RareCheck
{
    public override bool Supervises => true;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => !session.Client.WantsReplies || session.Client.IsTracking;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        // SUBSCRIBE and its like are confirmed in every reply mode.
        var client = pass.Client;
        var isConfirmed = !client.WantsReplies && call.Row is { Routing.IsForSubscribers: true } && call.Row.Flags.HasFlag(CommandFlags.PubSub);
        if (isConfirmed)
        {
            if (pass.Reply.Length > 0 || !pass.Direct)
            {
                // The replies before this one are dropped first.
                return pass.Hold(call.Args, BackPressure.Wait);
            }

            client.UnmuteForConfirmation();
        }

        var isSkipped = client.BeginCommand();
        var turn = call.Proceed(ref pass);
        var hasTrackedReads = client.IsTracking && !pass.Direct && call.Row is { } row && MayRead(row);
        return isSkipped || isConfirmed || hasTrackedReads ? pass.WaitForReplies(turn) : turn;
    }

    /// <summary>The apply thread may run reads of this command. Their keys are remembered once the reply is sent, and the next command waits for that.</summary>
    private static bool MayRead(CommandSpec spec) => spec is not WriteCommand || spec.Acl.HasFlag(AclCategories.Scripting);
}
