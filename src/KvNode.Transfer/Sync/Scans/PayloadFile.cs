using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>Reads a payload as a file with one key. So it takes the same way to a target as a key of a full sync, in pieces if it is long.</summary>
internal sealed class PayloadFile : IDisposable
{
    private static readonly byte[] EndWithoutChecksum = [0xFF, 0, 0, 0, 0, 0, 0, 0, 0];

    private readonly RespWriter _head = new() { BytesMax = int.MaxValue };
    private readonly Queue<ReadOnlyMemory<byte>> _parts = new();
    private readonly RdbFile _file;
    private ReadOnlyMemory<byte> _part;

    public PayloadFile() => _file = new RdbFile(new RdbInput(Read), TransferLimits.SourcePieceBytes, DataType.EncodingOf) { CopiesUnknown = true };

    public void Dispose()
    {
        _head.Dispose();
        _file.Dispose();
    }

    /// <summary>The payload is whole, and this program can find the end of its value.</summary>
    public static bool Reads(byte[] payload) => RdbPayload.TryOpen(payload, out var value, RdbVersion.Newest) && !value.IsEmpty
        && (DataType.EncodingOf(value[0]) is not null || RdbTypes.IsStream(value[0]) || value[0] == RdbTypes.Array);

    /// <summary>The payload is of a module type that KvNode has, in a version that it does not read.</summary>
    public static bool IsOtherVersion(byte[] payload) => DataType.EncodingOf(payload[0])?.IsOtherVersion(payload) == true;

    /// <summary>The caller reads the file to its end.</summary>
    /// <param name="expireAtMs">Negative: never.</param>
    public RdbFile OpenKey(int database, ReadOnlySpan<byte> key, long expireAtMs, byte[] payload)
    {
        Begin();
        _head.Raw([0xFE]);
        RdbWriter.WriteLength(_head, database);
        if (expireAtMs >= 0)
        {
            Span<byte> time = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(time, Math.Max(1, expireAtMs));
            _head.Raw([0xFC]);
            _head.Raw(time);
        }

        _head.Raw([payload[0]]);
        RdbWriter.WriteString(_head, key);
        return Open(payload.AsMemory(1..^RdbPayload.FooterBytes));
    }

    /// <summary>The same for the reply to FUNCTION DUMP.</summary>
    public RdbFile OpenLibraries(byte[] payload)
    {
        Begin();
        return Open(payload.AsMemory(..^RdbPayload.FooterBytes));
    }

    private void Begin()
    {
        // Only Valkey's name allows all types. The payload's version has said whether type 22 is Valkey's.
        _head.Reset();
        _head.Raw("VALKEY080"u8);
    }

    private RdbFile Open(ReadOnlyMemory<byte> body)
    {
        _parts.Enqueue(_head.Written.ToArray());
        _parts.Enqueue(body);
        _parts.Enqueue(EndWithoutChecksum);
        _file.Open();
        return _file;
    }

    private int Read(Span<byte> target)
    {
        while (_part.IsEmpty && _parts.TryDequeue(out var next))
        {
            _part = next;
        }

        var count = Math.Min(target.Length, _part.Length);
        _part.Span[..count].CopyTo(target);
        _part = _part[count..];
        return count;
    }
}
