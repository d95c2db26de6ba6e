using System.Buffers.Binary;
using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Commands.Scripting;

/// <summary>The sources that EVALSHA finds, the same ones on every node.</summary>
/// <remarks>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>, big-endian:
/// <code>
/// 's' sha1 20        -> how it came 1, source        0: EVAL, 1: SCRIPT LOAD
/// 'q' revision 8     -> sha1 20                      those that EVAL brought, oldest first
/// 'b'                -> bytes 8, revision 8          of those; none before the revision is left
/// </code></remarks>
internal static class ScriptStore
{
    public const int NameBytes = 20;

    /// <summary>A short script costs so much beside its source.</summary>
    public const int RecordBytes = 128;

    private const byte ByEval = 0;
    private const byte ByLoad = 1;

    private static ReadOnlySpan<byte> TotalsKey => "b"u8;

    /// <summary>Whether a key of the system's database is that of a source.</summary>
    public static bool IsScript(ReadOnlySpan<byte> key) => key is [(byte)'s', ..];

    /// <summary>The names and sources that SCRIPT LOAD has brought.</summary>
    public static List<(byte[] Name, byte[] Source)> Loaded(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        using var records = view.Scan(new KeyRange { Start = "s"u8, End = "t"u8, HasEnd = true });
        var loaded = new List<(byte[], byte[])>();
        while (records.MoveNext())
        {
            if (records.Value.Join() is [ByLoad, .. var source])
            {
                loaded.Add((records.Key[1..].ToArray(), source.ToArray()));
            }
        }

        return loaded;
    }

    public static (long Count, long SourceBytes) Totals(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        using var records = view.Scan(new KeyRange { Start = "s"u8, End = "t"u8, HasEnd = true });
        var (count, bytes) = (0L, 0L);
        while (records.MoveNext())
        {
            (count, bytes) = (count + 1, bytes + records.Value.Length - 1);
        }

        return (count, bytes);
    }

    public static byte[] KeyOf(ReadOnlySpan<byte> name) => [(byte)'s', .. name];

    public static bool TryFind(KeyspaceView view, ScriptName name, out ReadOnlySpan<byte> source)
    {
        using var system = new SystemDatabase(view);
        var found = view.TryGetRecord(name.Key, out var stored);
        source = found ? stored[1..] : default;
        return found;
    }

    /// <summary>Keeps a source for EVALSHA. If EVAL has brought too many, the oldest of them go.</summary>
    /// <returns>The number of those.</returns>
    public static int Add(WriteView view, ReadOnlySpan<byte> name, ReadOnlySpan<byte> source, bool isLoaded)
    {
        using var system = new SystemDatabase(view);
        var key = KeyOf(name);
        var (bytes, oldest) = ReadTotals(view);
        if (view.TryGetRecord(key, out var stored))
        {
            if (!isLoaded || stored[0] == ByLoad)
            {
                return 0;
            }

            _ = view.TryGetInfo(key, out var info);
            _ = view.Remove(OrderOf(info.Revision));
            WriteTotals(view, bytes - source.Length - RecordBytes, oldest);
        }

        view.SetString(key, [isLoaded ? ByLoad : ByEval, .. source]);
        if (isLoaded)
        {
            return 0;
        }

        view.SetString(OrderOf(view.Revision), name);
        bytes += source.Length + RecordBytes;
        var evicted = 0;
        for (; bytes > CommandLimits.EvaluatedScriptsBytesMax; evicted++)
        {
            bytes -= RemoveOldest(view, ref oldest);
        }

        WriteTotals(view, bytes, oldest);
        return evicted;
    }

    public static void Clear(WriteView view) => SystemDatabase.RemoveAll(view, "sqb"u8);

    /// <param name="oldest">The search begins here: it would pass all that were removed since the last flush.</param>
    private static long RemoveOldest(WriteView view, ref long oldest)
    {
        using var order = view.Scan(new KeyRange { Start = OrderOf(oldest), End = "r"u8, HasEnd = true });
        var found = order.MoveNext();
        Invariant.Check(found, "scripts that EVAL brought have an order");
        var key = KeyOf(order.Value.Join());
        found = view.TryGetRecord(key, out var stored);
        Invariant.Check(found, "a script with a place in the order is there");
        oldest = BinaryPrimitives.ReadInt64BigEndian(order.Key[1..]);
        _ = view.Remove(order.Key);
        _ = view.Remove(key);
        return stored.Length - 1 + RecordBytes;
    }

    private static byte[] OrderOf(long revision)
    {
        var key = new byte[1 + sizeof(long)];
        key[0] = (byte)'q';
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(1), revision);
        return key;
    }

    // The revision was not always there.
    private static (long Bytes, long Oldest) ReadTotals(WriteView view) => !view.TryGetRecord(TotalsKey, out var stored) ? default
        : (BinaryPrimitives.ReadInt64BigEndian(stored), stored.Length == sizeof(long) ? 0 : BinaryPrimitives.ReadInt64BigEndian(stored[sizeof(long)..]));

    private static void WriteTotals(WriteView view, long bytes, long oldest)
    {
        Span<byte> stored = stackalloc byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(stored, bytes);
        BinaryPrimitives.WriteInt64BigEndian(stored[sizeof(long)..], oldest);
        view.SetString(TotalsKey, stored);
    }
}
