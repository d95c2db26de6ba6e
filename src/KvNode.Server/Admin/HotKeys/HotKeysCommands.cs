using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Sockets;

namespace KvNode.Server.Admin;

/// <summary>HOTKEYS: records the keys that take the most time and bytes, at all members, and at a balancer port in all shards.</summary>
/// <remarks>Behind a load balancer each subcommand may reach another node, which may just have restarted. So each one first asks all members what they
/// know. A member that does not answer fails no command, because operators need this one when the cluster is in trouble. GET names that member instead.</remarks>
internal static class HotKeysCommands
{
    private const string InProgress = "hotkey tracking session already in progress";
    private const string Special = "request_policy:special";

    // The low bits of a recording's id are random, so that two members never give the same one.
    private const int RandomBits = 16;

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("HOTKEYS", "server", "Records which keys take the most CPU time and network bytes.")
        {
            Since = "8.6.0",
            Level = Since.HotKeys,
            Subcommands =
            [
                Row("START", -2, "Begins to record at all members. Without DURATION, the recording stops after an hour.", StartAsync,
                    "<METRICS count [CPU] [NET]> [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS count slot [slot ...]]"),
                Row("STOP", 2, "Ends the recording, and keeps its result.", StopAsync),
                new AsyncCommand("HOTKEYS|GET", 2, KeySpec.None, CommandFlags.Admin | CommandFlags.NoScript, "server", "Returns the hottest keys of the recording.", GetAsync)
                {
                    Level = Since.HotKeys,
                    Complexity = "O(K) where K is the number of hotkeys returned.",
                    Tips = ["nondeterministic_output", Special, "response_policy:special"],
                },
                Row("RESET", 2, "Forgets the result of a recording that has ended.", ResetAsync),
                CommandHelp.Row("HOTKEYS", "server", "8.6.1", Since.HotKeys,
                    shardNote: "This port covers only its own shard. At a balancer port (--balancer-addr), a recording covers all shards."),
            ],
        },
    ];

    private static AsyncCommand Row(string name, int arity, string summary, AsyncHandler run, string syntax = "") =>
        new($"HOTKEYS|{name}", arity, KeySpec.None, CommandFlags.Admin | CommandFlags.NoScript, "server", summary, run)
        {
            Syntax = syntax,
            Level = Since.HotKeys,
            Tips = [Special],
        };

    private static async ValueTask StartAsync(AsyncContext cx)
    {
        var known = await SurveyAsync(cx);
        if (Array.Exists(known, static one => one.Report.IsActive))
        {
            RespError.Because(cx.Reply, InProgress);
            return;
        }

        HotKeyPlan plan;
        try
        {
            plan = HotKeyPlan.Parse(cx.Args, cx.Node.IsClusterMode ? SlotsOf(cx) : null);
        }
        catch (FormatException e)
        {
            RespError.Because(cx.Reply, e.Message);
            return;
        }

        var lastId = known.Max(static one => one.Report.Recording?.Id) ?? 0;
        var id = (Math.Max((ulong)cx.Node.TimeMs, (lastId >> RandomBits) + 1) << RandomBits) | (uint)Random.Shared.Next(1 << RandomBits);
        var recording = new HotKeyRecording(id, cx.Node.WallMs, plan, RecordingPhase.Active, ElapsedMs: 0);
        var answers = await HotKeysFeature.AskEachAsync(known.Select(static one => one.Source), new HotKeyRequest(recording, FirstHash: null));
        if (Array.Exists(answers, answer => answer.Report?.Recording?.Id > id))
        {
            // Another client has started one at the same time.
            RespError.Because(cx.Reply, InProgress);
            return;
        }

        cx.Reply.Ok();
    }

    private static async ValueTask StopAsync(AsyncContext cx)
    {
        var active = Array.FindAll(await SurveyAsync(cx), static one => one.Report.IsActive);
        await AdvanceAsync(active, RecordingPhase.Stopped);
        if (active.Length == 0)
        {
            cx.Reply.Null();
            return;
        }

        cx.Reply.Ok();
    }

    private static async ValueTask ResetAsync(AsyncContext cx)
    {
        var known = await SurveyAsync(cx);
        if (Array.Exists(known, static one => one.Report.IsActive))
        {
            RespError.Because(cx.Reply, "hotkey tracking session in progress, stop tracking first");
            return;
        }

        await AdvanceAsync(Array.FindAll(known, static one => one.Report.Recording is not null), RecordingPhase.Forgotten);
        cx.Reply.Ok();
    }

    private static async ValueTask GetAsync(AsyncContext cx)
    {
        await SocketLoop.LeaveAsync();
        var report = HotKeyReport.Merge(await HotKeysFeature.AskEachAsync(SourcesOf(cx), new HotKeyRequest(News: null, FirstHash: 0)));
        if (report.Recording is not { Phase: not RecordingPhase.Forgotten } recording)
        {
            cx.Reply.Null();
            return;
        }

        HotKeyReply.Write(cx.Reply, report, recording.Plan.Slots ?? SlotsOf(cx));
    }

    /// <summary>The slots that the command covers.</summary>
    private static SlotSet SlotsOf(AsyncContext cx) =>
        !cx.Client.IsAtBalancerPort && SlotTable.Of(cx.Node.Store) is { } table ? table.Served.Intersect(SlotSet.All) : SlotSet.All;

    private static HotKeySource[] SourcesOf(AsyncContext cx)
    {
        var members = cx.Node.State.Feature<HotKeysFeature>().MembersOf(cx.Control);
        return cx.Client.IsAtBalancerPort && cx.Control.ShardCalls is { } calls ? [.. members, .. ShardHotKeys.Others(calls)] : members;
    }

    /// <summary>The sources that answer, with their recordings. The command leaves the others out, and so does not wait for them twice.</summary>
    private static async Task<(HotKeySource Source, HotKeyReport Report)[]> SurveyAsync(AsyncContext cx)
    {
        await SocketLoop.LeaveAsync();
        var sources = SourcesOf(cx);
        var answers = await HotKeysFeature.AskEachAsync(sources, request: default);
        return [.. sources.Zip(answers).Where(static pair => pair.Second.Report is not null).Select(static pair => (pair.First, pair.Second.Report!))];
    }

    /// <summary>Brings each source's own recording to a phase. These differ if a START at a data port has covered only one shard.</summary>
    private static Task AdvanceAsync((HotKeySource Source, HotKeyReport Report)[] known, RecordingPhase phase) =>
        Task.WhenAll(known.Select(one => one.Source.AskAsync(new HotKeyRequest(one.Report.Recording! with { Phase = phase }, FirstHash: null))));
}
