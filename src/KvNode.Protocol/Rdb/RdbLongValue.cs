using System.IO.MemoryMappedFiles;
using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>Keeps one long value of a dump in a temporary file, and maps that. A Bloom filter has its header's numbers between its bits, and a stream names the
/// owners of its pending entries behind all of them. So their readers need the whole value, and the kernel can take the pages of a file back.</summary>
/// <param name="wholeBytesMax">A shorter value stays in memory.</param>
internal sealed unsafe class RdbLongValue(Func<FileStream> createFile, int wholeBytesMax) : IDisposable
{
    private FileStream? _file;
    private MemoryMappedFile? _map;
    private MemoryMappedViewAccessor? _view;
    private int _length;

    /// <summary>The value after <see cref="End"/>, until <see cref="Dispose"/>. Empty: it is short, and its writer still has it.</summary>
    public ReadOnlySpan<byte> Bytes => _view is null ? default : new((byte*)_view.SafeMemoryMappedViewHandle.DangerousGetHandle(), _length);

    /// <summary>Takes the bytes out of the value's writer if they are many.</summary>
    /// <exception cref="RdbFormatException">No span can have the value.</exception>
    public void TakeIfLong(RespWriter value)
    {
        if (value.Length > wholeBytesMax)
        {
            Take(value);
        }
    }

    /// <inheritdoc cref="TakeIfLong" path="/exception"/>
    public void End(RespWriter value)
    {
        if (_file is not null)
        {
            Take(value);
            _map = MemoryMappedFile.CreateFromFile(_file, mapName: null, capacity: 0, MemoryMappedFileAccess.Read, HandleInheritability.None, leaveOpen: true);
            _view = _map.CreateViewAccessor(offset: 0, _length, MemoryMappedFileAccess.Read);
        }
    }

    /// <summary>Forgets the value. The next one may follow.</summary>
    public void Dispose()
    {
        _view?.Dispose();
        _map?.Dispose();
        _file?.Dispose();
        (_view, _map, _file, _length) = (null, null, null, 0);
    }

    private void Take(RespWriter value)
    {
        if (value.Length > int.MaxValue - _length)
        {
            throw new RdbFormatException("a value of a module, or the groups of a stream, take more than 2 GiB there, which KvNode cannot read");
        }

        _file ??= createFile();
        _file.Write(value.Written);
        _length += value.Length;
        value.Reset();
    }
}
