using KvNode.Raft;
using KvNode.Raft.Engine;

namespace KvNode.Server.Execution;

/// <summary>Finds the entries that no other node applies. Only there a write may fail for damage: see <see cref="WriteStep"/>. Apply thread.</summary>
/// <param name="hasOthers">The node's log names further members by now. They have applied the entries from before they joined, or will. It is asked
/// only when a write has met damage.</param>
internal sealed class OnlyMember(Func<bool> hasOthers)
{
    private readonly Func<bool> _isStillAlone = () => !hasOthers();
    private ulong _nextIndex;
    private bool _wasAlone;

    /// <summary>For a tool whose state no other node shares, whichever members the log names.</summary>
    public bool IsForAllEntries { get; init; }

    /// <summary>The other members have given up their stores, and will get the entries up to this one by this node's snapshot.</summary>
    public ulong FallbackIndex { get; init; }

    /// <summary>The <see cref="Storage.WriteView.IsOnlyCopy"/> of an entry.</summary>
    public Func<bool>? At(in CommittedEntry entry, ReadOnlySpan<byte> engineState)
    {
        // A gap follows a start or a snapshot.
        if (entry.Kind == EntryKind.Configuration || entry.Id.Index != _nextIndex)
        {
            _wasAlone = RaftEngine.MembersIn(engineState.ToArray()).Count == 1;
        }

        _nextIndex = entry.Id.Index + 1;
        if (entry.Id.Index <= FallbackIndex)
        {
            return static () => true;
        }

        return _wasAlone || IsForAllEntries ? _isStillAlone : null;
    }
}
