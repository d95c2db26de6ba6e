using System.ComponentModel;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>
/// The few system calls that .NET does not offer or does not report truthfully.
/// </summary>
/// <remarks>
/// .NET's own flush calls (<c>RandomAccess.FlushToDisk</c>, <c>FileStream.Flush(true)</c>) lose the error of a failed
/// fsync, so every durability promise of KvNode goes through here. The symbols are looked up in the main program's
/// handle and not in libc's: only that lookup passes through the dynamic linker's global scope, so a fault injector
/// loaded with LD_PRELOAD is seen. On the portable path each public method has a twin in <see cref="PortableCalls"/>, does nothing, or says that it is
/// only for Linux. All methods may be called from any thread.
/// </remarks>
public static unsafe class Libc
{
    // A multiple of every page size. A kernel with larger huge pages gives us none.
    private const nuint HugePageBytes = 2 << 20;

    private const long NanosecondsPerMillisecond = 1_000_000;

    private static readonly LinuxAbi Abi = LinuxAbi.Current;

    private static readonly delegate* unmanaged<int, int> FdatasyncPointer =
        (delegate* unmanaged<int, int>)Export("fdatasync");

    private static readonly delegate* unmanaged<int, int> FsyncPointer =
        (delegate* unmanaged<int, int>)Export("fsync");

    private static readonly delegate* unmanaged<int, byte*, nint, long, nint> PwritePointer =
        (delegate* unmanaged<int, byte*, nint, long, nint>)Export("pwrite");

    private static readonly delegate* unmanaged<byte*, nuint, int, int> PollPointer =
        (delegate* unmanaged<byte*, nuint, int, int>)Export("poll");

    private static readonly delegate* unmanaged<byte*, int, int> OpenPointer =
        (delegate* unmanaged<byte*, int, int>)Export("open");

    private static readonly delegate* unmanaged<int, int> ClosePointer =
        (delegate* unmanaged<int, int>)Export("close");

    internal static readonly delegate* unmanaged<int, int, nint, int> FcntlPointer =
        (delegate* unmanaged<int, int, nint, int>)Export("fcntl");

    private static readonly delegate* unmanaged<int, nuint, void*, int> IoctlPointer =
        (delegate* unmanaged<int, nuint, void*, int>)Export("ioctl");

    // Not posix_fallocate: where the file system lacks the call, glibc writes a byte into each block instead.
    private static readonly delegate* unmanaged<int, int, long, long, int> FallocatePointer =
        (delegate* unmanaged<int, int, long, long, int>)Export("fallocate");

    private static readonly delegate* unmanaged<void*, nuint, int, int, int, long, void*> MmapPointer =
        (delegate* unmanaged<void*, nuint, int, int, int, long, void*>)Export("mmap");

    private static readonly delegate* unmanaged<void*, nuint, int> MunmapPointer =
        (delegate* unmanaged<void*, nuint, int>)Export("munmap");

    private static readonly delegate* unmanaged<void*, nuint, int, int> MadvisePointer =
        (delegate* unmanaged<void*, nuint, int, int>)Export("madvise");

    private static readonly delegate* unmanaged<nint, void*, nint, nint, void*, nint> SyscallPointer =
        (delegate* unmanaged<nint, void*, nint, nint, void*, nint>)Export("syscall");

    private static readonly delegate* unmanaged<byte*, nuint, byte*, nuint, byte*> MemmemPointer =
        (delegate* unmanaged<byte*, nuint, byte*, nuint, byte*>)Export("memmem");

    private static readonly delegate* unmanaged<uint> GeteuidPointer =
        (delegate* unmanaged<uint>)Export("geteuid");

    private static readonly delegate* unmanaged<int> GetpgrpPointer =
        (delegate* unmanaged<int>)Export("getpgrp");

    private static readonly delegate* unmanaged<int, int> TcgetpgrpPointer =
        (delegate* unmanaged<int, int>)Export("tcgetpgrp");

    private static readonly delegate* unmanaged<uint, uint> UmaskPointer =
        (delegate* unmanaged<uint, uint>)Export("umask");

    private static readonly delegate* unmanaged<int*> ErrnoPointer =
        (delegate* unmanaged<int*>)Export("__errno_location");

    private static long s_mappedBytes;

    /// <summary>The memory that this class has mapped and not unmapped yet.</summary>
    public static long MappedBytes => Interlocked.Read(ref s_mappedBytes);

    /// <summary>The user whose rights this process has: geteuid(2). Only for Linux.</summary>
    public static uint UserId => GeteuidPointer();

    /// <summary>Another process group, such as the shell, has the terminal of standard error: tcgetpgrp(3).</summary>
    public static bool IsBackgroundJob => !Platform.IsPortable && TcgetpgrpPointer(STDERR_FILENO) is > 0 and var foreground && foreground != GetpgrpPointer();

    /// <summary>Files that this process makes from now on are closed to everybody but its user and its group: umask(2).</summary>
    public static void CloseFilesToOthers()
    {
        if (!Platform.IsPortable)
        {
            _ = UmaskPointer(UmaskPointer(S_IRWXO) | S_IRWXO);
        }
    }

    /// <summary>Ends the process at once. <c>Environment.Exit</c> would run the handlers of a clean stop.</summary>
    [DoesNotReturn]
    public static void ExitNow(int code)
    {
        if (OperatingSystem.IsWindows())
        {
            Windows.ExitNow(code);
        }
        else
        {
            Unix.ExitNow(code);
        }

        throw new UnreachableException();
    }

    /// <summary>Programs that this process starts do not inherit the descriptor: fcntl(2). Only for Linux.</summary>
    public static void CloseOnExec(int file) => _ = FcntlPointer(file, F_SETFD, FD_CLOEXEC);

    /// <summary>Sleeps while the word has a value, until woken or the time is up; -1: no limit. Returns without a reason, too:
    /// futex(2), FUTEX_WAIT.</summary>
    internal static void FutexWait(int* word, int whileIs, int milliseconds)
    {
        var time = stackalloc byte[sizeof_timespec];
        *(long*)time = milliseconds / TimeSpan.MillisecondsPerSecond;
        *(long*)(time + offsetof_timespec__tv_nsec) = milliseconds % TimeSpan.MillisecondsPerSecond * NanosecondsPerMillisecond;
        _ = SyscallPointer(Abi.SYS_futex, word, FUTEX_WAIT_PRIVATE, whileIs, milliseconds < 0 ? null : time);
    }

    /// <summary>Wakes one who sleeps on the word: futex(2), FUTEX_WAKE.</summary>
    internal static void FutexWake(int* word) => _ = SyscallPointer(Abi.SYS_futex, word, FUTEX_WAKE_PRIVATE, 1, null);

    /// <summary>The other end of a pipe or a socket has closed it: poll(2).</summary>
    /// <param name="events">Further events that count.</param>
    internal static bool IsHungUp(int file, short events = 0)
    {
        var request = stackalloc byte[sizeof_pollfd];
        *(int*)request = file;
        *(short*)(request + offsetof_pollfd__events) = events;
        return PollPointer(request, 1, 0) > 0 && (*(short*)(request + offsetof_pollfd__revents) & (POLLERR | POLLHUP | (ushort)events)) != 0;
    }

    /// <summary>Writes a leading part of the bytes, on Linux mostly all: pwrite(2).</summary>
    /// <returns>Its length.</returns>
    /// <exception cref="IOException">Its HResult is the errno value.</exception>
    public static int WriteSome(SafeFileHandle file, string path, ReadOnlySpan<byte> bytes, long offset)
    {
        if (Platform.IsPortable)
        {
            // A write of .NET is all or an error, so the caller writes only the part that it needs.
            return 0;
        }

        using var descriptor = new Descriptor(file);
        fixed (byte* first = bytes)
        {
            var written = (int)PwritePointer(descriptor.Number, first, bytes.Length, offset);
            var error = written < 0 ? *ErrnoPointer() : 0;
            return error is 0 or EINTR ? Math.Max(written, 0) : throw new IOException($"{Marshal.GetPInvokeErrorMessage(error)} : '{path}'", error);
        }
    }

    /// <summary>Makes the file's data (and the metadata needed to read it) durable: fdatasync(2).</summary>
    /// <exception cref="SyncFailedException">The kernel reported an error. Written data may be lost; the caller must
    /// stop acknowledging and must not try again on this file.</exception>
    public static void SyncData(SafeFileHandle file, string path) => Sync(FdatasyncPointer, file, path, "fdatasync");

    /// <summary>Makes the file and all its metadata durable: fsync(2).</summary>
    /// <exception cref="SyncFailedException">As for <see cref="SyncData"/>.</exception>
    public static void SyncAll(SafeFileHandle file, string path) => Sync(FsyncPointer, file, path, "fsync");

    /// <summary>Makes creations, renames and removals in a directory durable: fsync(2) on the directory.</summary>
    /// <exception cref="SyncFailedException">As for <see cref="SyncData"/>.</exception>
    public static void SyncDirectory(string path)
    {
        if (Platform.IsPortable)
        {
            PortableCalls.SyncDirectory(path);
            return;
        }

        int fd;
        fixed (byte* name = PathBytes(path))
        {
            while ((fd = OpenPointer(name, O_RDONLY | Abi.O_DIRECTORY | O_CLOEXEC)) < 0)
            {
                var error = *ErrnoPointer();
                if (error != EINTR)
                {
                    throw new SyncFailedException("open", path, error);
                }
            }
        }

        try
        {
            Sync(FsyncPointer, fd, path, "fsync");
        }
        finally
        {
            _ = ClosePointer(fd);
        }
    }

    /// <returns>Null after any error, and on the portable path.</returns>
    internal static SafeFileHandle? OpenDirectoryOrNull(string path)
    {
        if (Platform.IsPortable)
        {
            return null;
        }

        fixed (byte* name = PathBytes(path))
        {
            var fd = OpenPointer(name, O_RDONLY | Abi.O_DIRECTORY | O_CLOEXEC);
            return fd < 0 ? null : new SafeFileHandle(fd, ownsHandle: true);
        }
    }

    /// <summary>ioctl(2). Only for Linux.</summary>
    internal static bool TryControl(SafeFileHandle file, uint request, void* argument)
    {
        using var descriptor = new Descriptor(file);
        return IoctlPointer(descriptor.Number, request, argument) == 0;
    }

    /// <summary>Gives an empty file this length: fallocate(2). Only for Linux.</summary>
    /// <returns>The errno value; 0: none.</returns>
    internal static int Allocate(SafeFileHandle file, long bytes)
    {
        using var descriptor = new Descriptor(file);
        return FallocatePointer(descriptor.Number, 0, 0, bytes) == 0 ? 0 : *ErrnoPointer();
    }

    /// <summary>Fresh zeroed memory straight from the kernel, so that giving it back really shrinks the process. Large memory is in huge
    /// pages where the system has them: random access to it is faster, and it costs fewer page faults.</summary>
    /// <exception cref="InsufficientMemoryException">The kernel refused.</exception>
    public static byte* MapMemory(nuint bytes)
    {
        if (Platform.IsPortable)
        {
            var allocated = PortableCalls.Allocate(bytes);
            _ = Interlocked.Add(ref s_mappedBytes, (long)RoundUp(bytes, (nuint)Environment.SystemPageSize));
            return allocated;
        }

        if (bytes < HugePageBytes)
        {
            return Map(bytes);
        }

        // A huge page begins at a multiple of its size, a mapping at any page.
        bytes = RoundUp(bytes, (nuint)Environment.SystemPageSize);
        var mapped = Map(bytes + HugePageBytes);
        var memory = (byte*)RoundUp((nuint)mapped, HugePageBytes);
        var before = (nuint)(memory - mapped);
        if (before > 0)
        {
            UnmapMemory(mapped, before);
        }

        if (before < HugePageBytes)
        {
            UnmapMemory(memory + bytes, HugePageBytes - before);
        }

        UseHugePages(memory, bytes);
        return memory;
    }

    /// <summary>Asks for huge pages wherever they fit into this memory. A kernel without them refuses, and the memory is as good.</summary>
    public static void UseHugePages(byte* start, nuint bytes)
    {
        var first = RoundUp((nuint)start, HugePageBytes);
        var end = (nuint)(start + bytes);
        if (first + HugePageBytes <= end && !Platform.IsPortable)
        {
            _ = MadvisePointer((byte*)first, end - first, MADV_HUGEPAGE);
        }
    }

    /// <summary>Puts fresh zeroed memory in the place of a mapping. Only for Linux.</summary>
    /// <exception cref="InsufficientMemoryException">The kernel refused.</exception>
    public static void ReplaceByMemory(byte* start, nuint bytes) => _ = Map(bytes, start);

    /// <summary>Removes the page table entries of a part of a mapped file. The pages stay in the cache, so an error changes nothing.</summary>
    public static void DropMappings(byte* start, nuint bytes)
    {
        if (!Platform.IsPortable)
        {
            _ = MadvisePointer(start, bytes, MADV_DONTNEED);
        }
    }

    /// <summary>Gives the whole pages among these bytes back to the kernel. Their content is lost.</summary>
    public static void DiscardPages(Span<byte> bytes)
    {
        var page = (nuint)Environment.SystemPageSize;
        fixed (byte* start = bytes)
        {
            var first = RoundUp((nuint)start, page);
            var end = ((nuint)start + (nuint)bytes.Length) / page * page;
            if (first < end)
            {
                DropMappings((byte*)first, end - first);
            }
        }
    }

    /// <summary>Gives back what <see cref="MapMemory"/> handed out; same address, same size.</summary>
    public static void UnmapMemory(byte* memory, nuint bytes)
    {
        if (Platform.IsPortable)
        {
            NativeMemory.Free(memory);
        }
        else
        {
            _ = MunmapPointer(memory, bytes);
        }

        _ = Interlocked.Add(ref s_mappedBytes, -(long)RoundUp(bytes, (nuint)Environment.SystemPageSize));
    }

    /// <summary>Whether bytes stand within others, in linear time and without memory of its own: memmem(3).</summary>
    public static bool Contains(ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> wanted)
    {
        if (Platform.IsPortable)
        {
            return LinearSearch.Contains(bytes, wanted);
        }

        fixed (byte* start = bytes, first = wanted)
        {
            return MemmemPointer(start, (nuint)bytes.Length, first, (nuint)wanted.Length) != null;
        }
    }

    internal static byte* TryMap(nuint bytes, int flags, int fd, long offset, byte* at = null)
    {
        var memory = MmapPointer(at, bytes, PROT_READ | PROT_WRITE, flags, fd, offset);
        if ((nint)memory == -1)
        {
            return null;
        }

        _ = Interlocked.Add(ref s_mappedBytes, at is null ? (long)RoundUp(bytes, (nuint)Environment.SystemPageSize) : 0);
        return (byte*)memory;
    }

    internal static byte* Map(nuint bytes, byte* at = null, int flags = 0)
    {
        var memory = TryMap(bytes, flags | MAP_PRIVATE | MAP_ANONYMOUS | (at == null ? 0 : MAP_FIXED), fd: -1, offset: 0, at);
        var error = *ErrnoPointer();
        return memory is null ? throw OutOfMemory($"mmap of {bytes} bytes", error) : memory;
    }

    /// <summary>Callers handle it as they handle a full heap.</summary>
    internal static Exception OutOfMemory(string call, int error) => OutOfMemory(call, new Win32Exception(error));

    /// <inheritdoc cref="OutOfMemory(string, int)"/>
    internal static Exception OutOfMemory(string call, Exception cause) => new InsufficientMemoryException($"{call} failed: {cause.Message}");

    private static nuint RoundUp(nuint value, nuint unit) => (value + unit - 1) / unit * unit;

    private static void Sync(delegate* unmanaged<int, int> call, SafeFileHandle file, string path, string name)
    {
        if (Platform.IsPortable)
        {
            PortableCalls.Sync(file, path);
            return;
        }

        using var descriptor = new Descriptor(file);
        Sync(call, descriptor.Number, path, name);
    }

    private static void Sync(delegate* unmanaged<int, int> call, int fd, string path, string name)
    {
        while (call(fd) != 0)
        {
            var error = *ErrnoPointer();
            if (error != EINTR)
            {
                throw new SyncFailedException(name, path, error);
            }
        }
    }

    internal static nint Export(string name) => Platform.IsPortable ? PortableCalls.Refusal : NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), name);

    /// <returns>0: this C library lacks the function, or this is the portable path.</returns>
    internal static nint TryExport(string name) => !Platform.IsPortable && NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), name, out var address) ? address : 0;

    private static byte[] PathBytes(string path) => System.Text.Encoding.UTF8.GetBytes(path + '\0');
}

/// <summary>A sync call failed: data believed written may be gone. Fatal for the node, never retried.</summary>
public sealed class SyncFailedException(string call, string path, int error)
    : IOException($"{call} of '{path}' failed: {new Win32Exception(error).Message} (errno {error})", error)
{
    /// <summary>See <see cref="SystemError"/>.</summary>
    public int Error { get; } = SystemError.OfCode(error);
}
