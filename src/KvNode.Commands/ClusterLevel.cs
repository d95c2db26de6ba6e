using KvNode.Storage;

namespace KvNode.Commands;

/// <summary>
/// The cluster level of this program. Raise it by one in the build that adds a write command or changes what one does, and
/// write the new level into that command's row.
/// </summary>
/// <remarks>A cluster is at the lowest level of its members' programs. So members can be upgraded one by one: no node writes
/// into the log what another one does not understand.</remarks>
internal static class ClusterLevel
{
#if NEXT_CLUSTER_LEVEL
    /// <summary>A build for tests: one level higher, and with a command and a type of value more.</summary>
    public const int OfThisProgram = Newest + 1;
#else
    public const int OfThisProgram = Newest;
#endif

    /// <summary>PERSISTED. The level of release 1.0.0.</summary>
    public const int First = 1;

    /// <summary>PERSISTED. The level of release 1.1.0. CHANGELOG.md lists the writes whose meaning differs from <see cref="First"/>.</summary>
    public const int Second = 2;

    /// <summary>PERSISTED. The level of release 1.2.0. CHANGELOG.md lists the writes whose meaning differs from <see cref="Second"/>.</summary>
    public const int Third = 3;

    /// <summary>PERSISTED. The level of release 1.3.0. Below it, release 1.2.0 must be able to read all that a node stores.</summary>
    public const int Fourth = 4;

    /// <summary>PERSISTED. The level of release 1.4.0. Below it, release 1.3.0 must be able to read all that a node stores.</summary>
    public const int Fifth = 5;

    /// <summary>PERSISTED. The level of release 1.5.0. Below it, release 1.4.0 must be able to read all that a node stores.</summary>
    public const int Sixth = 6;

    /// <summary>PERSISTED. The level of release 1.6.0. Below it, release 1.5.0 must be able to read all that a node stores.</summary>
    public const int Seventh = 7;

    /// <summary>PERSISTED. The level of release 1.7.0. Below it, release 1.6.0 must be able to read all that a node stores.</summary>
    public const int Eighth = 8;

    /// <summary>The lowest level at which this program serves: that of the last release. Nodes of a lower level cannot connect, no hold can be
    /// lower, and a cluster of an earlier release rises to it before its first new write. Old log entries still replay at their own level.</summary>
    public const int Minimum = Seventh;

    private const int Newest = Eighth;

    /// <summary>The forms in which a cluster of this level stores its data.</summary>
    public static StoredForms FormsAt(int level) => new(
        level >= Since.InlineItemsAndChunks, level >= Since.CompressedValues, level >= Since.ExpiryChecksums, level >= Since.CompactCollections);
}
