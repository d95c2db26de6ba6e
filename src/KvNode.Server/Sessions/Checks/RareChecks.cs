using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>The list of all <see cref="RareCheck"/>s. Most of the time none is on: the node has started, nobody has paused it, no monitor listens.
/// So a pass asks each check once, and notes the answers as bits. A GET then pays one comparison for all of them, however many there are.</summary>
internal static class RareChecks
{
    private static readonly StartupCheck Startup = new();
    private static readonly RenameCheck Rename = new();
    private static readonly ColdCheck Cold = new();
    private static readonly UnknownPauseCheck UnknownPause = new();
    private static readonly PauseCheck Pause = new();
    private static readonly NodeStateCheck NodeState = new();
    private static readonly NamespaceCheck Namespace = new();
    private static readonly ReplicationCheck Replication = new();
    private static readonly MovesCheck Moves = new();
    private static readonly DamageCheck Damage = new();
    private static readonly DisputeCheck Dispute = new();
    private static readonly ReplyModeCheck ReplyMode = new();
    private static readonly MonitorCheck Monitor = new();

    /// <summary>In the order in which a command meets them.</summary>
    private static readonly RareCheck[] All =
    [
        // These two see the name that the client has sent.
        Startup,
        Rename,

        // A check that may hold a command belongs into this group.
        Cold,
        UnknownPause,
        Pause,
        NodeState,
        Namespace,
        Replication,
        Moves,
        Damage,
        Dispute,

        // These two take the command as begun, so none behind them may hold it: CLIENT REPLY SKIP would drop another reply.
        ReplyMode,
        Monitor,
    ];

    private static readonly uint Supervising = BitsOf(static check => check.Supervises);

    // A command that is held behind these has its true name already, which must not be translated a second time.
    private static readonly uint OfSentName = BitsOf(static check => check is StartupCheck or RenameCheck);

    private static readonly uint OfNamespaces = BitsOf(static check => check is NamespaceCheck);

    public static RareCheck At(int position) => All[position];

    /// <summary>Finds the checks that are on for this pass.</summary>
    public static void Begin(ref Pass pass)
    {
        // These calls are inlined. A loop of virtual calls over the list would cost a single SET over one percent.
        var session = pass.Session;
        var checks = 0u;
        checks |= Startup.IsOn(session) ? BitOfCheck(Startup) : 0;
        checks |= Rename.IsOn(session) ? BitOfCheck(Rename) : 0;
        checks |= Cold.IsOn(session) ? BitOfCheck(Cold) : 0;
        checks |= UnknownPause.IsOn(session) ? BitOfCheck(UnknownPause) : 0;
        checks |= Pause.IsOn(session) ? BitOfCheck(Pause) : 0;
        checks |= NodeState.IsOn(session) ? BitOfCheck(NodeState) : 0;
        checks |= Namespace.IsOn(session) ? BitOfCheck(Namespace) : 0;
        checks |= Replication.IsOn(session) ? BitOfCheck(Replication) : 0;
        checks |= Moves.IsOn(session) ? BitOfCheck(Moves) : 0;
        checks |= Damage.IsOn(session) ? BitOfCheck(Damage) : 0;
        checks |= Dispute.IsOn(session) ? BitOfCheck(Dispute) : 0;
        checks |= ReplyMode.IsOn(session) ? BitOfCheck(ReplyMode) : 0;
        checks |= Monitor.IsOn(session) ? BitOfCheck(Monitor) : 0;
        pass.Checks = checks;
        pass.IsSupervised = checks != 0 && (checks & Supervising) != 0;
    }

    /// <summary>The client's writes in flight might fill some limit. With limited namespaces that must hold up only the writes under that limit.</summary>
    /// <returns>True: the <see cref="NamespaceCheck"/> looks at the keys of the remaining commands. False: the client must wait.</returns>
    public static bool TryLimitByKeys(ref Pass pass)
    {
        if (pass.Services.Node.SizeLimits is not { Present.HasNamespaceLimits: true })
        {
            return false;
        }

        pass.Checks |= OfNamespaces;
        return true;
    }

    /// <summary>Takes a command, under the name that its client has sent, through the checks and on to the gate.</summary>
    public static Turn Run(ref Pass pass, CommandArgs args) => new CheckedCall(pass.Services.Table, args, pass.Checks).Proceed(ref pass);

    /// <summary>The same for a command that has waited.</summary>
    public static Turn RunAgain(ref Pass pass, CommandArgs args, IWait waited)
    {
        pass.Session.Held.WaitedChecks |= BitOf(waited);
        return new CheckedCall(pass.Services.Table, args, pass.Checks & ~OfSentName).Proceed(ref pass);
    }

    /// <summary>0 for a wait that is no check.</summary>
    public static uint BitOf(IWait wait) => BitOfCheck(wait as RareCheck);

    private static uint BitOfCheck(RareCheck? check) => Array.IndexOf(All, check) is >= 0 and var position ? 1u << position : 0;

    private static uint BitsOf(Func<RareCheck, bool> holds)
    {
        var bits = 0u;
        for (var i = 0; i < All.Length; i++)
        {
            bits |= holds(All[i]) ? 1u << i : 0;
        }

        return bits;
    }
}
