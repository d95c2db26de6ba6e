using System.Diagnostics;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Runs one <see cref="Pass"/>: takes the received commands one after the other, until they are used up or one must wait. A command meets
/// the <see cref="RareChecks"/> if any is on, and then the <see cref="Gate"/>. GET, SET and their like take a short cut from there. The
/// <see cref="Router"/> sends all others to <see cref="PassReads"/>, <see cref="PassWrites"/> or <see cref="PassTransactions"/>, runs them at once,
/// or defers them.</summary>
/// <remarks>The dispatcher never waits, because its thread serves other clients too. It ends the pass with an <see cref="IWait"/> instead.</remarks>
internal static class Dispatcher
{
    // Looking at the clock for every command would cost as much as a fast command.
    private const int TimedCommands = 16;

    public static Turn Run(ref Pass pass)
    {
        var services = pass.Services;
        var client = pass.Client;
        var sink = pass.Sink;
        client.BeginPass();

        // The room comes before the checks. A full node sets no bound on it, so the check of the node's state must then be on.
        var roomBytes = services.Node.RoomBytes;

        // The checks come before the login, because the users must be no older than the open startup gate.
        RareChecks.Begin(ref pass);
        var haveUsersChanged = client.RefreshLogin();
        services.Node.Monitors.ShowLate(client.Info);
        if (pass.Outstanding == 0)
        {
            sink.WrittenBytes = 0;
            sink.PoppedBytes = 0;
            sink.LastReads = null;
        }
        else if (!pass.TryFollowReads())
        {
            return pass.WaitFor(BackPressure.Wait);
        }

        var turn = pass.Session.Held.Wait is { } wait ? Resume(ref pass, wait, haveUsersChanged) : Turn.Next;
        return turn == Turn.Next ? RunReceived(ref pass, roomBytes) : turn;
    }

    /// <summary>Takes a command through the gate, and on by the short cut or by its route.</summary>
    public static Turn Dispatch(ref Pass pass, CommandArgs args)
    {
        var replyAt = pass.Reply.Length;
        var gate = pass.Session.Gate;
        var spec = gate.Admit(args, pass.Reply);
        if (spec is null)
        {
            return EndRefused(ref pass, args[0], replyAt);
        }

        var client = pass.Client;
        client.Info.LastCommand = spec.DisplayName;
        if (spec.Reach.HasUnnamedKeys && gate.MayMeetHandOver(spec))
        {
            return PassTrials.TryReadInShard(ref pass, spec, args) ? Turn.Next : pass.Defer(spec, args, isSlow: true);
        }

        if (Router.TakesShortCut(spec, args) && !client.Queued.IsOpen)
        {
            if (spec is ReadCommand read)
            {
                return pass.Direct ? PassReads.ReadNow(ref pass, read, args) : PassReads.EnqueueRead(ref pass, read, args);
            }

            if (spec.IgnoresLongValues || !pass.Services.Store.HoldsLongValues)
            {
                return PassWrites.Write(ref pass, spec, args);
            }
        }

        if (spec is WriteCommand { Routing.Publishes: { } kind } publish && !client.Queued.IsOpen && !CallSize.AreLong(args) && !pass.Services.Executor.Channels.IsBehind)
        {
            return PassMessages.Publish(ref pass, publish, kind, args);
        }

        return DispatchByRoute(ref pass, spec, args);
    }

    /// <summary>The gate has not admitted a command: it has written the error, or holds the command.</summary>
    /// <param name="replyAt">Start of that error.</param>
    public static Turn EndRefused(ref Pass pass, ReadOnlySpan<byte> name, int replyAt)
    {
        if (pass.Session.Held.Wait is { } wait)
        {
            return pass.WaitFor(wait);
        }

        if (Ascii.EqualsIgnoreCase(name, "POST"u8) || Ascii.EqualsIgnoreCase(name, "Host:"u8))
        {
            // A web page can make a browser send a request here, its body full of commands. As Redis does, the
            // connection ends before the body is read.
            pass.Connection.CutOff("an HTTP request");
            return Turn.Close;
        }

        if (Ascii.EqualsIgnoreCase(name, "EXEC"u8))
        {
            pass.Session.Transaction.RefuseExecute(pass.Reply, replyAt);
        }
        else
        {
            pass.Session.Transaction.Refuse();
        }

        return Turn.Next;
    }

    private static Turn Resume(ref Pass pass, IWait wait, bool haveUsersChanged)
    {
        var held = pass.Session.Held;
        var args = held.Release();
        var hasLostRight = haveUsersChanged && held.Admitted is { } read
            && !pass.Services.Executor.Rights.Admits(pass.Connection.Login, read, args, pass.Client.Database, pass.Reply);
        var turn = hasLostRight ? Turn.Next : wait.Resume(ref pass, args);
        if (held.Wait is null)
        {
            held.WaitedChecks = 0;
        }

        return turn;
    }

    /// <param name="roomBytes">So much the client may write before the node looks at its size again.</param>
    private static Turn RunReceived(ref Pass pass, long roomBytes)
    {
        var connection = pass.Connection;
        var sink = pass.Sink;
        var parser = connection.Parser;
        while (true)
        {
            if (pass.Commands % TimedCommands == TimedCommands - 1 && connection.IsTurnOver)
            {
                return Turn.Yield;
            }

            if (pass.Outstanding > Limits.OutstandingOperationsMax || connection.IsOverloaded || connection.Replies.KeptBytes > CommandLimits.ReplyChunkBytes
                || (sink.WrittenBytes > roomBytes && !RareChecks.TryLimitByKeys(ref pass)) || sink.Backlog.MustDrain)
            {
                return pass.WaitFor(BackPressure.Wait);
            }

            var status = pass.TryRead(parser, out var args);
            if (status == ReadStatus.NeedMore)
            {
                return Turn.NeedMore;
            }

            pass.Commands++;
            var turn = status switch
            {
                not ReadStatus.Command => RefuseBytes(ref pass, status),
                _ when pass.Checks != 0 => RareChecks.Run(ref pass, args),
                _ => Dispatch(ref pass, args),
            };
            if (turn == Turn.Next && pass.Reply.Length > CommandLimits.ReplyChunkBytes)
            {
                turn = SendChunk(ref pass);
            }

            if (turn != Turn.Next)
            {
                return turn;
            }
        }
    }

    private static Turn DispatchByRoute(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        var client = pass.Client;
        if (!pass.Session.Gate.AdmitsDatabase(spec, args, pass.Reply))
        {
            client.Queued.Refuse();
            return Turn.Next;
        }

        spec = spec.Routing.Variant?.Invoke(args) ?? spec;
        var facts = new RouteFacts(
            IsInTransaction: client.Queued.IsOpen,
            HasOutstanding: !pass.Direct,
            HasManySubscriptions: client.Info.Subscriptions is { Total: > CommandLimits.PromptArgumentsMax },
            AreSubscribersBehind: spec.Flags.HasFlag(CommandFlags.PubSub) && pass.Services.Node.Channels.IsBehind);
        return Router.Of(spec, args, pass.SizeOf(spec, args), facts) switch
        {
            Route.TransactionStep => PassTransactions.RunStep(ref pass, (TransactionCommand)spec, args),
            Route.Queue => Enqueue(ref pass, spec, args),
            Route.Write => PassWrites.Write(ref pass, spec, args),
            Route.EstimatedWrite => PassWrites.WriteWithinCost(ref pass, spec, args),
            Route.Script => PassWrites.RunScript(ref pass, spec, args),
            Route.ReadForm => DispatchByRoute(ref pass, PassWrites.ReadRowOf(ref pass, spec), CommandReader.Parse(ReadForm.Rename(spec, args))),
            Route.Read => PassReads.Read(ref pass, (ReadCommand)spec, args),
            Route.Local when pass.Session.Invoker.AsksMembers(spec, args) => pass.Defer(spec, args),
            Route.Local => RunLocal(ref pass, (LocalCommand)spec, args),
            Route.Alone when PassSubscribes.CanRun(ref pass, spec) => PassSubscribes.Run(ref pass, (LocalCommand)spec, args),
            Route.Alone when spec is WriteCommand { Wait.IsOfPop: true } => PassPops.Run(ref pass, spec, args),
            Route.Alone => pass.Defer(spec, args),
            Route.Slow when spec is LocalCommand local && IsShortNow(ref pass, local, args) => RunLocal(ref pass, local, args),
            Route.Slow when spec is ReadCommand { Routing.IsStatus: true } && PassTrials.TryRead(ref pass, spec, args) => Turn.Next,
            Route.Slow => pass.Defer(spec, args, isSlow: true),
            _ => throw new UnreachableException(),
        };
    }

    private static bool IsShortNow(ref Pass pass, LocalCommand command, CommandArgs args) =>
        pass.Direct && args.Raw.Length <= Limits.ShortReportArgumentBytesMax && command.Routing.IsShortNow?.Invoke(pass.Services.Node, args) == true;

    private static Turn RefuseBytes(ref Pass pass, ReadStatus status)
    {
        pass.Client.Queued.Refuse();
        pass.Reply.Error(pass.Connection.Parser.Error);

        // After a protocol error nobody knows where the next command begins.
        return status == ReadStatus.ProtocolError ? Turn.Close : Turn.Next;
    }

    private static Turn RunLocal(ref Pass pass, LocalCommand command, CommandArgs args)
    {
        var replyAt = pass.Reply.Length;
        var wasReadOnly = pass.Session.Reader.IsReadOnly;
        try
        {
            pass.Session.Invoker.RunLocal(command, args, pass.Reply);
        }
        catch (ReplyTooLargeException)
        {
            pass.Reply.Truncate(replyAt);
            return pass.Defer(command, args, isSlow: true);
        }

        if (pass.Connection.ClosesAfterReply)
        {
            return Turn.Close;
        }

        // The pass's view has passed no barrier if READONLY was on, so the reads after READWRITE or RESET need a new pass.
        var hasStaleView = wasReadOnly && !pass.Session.Reader.IsReadOnly && pass.HasView;
        return hasStaleView || pass.Connection.IsTurnOver ? Turn.Yield : Turn.Next;
    }

    private static Turn Enqueue(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        pass.Session.Transaction.Enqueue(spec, args, pass.Reply);
        return Turn.Next;
    }

    // Sends replies of every kind, errors too: a few bytes can ask for thousands, and one pass may read a megabyte of them.
    private static Turn SendChunk(ref Pass pass)
    {
        pass.Settle();
        var output = pass.Connection.Output;
        if (output.Behind)
        {
            return pass.WaitFor(BackPressure.Wait);
        }

        return output.Closed ? Turn.Close : Turn.Next;
    }
}
