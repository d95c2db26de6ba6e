using System.Numerics;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>A step that a command takes before the gate, but only while the node or the client is in an unusual state. A check lets the command
/// <see cref="CheckedCall.Proceed"/>, refuses it, or holds it for an <see cref="IWait"/>. <see cref="RareChecks"/> lists them all.</summary>
/// <remarks>All sessions share the one instance of a check, so it has no fields.</remarks>
internal abstract class RareCheck
{
    /// <summary>True for a check that has work after <see cref="CheckedCall.Proceed"/>, such as to show the command to a monitor. A read that the pass
    /// holds later, for its barrier or its pages, would resume outside of that call. So while such a check is on, these reads join a batch or are
    /// deferred instead. That is slower and always correct, and the checks of a paused or full node choose it too.</summary>
    public virtual bool Supervises => false;

    /// <summary>Each pass of each client asks this once, so it must cost no more than a few loads. False: no command of the pass meets the check.</summary>
    public abstract bool IsOn(Session session);

    public abstract Turn Run(ref Pass pass, CheckedCall call);

    /// <inheritdoc cref="Gate.RefuseByState"/>
    protected static Turn Refuse(ref Pass pass, CommandSpec spec, CommandArgs args, ReadOnlySpan<byte> error)
    {
        var replyAt = pass.Reply.Length;
        pass.Session.Gate.RefuseByState(spec, args, pass.Reply, error);
        return Dispatcher.EndRefused(ref pass, args[0], replyAt);
    }
}

/// <summary>A command on its way through the <see cref="RareChecks"/>.</summary>
internal readonly ref struct CheckedCall
{
    // A bit for each check that the command has still to meet.
    private readonly uint _checks;

    public CheckedCall(CommandTable table, CommandArgs args, uint checks)
        : this(table.TryFindForClients(args, out var row) && row.ArityFits(args.Count) ? row : null, args, checks)
    {
    }

    private CheckedCall(CommandSpec? row, CommandArgs args, uint checks)
    {
        Row = row;
        Args = args;
        _checks = checks;
    }

    /// <summary>Null: the name or the number of arguments is wrong, so the gate will refuse the command.</summary>
    public CommandSpec? Row { get; }

    public CommandArgs Args { get; }

    /// <summary>The same call under another name.</summary>
    public CheckedCall With(CommandTable table, CommandArgs args) => new(table, args, _checks);

    /// <summary>Runs the next check that is on, or after the last one the command.</summary>
    public Turn Proceed(ref Pass pass)
    {
        if (_checks == 0)
        {
            return Dispatcher.Dispatch(ref pass, Args);
        }

        var next = RareChecks.At(BitOperations.TrailingZeroCount(_checks));
        return next.Run(ref pass, new CheckedCall(Row, Args, _checks & (_checks - 1)));
    }
}
