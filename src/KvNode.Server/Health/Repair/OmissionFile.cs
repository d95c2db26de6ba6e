using System.Buffers.Binary;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Identity;
using KvNode.Server.Execution;

namespace KvNode.Server.Health;

/// <summary>Keeps the commands of the log that a single node has refused for damage, for as long as the log has them.</summary>
/// <remarks>
/// <para>The refusal depends on this node's disk. A restore from the archive and a member that joins later have the true value, and would execute the
/// write: a transfer that a client has retried a thousand times would be booked a thousand times. So they get the entry without it, and so does this
/// node's own replay.</para>
/// <para>PERSISTED in the file <c>refused</c>, little-endian, 32 bytes for each <see cref="Omission"/>: term u64, index u64, part u32, its bytes u32,
/// the bytes behind it u32, CRC-32C. Any thread may cut; the apply thread adds.</para>
/// </remarks>
internal sealed class OmissionFile : IOmissions
{
    private const string FileName = DataFiles.Refused;
    private const int RecordBytes = 32;
    private const int CheckedBytes = RecordBytes - sizeof(uint);

    // The file is written anew, without the entries that have left the log, when it has doubled and has at least so many records.
    private const int PrunedRecordsMin = 1024;

    private readonly string _directory;
    private readonly Lock _lock = new();
    private readonly Dictionary<(EntryId Entry, int Part), Omission[]> _ofParts = [];
    private volatile bool _isEmpty = true;

    // The sound records of the file; -1: it must be written anew.
    private int _written;
    private int _prunedAt = PrunedRecordsMin;

    /// <param name="remedyOfMember">The command for a member, whose store must not differ from the others'; null for a single node.</param>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    public OmissionFile(string directory, string? remedyOfMember = null)
    {
        _directory = directory;
        var bytes = File.Exists(FilePath) ? File.ReadAllBytes(FilePath) : [];
        for (var rest = bytes.AsSpan(); rest.Length >= RecordBytes; rest = rest[RecordBytes..])
        {
            if (Crc32C.Of(rest[..CheckedBytes]) == BinaryPrimitives.ReadUInt32LittleEndian(rest[CheckedBytes..]))
            {
                Take(rest);
            }
            else if (rest.Length > RecordBytes)
            {
                // A crash can tear only the last record, whose client has got no reply.
                throw new InvalidDataException($"the file '{FilePath}' is damaged. " + (remedyOfMember is null
                    ? $"To start, delete '{Path.GetFullPath(FilePath)}'; writes that got -CORRUPT may then be executed"
                    : $"Run {remedyOfMember}, and the node joins its cluster as a new member"));
            }
        }
    }

    private string FilePath => Path.Combine(_directory, FileName);

    public bool Has((EntryId Entry, int Part) part) => Find(part) is not null;

    public ReadOnlyMemory<byte> Cut(EntryId entry, int part, ReadOnlyMemory<byte> payload) =>
        Find((entry, part)) is { } omissions ? Omission.Cut(payload.Span, omissions) : payload;

    /// <summary>The omission is durable when this returns, unless the disk is full.</summary>
    /// <param name="beforeFirst">The last index that the log does not have any more.</param>
    public void Add((EntryId Entry, int Part) part, Omission omission, ulong beforeFirst)
    {
        Remember(part, omission);
        try
        {
            if (_written <= 0 || _written >= _prunedAt)
            {
                WriteAnew(beforeFirst);
                return;
            }

            using var file = File.OpenHandle(FilePath, FileMode.Open, FileAccess.Write);
            RandomAccess.Write(file, Encode(part, omission), (long)_written * RecordBytes);
            Libc.SyncData(file, FilePath);
            _written++;
        }
        catch (IOException e) when (e is not SyncFailedException)
        {
            // That matters only if the node restarts before a later record has been written.
            _written = -1;
        }
    }

    private static byte[] Encode((EntryId Entry, int Part) part, Omission omission)
    {
        var record = new byte[RecordBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(record, part.Entry.Term);
        BinaryPrimitives.WriteUInt64LittleEndian(record.AsSpan(8), part.Entry.Index);
        BinaryPrimitives.WriteInt32LittleEndian(record.AsSpan(16), part.Part);
        BinaryPrimitives.WriteInt32LittleEndian(record.AsSpan(20), omission.Bytes);
        BinaryPrimitives.WriteInt32LittleEndian(record.AsSpan(24), omission.BytesBehind);
        BinaryPrimitives.WriteUInt32LittleEndian(record.AsSpan(CheckedBytes), Crc32C.Of(record.AsSpan(0, CheckedBytes)));
        return record;
    }

    private void Take(ReadOnlySpan<byte> record)
    {
        var entry = new EntryId(BinaryPrimitives.ReadUInt64LittleEndian(record), BinaryPrimitives.ReadUInt64LittleEndian(record[8..]));
        var omission = new Omission(BinaryPrimitives.ReadInt32LittleEndian(record[20..]), BinaryPrimitives.ReadInt32LittleEndian(record[24..]));
        Remember((entry, BinaryPrimitives.ReadInt32LittleEndian(record[16..])), omission);
        _written++;
    }

    private void Remember((EntryId Entry, int Part) part, Omission omission)
    {
        lock (_lock)
        {
            _ofParts[part] = [.. _ofParts.GetValueOrDefault(part, []), omission];
            _isEmpty = false;
        }
    }

    private Omission[]? Find((EntryId Entry, int Part) part)
    {
        if (_isEmpty)
        {
            return null;
        }

        lock (_lock)
        {
            return _ofParts.GetValueOrDefault(part);
        }
    }

    private void WriteAnew(ulong beforeFirst)
    {
        byte[] bytes;
        lock (_lock)
        {
            foreach (var part in _ofParts.Keys.Where(part => part.Entry.Index <= beforeFirst))
            {
                _ = _ofParts.Remove(part);
            }

            bytes = [.. _ofParts.SelectMany(static pair => pair.Value.SelectMany(omission => Encode(pair.Key, omission)))];
        }

        DurableFile.Replace(_directory, FileName, bytes);
        _written = bytes.Length / RecordBytes;
        _prunedAt = Math.Max(PrunedRecordsMin, 2 * _written);
    }
}
