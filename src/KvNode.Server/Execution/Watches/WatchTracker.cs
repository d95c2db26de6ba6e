using System.Runtime.InteropServices;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Finds the changes of watched keys that leave no revision: a key that came and went, or a database that was swapped back. Apply thread.</summary>
/// <remarks>The <see cref="WatchedKeys"/> of the client's node cover the time from WATCH until EXEC is proposed, however long that is.
/// The replicated <see cref="WriteHistory"/> covers the entries from there to the transaction's own.</remarks>
internal sealed class WatchTracker
{
    private readonly WriteHistory _history = new();
    private readonly List<ulong> _absent = [];
    private PinnedRecord? _slots;

    public WatchedKeys Keys { get; } = new();

    public ReadProbes Probes { get; } = new();

    /// <summary>A transaction without commands and keys. It starts the history, and takes no revision.</summary>
    public static byte[] StartOfHistory()
    {
        using var writer = new RespWriter();
        _ = TransactionHeader.Write(writer, watchedKeys: 0, watches: default, offset: 0);
        return writer.Written.ToArray();
    }

    /// <summary>At the start, and after a snapshot.</summary>
    public void Load(StoreReadView view)
    {
        var swappedAt = _history.SwappedAt;
        _history.Load(view);
        Keys.NoteSnapshot(view.Index, hasSwapped: _history.SwappedAt != swappedAt);
        Keys.Advance(_history);
        Probes.NoteSnapshot();
    }

    public void BeginBatch(WriteView view, ulong lastIndex)
    {
        _slots = view.Pinned;
        view.Journal.IsOn = Keys.BeginBatch(lastIndex) || _history.IsOn;
        view.ChangedKeys = Probes.IsEmpty ? null : Probes;
        view.Journal.Overflowing ??= NoteOverflow;
        view.Journal.Swapping ??= NoteSwap;
    }

    /// <summary>False: a watched key may have changed while the transaction was in flight.</summary>
    public bool IsUnchanged(CommandArgs header, WriteView view, int level)
    {
        if (level < Since.ChecksAtLogPosition || !TransactionHeader.TryReadOffset(header, out var offset))
        {
            return true;
        }

        TakeChanges(view, level);
        _absent.Clear();
        TransactionHeader.AddAbsentKeys(header, _absent);
        if (_absent.Count > 0 || !TransactionHeader.HasWatches(header))
        {
            _history.Renew();
            view.Journal.IsOn = true;
        }

        return _history.SwappedAt <= offset && (_absent.Count == 0 || !_history.MayHaveWritten(CollectionsMarshal.AsSpan(_absent), offset));
    }

    /// <summary>After each entry, because nodes group entries into different batches.</summary>
    public void EndEntry(WriteView view, int level)
    {
        TakeChanges(view, level);
        if (view.ChangedKeys is not null)
        {
            Probes.EndEntry(view);
        }

        if (_history.IsUnsaved)
        {
            _history.Save(view);
            Keys.Advance(_history);
        }
    }

    private static bool Exists(WriteView view, int database, ReadOnlySpan<byte> key)
    {
        using var selected = new SelectedDatabase(view, database);
        return view.Exists(key);
    }

    private void TakeChanges(WriteView view, int level)
    {
        if (view.Journal.IsOn)
        {
            Keys.NoteStored(view.Journal.Hashes);
            _history.Add(view.Journal.Hashes);
        }

        if (view.Journal.HasOverflowed)
        {
            _history.AddGap();
        }

        if (!ReferenceEquals(_slots, view.Pinned))
        {
            NoteSlots(view);
        }

        if (view.Journal.HasSwapped && level >= Since.ChecksAtLogPosition)
        {
            _history.AddSwap();
        }

        view.Journal.Clear();
    }

    private void NoteOverflow(ulong hash) => Keys.NoteStored([hash]);

    /// <summary>A key may change at another shard, and its slot may come back.</summary>
    private void NoteSlots(WriteView view)
    {
        _slots = view.Pinned;
        _history.AddGap();
        Probes.NoteSlots(SlotTable.In(view));
        Keys.NoteChanged(key => key.Database == 0 && view.Hides(key.Database, key.Key));
    }

    /// <summary>As in Redis, a key changes if one of the two databases has it.</summary>
    private void NoteSwap(WriteView view, int first, int second)
    {
        using var paused = view.Meter.Pause();
        Keys.NoteChanged(key => (key.Database == first || key.Database == second) && (Exists(view, first, key.Key) || Exists(view, second, key.Key)));
    }
}
