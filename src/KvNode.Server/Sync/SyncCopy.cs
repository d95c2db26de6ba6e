using KvNode.Server.Commands;
using KvNode.Server.Rdb;
using KvNode.Server.Resp;
using KvNode.Storage;

namespace KvNode.Server.Sync;

/// <summary>Brings a file of keys to a target: each as the payload that it has, or as commands where the target does not know that.</summary>
/// <param name="start">Names the copy.</param>
/// <param name="copied">Called after each key, with what was read.</param>
internal sealed class SyncCopy(ISyncTarget target, SyncRules rules, SyncRefusals refusals, SyncProgress progress, SyncPlace start, Action copied) : IDisposable
{
    private const int ItemsMax = 100;

    private readonly RespWriter _payload = new() { BytesMax = int.MaxValue };
    private readonly RdbScratch _packed = new();
    private readonly RdbScratch _element = new();

    // By the first byte of the payload: whether the target takes it.
    private readonly Dictionary<byte, bool> _types = [];
    private SyncPlace _place = start;
    private bool _holds;

    public void Dispose()
    {
        _payload.Dispose();
        _packed.Dispose();
        _element.Dispose();
    }

    /// <param name="flushes">The target loses all its keys first.</param>
    /// <param name="holds">The source's later writes will follow.</param>
    /// <returns>The place of the last step.</returns>
    /// <exception cref="RdbFormatException">The bytes are wrong.</exception>
    public SyncPlace Run(RdbFile file, bool flushes, bool holds)
    {
        _holds = holds;
        file.Open();

        // From here on the target does not go on where an earlier copy was.
        Commit();
        if (flushes)
        {
            target.AddForAll(0, "*1\r\n$8\r\nFLUSHALL\r\n"u8);
        }

        while (file.MoveNext())
        {
            Add(file);
            copied();
            CommitIfFull();
        }

        for (var notes = file.ModuleNotes; notes > 0; notes--)
        {
            refusals.Add("data of a module", "it belongs to no key, so no command brings it");
        }

        Commit();
        target.Wait();
        copied();
        return _place;
    }

    private void Commit() => target.Commit(_place = _place with { Offset = _place.Offset + 1 });

    private void CommitIfFull()
    {
        if (target.Bytes >= Limits.SyncBatchBytes || target.Count >= Limits.SyncBatchCommands)
        {
            Commit();
        }
    }

    private void Add(RdbFile file)
    {
        if (file.IsLibrary)
        {
            _payload.Reset();
            _payload.Command("FUNCTION"u8.ToArray(), "LOAD"u8.ToArray(), "REPLACE"u8.ToArray(), file.Value.ToArray());
            target.AddForAll(0, _payload.Written);
            return;
        }

        if (!rules.Keys.Has(file.Key))
        {
            progress.KeysLeftOut += file.IsFurtherPiece ? 0 : 1;
            return;
        }

        var database = rules.DatabaseOf(file.Database, target);
        var key = rules.Keys.NameOf(file.Key);
        if (file.IsFurtherPiece)
        {
            AddItems(database, key, file.Value);
        }
        else
        {
            progress.Keys++;
            if (AmbiguousValues.IsOne(file.Value, _packed))
            {
                AddAmbiguous(database, key.ToArray(), file.Value);
            }
            else
            {
                AddValue(database, key, file.Value);
            }
        }

        // A key whose time passes between two pieces would come back.
        if (file.ExpireAtMs != 0 && !file.HasFurtherPieces)
        {
            var time = CommandNumbers.Text(_holds ? HeldTimes.Hold(file.ExpireAtMs) : file.ExpireAtMs);
            Begin(database, key).Command("PEXPIREAT"u8.ToArray(), key.ToArray(), time);
            _place = _place with { HoldsTimes = _holds };
        }
    }

    private RespWriter Begin(int database, ReadOnlySpan<byte> key) => target.Begin(database, ClusterSlots.Of(key), long.MaxValue);

    private void AddValue(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        _payload.Reset();
        _payload.Raw(value);
        RdbPayload.Close(_payload);
        if (!_types.TryGetValue(value[0], out var isTaken))
        {
            // Only the target knows what it takes, so the first value of each type goes alone.
            Commit();
            target.Wait();
            var name = key.ToArray();
            _types[value[0]] = isTaken = refusals.Try(() =>
            {
                Restore(database, name);
                Commit();
                target.Wait();
            });
        }
        else if (isTaken)
        {
            Restore(database, key);
        }

        if (!isTaken)
        {
            Begin(database, key).Command("DEL"u8, key);
            AddItems(database, key, value);
        }
    }

    private void AddAmbiguous(int database, byte[] key, ReadOnlySpan<byte> value)
    {
        if (!RdbStreamReader.Reads(value[0]))
        {
            Begin(database, key).Command("DEL"u8, key);
            AddItems(database, key, value);
            return;
        }

        AmbiguousValues.WriteStream(value, key, empty => AddValue(database, key, empty), () =>
        {
            CommitIfFull();
            return Begin(database, key);
        });
    }

    private void Restore(int database, ReadOnlySpan<byte> key)
    {
        var command = Begin(database, key);
        command.ArrayHeader(5);
        command.Bulk("RESTORE"u8);
        command.Bulk(key);
        command.Bulk("0"u8);
        command.Bulk(_payload.Written);
        command.Bulk("REPLACE"u8);
    }

    /// <summary>Adds elements to what the target has of the key.</summary>
    private void AddItems(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload)
    {
        if (!RdbValue.TryOpen(payload, _packed, out var value))
        {
            refusals.Add(NameOf(payload[0]), "the target does not take it");
            return;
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
        }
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
