using System.Buffers.Binary;
using KvNode.Commands.Settings;
using KvNode.Commands.Types.Hashes;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>The keys of the selected database of which a failed move may have left a copy at the other server.</summary>
/// <remarks>
/// <para>The proxy would find that copy if the key were deleted here. So its writes wait until the key has moved.</para>
/// <para>PERSISTED from cluster level 4 on, in <see cref="KeyspaceView.SystemDatabase"/>: 'v', DatabaseCode, 'c' -> hash: key -> its revision 8, big-endian</para>
/// <para>The meter counts nothing here: the end of a batch must not fail for its notes.</para>
/// </remarks>
internal static class StrayCopies
{
    public static void Add(WriteView view, List<byte[]> keys)
    {
        using var paused = view.Meter.Pause();
        var name = NameOf(view.Database);
        var revision = new byte[sizeof(long)];
        foreach (var key in keys)
        {
            if (view.TryGetInfo(key, out var info))
            {
                BinaryPrimitives.WriteInt64BigEndian(revision, info.Revision);
                using var system = new SystemDatabase(view);
                using var copies = view.Hash(name);
                _ = copies.Set(key, revision);
            }
        }
    }

    public static void Remove(WriteView view, List<byte[]> keys)
    {
        using var paused = view.Meter.Pause();
        var name = NameOf(view.Database);
        using var system = new SystemDatabase(view);
        if (!view.Exists(name))
        {
            return;
        }

        using var copies = view.Hash(name);
        foreach (var key in keys)
        {
            _ = copies.Remove(key);
        }
    }

    /// <summary>A note is void for a later key of the same name.</summary>
    public static bool Has(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        using var paused = view.Meter.Pause();
        var name = NameOf(view.Database);
        if (!view.TryGetInfo(key, out var info))
        {
            return false;
        }

        using var system = new SystemDatabase(view);
        return view.Hash(name).TryGet(key, out var revision) && BinaryPrimitives.ReadInt64BigEndian(revision) == info.Revision;
    }

    private static byte[] NameOf(int database) => [(byte)'v', .. DatabaseCode.Of(database), (byte)'c'];
}
