using System.IO.Hashing;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>Payloads of hashes whose fields have times: see <see cref="RdbTimedFields"/>.
/// The codec writes the form that Redis reads since 7.4, and for a file of Valkey that server's form.</summary>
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
        var leastMs = db.ClockOffset.ToWall(Math.Max(new Collection(db, key, ItemTimes.Tag).Times.FirstMs, db.ClockMs + 1));
        RdbTimedFields.WriteHead(to, leastMs, hash.Count);
        using var fields = hash.List() is { } listed ? WalkForLoad(listed) : hash.Scan();
        while (fields.MoveNext())
        {
            RdbTimedFields.Write(to, leastMs, fields.Name, fields.Value, db.ClockOffset.ToWall(hash.TimeOf(fields.Name)));
            step?.Invoke();
        }
    }

    public byte TypeIn(RdbFormat format, KeyspaceView db, ReadOnlySpan<byte> key, out string? gap)
    {
        gap = null;
        return format.IsValkey ? RdbTypes.ValkeyTimedHash : RdbTypes.TimedHash;
    }

    public void WriteAs(byte type, RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step)
    {
        if (type != RdbTypes.ValkeyTimedHash)
        {
            Write(to, db, key, step);
            return;
        }

        var hash = db.Hash(key);
        RdbWriter.WriteLength(to, hash.Count);
        using var fields = hash.Scan();
        while (fields.MoveNext())
        {
            RdbTimedFields.WriteForValkey(to, fields.Name, fields.Value, db.ClockOffset.ToWall(hash.TimeOf(fields.Name)));
            step?.Invoke();
        }
    }

    /// <summary>Leaves due fields out, so the key may be absent afterwards.</summary>
    public bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, RdbRules rules)
    {
        if (rules.Level < Since.FieldTtls)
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
                var timeMs = Math.Clamp(db.ClockOffset.FromWall(fields.TimeMs), rules.IsFromSource ? db.ClockMs + 1 : 1, ItemTimes.TimeMsMax);
                hash.ExpireAt(fields.Name, timeMs, keepsPlace: bytes[0] == RdbTypes.PackedTimedHash);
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
        var reversed = new Stack<(byte[] Name, long TimeMs)>();
        while (again.MoveNext())
        {
            var timeMs = Math.Min(again.TimeMs, ItemTimes.TimeMsMax);
            if (bytes[0] == RdbTypes.PackedTimedHash && reversed.Count < HashType.PackedFieldsMax)
            {
                // This form has the fields in their order, and HPEXPIREAT puts each before the others of its time.
                reversed.Push((again.Name.ToArray(), timeMs));
            }
            else
            {
                times.Add(again.Name, timeMs);
            }
        }

        foreach (var (name, timeMs) in reversed)
        {
            times.Add(name, timeMs);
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

    /// <summary>A server that loads a field puts it before the others of its time. So the fields with a time go in reverse.</summary>
    private static ItemCursor WalkForLoad(ListedMembers fields)
    {
        var timed = 0;
        while (timed < fields.Count && fields.TimeAt(timed) != 0)
        {
            timed++;
        }

        fields.Reverse(timed);
        return fields.Walk();
    }
}
