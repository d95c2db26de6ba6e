using System.Runtime.CompilerServices;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Admin;

namespace KvNode.Server.Sessions;

/// <summary>Refuses a command whose reply would come from <see cref="DisputedRanges"/> in which this follower differs from the leader. A write counts too,
/// because the follower computes its reply from its own store. A client that has asked for stale reads gets them, so an operator can compare the members.</summary>
internal sealed class DisputeCheck : RareCheck
{
    private static ReadOnlySpan<byte> Error =>
        "CORRUPT this member differs from the leader in keys that the command may need, and no majority says which is right. Use the leader"u8;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => session.Services.Node.Health is { Disputes.IsEmpty: false };

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        var engine = pass.Services.Engine;
        if (call.Row is not { } row || engine.Redirects || (row is not WriteCommand && pass.Session.Reader.Level == ReadLevel.Local))
        {
            return call.Proceed(ref pass);
        }

        // The gate refuses a client without the right, which must learn nothing of the key.
        var client = pass.Client;
        var isPermitted = client.IsLoggedIn && client.Check(row, call.Args, out _) == Denial.None;
        var leader = engine.Status.LeaderId;
        if (!isPermitted || leader == 0 || !Needs(pass.Services.Node.Health!.Disputes, leader, client.Database, row, call.Args))
        {
            return call.Proceed(ref pass);
        }

        var replyAt = pass.Reply.Length;
        pass.Session.Gate.RefuseByState(row, call.Args, pass.Reply, Error);
        return Dispatcher.EndRefused(ref pass, call.Args[0], replyAt);
    }

    private static bool Needs(DisputedRanges disputes, ulong leader, int database, CommandSpec row, CommandArgs args)
    {
        if (row.RunsScript || row is ReadCommand { Reach.HasUnnamedKeys: true } or ReadCommand { Group.Name: "search" })
        {
            return disputes.DiffersFrom(leader);
        }

        if (row.Cost.IsBlind?.Invoke(args) == true || row.Flags.HasFlag(CommandFlags.PubSub))
        {
            return false;
        }

        foreach (var at in new KeyPositions(row, args))
        {
            if (disputes.DiffersFrom(leader, database, args[at]))
            {
                return true;
            }
        }

        return false;
    }
}
