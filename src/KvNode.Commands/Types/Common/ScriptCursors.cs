using System.Buffers.Binary;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Replies;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>The cursors that scripts in the log gave out last. A script may return its cursor, and the next script or client goes on with
/// it, at any node.</summary>
/// <remarks>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>, big-endian: 'c', place 2 -> cursor 8, the first key or field that the walk
/// has not seen. From cluster level 4 on, the cursor has its highest bit set, and a <see cref="ScanProgress"/> follows it.</remarks>
internal static class ScriptCursors
{
    // A walk whose place was taken by others begins anew.
    private const ulong Places = 4096;

    // So many walks of one script can go on after it.
    private const int KeptMax = 16;

    // A script counts its cursors from here on. So two scripts do not give out the same.
    private const int CursorBits = 14;

    private const ulong ProgressFlag = 1UL << 63;

    /// <summary>Cursors for a script that every node runs at this place of the log.</summary>
    /// <param name="last">The cursors of an earlier script. They serve again unless that script has used them.</param>
    public static ScanCursors Begin(KeyspaceView view, ScanCursors? last)
    {
        var first = (ulong)((WriteView)view).Revision << CursorBits;
        if (last is not { IsUnused: true })
        {
            return new ScanCursors(first);
        }

        last.Restart(first);
        return last;
    }

    /// <summary>Finds a cursor of a script, which is known to the others from then on.</summary>
    public static bool TryAdopt(KeyspaceView view, ulong cursor, ScanCursors others, out byte[] next, out ScanProgress progress)
    {
        using var system = new SystemDatabase(view);
        (next, progress) = ([], default);
        if (!view.TryGetRecord(KeyOf(cursor), out var stored) || (BinaryPrimitives.ReadUInt64BigEndian(stored) & ~ProgressFlag) != cursor)
        {
            return false;
        }

        var rest = stored[sizeof(ulong)..];
        if (BinaryPrimitives.ReadUInt64BigEndian(stored) != cursor)
        {
            progress = ScanProgress.Read(rest);
            rest = rest[ScanProgress.Bytes..];
        }

        next = rest.ToArray();
        others.Adopt(cursor, next, progress);
        return true;
    }

    /// <summary>Keeps the cursors that the script gave out last.</summary>
    public static void Keep(WriteView view, ScanCursors cursors)
    {
        using var system = new SystemDatabase(view);
        foreach (var (cursor, next, progress) in cursors.Newest(KeptMax))
        {
            var encoded = progress == default ? [] : progress.Encode();
            if (next.Length > StoreLimits.ValueBytesMax - sizeof(ulong) - encoded.Length)
            {
                // No string can hold it, so the walk begins anew.
                continue;
            }

            byte[] stored = [.. new byte[sizeof(ulong)], .. encoded, .. next];
            BinaryPrimitives.WriteUInt64BigEndian(stored, encoded.Length == 0 ? cursor : cursor | ProgressFlag);
            view.SetString(KeyOf(cursor), stored);
        }
    }

    private static byte[] KeyOf(ulong cursor)
    {
        // Neither the cursors of one script nor those of several that follow each other take each other's place.
        var place = (ushort)((cursor + (cursor >> CursorBits)) % Places);
        return [(byte)'c', (byte)(place >> 8), (byte)place];
    }
}
