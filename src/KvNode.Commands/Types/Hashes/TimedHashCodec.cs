using System.IO.Hashing;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>Payloads of hashes whose fields have times: see <see cref="RdbTimedFields"/>. It writes the form that Redis reads since 7.4.</summary>
internal sealed class TimedHashCodec : IRdbCodec
{
    public IReadOnlyList<RdbEncoding> Encodings { get; } =
    [
        new(RdbTypes.TimedHash, RdbForm.TimedFields),
        new(RdbTypes.PackedTimedHash, RdbForm.TimedFields),
        new(RdbTypes.ValkeyTimedHash, RdbForm.TimedFields),
    ];

    public void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step)
    {
        var hash = db.Hash(key);
        var leastMs = Math.Max(new Collection(db, key, ItemTimes.Tag).Times.FirstMs, db.ClockMs + 1);
        RdbTimedFields.WriteHead(to, leastMs, hash.Count);
        using var fields = hash.Scan();
        while (fields.MoveNext())
        {
            RdbTimedFields.Write(to, leastMs, fields.Name, fields.Value, hash.TimeOf(fields.Name));
            step?.Invoke();
        }
    }

    /// <summary>Leaves due fields out, so the key may be absent afterwards.</summary>
    public bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, RdbRules rules)
    {
        if (rules.Level < ClusterLevel.Second)
        {
            return false;
        }

        using var fields = new RdbTimedFields(bytes);
        using var hash = db.Hash(key);
        var isEmpty = true;
        for (; fields.MoveNext(); isEmpty = false)
        {
            if (fields.Name.Length > rules.NameBytesMax || !(hash.Set(fields.Name, fields.Value) || rules.Overwrites))
            {
                return false;
            }

            // A source deletes its due fields itself, and the key must be there for its next piece.
            if (fields.TimeMs != 0)
            {
                hash.ExpireAt(fields.Name, Math.Clamp(fields.TimeMs, rules.IsFromSource ? db.ClockMs + 1 : 1, ItemTimes.TimeMsMax));
            }
        }

        return !isEmpty && fields.IsComplete;
    }

    public (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes) => RdbTimedFields.Measure(bytes);

    public bool TryRewrite(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, ICommandSink sink)
    {
        using (var fields = new RdbTimedFields(bytes))
        {
            while (fields.MoveNext())
            {
                sink.Add(HashType.SetCommand(sink), key, fields.Name, fields.Value);
            }

            if (!fields.IsComplete)
            {
                throw new RdbFormatException("a value is damaged");
            }
        }

        using var again = new RdbTimedFields(bytes);
        using var times = new FieldTimeWriter(key, sink);
        while (again.MoveNext())
        {
            times.Add(again.Name, Math.Min(again.TimeMs, ItemTimes.TimeMsMax));
        }

        times.End();
        return true;
    }

    /// <summary>Without times it is that of a plain hash.</summary>
    public UInt128? Digest(ReadOnlySpan<byte> bytes)
    {
        using var fields = new RdbTimedFields(bytes);
        var sum = UInt128.Zero;
        while (fields.MoveNext())
        {
            sum += XxHash128.HashToUInt128(fields.Name, seed: unchecked((long)XxHash128.HashToUInt128(fields.Value) + Math.Min(fields.TimeMs, ItemTimes.TimeMsMax)));
        }

        return fields.IsComplete ? sum : null;
    }
}
