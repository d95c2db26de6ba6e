using System.Numerics;
using KvNode.Native;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Identity;

/// <summary>The file <c>identity.copy</c>, which takes the place of a damaged <c>identity</c>, and never of a sound or a missing one.</summary>
/// <remarks>
/// The copy may be stale: releases up to 1.4.0 do not write it, and a crash or a full disk can come between the two writes. A stale copy could
/// undo a removal or a recovery, or bring back an incarnation that the cluster has seen. So it counts only with a proof that it is current.
/// One proof is the damaged file itself, if it still has the copy's checksum or nearly all of its bits. The other is the draft, which
/// each release renames or writes anew with each change, so that it is never older than the identity.
/// </remarks>
public static class IdentityCopy
{
    internal const string FileName = DataFiles.IdentityCopy;

    // Two sound records differ in at least six bits, by their CRC32C.
    private const int FlippedBitsMax = 2;

    /// <summary>For the tools that read a stopped node. Changes nothing.</summary>
    /// <returns>The damage of an identity that its copy can restore; null: there is no such damage.</returns>
    public static string? FindRestorableDamage(string dataDirectory)
    {
        try
        {
            return NodeIdentity.TryRead(dataDirectory)?.Damage;
        }
        catch (InvalidDataException)
        {
            // The tool meets this again when it needs the identity.
            return null;
        }
    }

    /// <summary>Call it after the identity has this content.</summary>
    internal static void Write(IDisk disk, ReadOnlySpan<byte> content)
    {
        try
        {
            DurableFile.Replace(disk, FileName, content);
        }
        catch (IOException e) when (e is not SyncFailedException || DiskFullException.ExplainsDraft(e))
        {
            // A node must start on a full disk too. The earlier copy stays, and counts only if it is proven.
        }
    }

    /// <param name="damaged">The bytes of the identity.</param>
    /// <param name="obstacle">Why the copy cannot take its place, for people.</param>
    internal static IdentityRecord? TryRestore(IDisk disk, byte[] damaged, out string obstacle)
    {
        var bytes = TryReadBytes(disk, FileName);
        if (!IdentityRecord.TryDecode(bytes, out var copy, out _))
        {
            obstacle = bytes is null ? "is missing" : "is damaged too";
            return null;
        }

        obstacle = "may be out of date";
        if (IdentityRecord.TryDecode(TryReadBytes(disk, NodeIdentity.DraftName), out var draft, out _)
            && draft.Incarnation >= copy.Incarnation && draft == copy with { Incarnation = draft.Incarnation })
        {
            return draft;
        }

        return IsDamagedFormOf(bytes!, damaged) ? copy : null;
    }

    /// <returns>Null: there is no such file. A longer file gives one byte more than a record has.</returns>
    internal static byte[]? TryReadBytes(IDisk disk, string name)
    {
        if (Array.IndexOf(disk.List(), name) < 0)
        {
            return null;
        }

        using var file = disk.Open(name, readOnly: true);
        var bytes = new byte[IdentityRecord.Bytes + 1];
        return bytes[..file.Read(0, bytes)];
    }

    private static bool IsDamagedFormOf(ReadOnlySpan<byte> sound, ReadOnlySpan<byte> damaged)
    {
        if (damaged.Length < sound.Length)
        {
            return false;
        }

        var flipped = 0;
        for (var i = 0; i < sound.Length; i++)
        {
            flipped += BitOperations.PopCount((uint)(sound[i] ^ damaged[i]));
        }

        return flipped <= FlippedBitsMax || damaged[IdentityRecord.CrcOffset..].StartsWith(sound[IdentityRecord.CrcOffset..]);
    }
}
