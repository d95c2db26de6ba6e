using System.Buffers.Binary;
using System.IO.Hashing;

namespace KvNode.Storage.Snapshots;

/// <summary>
/// Writes a <c>state.bin</c> by being read: each call compresses as many more records as it needs. Memory is constant
/// (about 0.7 MiB), whatever the number of records and the size of their values. The longest name of an item comes on top.
/// </summary>
/// <remarks>One thread at a time, not bound to one thread. Owns the source.</remarks>
public sealed class SnapshotStream : IDisposable
{
    // The whole of one LZ4 block: a stage goes out as one block.
    private const int StageBytes = 256 * 1024;

    // A record takes at most about so many times its bytes on disk, in a page that is half empty.
    private const double DiskBytesPerByteMax = 2.5;

    private readonly IRecordSource _source;
    private readonly RecordEncoder _records;
    private readonly Lz4FrameWriter _frame;
    private readonly byte[] _stage = new byte[StageBytes];
    private readonly byte[] _packed;
    private int _stageLength;
    private int _packedOffset;
    private int _packedLength;
    private readonly Crc32 _crc = Crc32C.Begin();
    private Step _step;
    private long _contentBytes;
    private long _fileBytes;

    /// <param name="isForPeer">Another node reads it at once, so time counts more than size. The content keeps its own checksum.</param>
    /// <exception cref="ArgumentException">The header does not fit the format.</exception>
    public SnapshotStream(SnapshotHeader header, IRecordSource source, bool isForPeer = false)
    {
        _source = source;
        _records = new RecordEncoder(source);
        var encoded = SnapshotFormat.EncodeHeader(header);
        encoded.CopyTo(_stage, 0);
        _stageLength = encoded.Length;
        _frame = new Lz4FrameWriter(StageBytes, isFast: isForPeer);
        _packed = new byte[_frame.OutputBytesMax];
    }

    private enum Step
    {
        Begin,
        Records,
        End,
        Done,
    }

    /// <summary>Keys written so far: at the end, all of them.</summary>
    public long Count => _records.Count;

    /// <summary>The same without the records of the system database, such as users and indexes.</summary>
    public long UserKeys => _records.UserKeys;

    /// <summary>About how long the file will be, judged by what has been made of it. Before that: the disk that the records take.</summary>
    public long EstimatedBytes
    {
        get
        {
            var (records, bytes) = _source.Extent;
            if (_step != Step.Records || _contentBytes == 0)
            {
                return _step is Step.End or Step.Done ? _fileBytes : bytes;
            }

            // The share of the records is right if they are alike. The share of the disk's bytes is too low, but never by much.
            var ofBytes = (double)_contentBytes / Math.Max(1, bytes);
            var share = Math.Clamp((double)_records.Records / Math.Max(1, records), ofBytes, ofBytes * DiskBytesPerByteMax);
            return (long)(_fileBytes / Math.Min(1, share));
        }
    }

    /// <summary>Fills the buffer with the next bytes of the file; shorter only at the end, 0 after it.</summary>
    /// <exception cref="InvalidOperationException">The source broke a promise.</exception>
    public int Read(Span<byte> buffer)
    {
        var total = 0;
        while (total < buffer.Length)
        {
            if (_packedOffset == _packedLength && !Produce())
            {
                break;
            }

            var count = Math.Min(buffer.Length - total, _packedLength - _packedOffset);
            _packed.AsSpan(_packedOffset, count).CopyTo(buffer[total..]);
            _packedOffset += count;
            total += count;
        }

        return total;
    }

    public void Dispose() => _source.Dispose();

    /// <summary>Makes the next piece of the frame; false when all of it has been made.</summary>
    private bool Produce()
    {
        _packedOffset = 0;
        switch (_step)
        {
            case Step.Begin:
                _packedLength = _frame.Begin(_packed);
                _step = Step.Records;
                return true;
            case Step.Records:
                FillStage();
                _packedLength = _frame.Update(_stage.AsSpan(0, _stageLength), _packed);
                _contentBytes += _stageLength;
                _fileBytes += _packedLength;
                _stageLength = 0;
                return true;
            case Step.End:
                _packedLength = _frame.End(_packed);
                _step = Step.Done;
                return true;
            default:
                _packedLength = 0;
                return false;
        }
    }

    private void FillStage()
    {
        _stageLength += _records.Fill(_stage.AsSpan(_stageLength, StageBytes - SnapshotFormat.FooterBytes - _stageLength));
        var isEnd = _stageLength < StageBytes - SnapshotFormat.FooterBytes;
        if (isEnd)
        {
            _stage[_stageLength] = SnapshotFormat.EndRecord;
            BinaryPrimitives.WriteInt64LittleEndian(_stage.AsSpan(_stageLength + 1), _records.Count);
            _stageLength += SnapshotFormat.FooterBytes - sizeof(uint);
        }

        _crc.Append(_stage.AsSpan(0, _stageLength));
        if (isEnd)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(_stage.AsSpan(_stageLength), _crc.GetCurrentHashAsUInt32());
            _stageLength += sizeof(uint);
            _step = Step.End;
        }
    }
}
