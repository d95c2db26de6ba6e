using System.Buffers.Binary;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Replies;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>The cursors that scripts in the log gave out last. A script may return its cursor, and the next script or client goes on with
/// it, at any node.</summary>
/// <remarks>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>, big-endian: 'c', place 2 -> cursor 8, the first key or field that the walk
/// has not seen.</remarks>
internal static class ScriptCursors
{
    // A walk whose place was taken by others begins anew.
    private const ulong Places = 4096;

    // So many walks of one script can go on after it.
    private const int KeptMax = 16;

    // A script counts its cursors from here on. So two scripts do not give out the same.
    private const int CursorBits = 14;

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
    public static bool TryAdopt(KeyspaceView view, ulong cursor, ScanCursors others, out byte[] next)
    {
        using var system = new SystemDatabase(view);
        var isKnown = view.TryGetRecord(KeyOf(cursor), out var stored) && BinaryPrimitives.ReadUInt64BigEndian(stored) == cursor;
        next = isKnown ? stored[sizeof(ulong)..].ToArray() : [];
        if (isKnown)
        {
            others.Adopt(cursor, next);
        }

        return isKnown;
    }

    /// <summary>Keeps the cursors that the script gave out last.</summary>
    public static void Keep(WriteView view, ScanCursors cursors)
    {
        using var system = new SystemDatabase(view);
        foreach (var (cursor, next) in cursors.Newest(KeptMax))
        {
            if (next.Length > StoreLimits.ValueBytesMax - sizeof(ulong))
            {
                // No string can hold it, so the walk begins anew.
                continue;
            }

            var stored = new byte[sizeof(ulong) + next.Length];
            BinaryPrimitives.WriteUInt64BigEndian(stored, cursor);
            next.CopyTo(stored, sizeof(ulong));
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
