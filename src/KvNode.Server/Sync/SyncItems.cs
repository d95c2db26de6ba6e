using KvNode.Server.Commands;
using KvNode.Server.Rdb;
using KvNode.Server.Resp;
using KvNode.Storage;

namespace KvNode.Server.Sync;

/// <summary>Brings a value to a target as the commands that every Redis knows.</summary>
internal sealed class SyncItems(ISyncTarget target, SyncRefusals refusals) : IDisposable
{
    private const int ItemsMax = 100;

    private readonly RdbScratch _packed = new();
    private readonly RdbScratch _element = new();

    public void Dispose()
    {
        _packed.Dispose();
        _element.Dispose();
    }

    /// <summary>The caller writes one command that is no part of the stream.</summary>
    public RespWriter Begin(int database, ReadOnlySpan<byte> key) => target.Begin(database, ClusterSlots.Of(key), long.MaxValue);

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
