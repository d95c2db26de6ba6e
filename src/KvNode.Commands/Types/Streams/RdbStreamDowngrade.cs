using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>Turns the payload of a newer stream into that of Redis 7.0, for a reader that knows no other.</summary>
/// <remarks>Released entries go to a consumer with an empty name. Active times and the messages of producers are left out.</remarks>
internal ref struct RdbStreamDowngrade
{
    private readonly ReadOnlySpan<byte> _bytes;
    private RdbReader _reader;
    private bool _isLossy;

    private RdbStreamDowngrade(ReadOnlySpan<byte> bytes)
    {
        _bytes = bytes;
        _reader = new RdbReader(bytes[1..]);
    }

    private readonly int Position => _bytes.Length - _reader.BytesLeft;

    public static bool IsNeeded(ReadOnlySpan<byte> bytes) => RdbTypes.IsStream(bytes[0]) && bytes[0] > RdbTypes.Stream;

    /// <param name="bytes">The type byte and the value, for which it <see cref="IsNeeded"/>.</param>
    /// <param name="isLossy">The stream has released entries, or remembers messages.</param>
    /// <exception cref="RdbFormatException">The bytes are wrong.</exception>
    public static byte[] Of(ReadOnlySpan<byte> bytes, out bool isLossy)
    {
        using var to = new RespWriter { BytesMax = int.MaxValue };
        var downgrade = new RdbStreamDowngrade(bytes);
        downgrade.Write(to);
        isLossy = downgrade._isLossy;
        return to.Written.ToArray();
    }

    private static RdbFormatException Damaged() => new("a stream is damaged");

    private void Write(RespWriter to)
    {
        for (var strings = 2 * Count(); strings > 0; strings--)
        {
            _ = Text();
        }

        SkipNumbers(8);
        var groups = Count();
        to.Raw([RdbTypes.Stream]);
        to.Raw(_bytes[1..Position]);
        for (; groups > 0; groups--)
        {
            var start = Position;
            _ = Text();
            SkipNumbers(3);
            for (var pending = Count(); pending > 0; pending--)
            {
                _ = Take(StreamId.Bytes + sizeof(long));
                SkipNumbers(1);
            }

            to.Raw(_bytes[start..Position]);
            WriteConsumers(to);
        }

        if (_bytes[0] >= RdbTypes.StreamWithProducers)
        {
            SkipNumbers(2);
            _isLossy |= Count() > 0;
        }
    }

    private void WriteConsumers(RespWriter to)
    {
        using var named = new RespWriter { BytesMax = int.MaxValue };
        var count = 0;
        ReadOnlySpan<byte> namelessSeen = default, namelessIds = default;
        for (var consumers = Count(); consumers > 0; consumers--)
        {
            var name = Text();
            var seen = Take(2 * sizeof(long))[..sizeof(long)];
            var ids = Take(Count() * StreamId.Bytes);
            if (name is [0])
            {
                namelessSeen = seen;
                namelessIds = ids;
                continue;
            }

            named.Raw(name);
            named.Raw(seen);
            RdbWriter.WriteLength(named, ids.Length / StreamId.Bytes);
            named.Raw(ids);
            count++;
        }

        var released = _bytes[0] == RdbTypes.StreamWithReleasedEntries ? Take(Count() * StreamId.Bytes) : default;
        var hasNameless = !released.IsEmpty || !namelessSeen.IsEmpty;
        _isLossy |= !released.IsEmpty;
        RdbWriter.WriteLength(to, count + (hasNameless ? 1 : 0));
        if (hasNameless)
        {
            RdbWriter.WriteString(to, default);
            to.Raw(namelessSeen.IsEmpty ? new byte[sizeof(long)] : namelessSeen);
            RdbWriter.WriteLength(to, (namelessIds.Length + released.Length) / StreamId.Bytes);
            to.Raw(namelessIds);
            to.Raw(released);
        }

        to.Raw(named.Written);
    }

    private long Count() => _reader.TryReadCount(out var count) ? count : throw Damaged();

    private ReadOnlySpan<byte> Take(long count) => count <= int.MaxValue && _reader.TryReadBytes((int)count, out var bytes) ? bytes : throw Damaged();

    /// <summary>A string as it stands in the payload.</summary>
    private ReadOnlySpan<byte> Text()
    {
        var start = Position;
        return _reader.TrySkipString(out _) ? _bytes[start..Position] : throw Damaged();
    }

    private void SkipNumbers(int count)
    {
        for (; count > 0; count--)
        {
            _ = _reader.TryReadNumber(out var number) ? number : throw Damaged();
        }
    }
}
