using System.Buffers;
using System.Buffers.Binary;
using KvNode.Commands.Settings;
using KvNode.Commands.Types.Hashes;
using KvNode.Storage;

namespace KvNode.Commands.Projections;

/// <summary>The TTLs of a projection's keys, and the position of its walk. Expiry writes nothing, and each node forgets an expired key at its own time.
/// So only these records tell all nodes alike that a key has expired.</summary>
/// <remarks>PERSISTED, big-endian. One hash of the system database, at <c>l</c> and the projection's name:
/// <code>
/// 'k' key          -> time 8
/// 'w'              -> the walk's next key; absent when the walk has ended
/// 'x' time 8, key  -> nothing
/// </code></remarks>
internal sealed class ProjectionRecords(byte[] projection)
{
    private const int KeyAt = 1 + sizeof(long);

    private readonly byte[] _name = [(byte)'l', .. projection];

    // The apply thread's.
    private readonly ArrayBufferWriter<byte> _field = new();

    /// <param name="timeMs">0: the key is gone, or has no TTL.</param>
    /// <returns>True when it had a time before.</returns>
    public bool SetTime(WriteView view, ReadOnlySpan<byte> key, long timeMs)
    {
        using var system = new SystemDatabase(view);
        using var hash = view.Hash(_name);
        var beforeMs = hash.Exists && hash.TryGet(ByKey(key), out var stored) ? BinaryPrimitives.ReadInt64BigEndian(stored) : 0;
        if (timeMs != beforeMs && timeMs != 0)
        {
            Span<byte> time = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64BigEndian(time, timeMs);
            _ = hash.Set(ByKey(key), time);
            _ = hash.Set(ByTime(timeMs, key), default);
        }

        if (timeMs != beforeMs && beforeMs != 0)
        {
            _ = hash.Remove(ByTime(beforeMs, key));
            _ = timeMs == 0 && hash.Remove(ByKey(key));
        }

        return beforeMs != 0;
    }

    /// <summary>The first keys whose time has come, for one step. Any thread.</summary>
    public List<byte[]> FindDue(KeyspaceView view, long nowMs, int most)
    {
        using var system = new SystemDatabase(view);
        var end = WriteTime(new byte[KeyAt], nowMs + 1);
        using var fields = view.Hash(_name).Scan(new KeyRange { Start = "x"u8, End = end, HasEnd = true });
        var due = new List<byte[]>();
        for (var bytes = 0; due.Count < most && bytes < CommandLimits.FollowStepBytesMax && fields.MoveNext(); bytes += due[^1].Length)
        {
            due.Add(fields.Name[KeyAt..].ToArray());
        }

        return due;
    }

    /// <summary>The earliest time of a key, which may be past; the greatest number without one. Any thread.</summary>
    public long FirstTimeMs(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        using var fields = view.Hash(_name).Scan(new KeyRange { Start = "x"u8 });
        return fields.MoveNext() ? BinaryPrimitives.ReadInt64BigEndian(fields.Name[1..]) : long.MaxValue;
    }

    /// <summary>The first key whose time has not come by the view's clock; null: there is none. Any thread.</summary>
    public byte[]? FindNext(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        using var fields = view.Hash(_name).Scan(new KeyRange { Start = WriteTime(new byte[KeyAt], view.ClockMs + 1) });
        return fields.MoveNext() ? fields.Name[KeyAt..].ToArray() : null;
    }

    /// <summary>Null: the walk has ended. Any thread.</summary>
    public byte[]? NextOfWalk(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        return view.Hash(_name).TryGet("w"u8, out var next) ? next.ToArray() : null;
    }

    public void SetNextOfWalk(WriteView view, byte[]? next)
    {
        using var system = new SystemDatabase(view);
        using var hash = view.Hash(_name);
        _ = next is null ? hash.Remove("w"u8) : hash.Set("w"u8, next);
    }

    public void Clear(WriteView view)
    {
        using var system = new SystemDatabase(view);
        _ = view.Remove(_name);
    }

    private static Span<byte> WriteTime(Span<byte> field, long timeMs)
    {
        field[0] = (byte)'x';
        BinaryPrimitives.WriteInt64BigEndian(field[1..], timeMs);
        return field;
    }

    private Span<byte> ByTime(long timeMs, ReadOnlySpan<byte> key)
    {
        var field = _field.GetSpan(KeyAt + key.Length)[..(KeyAt + key.Length)];
        key.CopyTo(field[KeyAt..]);
        return WriteTime(field, timeMs);
    }

    private Span<byte> ByKey(ReadOnlySpan<byte> key)
    {
        var field = ByTime(0, key)[(KeyAt - 1)..];
        field[0] = (byte)'k';
        return field;
    }
}
