using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>The keys of the streams that the server writes. Clients add nothing to them, and they are neither evicted nor mirrored.</summary>
internal static class FeedKeys
{
    /// <summary>PERSISTED. A feed's record in the system database is at this letter, its <see cref="DatabaseCode"/>, and its key.</summary>
    public const byte Letter = (byte)'e';

    private const int HeadBytesMax = 1 + DatabaseCode.BytesMax;

    private const int ShortKeyBytes = 252;

    public static byte[] RecordName(int database, ReadOnlySpan<byte> key) => WriteName(new byte[HeadBytesMax + key.Length], database, key).ToArray();

    public static bool IsRecord(ReadOnlySpan<byte> name) => name is [Letter, ..] && DatabaseOf(name) >= 0;

    public static int DatabaseOf(ReadOnlySpan<byte> name) => DatabaseCode.Read(name[1..]);

    public static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> name) => DatabaseCode.Skip(name[1..]);

    /// <summary>The meter does not count the lookup, because commands of all cluster levels ask.</summary>
    public static bool IsFeed(this KeyspaceView view, int database, ReadOnlySpan<byte> key)
    {
        using var paused = view.Meter.Pause();
        using var system = new SystemDatabase(view);
        return key.Length <= CommandLimits.FeedKeyBytesMax
            && view.Exists(WriteName(key.Length <= ShortKeyBytes ? stackalloc byte[HeadBytesMax + key.Length] : new byte[HeadBytesMax + key.Length], database, key));
    }

    /// <summary>The same in the selected database.</summary>
    public static bool IsFeed(this KeyspaceView view, ReadOnlySpan<byte> key) => view.IsFeed(view.Database, key);

    private static Span<byte> WriteName(Span<byte> name, int database, ReadOnlySpan<byte> key)
    {
        name[0] = Letter;
        return name[..(1 + DatabaseCode.Write(name[1..], database, key).Length)];
    }
}
