using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Execution;

/// <summary>A view of the store as the bytes of a <c>state.bin</c>: what joins the engine's snapshots to the storage's
/// format. Owns the view.</summary>
internal sealed class StoreSnapshot : ISnapshotReader
{
    private readonly StoreReadView _view;
    private readonly SnapshotHeader _header;
    private readonly SnapshotMeta _meta;
    private readonly bool _isForPeer;
    private readonly RecordRewrite[] _rewrites;
    private SnapshotStream _stream;

    public StoreSnapshot(StoreReadView view, IReadOnlyList<string> members, ReadOnlyMemory<byte> engineState, bool isForPeer, RecordRewrite[] rewrites)
    {
        _rewrites = rewrites;
        _isForPeer = isForPeer;
        _meta = new SnapshotMeta(new EntryId(view.Term, view.Index), Count: 0, members, engineState)
        {
            Labels = SlotTable.In(view) is { } table ? [new("Slots", table.SlotsIn(SlotState.Served).ToString()), new("Epoch", Text: null, table.Epoch)] : [],
        };
        _view = view;
        _header = new SnapshotHeader(view.Index, view.Term, view.ClockMs, view.Revision, members) { EngineState = engineState };
        _stream = Open();
    }

    /// <summary>The number of keys is known once all bytes have been read.</summary>
    public SnapshotMeta Meta => _meta with { Count = _stream.UserKeys };

    public long EstimatedBytes => _stream.EstimatedBytes;

    public int Read(Span<byte> buffer) => _stream.Read(buffer);

    public void Rewind()
    {
        _stream.Dispose();
        _stream = Open();
    }

    public void Dispose()
    {
        _stream.Dispose();
        _view.Dispose();
    }

    private SnapshotStream Open() => new(_header, new StoreRecordSource(_view) { Rewrites = _rewrites }, _isForPeer);
}

/// <summary>The store's install as the engine's writer. Owns the install.</summary>
/// <param name="installed">Runs when the state is the new one.</param>
internal sealed class StoreRestore(StoreInstall install, Action installed) : ISnapshotWriter
{
    public static StoreRestore Begin(Store store, SnapshotMeta meta, Action installed)
    {
        var manifest = new InstallManifest
        {
            Index = meta.Position.Index,
            Term = meta.Position.Term,
            EngineState = meta.EngineState,
            Forms = ClusterLevel.FormsAt(meta.Level),
        };
        return new StoreRestore(StoreInstall.Begin(store, manifest), installed);
    }

    public void Write(ReadOnlySpan<byte> chunk) => install.Write(chunk);

    public void Complete() => install.Complete();

    public void Commit()
    {
        install.Commit();
        installed();
    }

    public void Dispose() => install.Dispose();
}
