using System.Buffers.Text;
using System.Diagnostics;
using KvNode.Native;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Server.Admin;

/// <summary>Reads how much memory belongs to this process alone. It may be asked often: on Linux it allocates nothing. One thread.</summary>
internal sealed class AnonymousMemory(string statm = "/proc/self/statm") : IDisposable
{
    // To list all mappings is slow, so it gets only this share of the time.
    private const int ListingShare = 50;

    private readonly SafeFileHandle? _file = File.Exists(statm) ? File.OpenHandle(statm) : null;
    private long _listedBytes;
    private long _nextListing;

    /// <returns>Bytes; 0 on a Linux without <c>/proc</c>.</returns>
    public long Read()
    {
        if (!Platform.HasProcFiles)
        {
            return ProcessMemory.EstimateAnonymous();
        }

        // size resident shared ..., in pages. The shared ones are those of files.
        Span<byte> text = stackalloc byte[128];
        text = text[..(_file is null ? 0 : RandomAccess.Read(_file, text, fileOffset: 0))];
        text = text[(text.IndexOf((byte)' ') + 1)..];
        if (!Utf8Parser.TryParse(text, out long resident, out var length) || !Utf8Parser.TryParse(text[(length + 1)..], out long shared, out _))
        {
            return 0;
        }

        // The program itself is a mapped file. So 0 means that the kernel does not count them apart, as gVisor does not.
        return shared > 0 ? (resident - shared) * Environment.SystemPageSize : ReadFromMappings();
    }

    public void Dispose() => _file?.Dispose();

    private long ReadFromMappings()
    {
        var began = Stopwatch.GetTimestamp();
        if (began >= _nextListing)
        {
            _listedBytes = ProcessMemory.AnonymousOfMappings();
            _nextListing = began + ((Stopwatch.GetTimestamp() - began) * ListingShare);
        }

        return _listedBytes;
    }
}
