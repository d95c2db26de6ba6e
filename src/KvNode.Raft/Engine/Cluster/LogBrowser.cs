using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>Reads entries for people, as a node would execute them.</summary>
/// <remarks>One thread.</remarks>
public sealed class LogBrowser
{
    private readonly EngineState _state = new();

    /// <summary>The state's clock at the last entry.</summary>
    public long ClockMs => _state.ClockMs;

    /// <summary>The steps among the entries so far.</summary>
    public ClockSteps Steps => _state.Steps;

    public static bool HasLog(string logDirectory) => Directory.Exists(WalFormat.Folder(logDirectory));

    /// <summary>Finds the log directory for a path that names it, or its folder <c>wal</c>.</summary>
    /// <returns>Null: no log is there.</returns>
    public static string? FindLogDirectory(string path)
    {
        if (HasLog(path))
        {
            return path;
        }

        // An archive may have the same name.
        var folder = new DirectoryInfo(Path.TrimEndingDirectorySeparator(path));
        var isWal = folder is { Name: DataFiles.Log, Exists: true } && folder.EnumerateFiles("*" + WalFormat.SegmentSuffix).Any();
        return isWal ? folder.Parent?.FullName : null;
    }

    /// <summary>Hands out each entry of a node's log. It takes no lock and changes nothing, so the node may be running.</summary>
    /// <param name="take">The payload is valid during the call. Entries that the node gives up before they are read are left out.</param>
    /// <param name="damaged">Gets each damage at its place among the entries.</param>
    /// <param name="scavenges">True: the sound frames after damage in its segment count too. They may follow entries that a lost frame has made void,
    /// so no state may be built on them.</param>
    /// <returns>The entries up to this index were committed. Later ones may be.</returns>
    /// <exception cref="LogCorruptException">The log cannot be read at all, or the node has given up too much of it meanwhile.</exception>
    public static ulong ReadLog(string logDirectory, Action<LoggedEntry> take, Action<LogCorruptException> damaged, bool scavenges = false)
    {
        OwnLog.CheckPresent(logDirectory);
        var disk = FileDisk.OpenExisting(WalFormat.Folder(logDirectory));
        WalImage image;
        try
        {
            image = WalRecovery.InspectLive(disk);
        }
        catch (LogCorruptException e) when (e.Segment != 0)
        {
            return ReadAroundDamage(disk, take, damaged, scavenges);
        }

        return ReadSound(disk, image, take);
    }

    /// <summary>The payloads of the proposals in the next entry. A copy of a proposal that an earlier call has returned is left out.</summary>
    public List<ReadOnlyMemory<byte>> ProposalsOf(LoggedEntry entry)
    {
        List<ReadOnlyMemory<byte>> proposals = [];
        if (entry.Kind != EntryKind.Normal)
        {
            return proposals;
        }

        var payload = entry.Payload;
        _state.MoveClock(EntryStamp.Read(ref payload));
        while (EntryPart.TryRead(ref payload, out var part))
        {
            if (_state.TryExecute(part, entry.Id.Index) && !part.Payload.IsEmpty)
            {
                proposals.Add(part.Payload);
            }
        }

        return proposals;
    }

    internal static ulong ReadAroundDamage(IDisk disk, Action<LoggedEntry> take, Action<LogCorruptException> damaged, bool scavenges)
    {
        var parts = SoundPart.FindAll(disk);
        var logId = parts.Find(static part => part.Image.Used.Count > 0)?.Image.LogId;
        var readable = parts.FindAll(part => part.Image.Used.Count > 0 && part.Image.LogId == logId);
        var commit = readable.LastOrDefault()?.Image.Commit ?? 0;
        foreach (var (at, part) in parts.Index())
        {
            var next = parts.Skip(at + 1).FirstOrDefault(readable.Contains);
            var rest = scavenges ? SegmentRest.Read(disk, part, next, logId) : null;
            if (readable.Contains(part))
            {
                WalReplay.Run(part.Disk, part.Image.LogId, part.Image.Map, 0, rest?.LastOfPart ?? part.LastBefore(next), entries =>
                {
                    foreach (ref readonly var entry in entries)
                    {
                        take(new LoggedEntry(entry.Id, entry.Kind, entry.Payload));
                    }
                });
            }

            if (part.Damage is { } damage)
            {
                damaged(damage);
            }

            foreach (var entry in rest?.Entries ?? [])
            {
                take(entry);
            }

            commit = Math.Max(commit, rest?.Commit ?? 0);
        }

        return commit;
    }

    private static ulong ReadSound(IDisk disk, WalImage image, Action<LoggedEntry> take)
    {
        var (taken, through) = (0UL, image.Last.Index);
        while (true)
        {
            try
            {
                WalReplay.Run(disk, image.LogId, image.Map, taken, through, entries =>
                {
                    foreach (ref readonly var entry in entries)
                    {
                        take(new LoggedEntry(entry.Id, entry.Kind, entry.Payload));
                        taken = entry.Id.Index;
                    }
                });
                return image.Commit;
            }
            catch (Exception e) when (e is LogCorruptException or FileNotFoundException)
            {
                var before = image.Map.BeforeFirst.Index;
                image = WalRecovery.InspectLive(disk);
                if (image.Map.BeforeFirst.Index == before)
                {
                    throw;
                }

                // A slow reader must come to an end. One entry behind the hole shows it what is missing.
                through = taken == 0 ? image.Last.Index : Math.Min(Math.Max(through, image.Map.BeforeFirst.Index + 1), image.Last.Index);
                if (through <= Math.Max(taken, image.Map.BeforeFirst.Index))
                {
                    throw new LogCorruptException($"the node has given up the entries after {taken} before they were read");
                }
            }
        }
    }
}
