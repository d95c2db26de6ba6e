using System.Buffers;
using System.Buffers.Binary;
using KvNode.Native;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Storage.Snapshots;

/// <summary>Sorts any number of short records in bounded memory: an external merge sort. One thread.</summary>
/// <remarks>A snapshot has its keys by name, and the indexes of expiry have them by time. Each batch of records that goes into such an index
/// changes nearly all of its pages, so the writes of an install would grow with the square of the keys. Sorted as a whole, the index is written once.</remarks>
/// <param name="directory">Of its file, which has no name, and exists only once the records outgrow their memory.</param>
/// <param name="memoryBytes">For the records of one run, and later for the buffers of all runs.</param>
internal sealed class RecordSorter(string directory, int memoryBytes) : IDisposable
{
    // Each record is an object of its own.
    private const int ObjectBytes = 40;

    // Not yet a large object for the garbage collector.
    private const int BufferBytesMax = 64 * 1024;
    private const int BufferBytesMin = 4096;

    private readonly List<byte[]> _records = [];

    // The parts of the file. Each has sorted records: length 4, bytes.
    private readonly List<(long Start, long End)> _runs = [];
    private long _recordBytes;
    private SafeFileHandle? _file;
    private WriteBack? _pace;
    private long _fileBytes;

    /// <param name="record">The caller must not change it any more.</param>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Add(byte[] record)
    {
        _records.Add(record);
        _recordBytes += ObjectBytes + record.Length;
        if (_recordBytes > memoryBytes)
        {
            WriteRun();
        }
    }

    /// <summary>All records in byte order. Each is valid until the next one is taken. Nothing may be added any more.</summary>
    /// <exception cref="IOException">The file cannot be written or read.</exception>
    public IEnumerable<ReadOnlyMemory<byte>> Sort()
    {
        if (_file is null)
        {
            _records.Sort(KeyComparer.Instance);
            return _records.Select(static record => (ReadOnlyMemory<byte>)record);
        }

        WriteRun();

        // The records have no checksums, so a write that the disk has lost must show before they are read back.
        _pace!.Step();
        return Merge();
    }

    public void Dispose()
    {
        _records.Clear();
        _file?.Dispose();
    }

    private void WriteRun()
    {
        _file ??= NamelessFile.Create(directory);
        _pace ??= new WriteBack(_file);
        _records.Sort(KeyComparer.Instance);
        var start = _fileBytes;
        var buffer = new ArrayBufferWriter<byte>(BufferBytesMax);
        foreach (var record in _records)
        {
            if (buffer.WrittenCount + sizeof(int) + record.Length > BufferBytesMax)
            {
                Append(buffer.WrittenSpan);
                buffer.ResetWrittenCount();
            }

            var room = buffer.GetSpan(sizeof(int) + record.Length);
            BinaryPrimitives.WriteInt32LittleEndian(room, record.Length);
            record.CopyTo(room[sizeof(int)..]);
            buffer.Advance(sizeof(int) + record.Length);
        }

        Append(buffer.WrittenSpan);
        _runs.Add((start, _fileBytes));
        _records.Clear();
        _recordBytes = 0;
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        RandomAccess.Write(_file!, bytes, _fileBytes);
        _fileBytes += bytes.Length;
        _ = _pace!.Wrote(bytes.Length);
    }

    private IEnumerable<ReadOnlyMemory<byte>> Merge()
    {
        var bufferBytes = Math.Clamp(memoryBytes / _runs.Count, BufferBytesMin, BufferBytesMax);
        var next = new PriorityQueue<RunReader, RunReader>(Comparer<RunReader>.Create(static (x, y) => x.Current.Span.SequenceCompareTo(y.Current.Span)));
        foreach (var (start, end) in _runs)
        {
            Offer(new RunReader(_file!, start, end, bufferBytes));
        }

        while (next.TryDequeue(out var least, out _))
        {
            yield return least.Current;
            Offer(least);
        }

        void Offer(RunReader run)
        {
            if (run.MoveNext())
            {
                next.Enqueue(run, run);
            }
        }
    }

    private sealed class RunReader(SafeFileHandle file, long start, long end, int bufferBytes)
    {
        private byte[] _buffer = new byte[bufferBytes];
        private long _offset = start;

        // The bytes of the buffer that have not been taken yet.
        private ReadOnlyMemory<byte> _rest;

        public ReadOnlyMemory<byte> Current { get; private set; }

        public bool MoveNext()
        {
            if (_rest.IsEmpty && _offset == end)
            {
                return false;
            }

            Current = Take(BinaryPrimitives.ReadInt32LittleEndian(Take(sizeof(int)).Span));
            return true;
        }

        private ReadOnlyMemory<byte> Take(int bytes)
        {
            while (_rest.Length < bytes)
            {
                _buffer = _buffer.Length < bytes ? new byte[bytes] : _buffer;
                _rest.CopyTo(_buffer);
                var room = _buffer.AsSpan(_rest.Length, (int)Math.Min(_buffer.Length - _rest.Length, end - _offset));
                var count = RandomAccess.Read(file, room, _offset);
                if (count == 0)
                {
                    throw new IOException("the file of sorted records is cut short");
                }

                _offset += count;
                _rest = _buffer.AsMemory(0, _rest.Length + count);
            }

            var taken = _rest[..bytes];
            _rest = _rest[bytes..];
            return taken;
        }
    }
}
