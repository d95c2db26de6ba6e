using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>The answer of <see cref="ColdGate.Poll"/>.</summary>
internal enum Warmth
{
    /// <summary>The command will hardly wait for the disk.</summary>
    Warm,

    /// <summary>The session fetches pages, and asks again.</summary>
    Cold,

    /// <summary>Nobody knows. A read must not run among the commands of other clients.</summary>
    Unknown,
}

/// <summary>Holds a client's command back until its pages are in memory. So only this client waits for them.</summary>
/// <remarks>The command goes its usual way afterwards, so the gate changes neither a result nor the order. A read on a view that does not
/// wait needs no check ahead: it comes here only after it has met a cold page.</remarks>
internal sealed class ColdGate(SessionServices services)
{
    // The exception of a read that meets a cold page costs as much as so many checks.
    private const int ChecksAfterMiss = 32;

    [ThreadStatic]
    private static RespWriter? t_dropped;

    private readonly PageRequest _request = new(services.Fetchers);
    private int _rounds;
    private long _expectsMissesUntil;

    /// <summary>The calls of <see cref="Poll"/>.</summary>
    public long Checks { get; private set; }

    /// <summary>How often the held read has met a cold page, this time included.</summary>
    public int Fetches { get; set; }

    /// <summary>One of the client's last commands lacked a page, so it is cheaper to check the next ones ahead.</summary>
    public bool ExpectsMisses => Checks < _expectsMissesUntil;

    /// <summary>Finds the pages that a command lacks. After <see cref="Warmth.Cold"/> the caller holds the command.</summary>
    /// <param name="behind">The bytes that the client has sent after it. The pages of these commands are read at the same time.</param>
    /// <param name="view">With the client's database. It may have another one afterwards.</param>
    public Warmth Poll(CommandSpec spec, CommandArgs args, ReadOnlySpan<byte> behind, StoreReadView view)
    {
        var pages = view.Cold = _request.Pages;
        var warmth = Find(spec, args, view);
        Checks++;
        if (pages.Count > 0)
        {
            NoteMiss();
        }

        if (pages.Count > 0 && ++_rounds < ColdPages.RoundsMax)
        {
            WarmPipeline(behind, view);
            warmth = Warmth.Cold;
        }
        else
        {
            warmth = pages.Count > 0 ? Warmth.Unknown : warmth;
            pages.Clear();
            _rounds = 0;
        }

        view.Cold = null;
        return warmth;
    }

    /// <summary>A read has met a cold page.</summary>
    public void NoteMiss() => _expectsMissesUntil = Checks + ChecksAfterMiss;

    /// <summary>Takes the pages that a read has lacked, and adds those of its other keys and of the commands behind it. The caller holds the read.</summary>
    public void Request(ColdPages lacked, ReadCommand command, CommandArgs args, ReadOnlySpan<byte> behind, KeyspaceView view)
    {
        lacked.MoveTo(_request.Pages);
        view.Cold = _request.Pages;
        if (KeyWarmer.NamesRecords(command))
        {
            _ = KeyWarmer.Warm(command, args, view, CommandLimits.EarlyWarmWorkMax);
        }

        WarmPipeline(behind, view);
        view.Cold = null;
    }

    /// <summary>Completes when the pages have come, on a thread that has others to serve.</summary>
    public ValueTask FetchAsync() => _request.FetchAsync();

    /// <summary>Reads the pages of a command with very many keys, and waits for them. Not on a thread that others wait for.</summary>
    public static void WarmHere(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var pages = view.Cold = new ColdPages();
        for (var round = 0; pages.BeginRound(round); round++)
        {
            _ = KeyWarmer.Warm(spec, args, view, CommandLimits.PipelinedCostMax);
        }

        view.Cold = null;
    }

    private Warmth Find(CommandSpec spec, CommandArgs args, StoreReadView view)
    {
        var isCollection = KeyWarmer.NamesRecords(spec) && KeyWarmer.Warm(spec, args, view, CommandLimits.WarmWorkMax);
        if (view.Cold!.Count > 0 || (spec.Flags.HasFlag(CommandFlags.Fast) && spec.Cost.Work is null))
        {
            return Warmth.Warm;
        }

        if (!spec.HasKeys || spec is ReadCommand { CursorAt: > 0 } || spec.Reach.NeedsAllKeys?.Invoke(args) == true)
        {
            return Warmth.Unknown;
        }

        if (isCollection && spec is (ReadCommand or WriteCommand))
        {
            Rehearse(spec, args, view);
        }

        return Warmth.Warm;
    }

    /// <summary>Only the command itself knows which items it reads. So its estimate runs, and then a read runs with a reply that is dropped.</summary>
    private void Rehearse(CommandSpec spec, CommandArgs args, StoreReadView view)
    {
        var reply = t_dropped ??= new RespWriter();
        reply.BytesMax = CommandLimits.PromptBytesMax;
        reply.ItemsMax = Limits.PromptItemsMax;

        // The outcome does not matter: the view has noted a cold page, or the command will get a thread of its own.
        var rehearsal = new Rehearsal(services, spec, args);
        _ = ReadAttempt.Run(ref rehearsal, view, reply, clock: null);
        reply.Reset();
    }

    private void WarmPipeline(ReadOnlySpan<byte> commands, KeyspaceView view)
    {
        Span<ArgRange> ranges = stackalloc ArgRange[CommandCost.FewArguments];
        for (var i = 0; i < Limits.ColdCommandsAhead && view.Cold!.Count < ColdPages.ReadsMax
            && CommandReader.TryParse(commands, ranges, out var args, out var consumed); i++)
        {
            commands = commands[consumed..];
            _ = KeyWarmer.WarmNext(services.Table, args, view, CommandLimits.EarlyWarmWorkMax);
        }
    }

    private readonly ref struct Rehearsal(SessionServices services, CommandSpec spec, CommandArgs args) : IRead
    {
        private readonly CommandArgs _args = args;

        public void Run(StoreReadView view, RespWriter reply)
        {
            if (CommandTable.Fits(spec, _args, reply, services.RespLimits.ValueBytesMax)
                && CommandCost.EstimateAtOnce(spec, _args, view) <= CommandLimits.PromptCostMax && spec is ReadCommand read)
            {
                services.Executor.Rehearse(read, _args, view, reply);
            }
        }
    }
}
