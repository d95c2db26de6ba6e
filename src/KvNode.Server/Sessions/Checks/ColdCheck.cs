using System.Runtime.CompilerServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Holds a command until its pages are in memory. A batch runs the commands of many clients on one thread, and cannot take one back. So an
/// HINCRBY whose hash is on the disk would make them all wait for that read. This check chooses the commands that can meet such a page, and the
/// session's <see cref="ColdGate"/> finds and fetches the pages.</summary>
internal sealed class ColdCheck : RareCheck, IWait
{
    public bool FollowsReplies => false;

    public bool EndsBarrier => false;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => session.Services.Store.HasColdPages;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        var warmth = call.Row is { } row && pass.Client.IsLoggedIn ? FindWarmth(ref pass, row, call.Args) : Warmth.Warm;
        if (warmth == Warmth.Cold)
        {
            return pass.Hold(call.Args, this);
        }

        pass.MayBeCold = warmth == Warmth.Unknown;
        var turn = call.Proceed(ref pass);
        pass.MayBeCold = false;
        return turn;
    }

    public ValueTask WaitAsync(Session session) => session.ColdGate.FetchAsync();

    private static Warmth FindWarmth(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        // A read on a view finds out by itself. One that may block runs outside of the pass.
        var gate = pass.Session.ColdGate;
        if (spec is ReadCommand && !gate.ExpectsMisses && PassReads.CanUseView(ref pass) && spec.Wait?.TryReadTime(args, out _) != true)
        {
            return Warmth.Unknown;
        }

        var login = pass.Client.Login;
        if (!MayNeedPages(ref pass, spec, args) || !(login.IsUnrestricted || pass.Client.Check(spec, args, out _) == Denial.None))
        {
            return Warmth.Warm;
        }

        var view = pass.Estimates();
        pass.FetchAhead(spec, args, view);
        return gate.Poll(spec, args, pass.Following, view);
    }

    // A long command gets a thread of its own anyway. The estimate of a blind write looks at the old value if that may be long.
    private static bool MayNeedPages(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        var store = pass.Services.Store;
        return (KeyWarmer.NamesRecords(spec) || spec is ReadCommand) && !CallSize.AreLong(args)
            && (KeyWarmer.LooksUpKeys(spec, args, store, pass.Client.Info.Database) || (store.HoldsLongValues && CommandCost.ReadsValues(spec, args)));
    }
}
