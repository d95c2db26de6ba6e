using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>Warns of the damage that a start has mended by itself, because the disk may be failing.</summary>
internal static class MendedDamage
{
    /// <param name="found">The identity as the start has read it.</param>
    /// <param name="note">Writes to the node's log; true makes it a warning.</param>
    public static void Report(NodeIdentity? found, WalImage image, Action<bool, string> note)
    {
        if (found?.Damage is { } damage)
        {
            note(true, $"{damage}. The node has restored it from '{IdentityCopy.FileName}'. Check the disk");
        }

        if (image.DroppedDamage is { } dropped)
        {
            note(true, CoveredDamage.Describe(dropped, image.BeforeFirst.Index));
        }
    }
}
