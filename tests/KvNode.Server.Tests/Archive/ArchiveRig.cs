using System.Security.Cryptography;
using KvNode.Archive.Format;
using KvNode.Archive.Stores;
using KvNode.Archive.Writing;
using KvNode.Raft;
using KvNode.Raft.Snapshots;

namespace KvNode.Server.Tests.Archive;

/// <summary>A node whose log and clock the test moves. Its state is the hash of its entries.</summary>
internal sealed class ModelSource : IArchiveSource
{
    public List<LoggedEntry> Log { get; } = [new(new EntryId(1, 1), EntryKind.Empty, default)];

    public ulong Cluster { get; init; } = 0xA1;

    public ulong Term { get; set; } = 1;

    public long TimeMs { get; set; } = 1_800_000_000_000;

    public EntryId BeforeFirst { get; set; }

    public bool HasMajority { get; set; } = true;

    public Action? DuringBarrier { get; set; }

    public string Address { get; init; } = "here:1";

    /// <summary>A snapshot begins with these bytes.</summary>
    public byte[] Front { get; init; } = [];

    public (ShardNote Note, bool IsSuspended) Shard { get; set; } = (ShardNote.OfWholeCluster, false);

    public bool MembersMayUpload { get; set; }

    public int Verified { get; private set; }

    public int OpenSnapshots { get; private set; }

    public static byte[] StateOf(IEnumerable<LoggedEntry> entries, byte[]? before = null) =>
        entries.Aggregate(before ?? [], static (state, entry) => SHA256.HashData([.. state, .. BitConverter.GetBytes(entry.Id.Term), .. entry.Payload.Span]));

    public void Write(int count, int bytes = 10)
    {
        for (var i = 0; i < count; i++)
        {
            byte[] payload = [.. BitConverter.GetBytes(1L), .. BitConverter.GetBytes(++TimeMs), .. new byte[bytes]];
            Log.Add(new LoggedEntry(new EntryId(Term, (ulong)Log.Count + 1), EntryKind.Normal, payload));
        }
    }

    public EntryId SyncLast() => Log[^1].Id;

    public bool TryCatchUp(bool mayWait)
    {
        DuringBarrier?.Invoke();
        return HasMajority && mayWait;
    }

    public ulong? TermOf(ulong index) => index >= BeforeFirst.Index && index <= (ulong)Log.Count ? Log[(int)index - 1].Id.Term : null;

    public List<LoggedEntry> Read(ulong first, ulong last, Memory<byte> buffer)
    {
        var room = buffer.Length;
        return first <= BeforeFirst.Index ? [] : [.. Log[((int)first - 1)..(int)last].TakeWhile((entry, i) => (room -= entry.Payload.Length) >= 0 || i == 0)];
    }

    public bool AskMembersToUpload(ulong index) => MembersMayUpload;

    public (SnapshotLease State, long ClockMs) OpenSnapshot() => (Lease(new DiskRoom(static () => (1, 1)), TimeProvider.System), Log[^1].TimeMs);

    public SnapshotLease Lease(DiskRoom room, TimeProvider time) => new(() => new Snapshot(this), room, time);

    public HistoryLabel MakeLabel() => new(TimeMs, Parent: 0, Address);

    public void VerifyState(Stream state, string path)
    {
        using var bytes = new MemoryStream();
        state.CopyTo(bytes);
        Verified++;
        if (!Enumerable.Range(1, Log.Count).Any(count => StateOf(Log.Take(count)).AsSpan().SequenceEqual(bytes.ToArray().AsSpan(Math.Min(Front.Length, (int)bytes.Length)))))
        {
            throw new InvalidDataException($"{path} is damaged");
        }
    }

    private sealed class Snapshot : ISnapshotReader
    {
        private readonly ModelSource _source;
        private readonly MemoryStream _bytes;

        public Snapshot(ModelSource source)
        {
            (_source, _bytes, Meta) = (source, new MemoryStream([.. source.Front, .. StateOf(source.Log)]), new SnapshotMeta(source.Log[^1].Id, 0, [], default));
            source.OpenSnapshots++;
        }

        public SnapshotMeta Meta { get; }

        public long EstimatedBytes => _bytes.Length;

        public int Read(Span<byte> buffer) => _bytes.Read(buffer);

        public void Rewind() => _bytes.Position = 0;

        public void Dispose() => _source.OpenSnapshots--;
    }
}

/// <summary>Objects in memory. From a chosen step on every step fails, as for a process that was killed or a target that is down.</summary>
internal sealed class ModelStore : IObjectStore
{
    public SortedDictionary<string, byte[]> Objects { get; } = new(StringComparer.Ordinal);

    public List<string> Drafts { get; } = [];

    /// <summary>Each operation has a step before its effect, and each change one after it.</summary>
    public long StepsLeft { get; set; } = long.MaxValue;

    public bool RefusesDeletes { get; set; }

    public Action? BeforeCommit { get; set; }

    /// <summary>The size that the last writer of a large object has announced.</summary>
    public long ExpectedBytes { get; private set; }

    public string Location => "model";

    public List<StoredObject> List(string folder, string after = "")
    {
        Step();
        return
        [
            .. Objects.Where(pair => pair.Key.StartsWith(folder, StringComparison.Ordinal) && string.CompareOrdinal(pair.Key, after) > 0)
                .Select(pair => pair.Key.IndexOf('/', folder.Length) is >= 0 and var slash
                    ? new StoredObject(pair.Key[..(slash + 1)], 0)
                    : new StoredObject(pair.Key, pair.Value.Length))
                .Distinct(),
        ];
    }

    public Stream Open(string name)
    {
        Step();
        return new MemoryStream(Objects.GetValueOrDefault(name) ?? throw new FileNotFoundException(name));
    }

    public IObjectWriter Create(string name, double urgency = 0)
    {
        Step();
        Drafts.Add(name);
        return new Writer(this, name);
    }

    public void Delete(string name)
    {
        Step();
        _ = RefusesDeletes ? throw new UnauthorizedAccessException(name) : Objects.Remove(name);
        Step();
    }

    public void DeleteDrafts(string folder)
    {
        Step();
        _ = Drafts.RemoveAll(name => name.StartsWith(folder, StringComparison.Ordinal));
    }

    public void Dispose()
    {
    }

    private void Step()
    {
        if (StepsLeft-- <= 0)
        {
            throw new IOException("the target is down");
        }
    }

    private sealed class Writer(ModelStore store, string name) : IObjectWriter
    {
        private readonly MemoryStream _bytes = new();

        public void Expect(long bytes) => store.ExpectedBytes = bytes;

        public void Write(ReadOnlySpan<byte> bytes) => _bytes.Write(bytes);

        public void Commit()
        {
            store.BeforeCommit?.Invoke();
            store.Step();
            store.Objects[name] = store.Drafts.Remove(name) ? _bytes.ToArray() : throw new FileNotFoundException(name);
            store.Step();
        }

        public void Dispose() => _bytes.Dispose();
    }
}
