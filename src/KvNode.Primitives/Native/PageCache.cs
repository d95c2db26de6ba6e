using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Asks and steers the kernel's cache of files. No call changes what a file holds, so errors are ignored, and the portable path makes none. Any thread.</summary>
public static unsafe class PageCache
{
    private static readonly delegate* unmanaged<void*, nuint, byte*, int> MincorePointer =
        (delegate* unmanaged<void*, nuint, byte*, int>)Libc.Export("mincore");

    private static readonly delegate* unmanaged<int, long, long, int, int> FadvisePointer =
        (delegate* unmanaged<int, long, long, int, int>)Libc.Export("posix_fadvise");

    private static readonly delegate* unmanaged<int, long, long, uint, int> SyncFileRangePointer =
        (delegate* unmanaged<int, long, long, uint, int>)Libc.Export("sync_file_range");

    private static bool s_mayNotAsk;

    /// <summary>Keeps <see cref="FindCached"/> from a call that would end the process. Call it before the first store opens.</summary>
    /// <returns>True: it would.</returns>
    public static bool AvoidFatalCall() => s_mayNotAsk = CallFilter.Kills((nint)MincorePointer);

    /// <summary>Tells for each page of a mapped file whether a read finds it in memory: mincore(2).</summary>
    /// <param name="start">The first byte of a page.</param>
    /// <param name="pages">Gets one byte for each page, with bit 0 set if the page is there. After an error all count as there.</param>
    public static void FindCached(byte* start, Span<byte> pages)
    {
        fixed (byte* answers = pages)
        {
            if (Platform.IsPortable || s_mayNotAsk || MincorePointer(start, (nuint)pages.Length * (nuint)Environment.SystemPageSize, answers) != 0)
            {
                pages.Fill(1);
            }
        }
    }

    /// <summary>Starts to read a part of the file, and does not wait for it.</summary>
    public static void StartReading(SafeFileHandle file, long offset, long bytes) => Advise(file, offset, bytes, POSIX_FADV_WILLNEED);

    /// <summary>A read through this handle brings only its own pages.</summary>
    public static void StopReadahead(SafeFileHandle file) => Advise(file, 0, 0, POSIX_FADV_RANDOM);

    /// <summary>Takes a part of the file out of memory, except for dirty and mapped pages.</summary>
    /// <param name="bytes">0: up to the end.</param>
    public static void Drop(SafeFileHandle file, long offset, long bytes) => Advise(file, offset, bytes, POSIX_FADV_DONTNEED);

    /// <summary>Hands the file's dirty pages to the disk and waits until it has taken them: sync_file_range(2). They are not durable yet.</summary>
    /// <returns>0, or the errno. The kernel reports a failed write once to each open file, so the next sync of this handle will not.</returns>
    internal static int WriteDirtyPages(SafeFileHandle file)
    {
        if (Platform.IsPortable)
        {
            return 0;
        }

        using var descriptor = new Descriptor(file);
        return SyncFileRangePointer(descriptor.Number, 0, 0, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) == 0 ? 0 : Marshal.GetLastSystemError();
    }

    private static void Advise(SafeFileHandle file, long offset, long bytes, int advice)
    {
        if (Platform.IsPortable)
        {
            return;
        }

        using var descriptor = new Descriptor(file);
        _ = FadvisePointer(descriptor.Number, offset, bytes, advice);
    }
}
