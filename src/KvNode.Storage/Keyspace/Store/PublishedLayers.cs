namespace KvNode.Storage;

/// <summary>The layers of the store and the state that they show, as readers find them.</summary>
/// <remarks>
/// <para>A view needs the layers and the state of one moment, and any number of threads open views without a lock. A view that took the buffers from before
/// an install and the state from after it would show keys that never existed together. So each change of the state raises a version before and after
/// it, and a reader begins again unless it has seen the same even version twice: a sequence lock.</para>
/// <para>Only the holder of the <see cref="BatchLock"/> changes the state. Only the flush thread changes the layers, or the thread that has suspended the
/// <see cref="Flusher"/>. No method takes a lock while the version is odd, because readers spin meanwhile.</para>
/// </remarks>
internal sealed class PublishedLayers
{
    private readonly ByteBuffer _engine = new();
    private volatile Layers _layers;
    private volatile PinnedRecord? _pinned;
    private volatile bool _isClosed;

    // Odd while _state is being changed.
    private long _version;
    private PublishedState _state;

    public PublishedLayers(Layers layers, DurableState durable)
    {
        _layers = layers;
        _state = durable.State;
        _pinned = _state.Pinned;
        _engine.Set(durable.EngineState.Span);
    }

    /// <summary>Any thread. The buffers are not pinned.</summary>
    public Layers Layers => _layers;

    /// <summary>Any thread.</summary>
    public PinnedRecord? Pinned => _pinned;

    /// <summary>Only for the holder of the batch lock. Other threads call <see cref="ReadState"/>.</summary>
    public ref readonly PublishedState State => ref _state;

    /// <summary>The engine's bytes as of <see cref="State"/>. Only for the holder of the batch lock.</summary>
    public byte[] CopyEngineState() => _engine.ToArray();

    public PublishedState ReadState()
    {
        var spin = default(SpinWait);
        while (true)
        {
            var version = Volatile.Read(ref _version);
            var state = _state;

            // Orders the plain loads of the state before the second load of the version. A later one could take half of the next state unnoticed.
            Volatile.ReadBarrier();
            if ((version & 1) == 0 && version == Volatile.Read(ref _version))
            {
                return state;
            }

            spin.SpinOnce();
        }
    }

    /// <summary>Lets a view show the last published state. Any thread.</summary>
    public void Open(StoreReadView view)
    {
        var spin = default(SpinWait);
        while (true)
        {
            var version = Volatile.Read(ref _version);
            var layers = PinLayers(out var pin);
            var reader = RentReader(layers, pin);
            var state = _state;

            // As in ReadState. It also orders the loads of LMDB's snapshot before the second load of the layers.
            Volatile.ReadBarrier();
            if ((version & 1) == 0 && version == Volatile.Read(ref _version) && ReferenceEquals(layers, _layers) && reader is not null)
            {
                // Nothing was published and no layer came or went meanwhile: LMDB holds nothing of the active buffer,
                // and the state is the one these layers show.
                view.Open(layers, pin, reader, state);
                return;
            }

            if (reader is not null)
            {
                layers.Disk.ReturnReader(reader);
            }

            layers.Unpin(pin);
            ThrowIfClosed();
            spin.SpinOnce();
        }
    }

    public Layers PinLayers(out Pin pin)
    {
        while (true)
        {
            var layers = _layers;
            if (layers.TryPin(out pin))
            {
                return layers;
            }

            // Taken out of the layers between the two lines: there is a newer set already.
            ThrowIfClosed();
        }
    }

    public DiskStatistics ReadDiskStatistics()
    {
        while (true)
        {
            var disk = _layers.Disk;
            try
            {
                return disk.Statistics();
            }
            catch (ObjectDisposedException) when (!ReferenceEquals(disk, _layers.Disk))
            {
                // Replaced between the two lines.
            }
        }
    }

    /// <summary>A batch has ended.</summary>
    public void Publish(in PublishedState state, ReadOnlySpan<byte> engineState)
    {
        BeginChange();
        _state = state;
        _pinned = state.Pinned;
        EndChange();
        _engine.Set(engineState);
    }

    /// <summary>The active buffer becomes the sealed one. Readers see both or neither: the state counts the changes of the fresh buffer from here on.</summary>
    public void Seal(WriteBuffer fresh)
    {
        var layers = new Layers(fresh, _layers.Active, _layers.Disk);
        BeginChange();
        _layers = layers;
        _state = _state with { Changes = 0, AddedItems = 0 };
        EndChange();
    }

    /// <summary>The disk has all that the sealed buffer has. The state stays, so the caller needs no batch lock.</summary>
    public void DropSealed() => _layers = _layers with { Sealed = null };

    /// <summary>The copy has the very same records as the disk.</summary>
    public void ReplaceDisk(DiskKeyspace copy) => _layers = _layers with { Disk = copy };

    /// <summary>A snapshot takes the place of all layers.</summary>
    public void ReplaceAll(Layers layers, DurableState durable)
    {
        BeginChange();
        _layers = layers;
        _state = durable.State;
        _pinned = _state.Pinned;
        EndChange();
        _engine.Set(durable.EngineState.Span);
    }

    /// <summary>The caller is about to retire the layers. A reader that finds them retired then throws, and does not wait for newer ones.</summary>
    public void Close() => _isClosed = true;

    // Null when the layers are no longer the store's, which the caller then sees for itself.
    private static DiskReader? RentReader(Layers layers, Pin pin)
    {
        try
        {
            return layers.Disk.TryRentReader();
        }
        catch
        {
            layers.Unpin(pin);
            throw;
        }
    }

    private void ThrowIfClosed()
    {
        if (_isClosed)
        {
            throw new NodeStoppedException("the store is closed");
        }
    }

    private void BeginChange()
    {
        Volatile.Write(ref _version, _version + 1);

        // Orders the odd version before the plain stores of the state. A volatile write orders only the accesses before it.
        Volatile.WriteBarrier();
    }

    /// <summary>The volatile write orders the stores of the state, and the batch's records, before the even version.</summary>
    private void EndChange() => Volatile.Write(ref _version, _version + 1);
}
