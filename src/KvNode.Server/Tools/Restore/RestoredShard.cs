using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Backups;
using KvNode.Server.Options;
using KvNode.Shards.Records;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>A shard's right to some slots. Each hand-over raises the epoch, so the greatest one has the newest keys.</summary>
/// <param name="EndIndex">The entry by which the shard has ended its hand-over of the slots; 0: it has them.</param>
internal sealed record SlotClaim(RestoredShard Shard, SlotSet Slots, ulong Epoch, ulong EndIndex = 0);

/// <summary>One shard of <c>kvnode restore --all-shards</c>. Its store is open only during a call, so many shards need the memory of one.</summary>
/// <param name="options">Name its history, the moment and its directories.</param>
/// <param name="commonMs">No other shard is restored to an earlier moment.</param>
/// <param name="ofMoment">The source that these options name. The caller owns it.</param>
internal sealed class RestoredShard(RestoreOptions options, ArchiveSource ofMoment, long commonMs, TextWriter output) : IDisposable
{
    // A move is refused between clocks that differ by more than a second.
    private const int HandOverWindowMs = 5000;

    private RestoreTarget? _target;
    private RestorePlan? _plan;

    public string Directory => options.DataDirectory;

    /// <summary>Null: the cluster was no shard at that moment.</summary>
    public ShardStanding? Standing { get; private set; }

    /// <summary>As it was listed for the last <see cref="Replay"/>.</summary>
    public History History => _plan!.History!;

    /// <summary>The last entry of the state.</summary>
    public ulong LastIndex => _plan!.LastIndex;

    public SlotTable Table { get; private set; } = SlotTable.AllServed;

    /// <summary>Its slots, and those that it has handed over in the last seconds.</summary>
    public List<SlotClaim> Claims { get; } = [];

    /// <inheritdoc cref="RestoredState.Wipes"/>
    public RecentWipes Wipes { get; private set; } = new([]);

    /// <summary>Builds the state, also anew. No node starts on it yet.</summary>
    /// <param name="beforeEntry">Null: it goes to the moment.</param>
    public void Replay(ulong? beforeEntry = null)
    {
        using var earlier = beforeEntry is null ? null : new ArchiveSource(options with { ToTimeMs = null, BeforeEntry = beforeEntry }, output);
        _plan = (earlier ?? ofMoment).Verify();
        _target?.Dispose();
        _target = new RestoreTarget(options.DataDirectory, options.LogDirectory);
        _target.Begin();
        using var state = new RestoredState(options, _target, _plan.Backup, output);
        Claims.Clear();
        (Table, Standing) = (SlotTable.Of(state.Store) ?? SlotTable.AllServed, state.Standing);
        state.Replay(_plan, entry => Follow(state, entry.Id.Index, isRecent: History.Clock.WallOf(entry.TimeMs) >= commonMs - HandOverWindowMs));
        state.Checkpoint();
        Standing = state.Standing;
        Wipes = state.Wipes;
        Claims.AddRange([new(this, Table.SlotsIn(SlotState.Served), Table.Epoch), new(this, Table.SlotsIn(SlotState.Sealed), Standing?.SealEpoch ?? 0)]);
    }

    /// <summary>Opens the state of the last <see cref="Replay"/> again.</summary>
    public RestoredState Open() => new(options, _target!, backup: null, output);

    /// <inheritdoc cref="RestoredState.BeginCluster"/>
    public string BeginCluster(long nowMs, ulong[] forgotten, SlotSet yielded, HistoryId? living)
    {
        using var state = Open();
        return state.BeginCluster(_plan!, nowMs, forgotten, yielded, living);
    }

    /// <summary>A node may start on it now.</summary>
    public void Finish()
    {
        using var dataLock = DirectoryLock.Acquire(Directory);
        _target!.Finish();
    }

    /// <inheritdoc cref="RestoreTarget.Abandon"/>
    public void Abandon() => _target?.Abandon();

    /// <summary>For a cluster that does not belong to the restored ones.</summary>
    public void Discard() => _target?.Discard();

    public void Dispose() => _target?.Dispose();

    private void Follow(RestoredState state, ulong index, bool isRecent)
    {
        if ((SlotTable.Of(state.Store) ?? SlotTable.AllServed) is var table && table != Table)
        {
            var before = Table;
            if (isRecent && before.HasSealed && !table.HasSealed)
            {
                // Slots have no owner after a hand-over to a lost target.
                var taken = SlotSet.Where(slot => before[slot] == SlotState.Sealed && table[slot] == SlotState.Foreign && table.OwnerOf(slot) != 0);
                Claims.Add(new SlotClaim(this, taken, Standing?.SealEpoch ?? 0, index));
            }

            (Table, Standing) = (table, state.Standing);
        }
    }
}
