using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>Turns the payload of a newer stream into that of Redis 7.0, for a reader that knows no other.</summary>
/// <remarks>Released entries go to a consumer with an empty name. Active times and the messages of producers are left out.</remarks>
internal ref struct RdbStreamDowngrade
{
    private readonly byte _type;
    private RdbStreamParts _parts;
    private bool _isLossy;

    private RdbStreamDowngrade(ReadOnlySpan<byte> bytes)
    {
        _type = bytes[0];
        _parts = new RdbStreamParts(bytes[1..]);
    }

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

    private void Write(RespWriter to)
    {
        for (var strings = 2 * _parts.Count(); strings > 0; strings--)
        {
            _ = _parts.Text();
        }

        _parts.SkipNumbers(8);
        var groups = _parts.Count();
        to.Raw([RdbTypes.Stream]);
        to.Raw(_parts.Since(0));
        for (; groups > 0; groups--)
        {
            var start = _parts.Position;
            _ = _parts.Text();
            _parts.SkipNumbers(3);
            for (var pending = _parts.Count(); pending > 0; pending--)
            {
                _ = _parts.Delivery();
            }

            to.Raw(_parts.Since(start));
            WriteConsumers(to);
        }

        if (_type >= RdbTypes.StreamWithProducers)
        {
            _parts.SkipNumbers(2);
            _isLossy |= _parts.Count() > 0;
        }
    }

    private void WriteConsumers(RespWriter to)
    {
        using var named = new RespWriter { BytesMax = int.MaxValue };
        var count = 0;
        ReadOnlySpan<byte> namelessSeen = default, namelessIds = default;
        for (var consumers = _parts.Count(); consumers > 0; consumers--)
        {
            var name = _parts.Text();
            var seen = _parts.Take(2 * sizeof(long))[..sizeof(long)];
            var ids = _parts.Ids();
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

        var released = _type == RdbTypes.StreamWithReleasedEntries ? _parts.Ids() : default;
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
}
