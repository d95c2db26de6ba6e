using System.Buffers.Text;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Server.Hosting;

/// <summary>Reads how much memory belongs to this process alone. It allocates nothing, so it may be asked often.</summary>
internal sealed class AnonymousMemory : IDisposable
{
    private const string FileName = "/proc/self/statm";

    private readonly SafeFileHandle? _file = File.Exists(FileName) ? File.OpenHandle(FileName) : null;

    /// <returns>Bytes; 0 where there is no <c>/proc</c>.</returns>
    public long Read()
    {
        // size resident shared ..., in pages. The shared ones are those of files.
        Span<byte> text = stackalloc byte[128];
        text = text[..(_file is null ? 0 : RandomAccess.Read(_file, text, fileOffset: 0))];
        text = text[(text.IndexOf((byte)' ') + 1)..];
        return Utf8Parser.TryParse(text, out long resident, out var length) && Utf8Parser.TryParse(text[(length + 1)..], out long shared, out _)
            ? (resident - shared) * Environment.SystemPageSize
            : 0;
    }

    public void Dispose() => _file?.Dispose();
}
