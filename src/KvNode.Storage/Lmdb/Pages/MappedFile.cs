using System.Buffers;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Native;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Storage.Lmdb;

/// <summary>LMDB's map of its data file, and which parts of it are in the page cache. Any thread.</summary>
/// <remarks>
/// <para>Asking the kernel costs more than a lookup. So an answer "cached" is remembered until the next <see cref="Forget"/>. An answer that
/// has become wrong costs a page fault and changes no result.</para>
/// <para>Only <see cref="Start"/> needs the environment to be open. All methods may still be called after it has been closed.</para>
/// </remarks>
internal sealed unsafe class MappedFile : IDisposable
{
    // The kernel cuts a request short at the device's readahead size, which is at least this by default.
    private const int RequestBytesMax = 128 << 10;

    // A slot: 16 bits of the epoch, 16 that tell groups with the same slot apart, and a bit for each page of the group.
    private const int GroupPages = 32;
    private const int SlotBits = 18;

    // A group is busy once so many of its pages were found cached since the last Forget.
    private const int BusyGroupPages = 3;

    // The store counts as cold for so long after a read has met a cold page.
    private const int ColdMilliseconds = 10_000;

    private static readonly int PageShift = BitOperations.Log2((uint)Environment.SystemPageSize);

    private readonly SafeFileHandle _file;
    private readonly ulong[] _slots = new ulong[1 << SlotBits];
    private readonly bool _isKernelRight;
    private ulong _epoch = 1UL << 48;
    private long _coldUntilMs;

    /// <param name="start">The map's first byte.</param>
    /// <param name="pages">The pages that the file has.</param>
    public MappedFile(string path, byte* start, int pageBytes, ulong pages)
    {
        _file = File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        PageCache.StopReadahead(_file);
        Start = start;
        PageBytes = pageBytes;
        Checked = new CheckedPages(pages, pageBytes);

        // A page that was just touched is in memory. A kernel that denies it would send every read to the disk's queue.
        Span<byte> first = stackalloc byte[1];
        _ = Volatile.Read(ref *start);
        PageCache.FindCached(start, first);
        _isKernelRight = (first[0] & 1) != 0;
    }

    public byte* Start { get; }

    /// <summary>The size of LMDB's pages.</summary>
    public int PageBytes { get; }

    public CheckedPages Checked { get; }

    /// <summary>Somebody has met a cold page in the last seconds.</summary>
    public bool HasColdPages => Environment.TickCount64 < ColdUntilMs;

    /// <summary>The end of these seconds, by <see cref="Environment.TickCount64"/>.</summary>
    public long ColdUntilMs => Volatile.Read(ref _coldUntilMs);

    /// <summary>For tests: a slow disk in the place of the page cache.</summary>
    internal IColdDisk? Disk { get; set; }

    /// <summary>A value with pages of its own begins right behind a page's header, where a leaf has its offsets. Outside of the map, any value may.</summary>
    public bool MayHaveOwnPages(ReadOnlySpan<byte> value) => (OffsetOf(value) & (PageBytes - 1)) == PageFile.HeaderBytes;

    /// <summary>Whether a read at this address finds its page in memory.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsCached(byte* address)
    {
        var page = (ulong)(address - Start) >> PageShift;
        return IsKnown(page) || Ask(page, isAlone: true);
    }

    /// <summary>The same for all pages of some bytes.</summary>
    public bool IsCached(byte* address, long bytes)
    {
        var last = (ulong)(address + bytes - 1 - Start) >> PageShift;
        for (var page = (ulong)(address - Start) >> PageShift; page <= last; page++)
        {
            if (page % GroupPages == 0 && SlotOf(page) == (TagOf(page) | uint.MaxValue))
            {
                // GETBIT must not take a step for each page of a long string.
                page += GroupPages - 1;
            }
            else if (!IsKnown(page) && !Ask(page, isAlone: last - page < 2))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The page in which a node lies.</summary>
    public Page PageOf(Node node) => new(node.Start - ((node.Start - Start) & (PageBytes - 1)));

    public long OffsetOf(ReadOnlySpan<byte> bytes) => (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(bytes)) - Start;

    /// <summary>The kernel is asked again about all pages: it may have evicted some.</summary>
    public void Forget() => Volatile.Write(ref _epoch, _epoch + (1UL << 48));

    /// <summary>Starts to read a part of the file, and does not wait for it.</summary>
    public void StartReading(long offset, long bytes)
    {
        if (Disk is { } disk)
        {
            disk.StartReading(offset, bytes);
            return;
        }

        try
        {
            for (var done = 0L; done < bytes; done += RequestBytesMax)
            {
                PageCache.StartReading(_file, offset + done, Math.Min(bytes - done, RequestBytesMax));
            }
        }
        catch (ObjectDisposedException)
        {
            // Another state has taken this one's place.
        }
    }

    /// <summary>Waits for the end of what <see cref="StartReading"/> has started.</summary>
    public void WaitFor(long offset, long bytes)
    {
        if (Disk is { } disk)
        {
            disk.WaitFor(offset, bytes);
            return;
        }

        Span<byte> last = stackalloc byte[1];
        try
        {
            for (var done = 0L; done < bytes; done += RequestBytesMax)
            {
                var length = (int)Math.Min(bytes - done, RequestBytesMax);
                _ = RandomAccess.Read(_file, last, offset + done + length - 1);
                if (!IsCached(Start + offset + done, length))
                {
                    ReadIntoOwnCache(offset + done, length);
                }
            }
        }
        catch (Exception e) when (e is ObjectDisposedException or IOException)
        {
            // The command meets the error itself when it reads the page.
        }
    }

    /// <summary>Takes the pages out of the process's page tables, in steps, while the environment is open. One munmap(2) of gigabytes
    /// would hold up each thread that maps memory meanwhile.</summary>
    /// <param name="usedBytes">At most the size of the map.</param>
    public void DropMappings(long usedBytes)
    {
        const long StepBytes = 16L << 20;
        for (var offset = 0L; offset < usedBytes; offset += StepBytes)
        {
            Libc.DropMappings(Start + offset, (nuint)Math.Min(StepBytes, usedBytes - offset));
        }
    }

    /// <summary>Takes whole pages out of the page cache, while the environment is open. The kernel keeps those that the process still maps.</summary>
    public void Evict(long offset, long bytes)
    {
        Libc.DropMappings(Start + offset, (nuint)bytes);
        PageCache.Drop(_file, offset, bytes);
    }

    public void Dispose() => _file.Dispose();

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool IsKnown(ulong page)
    {
        var slot = SlotOf(page);
        return (slot & ~(ulong)uint.MaxValue) == TagOf(page) && ((uint)slot & (1u << (int)(page % GroupPages))) != 0;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ref ulong SlotOf(ulong page) => ref _slots[(page / GroupPages) & ((1 << SlotBits) - 1)];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ulong TagOf(ulong page) => _epoch | ((ulong)(ushort)((page / GroupPages) >> SlotBits) << 32);

    private int CountKnownInGroup(ulong page)
    {
        var slot = SlotOf(page);
        return (slot & ~(ulong)uint.MaxValue) == TagOf(page) ? BitOperations.PopCount((uint)slot) : 0;
    }

    /// <summary>ZFS reads into a cache of its own, and only a page fault fills the page cache. After the read that fault does not wait for
    /// the disk, so the pages count as cached.</summary>
    private void ReadIntoOwnCache(long offset, int bytes)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(bytes);
        try
        {
            _ = RandomAccess.Read(_file, buffer.AsSpan(0, bytes), offset);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }

        for (var page = (ulong)offset >> PageShift; page <= (ulong)(offset + bytes - 1) >> PageShift; page++)
        {
            Remember(page, 1);
        }
    }

    /// <param name="bits">One for each cached page from <paramref name="first"/> to the end of its group.</param>
    private void Remember(ulong first, ulong bits)
    {
        // Two threads may overwrite each other's bits. The next reader asks again.
        var tag = TagOf(first);
        var slot = SlotOf(first) is var old && (old & ~(ulong)uint.MaxValue) == tag ? old : tag;
        SlotOf(first) = slot | (bits << (int)(first % GroupPages));
    }

    /// <param name="isAlone">Nobody is about to ask for the next pages.</param>
    private bool Ask(ulong page, bool isAlone)
    {
        // While the kernel evicts, a page that nobody reads may be gone the next moment. So only a busy group is asked for as a whole.
        var isSingle = isAlone && HasColdPages && CountKnownInGroup(page) < BusyGroupPages;
        var first = isSingle ? page : page - (page % GroupPages);
        Span<byte> cached = stackalloc byte[GroupPages];
        cached = cached[..(isSingle ? 1 : GroupPages)];
        if (Disk is { } disk)
        {
            disk.FindCached((long)first << PageShift, cached);
        }
        else if (_isKernelRight)
        {
            PageCache.FindCached(Start + (first << PageShift), cached);
        }
        else
        {
            cached.Fill(1);
        }

        var bits = 0UL;
        for (var i = 0; i < cached.Length; i++)
        {
            bits |= (ulong)(cached[i] & 1) << i;
        }

        Remember(first, bits);
        if ((cached[(int)(page - first)] & 1) != 0)
        {
            return true;
        }

        Volatile.Write(ref _coldUntilMs, Environment.TickCount64 + ColdMilliseconds);
        return false;
    }
}

/// <summary>The page cache as <see cref="MappedFile"/> uses it. Offsets are bytes of the data file.</summary>
internal interface IColdDisk
{
    /// <inheritdoc cref="PageCache.FindCached"/>
    void FindCached(long offset, Span<byte> pages);

    void StartReading(long offset, long bytes);

    /// <summary>Also stands for the page fault of a reader that touches a cold branch or leaf.</summary>
    void WaitFor(long offset, long bytes);
}
