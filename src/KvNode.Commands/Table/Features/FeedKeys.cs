using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>The keys of the streams that the server writes. Clients add nothing to them, and they are neither evicted nor mirrored.</summary>
internal static class FeedKeys
{
    /// <summary>PERSISTED. A feed's record in the system database is at this letter, its database 1, and its key.</summary>
    public const byte Letter = (byte)'e';

    public const int KeyAt = 2;

    private const int ShortKeyBytes = 254;

    public static byte[] RecordName(int database, ReadOnlySpan<byte> key) => WriteName(new byte[KeyAt + key.Length], database, key).ToArray();

    /// <summary>The meter does not count the lookup, because commands of all cluster levels ask.</summary>
    public static bool IsFeed(this KeyspaceView view, int database, ReadOnlySpan<byte> key)
    {
        using var paused = view.Meter.Pause();
        using var system = new SystemDatabase(view);
        return key.Length <= CommandLimits.FeedKeyBytesMax
            && view.Exists(WriteName(key.Length <= ShortKeyBytes ? stackalloc byte[KeyAt + key.Length] : new byte[KeyAt + key.Length], database, key));
    }

    /// <summary>The same in the selected database.</summary>
    public static bool IsFeed(this KeyspaceView view, ReadOnlySpan<byte> key) => view.IsFeed(view.Database, key);

    private static Span<byte> WriteName(Span<byte> name, int database, ReadOnlySpan<byte> key)
    {
        (name[0], name[1]) = (Letter, (byte)database);
        key.CopyTo(name[KeyAt..]);
        return name;
    }
}
