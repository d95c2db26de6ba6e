using System.Diagnostics.CodeAnalysis;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Shards.Copy;

/// <summary>The source's side of one attempt to copy some slots. A thread of its own makes pieces, and waits while nobody takes them.</summary>
/// <remarks>Any thread but the apply thread. Dispose it before the store.</remarks>
internal sealed class SlotCopy : IDisposable
{
    // A stretch begins only if its pieces will have room, so that it seldom waits while its view is open.
    private const int PiecesBeforeStretchMax = ShardLimits.CopyPiecesMax / 4;

    private readonly Lock _lock = new();
    private readonly Queue<byte[]> _pieces = new();

    // It has no wait handle, so the apply thread may still set it after Dispose.
    private readonly ManualResetEventSlim _news = new(initialState: false, spinCount: 0);
    private readonly Store _store;
    private readonly ChangeQueue _changes;
    private readonly CopyWalk _walk;
    private readonly WalkPace? _pace;
    private readonly Thread _thread;
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _pieceBytes;
    private volatile bool _isDisposed;
    private volatile Progress _progress = new(IsWalkDone: false, IsVoid: false, KeysSent: 0, Fraction: 0);

    // The thread may hold changes that are neither in the queue nor in a piece.
    private bool _isBusy = true;

    private SlotCopy(Store store, ClusterState state, SlotSet slots, long changesBytesMax, WalkPace? pace)
    {
        _store = store;
        _pace = pace;
        _changes = state.Feature<CopyFeature>().Follow(slots, _news.Set, changesBytesMax);
        _walk = new CopyWalk(_changes, Send);
        _thread = NodeWork.NewThread("kv-slot-copy", Run);
    }

    /// <summary>Completes at the next piece, or when a property has changed. Read it before them.</summary>
    public Task Changed => Volatile.Read(ref _changed).Task;

    /// <summary>All keys are in pieces, and only their changes follow. A renamed or copied key can make it false again.</summary>
    public bool IsWalkDone => _progress.IsWalkDone;

    /// <summary>All keys were removed at once. The copy has ended, and must begin anew at an empty target.</summary>
    public bool IsVoid => _progress.IsVoid;

    /// <summary>The reason why the copy has failed; null: it has not.</summary>
    public string? Problem => _changes.Problem;

    public long KeysSent => _progress.KeysSent;

    /// <inheritdoc cref="CopyWalk.Fraction"/>
    public double Fraction => _progress.Fraction;

    /// <summary>The pieces and changes that wait.</summary>
    public long BytesQueued => Interlocked.Read(ref _pieceBytes) + _changes.Bytes;

    /// <summary>The pieces that were taken hold the slots as this node has applied them.</summary>
    public bool IsDrained
    {
        get
        {
            lock (_lock)
            {
                return !_isBusy && IsWalkDone && _pieces.Count == 0 && _changes is { Bytes: 0, IsOpen: true };
            }
        }
    }

    /// <summary>An earlier copy of this node fails.</summary>
    /// <param name="changesBytesMax">The copy fails when more changes wait.</param>
    /// <param name="pace">Null: the walk never rests for clients.</param>
    public static SlotCopy Start(Store store, ClusterState state, SlotSet slots, long changesBytesMax = ShardLimits.CopyChangesBytesMax, WalkPace? pace = null)
    {
        var copy = new SlotCopy(store, state, slots, changesBytesMax, pace);
        copy._thread.Start();
        return copy;
    }

    /// <summary>Takes the next piece, for <see cref="SlotImport.Apply"/>. It never waits.</summary>
    public bool TryTake([NotNullWhen(true)] out byte[]? piece)
    {
        lock (_lock)
        {
            if (!_pieces.TryDequeue(out piece))
            {
                return false;
            }

            _pieceBytes -= piece.Length;
        }

        _news.Set();
        return true;
    }

    /// <summary>Waits until the thread has closed its view.</summary>
    public void Dispose()
    {
        if (!_isDisposed)
        {
            _isDisposed = true;
            _news.Set();
            _thread.Join();
            _changes.Dispose();
            _walk.Dispose();
            _news.Dispose();
        }
    }

    private void Run()
    {
        try
        {
            // It may have begun without the filter.
            _store.AwaitBatch();
            while (!_walk.IsVoid)
            {
                Step();
            }
        }
        catch (OperationCanceledException)
        {
            // The copy was disposed, or its queue has failed.
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            _changes.Fail(e.Message);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _changes.Fail($"the changes that wait for the copy cannot be kept: {e.Message}");
        }

        _changes.Dispose();
        Report(isBusy: true);
    }

    private void Step()
    {
        while (_changes.Bytes > ShardLimits.CopyStretchBytes && _walk.TryPassChanges(_store.AppliedIndex))
        {
            // A long queue needs no view.
            ThrowIfEnded();
        }

        _walk.IsCold = _store.HasColdPages;
        ColdWalk.Step(_store, view => _walk.Step(view));
        if (_walk.IsVoid)
        {
            return;
        }

        Report(isBusy: false);
        if (_walk.IsDone)
        {
            // A batch is in the queue a moment before a view shows it. Changes gather while the last piece waits.
            _ = Thread.Yield();
            WaitUntil(() => _changes.Bytes > 0 && _pieces.Count == 0);
        }
        else
        {
            WaitUntil(() => _pieces.Count <= PiecesBeforeStretchMax);
        }
    }

    private void Send(byte[] piece)
    {
        lock (_lock)
        {
            _pieces.Enqueue(piece);
            _pieceBytes += piece.Length;
        }

        Report(isBusy: true);
        if (!_walk.IsDone)
        {
            RestUnlessChangesWait();
            ColdWalk.GiveWay(_store);
        }

        WaitUntil(() => _pieces.Count < ShardLimits.CopyPiecesMax);
    }

    /// <summary>The target must keep up with the clients' writes, or the move could never end.</summary>
    private void RestUnlessChangesWait()
    {
        if (_changes.Bytes < ShardLimits.CopyStretchBytes)
        {
            _pace?.Rest();
        }
    }

    /// <param name="isReady">Called under the lock.</param>
    private void WaitUntil(Func<bool> isReady)
    {
        while (true)
        {
            _news.Reset();
            ThrowIfEnded();
            _changes.Spill();
            lock (_lock)
            {
                if (isReady())
                {
                    _isBusy = true;
                    _pace?.BeginStep();
                    return;
                }
            }

            _news.Wait();
        }
    }

    private void ThrowIfEnded()
    {
        if (_isDisposed || !_changes.IsOpen)
        {
            throw new OperationCanceledException();
        }
    }

    private void Report(bool isBusy)
    {
        lock (_lock)
        {
            (_isBusy, _progress) = (isBusy, new Progress(_walk.IsDone, _walk.IsVoid, _walk.KeysSent, _walk.Fraction));
        }

        Interlocked.Exchange(ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }

    private sealed record Progress(bool IsWalkDone, bool IsVoid, long KeysSent, double Fraction);
}
