using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>Reads the trees of one committed state straight from LMDB's map.</summary>
/// <remarks>LMDB's own functions touch each page on their way, and so wait for the disk page by page. This reader knows the next page before it
/// touches it. So it can stop at a cold one, and read many ahead. Threads and the lifetime of spans are as for the transaction.</remarks>
/// <param name="transaction">Keeps the state. Of a write transaction, the reader shows the state that it began with.</param>
/// <param name="names">The key of each tree in the main database.</param>
/// <param name="damaged">See <see cref="LmdbEnvironment.Damaged"/>.</param>
internal sealed unsafe class TreeReader(MappedFile file, LmdbTransaction transaction, byte[][] names, Action<Exception>? damaged)
{
    /// <summary>LMDB's limit.</summary>
    public const int DepthMax = 32;

    // The first two pages are the meta pages, so no root has this number.
    private const ulong UnknownRoot = 0;

    private const int RecentLeavesMax = 64;

    private readonly Page[] _recentLeaves = new Page[RecentLeavesMax];
    private readonly ulong[] _roots = new ulong[names.Length];
    private readonly ColdPages _ahead = new();
    private readonly CheckedPages _checked = file.Checked;

    // The state of which these are the roots; 0: unknown.
    private nuint _state;
    private ulong _pages = CountPages(file);

    public MappedFile File { get; } = file;

    /// <summary>Null: a miss is trusted.</summary>
    public GapVerifier? Gaps { get; set; }

    /// <summary>A flush looks its keys up before it writes them, so that the disk reads all pages together which their changes will verify.</summary>
    public GapUse MissUse { get; set; }

    /// <summary>Set: the reader does not wait for the disk, and notes here what it lacks.</summary>
    public ColdPages? Cold { get; set; }

    /// <summary>Set: the reader serves the scrub. It notes here the pages that it reads from the disk, and its walks trust no earlier check of a page.</summary>
    public BorrowedPages? Borrowed { get; set; }

    /// <summary>A <see cref="ColdPageException"/> or damage has ended somebody's work since <see cref="Begin"/>.</summary>
    public bool WasInterrupted { get; set; }

    private ulong LastTransaction => Math.Max(*(ulong*)(File.Start + PageFile.TransactionAt), *(ulong*)(File.Start + File.PageBytes + PageFile.TransactionAt));

    /// <summary>The transaction has been renewed.</summary>
    /// <param name="state">Its number.</param>
    public void Begin(nuint state)
    {
        Cold = null;
        WasInterrupted = false;

        // LMDB takes the number first, and then copies the meta page. After two commits between these steps, it shows a later state than it says.
        var isExact = *(nuint*)(File.Start + ((long)(state & 1) * File.PageBytes) + PageFile.TransactionAt) == state;
        if (state != _state || !isExact)
        {
            _state = isExact ? state : 0;
            Array.Clear(_roots);
            Array.Clear(_recentLeaves);
            Gaps?.Forget();
            _pages = CountPages(File);
        }
    }

    /// <returns><see cref="PageFile.NoPage"/> for an empty tree.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ulong RootOf(int tree) => _roots[tree] is var root and not UnknownRoot ? root : _roots[tree] = ReadRoot(tree);

    /// <summary>The place for a leaf of this state in which a seek has ended. Many hashes share a place, so all users must seek in the same tree.</summary>
    public ref Page RecentLeaf(ulong hash) => ref _recentLeaves[hash % RecentLeavesMax];

    /// <summary>Finds a key. The caller is taken to read all of its value.</summary>
    public Lookup Find(int tree, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        value = default;
        var route = 0UL;
        var number = RootOf(tree);
        for (var depth = 0; number != PageFile.NoPage; depth++)
        {
            var page = TryRead(number, depth);
            if (page.IsMissing)
            {
                return Lookup.Cold;
            }

            if (page.IsLeaf)
            {
                var index = page.FindRecord(key, out var isFound);
                if (!isFound)
                {
                    return Gaps?.TryVerifyMiss(tree, key, route, page, index, MissUse) == false ? Lookup.Cold : Lookup.Absent;
                }

                value = ValueOf(page[index]);
                return !page[index].HasOwnPages || TryNeed(value) ? Lookup.Found : Lookup.Cold;
            }

            var node = page[page.FindChild(key)];
            route = node.Extend(route);
            number = node.Child;
        }

        return Lookup.Absent;
    }

    /// <summary>Goes down a tree at random, to see whether its pages are in memory.</summary>
    public void Sample(int tree)
    {
        var number = RootOf(tree);
        for (var depth = 0; number != PageFile.NoPage && File.IsCached(AddressOf(number)); depth++)
        {
            var page = TryRead(number, depth);
            var node = page[Random.Shared.Next(page.Count)];
            if (page.IsLeaf)
            {
                _ = node.HasOwnPages && File.IsCached(AddressOf(node.ValuePage));
                return;
            }

            number = node.Child;
        }
    }

    /// <summary>A branch or a leaf; <see cref="Page.IsMissing"/> if the reader must not wait for it.</summary>
    /// <param name="depth">The pages above it.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Page TryRead(ulong number, int depth)
    {
        var page = new Page(AddressOf(number));
        if (!File.IsCached(page.Start) && !MayWaitFor(page))
        {
            return default;
        }

        if (page.Number != number || page.IsLeaf == page.IsBranch || page.Count <= 0 || depth >= DepthMax)
        {
            ThrowDamaged(MDBResultCode.Corrupted);
        }

        if (!_checked.Contains(number))
        {
            Check(page);
            _checked.Add(number);
        }

        return page;
    }

    /// <summary>Verifies the header of a value's own pages, by which LMDB frees them.</summary>
    public void VerifyOwnPages(Node node)
    {
        var needed = (ulong)PageFile.PagesOfValue(OwnPagesOf(node).Length, File.PageBytes);
        var first = new Page(AddressOf(node.ValuePage));
        var kept = *(uint*)(first.Start + PageFile.OffsetsEndAt);
        var isSound = first.Number == node.ValuePage && first.Flags == PageFile.ValuePage && kept >= needed
            && !first.IsNewerThan(LastTransaction) && !node.DeniesValuePages(kept);

        // A value that became shorter may have kept its pages. A page that begins with its own number is not one of them.
        for (var number = node.ValuePage + needed; isSound && number < node.ValuePage + kept; number++)
        {
            var page = new Page(AddressOf(number));
            isSound = page.Number != number || page.Flags is not (PageFile.BranchPage or PageFile.LeafPage or PageFile.ValuePage);
        }

        if (!isSound)
        {
            ThrowDamaged(MDBResultCode.Corrupted);
        }
    }

    /// <summary>The value of a node in a leaf. It touches only the leaf.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> ValueOf(Node node) => node.HasOwnPages ? OwnPagesOf(node) : node.InlineValue;

    /// <summary>The caller is about to read these bytes of the map. The cold ones are read together, and not page by page.</summary>
    /// <returns>False: some are cold, and the reader must not wait.</returns>
    public bool TryNeed(ReadOnlySpan<byte> bytes)
    {
        if (IsCached(bytes))
        {
            return true;
        }

        Want(bytes);
        StartWanted();
        return Cold is null;
    }

    /// <summary>The value has pages of its own, and this process has written it or has verified it with its name.</summary>
    public bool WasVerified(ReadOnlySpan<byte> value) => File.MayHaveOwnPages(value) && _checked.Contains(FirstPageOf(value));

    /// <summary>A value of this state matches its checksum.</summary>
    public void NoteVerified(ReadOnlySpan<byte> value)
    {
        if (File.MayHaveOwnPages(value) && !WasVerified(value))
        {
            _checked.Add(FirstPageOf(value));
        }
    }

    public bool IsCached(ulong number) => File.IsCached(AddressOf(number));

    public bool IsCached(ReadOnlySpan<byte> bytes) => bytes.IsEmpty || File.IsCached(AddressOf(bytes), bytes.Length);

    /// <summary>Notes a page to be read ahead. <see cref="StartWanted"/> follows.</summary>
    public void Want(ulong number) => Want(AddressOf(number) - File.Start, File.PageBytes);

    /// <inheritdoc cref="Want(ulong)"/>
    public void Want(ReadOnlySpan<byte> bytes)
    {
        var offset = AddressOf(bytes) - File.Start;
        var first = offset / File.PageBytes * File.PageBytes;
        Want(first, (offset + bytes.Length - first + File.PageBytes - 1) / File.PageBytes * File.PageBytes);
    }

    /// <summary>Starts the reads, unless that is left to the owner of <see cref="Cold"/>.</summary>
    public void StartWanted()
    {
        _ahead.StartReading();
        _ahead.Clear();
    }

    [DoesNotReturn]
    public void ThrowCold()
    {
        WasInterrupted = true;
        throw new ColdPageException();
    }

    [DoesNotReturn]
    public void ThrowDamaged(MDBResultCode code)
    {
        WasInterrupted = true;
        LmdbException.Throw(code, "read of a page", damaged);
    }

    /// <summary>Verifies the offsets of a branch or leaf, the order of its keys, and that nothing of it is free.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public void Check(Page page)
    {
        if (!page.IsSound(File.PageBytes) || page.IsNewerThan(LastTransaction) || _checked.IsFreeOfNodes(page.Number))
        {
            ThrowDamaged(MDBResultCode.Corrupted);
        }

        for (var i = 0; page.IsLeaf && i < page.Count; i++)
        {
            if (page[i].HasOwnPages && _checked.IsFreeOfValues(page[i].ValuePage))
            {
                ThrowDamaged(MDBResultCode.Corrupted);
            }
        }
    }

    private void Want(long offset, long bytes)
    {
        Borrowed?.Note(offset, bytes);
        (Cold ?? _ahead).Add(File, offset, bytes);
    }

    private bool MayWaitFor(Page page)
    {
        Borrowed?.Note(page.Start - File.Start, File.PageBytes);
        if (Cold is null)
        {
            File.Disk?.WaitFor(page.Start - File.Start, File.PageBytes);
        }

        Cold?.Add(File, page.Start - File.Start, File.PageBytes);
        return Cold is null;
    }

    /// <summary>By the newer of the two meta pages. No state has more.</summary>
    private static ulong CountPages(MappedFile file) =>
        Math.Max(*(ulong*)(file.Start + PageFile.LastPageAt), *(ulong*)(file.Start + file.PageBytes + PageFile.LastPageAt)) + 1;

    private static byte* AddressOf(ReadOnlySpan<byte> bytes) => (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(bytes));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private byte* AddressOf(ulong number)
    {
        if (number >= _pages)
        {
            ThrowDamaged(MDBResultCode.PageNotFound);
        }

        return File.Start + (number * (ulong)File.PageBytes);
    }

    private ulong FirstPageOf(ReadOnlySpan<byte> value) => (ulong)(File.OffsetOf(value) / File.PageBytes);

    private ReadOnlySpan<byte> OwnPagesOf(Node node)
    {
        var first = AddressOf(node.ValuePage);
        _ = AddressOf(node.ValuePage + (((ulong)(uint)node.ValueBytes + (uint)PageFile.HeaderBytes - 1) / (ulong)File.PageBytes));
        return new ReadOnlySpan<byte>(first + PageFile.HeaderBytes, node.ValueBytes);
    }

    private ulong ReadRoot(int tree)
    {
        if (!transaction.TryGet(transaction.MainDatabase, names[tree], out var record) || record.Length != PageFile.TreeBytes)
        {
            ThrowDamaged(MDBResultCode.Corrupted);
        }

        return PageFile.RootOf(record);
    }

    /// <summary>The reader has no <see cref="Gaps"/> until this is disposed.</summary>
    public readonly ref struct TrustScope : IDisposable
    {
        private readonly TreeReader _reader;
        private readonly GapVerifier? _gaps;

        public TrustScope(TreeReader reader)
        {
            (_reader, _gaps) = (reader, reader.Gaps);
            reader.Gaps = null;
        }

        public void Dispose() => _reader.Gaps = _gaps;
    }
}

/// <summary>The result of <see cref="TreeReader.Find"/>.</summary>
internal enum Lookup : byte
{
    Absent,
    Found,

    /// <summary>A page on the way is not in memory, and the reader must not wait.</summary>
    Cold,
}
