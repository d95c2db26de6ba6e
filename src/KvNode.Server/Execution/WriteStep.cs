using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>A write, script or transaction that has met damage, and was taken back.</summary>
internal readonly ref struct RefusedWrite
{
    public required CommandSpec Command { get; init; }

    /// <summary>The write, or all commands of the transaction, as the log has them.</summary>
    public required ReadOnlySpan<byte> Logged { get; init; }

    /// <summary>Its place in the payload.</summary>
    public required Omission Place { get; init; }

    public required Exception Damage { get; init; }

    /// <summary>The write came from the server that the cluster replicates. The refusal has ordered a full sync.</summary>
    public required bool IsOfPrimary { get; init; }
}

/// <summary>The place in an entry at which a write, script or transaction begins.</summary>
internal readonly ref struct StepStart(ReadOnlySpan<byte> rest, int database)
{
    public ReadOnlySpan<byte> Rest { get; } = rest;

    public int Database { get; } = database;
}

/// <summary>One write, script or transaction at a node that is its cluster's only member. If it meets damage, it is taken back as a whole, and its
/// client gets an error. Apply thread.</summary>
/// <remarks>With other members that would be wrong: they have the true record and apply the write, and the states would differ for ever. So there the
/// exception ends the apply. A single node has nobody to differ from, and nobody to repair it. If it ended, it would meet the same entry at each start.</remarks>
internal readonly struct WriteStep : IDisposable
{
    private readonly Executor _executor;
    private readonly WriteView _view;
    private readonly Replies _replies;
    private readonly ReplyMark _replyAt;
    private readonly FeatureMark _features;

    public WriteStep(Executor executor, WriteView view, in Replies replies)
    {
        _executor = executor;
        _view = view;
        _replies = replies;
        _replyAt = replies.Batch?.MarkReplies(replies.Run) ?? default;

        // An undo takes a missing budget to mean that the step has changed the settings.
        executor.State.Budget ??= WorkBudget.In(view, default);
        _features = new FeatureMark(executor.State, executor.Channels);
        view.BeginStep();
    }

    /// <summary>A plain SET reads nothing that it cannot do without, so it does not pay for a step. An index or a feed may read more for it.</summary>
    public static bool IsNeeded(WriteView view, CommandSpec? spec, CommandArgs args) =>
        view.IsOnlyCopy is not null && (view.KeyWatcher is not null || spec?.Cost.IsBlind?.Invoke(args) != true);

    /// <summary>Takes the step back, and answers.</summary>
    /// <param name="rest">Gets the commands behind the step.</param>
    public void Refuse(Exception damage, CommandsAhead commands, in StepStart start, ref ReadOnlySpan<byte> rest)
    {
        var isOfPrimary = _executor.State.IsReplaying;
        Undo();

        // A transaction may have ended at any of its commands.
        rest = start.Rest;
        commands.Begin();
        commands.Database = start.Database;
        var spec = commands.Next(ref rest, _view, out var args)!;
        var sentArgs = args;
        var sent = RunAsCommands.SentBy(spec, ref sentArgs);
        Answer(sent, DamageReply.TextOf(damage, sent, sentArgs));
        _executor.HasRefusedWrites = true;
        commands.SkipInner(spec, args, ref rest, _view);
        var logged = start.Rest[..^rest.Length];
        var place = new Omission(logged.Length, BytesBehind: rest.Length);
        _executor.WriteRefused?.Invoke(new RefusedWrite { Command = sent, Logged = logged, Place = place, Damage = damage, IsOfPrimary = isOfPrimary });
    }

    public void Dispose() => _view.EndStep();

    private void Undo()
    {
        var state = _executor.State;

        // The command may have switched a watcher off for a moment.
        state.WatchValues(_view);
        _features.Undo(_view, writes: null, _executor.Stats);
        state.Indexes.Watch(_view, _executor.Channels.Events);
        _view.Meter.EndCommand();
        state.ReplayLacksWrite = true;
        state.EndTransaction(_view, hasRefused: true);
    }

    private void Answer(CommandSpec command, byte[] error)
    {
        var reply = _replies.Writer;
        reply.FollowsRedis70 = false;
        _ = reply.TryEndWrite();
        _replies.Batch?.TakeBack(_replies.Run, _replyAt);
        var errors = reply.Errors;
        reply.Error(error);
        _executor.Account(command, args: default, began: 0, reply, errors);
    }
}
