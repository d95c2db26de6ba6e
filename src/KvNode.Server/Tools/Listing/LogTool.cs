using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Native;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Hosting;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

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
    private LogBrowser _browser = new();
    private (ulong First, ulong Last) _read;
    private long _firstMs = long.MaxValue;
    private bool _hasListed;
    private bool _hasGap;
    private long _flushedMs;

    // Of the history in hand. Null: a node's log is read, which tells only of the steps that it still has.
    private ClockSteps? _clock;

    public LogTool(LogQuery query, Stream output, TextWriter notes)
    {
        (_query, _output, _notes) = (query, output, notes);
        _lines = new BatchLines(CommandTable.Default, query, _text);
    }

    private long WallMs => (_clock ?? _browser.Steps).WallOf(_browser.ClockMs);

    /// <returns>The process's exit code.</returns>
    /// <exception cref="MomentNotFoundException">The archive or the log lacks entries of the wanted time. All that it has is listed.</exception>
    public int Run()
    {
        string? lack = null;
        try
        {
            if (!ObjectStore.IsS3(_query.From) && LogBrowser.FindLogDirectory(_query.From) is { } logDirectory)
            {
                lack = ListLog(logDirectory);
            }
            else
            {
                lack = ListArchive();
            }

            if (_lines.InRepeatingBatches > 0)
            {
                Note($"up to {_lines.InRepeatingBatches} of these lines repeat a write that an earlier entry has postponed. Only its last entry can have run it");
            }

            if (_lines.SkippedScripts > 0)
            {
                Note($"scripts and functions that declare no such key: {_lines.SkippedScripts}. --key cannot see a script's undeclared keys; "
                    + "--command EVAL,EVALSHA,FCALL without --key lists all scripts");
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

        return lack is null ? ExitCodes.Ok : throw new MomentNotFoundException(lack);
    }

    public void Dispose() => _text.Dispose();

    /// <returns>Null, or why the list is not whole.</returns>
    /// <exception cref="LogCorruptException">The log is damaged. All that can be read is listed.</exception>
    private string? ListLog(string logDirectory)
    {
        LogCorruptException? damage = null;
        var commit = LogBrowser.ReadLog(logDirectory, Take, found => damage ??= found, scavenges: true);
        if (commit < _read.Last)
        {
            Note($"this log does not say whether the entries after {commit} are committed");
        }

        NoteCount(before: 0);
        if (damage is not null)
        {
            throw new LogCorruptException($"the list is not whole, because {damage.Message}");
        }

        if (_read.First > 1 && _query.SinceMs != long.MinValue && _query.SinceMs < _firstMs)
        {
            return $"the list is not whole: --since is before the start of this log, which lacks the entries before {_read.First}";
        }

        return _hasGap ? "the list is not whole: the node has compacted entries before they were read" : null;
    }

    /// <returns>Null, or why the list is not whole.</returns>
    private string? ListArchive()
    {
        var unencrypted = 0;
        using var store = new KeyedStore(ObjectStore.Open(_query.From, _query.Addressing, _notes), BackupKeyFile.Read(_query.KeyFile))
        {
            AllowsUnencrypted = true,
            Opened = (_, key) => Interlocked.Add(ref unencrypted, key is null ? 1 : 0),
        };
        var ids = Histories.In(store);
        if (ids.Count == 0)
        {
            throw new FileNotFoundException(
                $"{store.Location} has neither an archive nor a node's log; a node with --log-dir has its log there{Histories.HintForHistory(store)}");
        }

        var readsAllShards = _query.History is null && ids.Exists(id => ShardNote.TryRead(store, id) is not null);
        var roster = new ShardRoster(readsAllShards ? Histories.LoadAll(store) : []);
        var lines = roster.ListLines() is [_, _, ..] ofShards
            ? ofShards.ConvertAll(line => line.FindAll(history => history == line[0] || history.BegunMs <= _query.UntilMs))
            : [Histories.ChooseWithEarlier(store, _query.History, _query.UntilMs == long.MaxValue ? null : _query.UntilMs)];

        // A shard that came later, or was removed, lacks no write outside its life.
        var newest = lines.ConvertAll(static line => line[^1]).FindAll(history => lines.Count == 1 || !roster.IsRemoved(history));

        // The last entry may be a millisecond later than the time that its segment promises.
        var wanted = lines.SelectMany(static line => line).Where(history => newest.Contains(history) || history.ActiveUntilMs + 1 >= _query.SinceMs).ToList();
        if (ids.Count > wanted.Count)
        {
            Note($"other histories there, which --history chooses: {string.Join(", ", ids.Except(wanted.Select(static history => history.Id)))}");
        }

        var lacks = wanted.ConvertAll(history => ListHistory(history, isOldest: history == lines[0][0], newest.Contains(history))).OfType<string>().ToList();
        lacks.AddRange(MissingShard.In(roster).Where(static shard => shard.HasSlots).Select(static shard => $"the list is not whole: {shard.Text}"));
        if (lines.Count > 1 && _lines.Count > 1)
        {
            Note("the shards are listed one after the other, so the first line need not be the earliest. 'sort -s -k 2,2' orders the lines by time");
        }

        if (_lines.Count == 0 && _query.UntilMs == long.MaxValue && newest.Exists(static history => CleanStop.TimeOf(history) is null))
        {
            Note("a write takes up to 10 seconds to reach the archive, so ask again if it has only just happened");
        }

        if (unencrypted > 0 && store.KeyId is not null)
        {
            Note("WARNING: some segments are not encrypted, so --backup-key-file cannot show that they are authentic");
        }

        var misses = wanted.Select(history => new ArchiveWindow(history, _query).Miss()).OfType<string>().ToList();
        if (!_hasListed && misses.Count > 0 && misses.Count == wanted.Count && wanted.Count <= lines.Count)
        {
            return string.Join("; ", misses);
        }

        return lacks.Count == 0 ? null : string.Join("; ", lacks);
    }

    /// <returns>Null, or why the list is not whole.</returns>
    private string? ListHistory(History history, bool isOldest, bool isNewest)
    {
        Note($"history {Histories.Describe(history)}");
        (_browser, _read, _clock) = (new LogBrowser(), default, history.Clock);
        var (window, before) = (new ArchiveWindow(history, _query), _lines.Count);

        // A wall time can stand at several places of the log.
        long[] offsets = [0, .. history.Clock.All.ToArray().Select(static step => step.OffsetMs)];
        var (leastMs, greatestMs) = (offsets.Min(), offsets.Max());
        var first = history.Segments.Find(segment => segment.LastMs - leastMs >= _query.SinceMs)?.First ?? ulong.MaxValue;
        foreach (var entry in history.Entries(first).TakeWhile(_ => _browser.ClockMs - greatestMs <= _query.UntilMs))
        {
            Take(entry);
        }

        if (!isNewest)
        {
            Note(CleanStop.Describe(history));
        }

        NoteCount(before);
        return window.Lacks(isOldest, isNewest).ToList() is [_, ..] lacks ? $"the list is not whole: {string.Join("; ", lacks)}" : null;
    }

    private void NoteCount(long before) => Note(_read.Last == 0 ? "no entries" : $"commands listed: {_lines.Count - before}, of entries {_read.First} to {_read.Last}");

    private void Take(LoggedEntry entry)
    {
        var (followsGap, beforeMs) = (_read.Last > 0 && entry.Id.Index > _read.Last + 1, WallMs);
        if (followsGap)
        {
            Note($"entries {_read.Last + 1} to {entry.Id.Index - 1} are missing");
        }

        _read = (_read.First > 0 ? _read.First : entry.Id.Index, entry.Id.Index);
        var proposals = _browser.ProposalsOf(entry);
        var wallMs = WallMs;
        if (wallMs > 0)
        {
            _firstMs = Math.Min(_firstMs, wallMs);
        }

        // An entry without a time leaves the end of the gap unknown.
        _hasGap |= followsGap && beforeMs <= _query.UntilMs && (wallMs >= _query.SinceMs || wallMs == beforeMs);
        if (wallMs >= _query.SinceMs && wallMs <= _query.UntilMs)
        {
            _hasListed = true;
            proposals.ForEach(payload => _lines.Write(entry.Id.Index, wallMs, payload.Span));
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
