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

    private readonly object _gate = new();
    private readonly IObjectStore _store;
    private readonly IEnumerator<StoredObject> _planned;

    // Under the gate. The window has the objects that are fetched or being fetched, in the planned order.
    private readonly Queue<Fetch> _window = new();
    private readonly Queue<Fetch> _waiting = new();
    private bool _hasPlanned;
    private long _windowBytes;
    private int _threads;
    private bool _isDisposed;

    /// <param name="planned">In the order of the reads, with the sizes of a listing.</param>
    public ReadAhead(IObjectStore store, IEnumerable<StoredObject> planned)
    {
        _store = store;

        // The reader streams a larger one itself.
        _planned = planned.Where(static item => item.Bytes <= ArchiveLimits.ReadAheadBytesMax).GetEnumerator();
        _hasPlanned = _planned.MoveNext();
    }

    /// <summary>The requests that are under way at one time.</summary>
    public int FetchesMax { get; init; } = ArchiveLimits.FetchesMax;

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
            if (_threads < FetchesMax)
            {
                _threads++;
                new Thread(FetchAll, StackBytes) { Name = "archive-fetch", IsBackground = true }.Start();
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
        }

        try
        {
            using var source = _store.Open(fetch.Item.Name);
            var bytes = GC.AllocateUninitializedArray<byte>((int)fetch.Item.Bytes + 1);
            var count = source.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
            fetch.Content = count < bytes.Length ? new MemoryStream(bytes, 0, count, writable: false) : null;
        }
        catch (Exception e)
        {
            fetch.Failure = ExceptionDispatchInfo.Capture(e);
        }

        fetch.Done.SetResult();
        return true;
    }

    private sealed class Fetch(StoredObject item)
    {
        public StoredObject Item => item;

        public TaskCompletionSource Done { get; } = new();

        /// <summary>Null after a failure, and for an object that has grown since the listing.</summary>
        public MemoryStream? Content { get; set; }

        public ExceptionDispatchInfo? Failure { get; set; }
    }
}
