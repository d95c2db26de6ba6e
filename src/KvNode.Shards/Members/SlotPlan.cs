using System.Globalization;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Shards.Moves;
using KvNode.Shards.Records;
using KvNode.Storage;

namespace KvNode.Shards.Members;

/// <summary>ADDSLOTS before MEET. An empty cluster serves all slots, so it only notes a wish. The MEET after which the wishes name all slots moves them.</summary>
/// <remarks>PERSISTED: <c>'z' 'w'</c> in the system database has the text <c>rank:slots</c>. ON THE WIRE:
/// <code>
/// PLAN.ADD slots, PLAN.MEET address    from a member to its leader
/// PLAN.WISH              -> wish keys
/// PLAN.GIVE node slots   the called shard moves them to that node's
/// PLAN.END               it forgets its wish
/// </code></remarks>
internal static class SlotPlan
{
    public const string Add = "PLAN.ADD";
    public const string Meet = "PLAN.MEET";
    public const string Give = "PLAN.GIVE";

    private const string Wish = "PLAN.WISH";
    private const string End = "PLAN.END";
    private const string StepName = "SHARD.WISH";

    public static CommandSpec Step { get; } = MembersFeature.NodeRow(StepName, "slots", "Adds to the slots that this cluster will get. None: it forgets them.", Note);

    public static ShardCommand[] Table { get; } =
    [
        new(Add, 2, AddAsync) { Caller = ShardCaller.OwnMember },
        new(Meet, 2, MeetAsync) { Caller = ShardCaller.OwnMember },
        new(Wish, 1,
            static request => Task.FromResult(CommandArgs.Encode([Read(request.Host), ShardWords.Of((ulong)request.Host.Store.CountKeys())]))) { Caller = ShardCaller.AnyNode },
        new(Give, 3, static request => request.RunAsync(MoveWords.Add, request.Text(1), request.Text(2))) { Caller = ShardCaller.AnyNode },
        new(End, 1, static request => ForgetAsync(request.Host, request.Gone)) { Caller = ShardCaller.AnyNode },
    ];

    private static ReadOnlySpan<byte> Key => [MembersFeature.Letter, (byte)'w'];

    /// <summary>The operator has said that this cluster serves all slots by itself.</summary>
    public static bool WantsAll(IFeatureHost host) => Parse(Read(host), "").Slots.Equals(SlotSet.All);

    public static async Task<byte[]> ForgetAsync(IFeatureHost host, CancellationToken gone)
    {
        if (Read(host).Length > 0)
        {
            _ = await host.LogAsync([ShardWords.Of(StepName), []], gone);
        }

        return ShardWords.Ok;
    }

    /// <summary>Slots that are named twice begin a new wish: the tool runs again, perhaps with another plan.</summary>
    private static void Note(ref WriteContext cx)
    {
        var (slots, earlier) = (SlotSet.Parse(Encoding.ASCII.GetString(cx.Args[1])), Parse(Read(cx.Db), "").Slots);
        using var system = new SystemDatabase(cx.Db);
        if (slots.IsEmpty)
        {
            _ = cx.Db.Remove(Key);
        }
        else
        {
            var text = string.Create(CultureInfo.InvariantCulture, $"{cx.State.Shards.Others.Count}:{(slots.Overlaps(earlier) ? slots : slots.Union(earlier))}");
            cx.Db.SetString(Key, Encoding.ASCII.GetBytes(text));
        }

        cx.Reply.Ok();
    }

    private static async Task<byte[]> AddAsync(ShardRequest request)
    {
        var host = request.Host;
        await host.CatchUpAsync();
        if (SlotTable.Of(host.Store) is not null || host.Store.HasKeys())
        {
            return await request.RunAsync("ADDSLOTS", request.Text(1));
        }

        _ = await host.LogAsync([ShardWords.Of(StepName), ShardWords.Of(SlotSet.Parse(request.Text(1)).ToString())], request.Gone);
        return ShardWords.Ok;
    }

    private static async Task<byte[]> MeetAsync(ShardRequest request)
    {
        var (host, isFirst) = (request.Host, !request.Host.State.Shards.HasOthers);
        _ = await request.RunAsync("MEET", request.Text(1));
        var own = Parse(Read(host), "").Slots;
        if (isFirst && !own.IsEmpty)
        {
            // Now the step knows how many shards have come before this one.
            _ = await host.LogAsync([ShardWords.Of(StepName), ShardWords.Of(own.ToString())], request.Gone);
        }

        try
        {
            await (own.IsEmpty && !(isFirst && host.State.Shards.Others.Count == 1) ? Task.CompletedTask : CarryOutAsync(request));
            return ShardWords.Ok;
        }
        catch (IOException e)
        {
            throw new IOException($"the shards have met, but have not got the slots of their ADDSLOTS: {(e is ShardErrorException error ? error.Detail : e.Message)}", e);
        }
    }

    private static async Task CarryOutAsync(ShardRequest request)
    {
        var (host, shards) = (request.Host, request.Host.State.Shards.All.ToArray());
        var answers = await Task.WhenAll(shards.Select(async shard => ShardWords.In(await AskAsync(request, shard, Wish))));
        var wishes = shards.Zip(answers, static (shard, answer) => (Shard: shard, Wish: Parse(answer[0], shard.Address))).Where(static one => !one.Wish.Slots.IsEmpty).ToArray();
        if (SlotWish.Settle(Array.ConvertAll(wishes, static one => one.Wish)) is not { } plan)
        {
            if (wishes.Select(static one => one.Wish.Slots.Count % ClusterSlots.Count).Sum() >= ClusterSlots.Count)
            {
                throw new IOException("ADDSLOTS has named some slots at several shards. CLUSTER MIGRATESLOTS moves slots");
            }

            if (wishes.Length > 0)
            {
                ShardLog.ShardPlanOpen(host.Logger, wishes.Sum(static one => one.Wish.Slots.Count));
            }

            return;
        }

        // A script that sets up a single node names all slots. It does not ask for the keys of the cluster that this node meets later.
        if (wishes.Length > 1 || Array.TrueForAll(answers, static answer => ShardWords.NumberOf(answer[1]) == 0))
        {
            await MoveAsync(request, [.. wishes.Select(static one => one.Shard).Zip(plan)]);
        }

        _ = await Task.WhenAll(wishes.Select(one => AskAsync(request, one.Shard, End)));
    }

    private static async Task MoveAsync(ShardRequest request, (ShardRecord Shard, SlotSet Slots)[] plan)
    {
        var state = request.Host.State;
        foreach (var (target, slots) in plan)
        {
            var move = new PlannedMove(target, slots, (source, words) => AskAsync(request, source, words));
            await move.CarryOutAsync(state, request.Gone);
        }
    }

    private static async Task<Protocol.Client.ServerReply> AskAsync(ShardRequest request, ShardRecord shard, params string[] words)
    {
        if (shard.Id == request.Host.State.Shards.Own?.Id)
        {
            return Protocol.Client.ServerReply.Parse(await request.RunAsync(words));
        }

        using var other = await ShardConnection.WithRetriesAsync(() => ShardConnection.OpenAsync(request.Host, shard, request.Gone));
        return await other.RequireAsync(Array.ConvertAll(words, ShardWords.Of), request.Gone);
    }

    private static SlotWish Parse(byte[] stored, string address) => Encoding.ASCII.GetString(stored).Split(':') is [var rank, var slots]
        ? new(SlotSet.Parse(slots), int.Parse(rank, CultureInfo.InvariantCulture), address[..Math.Max(0, address.LastIndexOf(':'))]) : new(SlotSet.Empty, 0, "");

    private static byte[] Read(IFeatureHost host)
    {
        using var view = host.OpenView();
        return Read(view);
    }

    private static byte[] Read(KeyspaceView view) => SystemDatabase.ReadAll(view, [MembersFeature.Letter]).Find(static record => Key.SequenceEqual(record.Key)).Value ?? [];
}
