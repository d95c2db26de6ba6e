using System.Diagnostics.CodeAnalysis;
using System.Text;
using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Commands.Scripting.Level1;
using KvNode.Commands.Scripting.Subscribers;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Level1;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage;

namespace KvNode.Commands.Scripting;

/// <summary>Runs the commands of a script on the view on which the script runs. One thread at a time.</summary>
/// <remarks>Every node must come to the same replies: nothing here may depend on a clock, a setting of the node or its client.</remarks>
internal sealed class ScriptHost(CommandTable table, ClusterState state) : IScriptHost, IDisposable
{
    /// <summary>A walk pays one price for the deleted keys on its way, because each node has others.</summary>
    private const int DeletedKeysVisits = 64;

    /// <summary>Like <see cref="CommandGroup.WriteSteps"/>, for finding one item.</summary>
    private const int ReadSteps = 20;

    private readonly RespWriter _reply = new();
    private ArgRange[] _ranges = new ArgRange[16];
    private KeyspaceView _view = null!;
    private WriteView? _writes;
    private int _level;
    private long _walked;
    private Channels? _channels;
    private UserRights? _restricted;
    private User _user = User.Nobody;

    private ScanCursors? _cursors;

    // The table of the last logged script that has read something. Most scripts give out no cursor, so the next one can reuse it.
    private ScanCursors? _loggedCursors;
    private SeededRandom _random;

    /// <summary>The data is beyond <c>maxmemory</c>, so the script's commands that need space are refused.</summary>
    public bool HasNoSpace { get; set; }

    /// <summary>The setting in the script's view.</summary>
    public CommandRenames? Renames { get; set; }

    /// <summary>A script whose command has a longer reply ends.</summary>
    /// <remarks>Never less than the buffer that the writer keeps from an earlier script: only one that must grow looks at its limit.</remarks>
    public long ReplyBytesMax
    {
        set => _reply.BytesMax = (int)Math.Max(RespWriter.KeepBytesMax, value);
    }

    /// <summary>The moment before a script that may write.</summary>
    public WriteMark Mark { get; set; }

    public ScriptWatch Watch { get; } = new(state);

    public ScriptSlots Slots { get; } = new();

    public ScriptWords Words { get; } = new();

    /// <summary>The script's client, if it caches what the script reads.</summary>
    public TrackingClient? Caching { get; set; }

    /// <summary>The script has run a command that reads.</summary>
    public bool HasRead { get; private set; }

    /// <summary>The script has run a command that writes or publishes.</summary>
    public bool HasWritten { get; private set; }

    /// <summary>The reply to the first command that a limit of size has refused, as <see cref="RespWriter.RefuseOverLimit"/> describes; null: there is none.</summary>
    public byte[]? LimitError { get; private set; }

    /// <param name="writes">The same view, if the script may write.</param>
    /// <param name="level">See <see cref="WriteContext.Level"/>.</param>
    /// <param name="channels">See <see cref="WriteContext.Channels"/>.</param>
    /// <param name="cursors">This node's, for a script that no other node runs.</param>
    /// <param name="user">With its rights at this index of the log.</param>
    /// <param name="walked">The part of <see cref="Walked"/> that other scripts have used.</param>
    /// <param name="seed">Decides what SRANDMEMBER and its like draw.</param>
    public void Begin(
        KeyspaceView view, WriteView? writes, int level, Channels? channels, ScanCursors? cursors, User user, long walked, ulong seed)
    {
        _random = new SeededRandom(seed);
        (HasRead, HasWritten) = (false, false);
        var rights = user.Rights;
        (_user, _restricted) = (user, rights.IsUnrestrictedAt(level) ? null : rights);
        _reply.FollowsRedis70 = level < Since.Redis74Replies;
        _channels = channels;
        _view = view;
        _writes = writes;
        _level = level;
        _walked = walked;
        OverBudget = null;
        LimitError = null;
        _cursors = cursors;
    }

    /// <summary>The script is over, and the log has it: its cursors can be used at every node.</summary>
    public void KeepCursors(WriteView writes)
    {
        if (_cursors is { IsUnused: false })
        {
            ScriptCursors.Keep(writes, _cursors);
        }
    }

    /// <summary>Bytes of stored values that the commands have gone through, at cluster level 1.</summary>
    public long Walked => _walked;

    /// <summary>The view's meter has ended the script.</summary>
    public OverBudgetException? OverBudget { get; private set; }

    public long LastCallSteps { get; private set; }

    private bool CountsSubscribers => _level >= Since.ScriptsReadAsClients;

    public ReadOnlySpan<byte> Call(ScriptCommand command, int protocol)
    {
        _reply.Reset();
        _reply.Protocol = protocol;
        var args = ArgumentsOf(command);
        if (Refusal(ref args, out var spec) is { IsEmpty: false } refusal)
        {
            _reply.Error(refusal);
            Watch.Reject(spec, refusal);
            return _reply.Written;
        }

        if (HasNoSpace && _level >= Since.WholeScripts && spec!.ShownFlags.HasFlag(CommandFlags.Write))
        {
            // As in Redis, maxmemory refuses only a script's first write, even if that one finds nothing or fails. Otherwise a script
            // that pops a job could not store it again.
            HasNoSpace = false;
        }

        var limitErrors = _reply.LimitErrors;
        var began = Watch.BeginCall(spec!);
        if (CommandTable.Fits(spec!, args, _reply, (int)CommandLimits.ValueBytes.Default, _level))
        {
            if (_level < Since.MeteredWrites)
            {
                RunByEstimate(spec!, args);
            }
            else
            {
                RunMetered(spec!, args);
            }
        }

        if (_restricted is not null && _reply.Written.StartsWith("-NOPERM "u8))
        {
            Watch.DenyByHandler(spec!, args);
        }

        if (_reply.LimitErrors != limitErrors)
        {
            LimitError ??= _reply.Written.ToArray();
        }

        Watch.EndCall(spec!, args, began, _view.Database, _reply.Written);
        return _reply.Written;
    }

    public bool? IsPermitted(ScriptCommand command)
    {
        var args = ArgumentsOf(command);
        return !TryFind(ref args, out var spec) ? null
            : _restricted is null || (ArityFits(spec, args) ? Check(_restricted, spec, args, out _) == Denial.None : _restricted.MayRun(spec, args));
    }

    public void Dispose() => _reply.Dispose();

    public void Log(ScriptLogLevel level, ReadOnlySpan<byte> message) => Watch.Log(level, message);

    private CommandArgs ArgumentsOf(ScriptCommand command)
    {
        if (_ranges.Length < command.Count)
        {
            _ranges = new ArgRange[Math.Max(command.Count, 2 * _ranges.Length)];
        }

        for (var i = 0; i < command.Count; i++)
        {
            _ranges[i] = new ArgRange(command.Ranges[i].Offset, command.Ranges[i].Length);
        }

        LastCallSteps = (long)command.Count * (_restricted?.StepsPerKey ?? 0);
        return new CommandArgs(command.Raw, _ranges.AsSpan(0, command.Count));
    }

    /// <summary>The script pays for each byte of a linked key, because a short payload can unpack to long names.</summary>
    private Denial Check(UserRights rights, CommandSpec spec, CommandArgs args, out int at)
    {
        foreach (var key in new LinkedKeyWalk(spec, args, _level))
        {
            LastCallSteps += (1L + key.Length) * rights.StepsPerKey;
        }

        return rights.Check(spec, args, state.Users.ScopeOf(_view.Database, _level), out at);
    }

    private bool ArityFits(CommandSpec spec, CommandArgs args) => FirstArity.Fits(spec, args.Count, _level);

    private bool TryFind(scoped ref CommandArgs args, [NotNullWhen(true)] out CommandSpec? spec)
    {
        spec = null;
        return (Renames is null || Renames.TryTranslate(ref args)) && table.TryFindAtLevel(args, _level, out spec);
    }

    /// <summary>Why a script may not run this command; empty when it may.</summary>
    private ReadOnlySpan<byte> Refusal(scoped ref CommandArgs args, out CommandSpec? spec)
    {
        var isFirstLevel = _level < Since.Redis74Replies;
        if (!TryFind(ref args, out spec))
        {
            var reason = isFirstLevel ? null : MissingFamilies.Explain(args[0], _level);
            return Encoding.ASCII.GetBytes("ERR Unknown Redis command called from script" + (reason is null ? "" : $", {reason}"));
        }

        if (_level >= Since.DisabledTwins && Renames?.RefusalOfTwin(args) is { } disabled)
        {
            return disabled;
        }

        if (!ArityFits(spec, args))
        {
            return "ERR Wrong number of args calling Redis command from script"u8;
        }

        if (spec.Flags.HasFlag(CommandFlags.NoScript) || spec is not (ReadCommand or WriteCommand or ChunkedCommand or { RunInScript: not null })
            || (isFirstLevel && FirstCommands.IsForbidden(spec)) || (spec is LocalCommand && spec.Flags.HasFlag(CommandFlags.PubSub) && !CountsSubscribers)
            || (_level < Since.ScriptsReadAsClients && spec.Name == "RANDOMKEY"))
        {
            return "ERR This Redis command is not allowed from script"u8;
        }

        if (_restricted is not null && Check(_restricted, spec, args, out var at) is var denial and not Denial.None)
        {
            Watch.Deny(denial, spec, args, at);
            return Refusals.InScript(denial, spec, _user.Name, _level);
        }

        if (isFirstLevel && FirstCommands.RefuseBlock(spec, args) is { IsEmpty: false } blocking)
        {
            return blocking;
        }

        if (Slots.Refusal(spec, args, _view.Database, _level) is { IsEmpty: false } elsewhere)
        {
            return elsewhere;
        }

        if (state.Refuses(spec))
        {
            return RespError.ReadOnlyReplica;
        }

        if (HasNoSpace && spec.Flags.HasFlag(CommandFlags.DenyOutOfSpace) && (_writes is not null || _level < Since.WholeScripts))
        {
            return RespError.OutOfMemory;
        }

        return spec is WriteCommand && _writes is null ? "ERR Write commands are not allowed from read-only scripts."u8 : default;
    }

    private void RunByEstimate(CommandSpec spec, CommandArgs args)
    {
        if (EstimateLimits.ArgumentsFit(spec, args, _level, _reply) && ShortNames.Fit(spec, args, _level, _reply)
            && WholeStrings.Fit(spec, args, _level, _reply, (int)CommandLimits.ValueBytes.Default)
            && ScriptPrice.TryPay(ref _walked, spec, args, _view, _reply))
        {
            var keys = _view.KeysWalked;
            Run(spec, args);
            _walked += ScriptPrice.OfWalk(spec, _view.KeysWalked - keys);
        }
    }

    private void RunMetered(CommandSpec spec, CommandArgs args)
    {
        if (_view.IsPrompt && spec.Flags.HasFlag(CommandFlags.Slow))
        {
            throw new LongWalkException("a script calls a slow command");
        }

        var meter = _view.Meter;
        try
        {
            if (spec is WriteCommand && spec.Flags.HasFlag(CommandFlags.PubSub))
            {
                // A node with subscribers keeps the message until the entry is applied.
                meter.Write(args.Raw.Length);
            }

            meter.Visit(0, spec.Flags.HasFlag(CommandFlags.Slow) || spec is ReadCommand { CursorAt: > 0 } ? DeletedKeysVisits : 0);
            Run(spec, args);
            meter.EndCommand();
        }
        catch (OverBudgetException e)
        {
            // Without a reply the script ends, whatever pcall says.
            OverBudget = e;
            _ = _reply.TryEndWrite();
            _reply.Reset();
        }
    }

    private void NoteRead(CommandSpec spec, CommandArgs args)
    {
        HasRead = true;
        if (state.Journal is { } journal && _writes is not null)
        {
            journal.AddRead(_writes, spec, args);
        }

        if (Caching is { } client)
        {
            TrackedReads.NoteInScript(client, spec, args, _view);
        }
    }

    private void RunWrite(WriteCommand command, ref WriteContext cx)
    {
        if (state.FullNamespaces is { } full)
        {
            full.Run(command, ref cx);
        }
        else
        {
            state.Space.Run(command, ref cx);
        }
    }

    private void Run(CommandSpec spec, CommandArgs args)
    {
        LastCallSteps += (args.Count - 1L) * (spec is WriteCommand ? spec.Group.WriteSteps : ReadSteps);
        try
        {
            switch (spec)
            {
                case WriteCommand write:
                    HasWritten = true;
                    _writes!.ReclaimSince(Mark);
                    _writes.BeginInnerCommand();
                    var writing = new WriteContext(args, _writes, _reply)
                    {
                        Level = _level,
                        Channels = _channels!,
                        State = state,
                        User = _user,
                        ScriptClient = Watch.Client,
                        IsInScript = true,
                    };
                    _reply.BeginWrite();
                    RunWrite(write, ref writing);
                    state.Journal?.Add(_writes, write, args, _reply, replyAt: 0);
                    _ = _reply.TryEndWrite();
                    if (write.Flags.HasFlag(CommandFlags.PubSub))
                    {
                        // The command has counted the subscribers that this node knows, and others may know other ones.
                        var kind = write.HasKeys ? TopicKind.ShardChannel : TopicKind.Channel;
                        _reply.Reset();
                        _reply.Integer(CountsSubscribers ? state.Feature<SubscriberCounts>().ReceiversOf(_view, kind, args[1]) : 0);
                    }

                    break;
                case ReadCommand read:
                    var reading = new ReadContext(args, _view, _reply, _cursors ??= _loggedCursors = ScriptCursors.Begin(_view, _loggedCursors))
                    {
                        Seed = _random.Next() | 1,
                        State = state,
                        Level = _level,
                        User = _user,
                        IsInScript = true,
                    };
                    read.Run(ref reading);
                    NoteRead(spec, args);
                    break;
                case ChunkedCommand stream:
                    stream.RunWithinStep(args, _view, _reply, state, _user);
                    NoteRead(spec, args);
                    break;
                default:
                    spec.RunInScript!(args, _view, _reply);
                    break;
            }
        }
        catch (ReplyTooLargeException)
        {
            _reply.Reset();
        }
    }
}
