using KvNode.Commands.Table;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Transfer.Shards.Moves.Core;
using KvNode.Transfer.Shards.Records;

namespace KvNode.Transfer.Shards.Moves;

/// <summary>The leader checks the commands that a shard link brings for a move, and gives them to its log.</summary>
internal static class MoveLinkCommands
{
    public static ShardCommand[] Table { get; } =
    [
        new(MoveWords.Add, -3, AddAsync) { Caller = ShardCaller.OwnMember },
        new(MoveWords.Cancel, 1, LogAsync) { Caller = ShardCaller.OwnMember },
        .. MoveLogCommands.OfTarget.Select(static row => new ShardCommand(row.Name, row.Arity, StepAsync)),
    ];

    public static ShardTraits TraitsOf(IFeatureHost host)
    {
        using var view = host.OpenView();
        var (digest, inventory) = (SharedState.ExactDigest(view, host.State), SharedState.Inventory(view, host.State));
        return new ShardTraits(host.TimeMs, host.Level, digest, inventory);
    }

    private static Task<byte[]> AddAsync(ShardRequest request)
    {
        // No node could apply a malformed entry.
        for (var i = 2; i < request.Args.Length; i += 2)
        {
            _ = MoveWords.SlotsOf(request.Args[i]);
        }

        return LogAsync(request);
    }

    /// <summary>It proposes before it waits, so the steps of a link reach the log in their order.</summary>
    private static Task<byte[]> LogAsync(ShardRequest request) => request.Host.ProposeAsync(CommandArgs.Encode(request.Args), isLong: true).WaitAsync(request.Gone);

    private static async Task<byte[]> StepAsync(ShardRequest request)
    {
        var (host, step) = (request.Host, MoveWords.TargetStepOf(request.Args));
        if (step.Source != request.Shard)
        {
            throw new IOException("a step of a move names another source than its link");
        }

        if (step is TargetStep.Piece && host.IsFull)
        {
            return MoveWords.Encode(new TargetAnswer(ImportStatus.Error, Message: "the target is full: its keys take more than its maxmemory"));
        }

        var reply = ServerReply.Parse(await LogAsync(request));
        if (reply.IsError && reply.ToString().Split(' ', 2) is ["MISCONF", var reason])
        {
            return MoveWords.Encode(new TargetAnswer(ImportStatus.Error, Message: $"the target's log takes no writes: {reason}"));
        }

        return MoveWords.Encode(MoveWords.AnswerOf(reply) with { Traits = step is TargetStep.Open or TargetStep.Closing ? TraitsOf(host) : null });
    }
}
