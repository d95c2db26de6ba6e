using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>The bound of a <see cref="SpillingMemory"/>, and the place of its file.</summary>
/// <param name="Spares">The source of the process's own memory; null: the kernel.</param>
public sealed record MemorySpill(string Directory, long FromBytes, SpareMemory? Spares = null)
{
    /// <summary>It takes at most so much memory of the process, as long as the disk has room. Any thread.</summary>
    public long FromBytes
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = FromBytes;
}

/// <summary>Memory that is given back as a whole: the process's own up to a bound, and beyond it a mapped file without a name.</summary>
/// <remarks>The kernel can write the file's pages out and take them back, so a small node can hold far more than its limit. Nobody syncs the file.
/// The portable path has no such file, and no bound. One thread maps.</remarks>
/// <param name="spill">Null: there is no bound.</param>
public sealed unsafe class SpillingMemory(MemorySpill? spill) : IDisposable
{
    private static readonly delegate* unmanaged<int, long, long, int> AllocatePointer =
        (delegate* unmanaged<int, long, long, int>)Libc.Export("posix_fallocate");

    private readonly List<(nint Memory, long Bytes, bool IsOwn)> _mappings = [];
    private SafeFileHandle? _file;
    private long _ownBytes;
    private long _spilledBytes;

    /// <summary>Bytes in the file. Any thread.</summary>
    public long SpilledBytes => Volatile.Read(ref _spilledBytes);

    /// <summary>Zeros that stay at their address until <see cref="Dispose"/>.</summary>
    /// <exception cref="InsufficientMemoryException">Neither the kernel nor the disk has room.</exception>
    /// <inheritdoc cref="SpareMemory.Take" path="/param[@name='isCleared']"/>
    public byte* Map(long bytes, bool isCleared = true)
    {
        var memory = _ownBytes + bytes > spill?.FromBytes ? TryMapFile(bytes) : null;
        try
        {
            if (memory is null)
            {
                _ownBytes += bytes;
                memory = spill?.Spares is { } spares ? spares.Take(bytes, isCleared) : Libc.MapMemory((nuint)bytes);
                _mappings.Add(((nint)memory, bytes, IsOwn: true));
            }
        }
        catch (InsufficientMemoryException)
        {
            if ((memory = TryMapFile(bytes)) is null)
            {
                throw;
            }
        }

        return memory;
    }

    /// <summary>A <see cref="Map"/> of this size may follow soon, and shall not wait for page faults.</summary>
    public void Prepare(long bytes)
    {
        if (_ownBytes + bytes <= spill?.FromBytes)
        {
            spill.Spares?.Prepare(bytes);
        }
    }

    /// <summary>Any thread, also one that serves clients: a file's blocks are freed on the thread pool.</summary>
    public void Dispose()
    {
        if (_file is not { } file)
        {
            Unmap();
            return;
        }

        _file = null;
        _ = Task.Run(() =>
        {
            Unmap();
            file.Dispose();
        });
    }

    private void Unmap()
    {
        foreach (var (memory, bytes, isOwn) in _mappings)
        {
            if (isOwn && spill?.Spares is { } spares)
            {
                spares.Return((byte*)memory, bytes);
            }
            else
            {
                Libc.UnmapMemory((byte*)memory, (nuint)bytes);
            }
        }

        _mappings.Clear();
    }

    /// <returns>Null: the disk has no room, or there is no file.</returns>
    internal byte* TryMapFile(long bytes)
    {
        try
        {
            // A page without a block raises SIGBUS on a full disk. A copy-on-write file system needs a new one for each page that is written again.
            if (Platform.IsPortable || spill is null || new Volume(spill.Directory).FreeBytes < _spilledBytes + bytes + bytes)
            {
                return null;
            }

            using var file = new Descriptor(_file ??= NamelessFile.Create(spill.Directory));
            int error;
            do
            {
                error = AllocatePointer(file.Number, _spilledBytes, bytes);
            }
            while (error == EINTR);

            var memory = error == 0 ? Libc.TryMap((nuint)bytes, MAP_SHARED, file.Number, _spilledBytes) : null;
            if (memory is not null)
            {
                var pages = (bytes + Environment.SystemPageSize - 1) / Environment.SystemPageSize;
                Volatile.Write(ref _spilledBytes, _spilledBytes + (pages * Environment.SystemPageSize));
                _mappings.Add(((nint)memory, bytes, IsOwn: false));
            }

            return memory;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
