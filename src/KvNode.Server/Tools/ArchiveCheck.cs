using System.Collections.Concurrent;
using System.Globalization;
using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Raft.Engine;
using KvNode.Server.Backups;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode check ARCHIVE</c>: reads each object of each history, and says what can be restored. It changes nothing, and the cluster may be running.</summary>
/// <remarks>The last line is <c>sound</c>, <c>damaged</c>, <c>not verified</c> or <c>incomplete</c>.</remarks>
internal sealed class ArchiveCheck : IDisposable
{
    private readonly Invocation.Check _check;
    private readonly TextWriter _output;
    private readonly KeyedStore _store;
    private readonly List<History> _histories = [];
    private readonly HashSet<string> _said = new(StringComparer.Ordinal);

    // Of the history in hand: the entries that the objects of each key cover, and the last entry that cannot be read.
    private readonly ConcurrentDictionary<string, (ulong First, ulong Last)> _objectsByKey = new(StringComparer.Ordinal);
    private ulong _lastUnread;
    private bool _isDamaged;
    private bool _lacksKey;

    public ArchiveCheck(Invocation.Check check, TextWriter output)
    {
        (_check, _output) = (check, output);
        _store = new KeyedStore(ObjectStore.Open(check.DataDirectory, check.Addressing, output), BackupKeyFile.Read(check.KeyFile))
        {
            AllowsUnencrypted = true,
            Opened = NoteKey,
        };
    }

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Tells an archive from the directory of a node, which may hold an archive too.</summary>
    public static bool IsMeant(Invocation.Check check)
    {
        var place = check.DataDirectory;
        if (ObjectStore.IsS3(place) || check.History is not null)
        {
            return true;
        }

        if (!Directory.Exists(place) || LogBrowser.HasLog(place) || !ClusterRecovery.IsNew(place))
        {
            return false;
        }

        using var store = new DirectoryStore(place);
        return Histories.In(store).Count > 0 || Histories.HintForHistory(store).Length > 0;
    }

    /// <returns>The process's exit code.</returns>
    public int Run()
    {
        foreach (var id in Histories.Named(_store, _check.History))
        {
            _objectsByKey.Clear();
            _ = Attempt(() => Check(id));
        }

        // Without its key, a history does not say which shard it is of.
        var missing = _check.History is not null || _lacksKey ? [] : MissingShard.In(new ShardRoster([.. _histories.OrderBy(static history => history.BegunMs)]));
        missing.ForEach(shard => _output.WriteLine(shard.Text));
        var (verdict, exitCode) = (_isDamaged, _lacksKey, missing.Exists(static shard => shard.HasSlots)) switch
        {
            (true, _, _) => ("damaged", ExitCodes.BadData),
            (_, true, _) => ("not verified", ExitCodes.Usage),
            (_, _, true) => ("incomplete", ExitCodes.NoInput),
            _ => ("sound", ExitCodes.Ok),
        };
        _output.WriteLine(verdict);
        return exitCode;
    }

    public void Dispose() => _store.Dispose();

    private void Check(HistoryId id)
    {
        var inventory = Inventory.TryRead(_store, id);
        var history = History.Load(_store, id, Damage);
        _histories.Add(history);
        _output.WriteLine($"history {Histories.Describe(history)}");
        _output.WriteLine(CleanStop.Describe(history));
        CheckNames(history, inventory);
        var sound = history.Backups.FindAll(backup => CheckBackup(history, backup));
        CheckSegments(history);
        foreach (var (key, (first, last)) in _objectsByKey.OrderBy(static pair => pair.Key, StringComparer.Ordinal))
        {
            _output.WriteLine($"objects from entry {first} to {last} are {key}");
        }

        if (history.Ranges is not [.., var range] || range.Last < history.Last || sound.LastOrDefault() is not { } start
            || start.Position.Index < Math.Max(range.First, _lastUnread) || !Attempt(() => RequireStart(history, start)))
        {
            _output.WriteLine($"the newest state of {id} cannot be restored{(_lacksKey ? " with these flags" : "")}");
            return;
        }

        var untilMs = history.Clock.WallOf(range.UntilMs);
        var age = TimeSpan.FromMilliseconds(Math.Max(0, Time.GetUtcNow().ToUnixTimeMilliseconds() - untilMs));
        _output.WriteLine($"the newest state of {id} can be restored: entry {range.Last}, of {Moment.Text(untilMs)}, {(long)age.TotalSeconds} s ago");
    }

    private void NoteKey(string name, ulong? key)
    {
        var numbers = Path.GetFileName(name).Split('-');
        var first = ulong.Parse(numbers[0], CultureInfo.InvariantCulture);
        var last = name.EndsWith(Segment.Ending, StringComparison.Ordinal) ? ulong.Parse(numbers[1], CultureInfo.InvariantCulture) : first;
        _ = _objectsByKey.AddOrUpdate(
            ArchiveKey.Describe(key), static (_, own) => own,
            static (_, seen, own) => (Math.Min(seen.First, own.First), Math.Max(seen.Last, own.Last)), (First: first, Last: last));
    }

    private void CheckNames(History history, Inventory? inventory)
    {
        if (inventory?.HasLostBackup(history.Backups.LastOrDefault()) == true)
        {
            Damage($"{_store.Location}/{inventory.Backup} has vanished");
        }

        if (history.Ranges.Count == 0)
        {
            Damage($"{history.Id} has no complete full backup");
        }
        else if (history.End is null)
        {
            Damage($"{_store.Location}/{LogEnd.NameIn(history.Id)} is missing or damaged, so the last segments may be missing too");
        }

        // A full backup may be complete before the log has come so far.
        foreach (var gap in history.Gaps.Where(gap => gap.BeforeMs is null || gap.First <= (history.End?.Last.Index ?? ulong.MaxValue)))
        {
            Damage($"{history.Id} has {gap.Text}");
        }
    }

    private bool CheckBackup(History history, FullBackup backup) => Attempt(
        () =>
        {
            _ = VerifiedBackup.In(_store, backup, _output);
            _output.WriteLine($"full backup of entry {backup.Position}: {backup.Bytes} bytes, taken {Moment.Text(history.Clock.WallOf(backup.TakenMs))}");
        },
        () => HasExpired(history, backup.Position.Index));

    /// <summary>The walk also compares the segments with each other. Behind a failure they are read one by one, until one is sound.</summary>
    private void CheckSegments(History history)
    {
        _lastUnread = 0;
        var (next, count) = (history.Segments.FirstOrDefault()?.First ?? 0, 0L);
        var progress = new RestoreProgress(_output, "verifying the log", (long)(history.Last - next), "entries");
        while (!Attempt(Walk, () => HasExpired(history, next)) && history.Segments.FindAll(segment => segment.Last >= next) is [var failed, ..] rest)
        {
            var unread = rest.TakeWhile(segment => !Attempt(() => segment.Read(_store), () => HasExpired(history, segment.Last))).ToList();
            _lastUnread = unread.Append(failed).Max(static segment => segment.Last);
            next = _lastUnread + 1;
        }

        _output.WriteLine($"log: {count} entries read, in {history.Segments.Count} segments of {history.Segments.Sum(static segment => segment.Bytes)} bytes");

        void Walk()
        {
            foreach (var entry in history.Entries(next))
            {
                next = entry.Id.Index + 1;
                progress.Note(++count);
            }
        }
    }

    /// <summary>As a restore does: the log must continue the backup's term, and the key must vouch for what follows.</summary>
    private void RequireStart(History history, FullBackup start)
    {
        _ = history.EntriesAfter(start, Math.Min(history.Last, start.Position.Index + 1)).ToList();
        if (_store.KeyId is not null && !_check.AllowsUnencrypted && _objectsByKey.ContainsKey(ArchiveKey.Describe(null)))
        {
            var needed = history.Segments.Where(segment => segment.Last > start.Position.Index).Select(static segment => segment.Name).Prepend(start.Name);
            if (needed.FirstOrDefault(name => _store.KeyIdOf(name) is null) is { } clear)
            {
                throw _store.Unencrypted(clear);
            }
        }
    }

    /// <summary>The leader deletes old objects while this runs.</summary>
    private bool HasExpired(History history, ulong index) => History.ListBackups(_store, history.Id) is [var oldest, ..] && index <= oldest.Position.Index;

    /// <param name="mayBeGone">Asked when an object has vanished since the listing.</param>
    private bool Attempt(Action read, Func<bool>? mayBeGone = null)
    {
        try
        {
            read();
            return true;
        }
        catch (InvalidDataException e)
        {
            Damage(e.Message);
        }
        catch (FileNotFoundException e)
        {
            if (mayBeGone?.Invoke() != true)
            {
                Damage(e.Message);
            }
        }
        catch (ArchiveKeyException e)
        {
            // A key that is missing may have thousands of objects. A later line names each key.
            if (!_lacksKey || _objectsByKey.IsEmpty)
            {
                _output.WriteLine(e.Message);
            }

            _lacksKey = true;
        }

        return false;
    }

    private void Damage(string text)
    {
        _isDamaged = true;
        if (_said.Add(text))
        {
            _output.WriteLine($"DAMAGE: {text}");
        }
    }
}
