using KvNode.Storage;

namespace KvNode.Transfer.Sync;

/// <summary>Brings a value to a target as the commands that every Redis knows.</summary>
internal sealed class SyncItems(ISyncTarget target, SyncRefusals refusals) : IDisposable
{
    private const int ItemsMax = 100;

    private readonly RdbScratch _packed = new();
    private readonly RdbScratch _element = new();

    /// <summary>The place in the source's stream of the write that the commands stand for; by default they are no part of the stream.</summary>
    public long Offset { get; init; } = long.MaxValue;

    public void Dispose()
    {
        _packed.Dispose();
        _element.Dispose();
    }

    /// <summary>The caller writes one command.</summary>
    public RespWriter Begin(int database, ReadOnlySpan<byte> key) => target.Begin(database, ClusterSlots.Of(key), Offset);

    /// <inheritdoc cref="AmbiguousValues.IsOne"/>
    public bool IsAmbiguous(ReadOnlySpan<byte> value) => AmbiguousValues.IsOne(value, _packed);

    /// <summary>Adds elements to what the target has of the key.</summary>
    public void Add(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload)
    {
        if (!TryAdd(database, key, payload, static () => { }))
        {
            refusals.Add(NameOf(payload[0]), "the target does not take it");
        }
    }

    /// <param name="added">Called after each command.</param>
    /// <returns>False: there are no such commands for this type.</returns>
    public bool TryAdd(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload, Action added)
    {
        if (!RdbValue.TryOpen(payload, _packed, out var value))
        {
            return false;
        }

        while (value.HasMore)
        {
            var command = Begin(database, key);
            var begin = command.Length;
            command.Bulk(CommandFor(value.Kind));
            command.Bulk(key);
            var words = 2;
            for (var items = 0; items < ItemsMax && value.HasMore; items++)
            {
                words += AddItem(command, ref value);
            }

            command.InsertArrayHeader(begin, words);
            added();
        }

        return true;
    }

    /// <summary>Makes a stream that the target does not have, see <see cref="AmbiguousValues.WriteStream"/>.</summary>
    /// <param name="added">Called before each entry.</param>
    public void AddStream(int database, byte[] key, ReadOnlySpan<byte> value, Action added) => AmbiguousValues.WriteStream(
        value,
        key,
        empty =>
        {
            using var payload = new RespWriter { BytesMax = int.MaxValue };
            payload.Raw(empty);
            RdbPayload.Close(payload);
            Begin(database, key).Command("RESTORE"u8.ToArray(), key, "0"u8.ToArray(), payload.Written.ToArray());
        },
        () =>
        {
            added();
            return Begin(database, key);
        });

    /// <summary>Writes a RESTORE of the source as other commands if its value is ambiguous.</summary>
    /// <param name="key">Its name at the target.</param>
    /// <returns>False: the target can get the command as it is.</returns>
    public bool TryReplaceRestore(int database, ReadOnlySpan<byte> key, CommandArgs args)
    {
        if (args.Count < 4 || !RdbPayload.TryOpen(args[3], out var value, ClusterLevel.OfThisProgram) || value.IsEmpty || !IsAmbiguous(value))
        {
            return false;
        }

        Begin(database, key).Command("DEL"u8, key);
        if (!TryAdd(database, key, value, static () => { }))
        {
            AddStream(database, key.ToArray(), value, static () => { });
        }

        if (!args[2].SequenceEqual("0"u8))
        {
            Begin(database, key).Command((args.HasWord(4, "ABSTTL"u8) ? "PEXPIREAT"u8 : "PEXPIRE"u8).ToArray(), key.ToArray(), args[2].ToArray());
        }

        return true;
    }

    private static string NameOf(byte type) => type switch
    {
        7 => "value of a module",
        24 or 25 => "hash whose fields expire",
        _ => $"value of type {type}",
    };

    private static ReadOnlySpan<byte> CommandFor(ValueKind kind) => kind switch
    {
        ValueKind.List => "RPUSH"u8,
        ValueKind.Set => "SADD"u8,
        ValueKind.SortedSet => "ZADD"u8,

        // HSET takes one field only before Redis 4.
        ValueKind.Hash => "HMSET"u8,
        _ => "SET"u8,
    };

    /// <returns>The number of its words.</returns>
    private int AddItem(RespWriter command, ref RdbValue value)
    {
        var first = Read(ref value);
        if (value.Kind is not (ValueKind.Hash or ValueKind.SortedSet))
        {
            command.Bulk(first);
            return 1;
        }

        if (value.Kind == ValueKind.Hash)
        {
            command.Bulk(first);
            command.Bulk(Read(ref value));
            return 2;
        }

        // The score stands behind the member there, and before it here.
        var member = first.ToArray();
        command.Bulk(Read(ref value));
        command.Bulk(member);
        return 2;
    }

    private ReadOnlySpan<byte> Read(ref RdbValue value) =>
        value.TryRead(_element, out var element) ? element : throw new RdbFormatException("a value is damaged");
}
