using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;
using KvNode.Archive.Stores;

namespace KvNode.Archive.Reading;

/// <summary>
/// A store that fetches many objects at once, for a reader that opens them in a known order. It holds them as they are stored,
/// so the listing tells the memory that they take. The reader gets the error of an object only when it opens that object.
/// </summary>
/// <remarks>One thread reads, and it may leave objects out. Everything else goes to the store, which stays open after this one is disposed.</remarks>
internal sealed class ReadAhead : IObjectStore
{
    // A stack counts in full against a limit on the data segment.
    private const int StackBytes = 512 << 10;

    private const int PieceBytes = 16 << 10;

    // An array for each object would leave several times the window as garbage.
    private readonly ConcurrentQueue<byte[]> _freePieces = new();
    private readonly object _gate = new();
    private readonly IObjectStore _store;
    private readonly IEnumerator<StoredObject> _planned;

    // Under the gate. The window has the objects that are fetched or being fetched, in the planned order.
    private readonly Queue<Fetch> _window = new();
    private readonly Queue<Fetch> _waiting = new();
    private bool _hasPlanned;
    private long _windowBytes;
    private int _threads;
    private int _fetching;
    private bool _isDisposed;

    /// <param name="planned">In the order of the reads, with the sizes of a listing.</param>
    public ReadAhead(IObjectStore store, IEnumerable<StoredObject> planned)
    {
        _store = store;

        // The reader streams a larger one itself.
        _planned = planned.Where(static item => item.Bytes <= ArchiveLimits.ReadAheadBytesMax).GetEnumerator();
        _hasPlanned = _planned.MoveNext();
    }

    public string Location => _store.Location;

    public Stream Open(string name)
    {
        var fetch = Take(name);
        fetch?.Done.Task.Wait();

        // One request in thousands may fail, and so may many at once. The reader's own one decides.
        if (fetch is null || fetch.Failure?.SourceException is IOException)
        {
            return _store.Open(name);
        }

        fetch.Failure?.Throw();
        return fetch.Content ?? _store.Open(name);
    }

    public List<StoredObject> List(string folder, string after = "") => _store.List(folder, after);

    public IObjectWriter Create(string name, double urgency = 0) => _store.Create(name, urgency);

    public void Delete(string name) => _store.Delete(name);

    public void DeleteDrafts(string folder) => _store.DeleteDrafts(folder);

    /// <summary>Begins no further request. It does not wait for those that are under way.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            (_isDisposed, _hasPlanned) = (true, false);
            _window.Clear();
            _waiting.Clear();
            _planned.Dispose();
            Monitor.PulseAll(_gate);
        }
    }

    /// <returns>Null: the object is not in the window.</returns>
    private Fetch? Take(string name)
    {
        lock (_gate)
        {
            Fill();
            if (!_window.Any(fetch => fetch.Item.Name == name))
            {
                return null;
            }

            // The object's room is filled at the next call, when the reader has let go of it.
            Fetch taken;
            do
            {
                taken = _window.Dequeue();
                _windowBytes -= taken.Item.Bytes;
            }
            while (taken.Item.Name != name);

            return taken;
        }
    }

    private void Fill()
    {
        for (; _hasPlanned && HasRoomFor(_planned.Current); _hasPlanned = _planned.MoveNext())
        {
            var fetch = new Fetch(_planned.Current);
            _window.Enqueue(fetch);
            _waiting.Enqueue(fetch);
            _windowBytes += fetch.Item.Bytes;
            Monitor.Pulse(_gate);
            if (_threads < Math.Min(ArchiveLimits.FetchesMax, _fetching + _waiting.Count))
            {
                _threads++;
                NodeWork.NewThread("archive-fetch", FetchAll, StackBytes).Start();
            }
        }
    }

    private bool HasRoomFor(StoredObject item) => _window.Count < ArchiveLimits.ReadAheadObjectsMax && _windowBytes + item.Bytes <= ArchiveLimits.ReadAheadBytesMax;

    private void FetchAll()
    {
        while (TryFetchNext())
        {
        }
    }

    private bool TryFetchNext()
    {
        Fetch? fetch;
        lock (_gate)
        {
            while (!_waiting.TryDequeue(out fetch))
            {
                if (_isDisposed)
                {
                    return false;
                }

                _ = Monitor.Wait(_gate);
            }

            _fetching++;
        }

        try
        {
            using var source = _store.Open(fetch.Item.Name);
            var content = new Pieces(_freePieces);
            fetch.Content = content.TryFill(source, fetch.Item.Bytes) ? content : null;
        }
        catch (Exception e)
        {
            fetch.Failure = ExceptionDispatchInfo.Capture(e);
        }

        lock (_gate)
        {
            _fetching--;
        }

        fetch.Done.SetResult();
        return true;
    }

    private sealed class Fetch(StoredObject item)
    {
        public StoredObject Item => item;

        public TaskCompletionSource Done { get; } = new();

        /// <summary>Null after a failure, and for an object that has grown since the listing.</summary>
        public Pieces? Content { get; set; }

        public ExceptionDispatchInfo? Failure { get; set; }
    }

    /// <summary>The bytes of one object. Each piece is free again once it is read.</summary>
    private sealed class Pieces(ConcurrentQueue<byte[]> free) : InputStream
    {
        private readonly Queue<(byte[] Bytes, int Count)> _pieces = new();
        private int _offset;

        /// <returns>False: the source has more.</returns>
        public bool TryFill(Stream source, long bytesMax)
        {
            for (var count = PieceBytes; count == PieceBytes && bytesMax >= 0; bytesMax -= count)
            {
                var piece = free.TryDequeue(out var used) ? used : new byte[PieceBytes];
                count = source.ReadAtLeast(piece, PieceBytes, throwOnEndOfStream: false);
                _pieces.Enqueue((piece, count));
            }

            return bytesMax >= 0;
        }

        public override int Read(Span<byte> buffer)
        {
            if (!_pieces.TryPeek(out var piece))
            {
                return 0;
            }

            var count = Math.Min(buffer.Length, piece.Count - _offset);
            piece.Bytes.AsSpan(_offset, count).CopyTo(buffer);
            _offset += count;
            if (_offset == piece.Count)
            {
                free.Enqueue(_pieces.Dequeue().Bytes);
                _offset = 0;
            }

            return count;
        }
    }
}
