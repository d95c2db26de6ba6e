using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Tools;

/// <summary>How far the wipes have come for a key at the time of a command.</summary>
internal enum WipePhase
{
    /// <summary>No wipe has had the key in its pattern.</summary>
    Spared,

    /// <summary>A wipe of the key has begun at some shard, but may not have reached the key. No restored state can have the command.</summary>
    UnderWay,

    Wiped,
}

/// <summary>The writes to each lost key after a wipe, in a bounded amount of memory.</summary>
internal sealed class LaterKeys(ReturnMark mark, long bytesMax)
{
    // The memory that a key takes in the table, beside its name.
    private const int KeyOverheadBytes = 168;

    private readonly Dictionary<(int Database, string Key), LaterKey> _keys = [];
    private long _bytes;

    // The keys that the tool has put back, and that the table had no room for; and the time of the first one.
    private (KeyFilter Keys, long SinceMs)? _unlisted;

    /// <summary>A name has one character for each byte.</summary>
    public IReadOnlyDictionary<(int Database, string Key), LaterKey> All => _keys;

    /// <summary>The later wipes of a part of the keys, which the restore does not undo.</summary>
    public WipeSet KeptWipes { get; } = new();

    /// <summary>The writes to some keys are missing.</summary>
    public bool HasOverflowed { get; private set; }

    /// <summary>Adds a write, or a read of a script that can delete.</summary>
    public void Add(int database, CommandSpec row, CommandArgs args, int keyAt, long wallMs, long revision, WipePhase phase)
    {
        var name = (database, Encoding.Latin1.GetString(args[keyAt]));
        var isOfTool = mark.IsIn(row, args);
        if (!_keys.TryGetValue(name, out var known))
        {
            // The tool may put back any number of keys. Its own writes must leave room for those of clients.
            if (_bytes > bytesMax / 2 && isOfTool && !KeptWipes.Deletes(database, args[keyAt]))
            {
                _unlisted ??= (new KeyFilter(), wallMs);
                _unlisted.Value.Keys.Add(database, args[keyAt]);
                return;
            }

            if (_unlisted is var (unlisted, sinceMs) && sinceMs < wallMs && unlisted.MayContain(database, args[keyAt]))
            {
                known = known with { ReturnedAtMs = sinceMs };
            }

            // The script has found the key, so there is nothing to remember.
            if (row is not WriteCommand && known.ReturnedAtMs > 0)
            {
                return;
            }

            if (_bytes > bytesMax)
            {
                HasOverflowed = true;
                return;
            }

            _bytes += KeyOverheadBytes + (sizeof(char) * args[keyAt].Length);
        }

        if (row is WriteCommand)
        {
            // A value that a client has written just before the wipe is lost too. The older value is then better than none, and the report names the key.
            var isKnown = phase == WipePhase.Wiped || (phase == WipePhase.UnderWay && LostKeyWrites.DeletesOrSetsTtl(row));
            _keys[name] = isKnown ? LostKeyWrites.Follow(known, row, args, keyAt, wallMs, revision, isOfTool) : LostKeyWrites.FollowOther(known, wallMs);
        }
        else if (known is { Lost: LostWrite.None, ReturnedAtMs: 0 })
        {
            _keys[name] = known with { Lost = LostWrite.SkippedByScript };
        }
    }

    /// <summary>A key that has come back must not come back again. A queue would deliver its jobs twice, and a session would outlive its logout.</summary>
    /// <param name="wipes">The wipes that the restore undoes, of each shard.</param>
    public void MarkReturned(List<WipeSet> wipes)
    {
        foreach (var (name, later) in _keys.Where(static pair => pair.Value.IsUsedAgain || pair.Value.OwnRevision != 0))
        {
            var key = Encoding.Latin1.GetBytes(name.Key);
            var isSpared = !wipes.Exists(ofShard => ofShard.DeletesSince(name.Database, key, later.ReturnedAtMs));
            _keys[name] = later with { IsUsedUp = isSpared && later.IsUsedAgain, IsBack = isSpared && (later.Lifetime is null || later.HasRightTtl) };
        }
    }

    /// <summary>Lists the keys that still have the tool's value, and that a client has written while they were lost.</summary>
    /// <param name="shards">Each opens the state of one shard at the end of its log.</param>
    public List<ReturnedKey> ListReturned(IEnumerable<Func<RestoredState>> shards)
    {
        var doubtful = _keys.Where(static pair => pair.Value.OwnRevision != 0)
            .Select(static pair => (pair.Key.Database, Key: Encoding.Latin1.GetBytes(pair.Key.Key), Later: pair.Value))
            .Select(key => (key.Database, key.Key, key.Later, IsRevived: IsRevived(key.Database, key.Key, key.Later)))
            .Where(static key => key.IsRevived || key.Later.Lost != LostWrite.None || key.Later is { Lifetime: not null, HasRightTtl: false })
            .ToList();
        var found = new ReturnedKey?[doubtful.Count];
        foreach (var open in doubtful.Count == 0 ? [] : shards)
        {
            using var state = open();
            using var view = state.Store.OpenView();
            foreach (var (at, (database, key, later, isRevived)) in doubtful.Index())
            {
                // During a move two shards store the keys of a slot.
                view.Database = database;
                if (view.TryGetInfo(key, out var info) && info.Revision > (found[at]?.Revision ?? 0))
                {
                    found[at] = new ReturnedKey(database, key, later.Lifetime ?? Lifetime.Unchanged, info.Revision, Lifetime.EndIn(view, info))
                    {
                        Lost = later.Lost,
                        IsRevived = isRevived,
                        IsChanged = later.IsUsedAgain || info.Revision != later.OwnRevision,
                    };
                }
            }
        }

        return [.. found.OfType<ReturnedKey>()];
    }

    private bool IsRevived(int database, byte[] key, LaterKey later) =>
        later.Lifetime?.HasEndedBy(later.ReturnedAtMs) == true || KeptWipes.Deletes(database, key, later.ReturnedAtMs);
}
