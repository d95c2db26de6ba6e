using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Native;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;

namespace KvNode.Server.Hosting;

/// <summary><c>kvnode log FROM</c>: lists the commands of an archive or of a node's log. Notes on the entries that it has or lacks go to standard error.</summary>
internal sealed class LogTool : IDisposable
{
    private const int HeldBytesMax = 64 * 1024;
    private const int HeldMillisecondsMax = 100;

    private readonly LogQuery _query;
    private readonly Stream _output;
    private readonly TextWriter _notes;
    private readonly RespWriter _text = new() { BytesMax = int.MaxValue };
    private readonly BatchLines _lines;
    private readonly LogBrowser _browser = new();
    private (ulong First, ulong Last) _read;
    private long _flushedMs;

    public LogTool(LogQuery query, Stream output, TextWriter notes)
    {
        (_query, _output, _notes) = (query, output, notes);
        _lines = new BatchLines(CommandTable.Default, query, _text);
    }

    /// <returns>The process's exit code.</returns>
    public int Run()
    {
        try
        {
            if (!ObjectStore.IsS3(_query.From) && LogBrowser.HasLog(_query.From))
            {
                ListLog();
            }
            else
            {
                ListArchive();
            }
        }
        catch (OperationCanceledException) when (ToolOutput.HasLostReader())
        {
            return ExitCodes.Ok;
        }
        finally
        {
            Flush();
        }

        _notes.WriteLine(_read.Last == 0 ? "no entries" : $"commands listed: {_lines.Count}, of entries {_read.First} to {_read.Last}");
        return ExitCodes.Ok;
    }

    public void Dispose() => _text.Dispose();

    private void ListLog()
    {
        var commit = LogBrowser.ReadLog(_query.From, Take);
        if (commit < _read.Last)
        {
            Note($"this log does not say whether the entries after {commit} are committed");
        }
    }

    private void ListArchive()
    {
        using var store = ObjectStore.Open(_query.From);
        var histories = Histories.In(store).Count;
        if (histories == 0)
        {
            throw new FileNotFoundException(
                $"{store.Location} has neither an archive nor a node's log; a node with --log-dir has its log there{Histories.HintForHistory(store)}");
        }

        var history = Histories.Choose(store, _query.History, _query.UntilMs == long.MaxValue ? null : _query.UntilMs);
        Note($"history {Histories.Describe(history)}");
        if (histories > 1)
        {
            Note($"other histories there, which --history chooses: {histories - 1}");
        }

        var first = history.Segments.Find(segment => segment.LastMs >= _query.SinceMs)?.First ?? ulong.MaxValue;
        foreach (var entry in history.Entries(first).TakeWhile(_ => _browser.ClockMs <= _query.UntilMs))
        {
            Take(entry);
        }
    }

    private void Take(LoggedEntry entry)
    {
        if (_read.Last > 0 && entry.Id.Index > _read.Last + 1)
        {
            Note($"entries {_read.Last + 1} to {entry.Id.Index - 1} are missing");
        }

        _read = (_read.First > 0 ? _read.First : entry.Id.Index, entry.Id.Index);
        var proposals = _browser.ProposalsOf(entry);
        if (_browser.ClockMs >= _query.SinceMs && _browser.ClockMs <= _query.UntilMs)
        {
            proposals.ForEach(payload => _lines.Write(entry.Id.Index, _browser.ClockMs, payload.Span));
        }

        if (_text.Length > HeldBytesMax || Environment.TickCount64 - _flushedMs > HeldMillisecondsMax)
        {
            Flush();

            // An archive of some days takes long to read, and head has what it wanted.
            if (ToolOutput.HasLostReader())
            {
                throw new OperationCanceledException();
            }
        }
    }

    private void Note(string text)
    {
        Flush();
        _notes.WriteLine(text);
    }

    private void Flush()
    {
        _output.Write(_text.Written);
        _text.Reset();
        _flushedMs = Environment.TickCount64;
    }
}
