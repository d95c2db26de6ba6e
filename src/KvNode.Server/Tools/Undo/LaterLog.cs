using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Backups;

namespace KvNode.Server.Tools;

/// <summary>The commands of one shard after a restored state, up to the end of its archive.</summary>
/// <remarks>The archive grows while the tool runs, so each <see cref="Replay"/> continues where the last one has ended.</remarks>
/// <param name="makeCopy">Makes and opens a copy of the state after <paramref name="restoredIndex"/>, which this log may change.</param>
internal sealed class LaterLog(History listed, ulong restoredIndex, Func<RestoredState> makeCopy, TextWriter output)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    private readonly LoggedCommands _commands = new(CommandTable.Default);
    private History _history = listed;
    private Func<RestoredState> _open = makeCopy;
    private ulong _replayedIndex = restoredIndex;

    public HistoryId Id => _history.Id;

    /// <summary>Opens the state after the last replayed entry.</summary>
    public RestoredState OpenState()
    {
        var state = _open();
        _open = state.Opener;
        return state;
    }

    /// <summary>Waits until the archive has each write that was acknowledged before a moment, and lists it again. The cluster uploads only every few seconds.</summary>
    /// <returns>Null, or the sentence for people that says where the history ends instead.</returns>
    public string? CatchUp(long momentMs)
    {
        var patienceMs = (long)ArchiveLimits.LateAfter.TotalMilliseconds;
        var deadline = Environment.TickCount64 + patienceMs;
        _history = History.Load(_history.Store, Id);
        if (_history.Shard is { HasLeft: true, Slots: "" } || CleanStop.TimeOf(_history) is not null)
        {
            return null;
        }

        // Nobody writes a history that is further behind, as with a copy of an archive.
        if (_history.ActiveUntilMs < momentMs && _history.ActiveUntilMs > momentMs - patienceMs)
        {
            output.WriteLine($"waiting for the newest writes to reach {Id}");
            while (_history.Clock.WallOf(LogEnd.TryRead(_history.Store, Id)?.UntilMs ?? 0) < momentMs && Environment.TickCount64 < deadline)
            {
                Thread.Sleep(Pause);
            }

            _history = History.Load(_history.Store, Id);
        }

        return _history.ActiveUntilMs < momentMs ? CleanStop.Describe(_history) : null;
    }

    /// <summary>Visits the commands that are not replayed yet, as their clients have sent them, also those that have not run.</summary>
    public void Survey(WriteJournal.Visitor visit)
    {
        var browser = new LogBrowser();
        LoggedCommands.Visitor take = (_, database, row, args) => visit(database, row, args, _history.Clock.WallOf(browser.ClockMs), effect: default);
        Walk("reading the later log", entry => browser.ProposalsOf(entry).ForEach(payload => _commands.Read(entry.Id.Index, payload.Span, take)));
    }

    /// <summary>Visits the writes that have succeeded.</summary>
    /// <remarks>The log does not tell what a script has called, whether WATCH has aborted a transaction, or whether a write has failed. So all entries run again.</remarks>
    public void Replay(WriteJournal.Visitor visit)
    {
        if (_history.Last <= _replayedIndex)
        {
            return;
        }

        using var state = OpenState();
        var journal = state.BeginJournal();
        WriteJournal.Visitor take = (database, row, args, wallMs, effect) =>
        {
            if (RunAsCommands.SentBy(row, ref args) is var sent and not WriteCommand { RunsScript: true })
            {
                visit(database, sent, args, wallMs, effect);
            }
        };
        Walk("running the later log", entry =>
        {
            state.Apply(entry);
            journal.Drain(take);
        });
        state.Checkpoint();
        _replayedIndex = _history.Last;
    }

    private void Walk(string step, Action<LoggedEntry> take)
    {
        var progress = new RestoreProgress(output, step, (long)(_history.Last - _replayedIndex), "entries");
        foreach (var entry in new EntryWalk(_history.Store, _history.Segments, _replayedIndex + 1, _history.Last) { NeedsAll = _replayedIndex > 0 }.Run())
        {
            take(entry);
            progress.Note((long)(entry.Id.Index - _replayedIndex));
        }
    }
}
