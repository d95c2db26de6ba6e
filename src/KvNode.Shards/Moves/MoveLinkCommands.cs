using KvNode.Commands.Table.Features;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Shards.Copy;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Moves.Room;
using KvNode.Shards.Records;

namespace KvNode.Shards.Moves;

/// <summary>The leader checks the commands that a shard link brings for a move, and gives them to its log.</summary>
internal static class MoveLinkCommands
{
    private const int RetryMilliseconds = 100;

    public static ShardCommand[] Table { get; } =
    [
        new(MoveWords.Add, -3, AddAsync) { Caller = ShardCaller.OwnMember },
        new(MoveWords.Cancel, 1, LogUrgentAsync) { Caller = ShardCaller.OwnMember },
        new(MoveWords.Room, 2, RoomAsync),
        .. MoveLogCommands.OfTarget.Select(static row => new ShardCommand(row.Name, row.Arity, StepAsync)),
    ];

    public static ShardTraits TraitsOf(IFeatureHost host)
    {
        using var view = host.OpenView();
        var (digest, inventory) = (SharedState.ExactDigest(view, host.State), SharedState.Inventory(view, host.State));
        return new ShardTraits(host.WallMs, host.Level, digest, inventory);
    }

    private static Task<byte[]> AddAsync(ShardRequest request)
    {
        // No node could apply a malformed entry.
        for (var i = 2; i < request.Args.Length; i += 2)
        {
            _ = MoveWords.SlotsOf(request.Args[i]);
        }

        return LogUrgentAsync(request);
    }

    /// <summary>It proposes before it waits, so steps reach the log in the order of the calls.</summary>
    private static Task<byte[]> LogAsync(ShardRequest request) => request.Host.ProposeAsync(CommandArgs.Encode(request.Args), isLong: true).WaitAsync(request.Gone);

    /// <summary>For a step that begins or ends a move. A full log first needs a moment to take its reserve.</summary>
    private static async Task<byte[]> LogUrgentAsync(ShardRequest request)
    {
        for (var waitedMs = 0; ; waitedMs += RetryMilliseconds)
        {
            var reply = await request.Host.ProposeUrgentAsync(CommandArgs.Encode(request.Args)).WaitAsync(request.Gone);
            if (!reply.AsSpan().StartsWith("-MISCONF"u8) || waitedMs >= RoomLimits.LogResumeMilliseconds)
            {
                return reply;
            }

            await Task.Delay(RetryMilliseconds, request.Gone);
        }
    }

    private static async Task<byte[]> RoomAsync(ShardRequest request) =>
        await request.Host.State.Moves.Gate.RefusalOfAsync(MoveWords.Number(request.Args[1]), request.Gone) is { } refusal ? MoveWords.Encode(refusal) : MoveWords.Encode();

    private static async Task<byte[]> StepAsync(ShardRequest request)
    {
        var (host, step) = (request.Host, MoveWords.TargetStepOf(request.Args));
        if (step.Source != request.Shard)
        {
            throw new IOException("a step of a move names another source than its link");
        }

        var reply = ServerReply.Parse(await (step is TargetStep.Drop ? LogUrgentAsync(request) : host.State.Moves.Gate.PassAsync(step, () => LogAsync(request), request.Gone)));
        if (reply.IsError && reply.ToString().Split(' ', 2) is ["MISCONF", var reason])
        {
            return MoveWords.Encode(new TargetAnswer(ImportStatus.Error, Message: $"the target's log takes no writes: {reason}"));
        }

        ShardTraits? traits = step is TargetStep.Open or TargetStep.Closing ? TraitsOf(host) : null;
        return MoveWords.Encode(MoveWords.AnswerOf(reply) with { Traits = traits, IsBusy = WalkPace.IsBusy(host.Stats) });
    }
}
