using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>The entries that a cut takes out of a log. Damage may hide further ones after them.</summary>
/// <param name="Last">Below <paramref name="First"/>: none of them can be read.</param>
/// <param name="AfterMs">The wall time of the last write that stays; 0: unknown.</param>
/// <param name="UntilMs">The wall time of the last lost write that can be read; 0: there is none.</param>
public sealed record LostEntries(ulong First, ulong Last, long AfterMs, long UntilMs);

/// <summary>The log of a stopped node whose start was refused, and the cut with which it can go on. The caller holds the locks of the directories.</summary>
public sealed class DamagedLog
{
    private readonly FileDisk _data;
    private readonly FileDisk _log;
    private readonly NodeIdentity _identity;
    private readonly StoredState _stored;
    private readonly WalCut _cut;
    private readonly Membership _members;

    private DamagedLog(FileDisk data, FileDisk log, NodeIdentity identity, StoredState stored, WalCut cut)
    {
        (_data, _log, _identity, _stored, _cut) = (data, log, identity, stored, cut);
        var members = EngineState.Decode(stored.EngineState.Span).Membership;
        cut.ReplayKept(entries =>
        {
            foreach (ref readonly var entry in entries)
            {
                if (entry.Kind == EntryKind.Configuration)
                {
                    members = members.TryApply(ConfigurationChange.Decode(entry.Payload.Span), out _) ?? members;
                }
            }
        });
        _members = members;
    }

    /// <summary>The committed configuration that the cut keeps has this node and another voter. With any other one, the node would go on alone
    /// without its last writes, or would not know whom to ask for a vote floor.</summary>
    public bool KeepsOtherVoter => _members.Contains(_identity.NodeId) && _members.Addresses.Keys.Any(id => id != _identity.NodeId && _members.IsVoter(id));

    /// <summary>The last entry of the log after the cut.</summary>
    public EntryId Last => _cut.Last;

    /// <summary>Changes nothing.</summary>
    /// <param name="level">The cluster level of this program.</param>
    /// <returns>Null: no cut helps. The log is not this node's or not this store's, for example, or the cut would keep no entry at all.</returns>
    /// <exception cref="LevelTooLowException">A newer program has written these files.</exception>
    public static DamagedLog? Find(string dataDirectory, string logDirectory, StoredState stored, int level)
    {
        var data = FileDisk.OpenExisting(dataDirectory);
        if (NodeIdentity.TryRead(data) is not { } identity || !OwnLog.IsPresent(logDirectory))
        {
            return null;
        }

        var log = FileDisk.OpenExisting(WalFormat.Folder(logDirectory));
        if (WalCut.Plan(log, identity.NodeId, stored.Durable, stored.InstalledAt) is not { Last.Index: > 0 } cut)
        {
            return null;
        }

        var damaged = new DamagedLog(data, log, identity, stored, cut);
        LevelTooLowException.ThrowIfBelow(damaged._members.Level, level);
        return damaged;
    }

    /// <summary>Whether <see cref="Cut"/> has failed for want of room.</summary>
    public static bool IsDiskFull(IOException failure) => DiskFullException.Explains(failure);

    /// <summary>Reads the frames around the damage.</summary>
    public LostEntries FindLoss()
    {
        var state = EngineState.Decode(_stored.EngineState.Span);
        var loss = new LostEntries(Last.Index + 1, Last.Index, WallMs(), UntilMs: 0);
        WalScavenger.Read(_log, (_, record) =>
        {
            if (record is { Kind: RecordKind.Entry, EntryKind: EntryKind.Normal } && record.Id.Index > _stored.Durable.Index)
            {
                var payload = record.Payload;
                state.MoveClock(EntryStamp.Read(ref payload));
                loss = record.Id.Index < loss.First ? loss with { AfterMs = WallMs() } : loss with { UntilMs = WallMs() };
            }

            if (record.Kind is RecordKind.Entry or RecordKind.Commit)
            {
                loss = loss with { Last = Math.Max(loss.Last, record.Id.Index) };
            }
        });
        return loss;

        long WallMs() => state.ClockMs == 0 ? 0 : state.Steps.WallOf(state.ClockMs);
    }

    /// <summary>Notes that the node has lost promises, sets the damaged files aside, and cuts the log. After a full disk the caller may try again.</summary>
    /// <param name="makeAside">Makes the folder for those files, on the log's file system, and returns its path.</param>
    public void Cut(Func<string> makeAside)
    {
        new SeatFiles(_data, _identity).NoteDamage();
        _cut.DropBlanks();
        var aside = FileDisk.OpenExisting(makeAside());
        _cut.Run(new WalAside(aside, name =>
        {
            Native.Rename.File(Path.Combine(_log.Location, name), Path.Combine(aside.Location, name));
            aside.SyncDirectory();
            _log.SyncDirectory();
        }));
    }
}
