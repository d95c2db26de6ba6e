using System.Security.Cryptography;
using System.Text;
using KvNode.Commands.Keys;
using KvNode.Commands.Scripting;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Storage;
using static KvNode.Server.Front.ChannelWords;

namespace KvNode.Server.Front;

/// <summary>The commands that only a front can send, because only the sessions of channels know them. They need no right.</summary>
/// <remarks>The data of a client's request always comes from the client's own command, between these. So the gate checks it as at a data port.</remarks>
internal sealed class ChannelCommands(SessionServices services, MissedMessages missed)
{
    private const CommandFlags Hidden = CommandFlags.NoAuth | CommandFlags.NoScript | CommandFlags.SkipMonitor | CommandFlags.SkipSlowLog;

    // More keys are looked up on a thread that keeps nobody waiting.
    private const int PromptKeysMax = 32;

    public CommandSpec[] Rows =>
    [
        Row(Login, 5, "name hash passwords protocol. Takes the client's login; after an error the session ends.", LoginAsync),
        Row(Select, 2, "database. Takes the client's database.", SelectDatabase),
        Row(CatchUp, 1, "Applies the acknowledged writes, as the gate does before it refuses.", CatchUpAsync),
        Row(Resume, 1, "Ends the refusals of the RunOrder.", static (ref cx) => Done(cx.Reply, ClientOf(cx).Channel!.Order.Resume)),
        new TransactionCommand(Multi, 1, KeySpec.None, Hidden, "A MULTI that no gate refuses, so the commands after it never run one by one.", TransactionStep.Begin),
        Row(Unwatch, 1, "Forgets the watched keys.", static (ref cx) => Done(cx.Reply, cx.Client.Unwatch)),
        Row(Watch, -1, "[key ...]. Begins a probe, and returns the served slots.", WatchAsync),
        Row(Check, 1, "Ends the probe. Returns the served slots, or null after a change.", CheckProbe),
        Row(List, -3, "probes pattern [option ...]. Gives the next KEYS a verdict.", ListAsync),
        Row(Seek, 4, "cursor key progress. Lets a SCAN with this cursor begin at the key.", SeekTo),
        Row(Tell, 2, "cursor. Returns the key and the progress at which that SCAN has ended, or null.", TellPosition),
        Row(Cursor, 2, "cursor. The same for a cursor that a member of this shard has given to a client.", FindCursorAsync),
        Row(Script, 2, "sha1. Returns a script's source, or null.", FindScriptAsync),
        Row(Keep, 2, "source. Loads a script that another shard has.", static async cx => cx.Reply.Raw(await cx.RunAsync(Of("SCRIPT"), Of("LOAD"), cx.Args[1]))),
        Row(State, 2, "kind. Returns a name and a value for each user or setting, or one for all functions.", DescribeStateAsync),
        Row(Counts, 2, "exact. Returns each database with its numbers of INFO keyspace.", CountKeysAsync),
        Row(Namespaces, 1, "Returns each namespace with its numbers of INFO namespaces.", DescribeNamespacesAsync),
        Row(ShardReports.Command, 3, "name count. Returns one of the ShardReports.", ShardReports.AnswerAsync),
        Row(Outcomes, 5, "link channel offset index. Fences a broken link, and returns the replies to a channel's last writes.", cx => LostWrites.AnswerAsync(services, cx)),
        Row(Mark, 1, "Returns the position of the messages after the session's subscriptions.", missed.MarkAsync),
        Row(Missed, 2, "position. Returns the messages for the session's subscriptions from there on.", missed.FindAsync),
        Row(Invalidate, 1, "Sends the session's client the invalidation of all keys.", InvalidateAll),
        Row(ShardHotKeys.Command, 2, "request. Passes it to all members, and returns the sum of their hot keys.", ShardHotKeys.AnswerAsync),
        Row(PauseCommands.OfShard, 2, "milliseconds. Pauses the writes at all members, or ends that with 0. Returns the problems.", PauseCommands.AnswerShardAsync),
    ];

    private static LocalCommand Row(string name, int arity, string summary, LocalHandler run) => new(name, arity, Hidden, "server", summary, run);

    private static AsyncCommand Row(string name, int arity, string summary, AsyncHandler run) => new(name, arity, KeySpec.None, Hidden, "server", summary, run);

    private static ClientState ClientOf(in LocalContext cx) => (ClientState)cx.Client;

    private static ClientState ClientOf(AsyncContext cx) => (ClientState)cx.Connection;

    private static void Done(RespWriter reply, Action step)
    {
        step();
        reply.Ok();
    }

    private async ValueTask LoginAsync(AsyncContext cx)
    {
        var client = ClientOf(cx);
        var hash = cx.Args[2].Length > 0 ? Encoding.ASCII.GetString(cx.Args[2]) : null;
        if (!client.TryLoginAsAtFront(cx.Args[1], hash, cx.Args[3]))
        {
            // The user may be new.
            _ = await services.Engine.TryCatchUpAsync(ReadLevel.Linearizable);
            if (!client.TryLoginAsAtFront(cx.Args[1], hash, cx.Args[3]))
            {
                RespError.Say(cx.Reply, $"{Encoding.ASCII.GetString(LoginRefused[1..])} of user {Encoding.UTF8.GetString(cx.Args[1])}: the shards have different users");
                client.CloseAfterReply();
                return;
            }
        }

        client.SetProtocol((int)NumberIn(cx.Args[4]));
        cx.Reply.Ok();
    }

    private static void SelectDatabase(ref LocalContext cx)
    {
        cx.Client.SelectDatabase((int)NumberIn(cx.Args[1]));
        cx.Reply.Ok();
    }

    private static void InvalidateAll(ref LocalContext cx)
    {
        ClientOf(cx).Info.Tracking?.Send([null]);
        cx.Reply.Ok();
    }

    private static async ValueTask CatchUpAsync(AsyncContext cx)
    {
        var client = ClientOf(cx);
        if (client.IsLoggedIn)
        {
            _ = await client.Reader.TryCatchUpAsync(client.Reader.Level);
        }
        else
        {
            // The user default may have lost its password since the client came.
            client.Logout();
        }

        cx.Reply.Ok();
    }

    private async ValueTask WatchAsync(AsyncContext cx)
    {
        var client = ClientOf(cx);
        var keys = cx.Args[1..];
        var probe = new KeyProbe(SlotTable.Of(services.Store), Array.ConvertAll(keys, static key => KeyProbe.HashOf(key)));
        client.Channel!.ReplaceProbe(probe);
        await WhenHeardAsync(probe);
        if (keys.Length > 0 && services.Store.HoldsExpiring)
        {
            var isSlow = keys.Length > PromptKeysMax || services.Store.HasColdPages;
            _ = await client.Reader.ReadAsync(
                view => Array.ForEach(keys, key => view.Exists(key)), view => probe.EarliestExpiryMs = view.EarliestExpiryMs, cx.Reply, isSlow);
        }

        if (cx.Reply.Length == 0)
        {
            ProbeReply.Write(cx.Reply, probe.Table);
        }
    }

    private void CheckProbe(ref LocalContext cx)
    {
        var channel = ClientOf(cx).Channel!;
        var probe = channel.Probe;
        channel.ReplaceProbe(null);
        var isUnchanged = probe is { HasAnyChange: false } && probe.EarliestExpiryMs > services.Store.ClockMs;
        ProbeReply.Write(cx.Reply, isUnchanged ? probe!.Table : null);
    }

    private async ValueTask ListAsync(AsyncContext cx)
    {
        var client = ClientOf(cx);
        if (NumberIn(cx.Args[1]) == 0)
        {
            client.Channel!.Listing = new ListingPart(services, probe: null);
            cx.Reply.Ok();
            return;
        }

        // The list comes from this round's view, so keys whose time has come must be gone before it.
        if (services.Store.IsDue(services.Engine.TimeMs) && !await client.Reader.TryMoveClockAsync(cx.Reply))
        {
            return;
        }

        var probe = new RangeProbe(SlotTable.Of(services.Store), KeysRequest.Read(CommandReader.Parse(CommandArgs.Encode(cx.Args.AsSpan(1))))!);
        var part = client.Channel!.Listing = new ListingPart(services, probe);
        services.Executor.Watches.Probes.Add(probe);
        await WhenHeardAsync(probe);
        part.Keep(client.Reader.OpenView());
        cx.Reply.Ok();
    }

    /// <summary>Completes when the probe hears of each write that a new view lacks.</summary>
    private async ValueTask WhenHeardAsync(ReadProbe probe)
    {
        await services.Executor.Watches.Keys.WhenPublishedAsync();

        // The batch that was in progress may have changed the slots before the probe was added.
        if (!probe.HasSlotsOf(SlotTable.Of(services.Store)))
        {
            probe.NoteAnyChange();
        }
    }

    private void SeekTo(ref LocalContext cx)
    {
        services.Executor.Cursors.Adopt(NumberIn(cx.Args[1]), cx.Args[2], ScanProgress.Read(cx.Args[3]));
        cx.Reply.Ok();
    }

    private void TellPosition(ref LocalContext cx)
    {
        var isFound = services.Executor.Cursors.TryTakeSuccessor(NumberIn(cx.Args[1]), out var next, out var progress);
        ScanPosition.Write(cx.Reply, isFound ? new ScanPosition(next, progress) : null);
    }

    private async ValueTask FindCursorAsync(AsyncContext cx)
    {
        await CursorFetch.RunAsync(services, cx.Args[1]);
        var isFound = services.Executor.Cursors.TryFind(NumberIn(cx.Args[1]), out var next, out var progress);
        ScanPosition.Write(cx.Reply, isFound ? new ScanPosition(next, progress) : null);
    }

    /// <summary>Reads a state with all acknowledged writes, or answers why there is none.</summary>
    private async ValueTask ReadAsync(AsyncContext cx, Action<StoreReadView> read)
    {
        var reader = ClientOf(cx).Reader;
        if (await reader.BarrierAsync(ReadLevel.Linearizable) is { Ok: false } barrier)
        {
            services.Proposer.Failures.NotExecuted(cx.Reply, barrier.Outcome);
            return;
        }

        _ = await reader.ReadAsync(read, accept: null, cx.Reply, isSlow: true);
    }

    private ValueTask FindScriptAsync(AsyncContext cx) =>
        ReadAsync(cx, view => SourceReply.Write(cx.Reply, ScriptCommands.TryFindSource(view, cx.Args[1], out var source), source));

    private ValueTask DescribeStateAsync(AsyncContext cx) => ReadAsync(cx, view =>
    {
        var users = services.Executor.State.Users.In(view).Values;
        IEnumerable<StateItem> items = Encoding.ASCII.GetString(cx.Args[1]) switch
        {
            Users => users.Select(static user => new StateItem(user.Name, Of(user.Rights.Canonical))),
            Rules => users.Select(static user => new StateItem(user.Name, UserDirectory.RecordOf(user.Rights))),
            Functions => [new StateItem(Functions, DigestOfFunctions(view))],
            _ => ClusterSettings.In(view).PresentRows.Select(row => new StateItem(row.Name, Of(row.TextOf(ClusterSettings.In(view))))),
        };
        StateItem.Write(cx.Reply, items);
    });

    private static byte[] DigestOfFunctions(StoreReadView view) =>
        SHA256.HashData(CommandArgs.Encode([.. SystemDatabase.ReadAll(view, FunctionStore.LetterOfFunctions).SelectMany(static record => (byte[][])[record.Item1, record.Item2])]));

    private async ValueTask DescribeNamespacesAsync(AsyncContext cx)
    {
        _ = await services.Engine.TryCatchUpAsync(ReadLevel.Linearizable);
        NamespacesReply.Write(cx.Reply, NamespaceReport.LinesOf(services.Node));
    }

    private async ValueTask CountKeysAsync(AsyncContext cx)
    {
        var isExact = NumberIn(cx.Args[1]) != 0;
        if (isExact)
        {
            _ = await services.Engine.TryCatchUpAsync(ReadLevel.Linearizable);
        }

        var databases = await services.SlowCommandPool.RunAsync(SlowQueue.Other, () => NodeInfo.CountKeys(services.Node, isExact), cx.Gone);
        DatabaseCounts.Write(cx.Reply, databases.Select(static line => new DatabaseCounts(line.Key, line.Value)));
    }
}
