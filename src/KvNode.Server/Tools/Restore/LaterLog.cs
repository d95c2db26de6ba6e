using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft.Engine;
using KvNode.Server.Hosting;

namespace KvNode.Server.Tools;

/// <summary>The commands of one shard after a restored state, up to the end of its archive.</summary>
/// <param name="openCopy">Opens a copy of the state after <paramref name="restoredIndex"/>, which the caller may change.</param>
internal sealed class LaterLog(History listed, ulong restoredIndex, Func<RestoredState> openCopy, TextWriter output)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    private History _history = listed;

    /// <param name="args">They are valid during the call.</param>
    public delegate void Visitor(int database, CommandSpec row, CommandArgs args, long wallMs);

    public HistoryId Id => _history.Id;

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

    /// <summary>Visits the commands as their clients have sent them.</summary>
    /// <param name="runsScripts">Visits the writes that each script has called, in place of the script. The log does not have them, so all entries then run again.</param>
    public void Read(Visitor visit, bool runsScripts)
    {
        using var state = runsScripts ? openCopy() : null;
        var (commands, browser) = (new LoggedCommands(CommandTable.Default), new LogBrowser());
        var progress = new RestoreProgress(output, runsScripts ? "running the later scripts" : "reading the later log", (long)(_history.Last - restoredIndex), "entries");
        state?.HearScripts((database, row, args) => visit(database, row, args, WallMs()));
        LoggedCommands.Visitor take = (_, database, row, args) =>
        {
            if (!runsScripts || row is not WriteCommand { RunsScript: true })
            {
                visit(database, row, args, WallMs());
            }
        };
        foreach (var entry in new EntryWalk(_history.Store, _history.Segments, restoredIndex + 1, _history.Last) { NeedsAll = restoredIndex > 0 }.Run())
        {
            browser.ProposalsOf(entry).ForEach(payload => commands.Read(entry.Id.Index, payload.Span, take));
            state?.Apply(entry);
            progress.Note((long)(entry.Id.Index - restoredIndex));
        }

        long WallMs() => _history.Clock.WallOf(browser.ClockMs);
    }
}
