using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>The members of <see cref="IReplicatedStateMachine"/> that say where a stopped node's store stands. The default is an empty store.</summary>
public readonly record struct StoredState(EntryId Durable, EntryId InstalledAt, ReadOnlyMemory<byte> EngineState);

/// <summary>The newest configuration that the files of a stopped node show. Any of them may be damaged or missing, and none is changed.</summary>
public sealed class KnownMembers
{
    private readonly Dictionary<ulong, string> _addresses = [];
    private readonly HashSet<ulong> _voters = [];

    // False: the store and the first entries are both lost, so members may be missing.
    private bool _hasBeginning;

    private KnownMembers()
    {
    }

    /// <summary>This node's id; 0: neither the identity nor the log names it.</summary>
    public ulong Node { get; private set; }

    /// <summary>The addresses of the other members. They include this node's own if its id is lost.</summary>
    public string[] Others => [.. _addresses.Where(member => member.Key != Node).Select(static member => member.Value).Order(StringComparer.Ordinal)];

    /// <summary>The files show that no other node votes.</summary>
    public bool IsOnlyVoter => _hasBeginning && _voters.Count == 1 && (Node == 0 || _voters.Contains(Node));

    /// <summary>The others have no quorum without this node.</summary>
    public bool IsOneOfTwoVoters => _hasBeginning && _voters.Count == 2 && _voters.Contains(Node);

    public static KnownMembers Find(string dataDirectory, string logDirectory, StoredState stored)
    {
        var known = new KnownMembers();
        var identity = Attempt(() => NodeIdentity.TryRead(dataDirectory));
        var members = Attempt(() => EngineState.Decode(stored.EngineState.Span).Membership) ?? Membership.Empty;
        known.Node = identity?.NodeId ?? 0;
        known._hasBeginning = members.Addresses.Count > 0;
        foreach (var (id, address) in members.Addresses)
        {
            known.Apply(new NodeChange(members.IsVoter(id) ? MembershipChangeKind.AddVoter : MembershipChangeKind.AddLearner, id, address));
        }

        foreach (var (index, change) in known.ReadChanges(logDirectory, stored.Durable.Index))
        {
            known.Apply(index, change);
        }

        // A seat moves before the configuration follows it.
        if (identity is not null && Attempt(() => new SeatFiles(FileDisk.OpenExisting(dataDirectory), identity).ReadSeats()) is { } seats)
        {
            foreach (var (id, seat) in seats.Granted.Where(granted => known._addresses.ContainsKey(granted.Key)))
            {
                known._addresses[id] = seat.Address;
            }
        }

        return known;
    }

    /// <returns>Null: a file is missing or damaged.</returns>
    private static T? Attempt<T>(Func<T?> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (Exception e) when (e is IOException or InvalidDataException or FormatException)
        {
            return null;
        }
    }

    /// <summary>The configuration entries after an index that are still valid. Another node's log does not count.</summary>
    private List<(ulong Index, ConfigurationChange Change)> ReadChanges(string logDirectory, ulong after)
    {
        List<(ulong Index, ConfigurationChange Change)> changes = [];
        _ = Attempt(() =>
        {
            WalScavenger.Read(FileDisk.OpenExisting(WalFormat.Folder(logDirectory)), Take);
            return changes;
        });
        return changes;

        void Take(ulong logId, WalRecord record)
        {
            if (Node == 0)
            {
                Node = logId;
            }

            if (logId != Node)
            {
                return;
            }

            if (record.Kind == RecordKind.Truncate)
            {
                _ = changes.RemoveAll(found => found.Index >= record.Id.Index);
            }
            else if (record is { Kind: RecordKind.Entry, EntryKind: EntryKind.Configuration } && record.Id.Index > after)
            {
                changes.Add((record.Id.Index, ConfigurationChange.Decode(record.Payload.Span)));
            }
        }
    }

    /// <summary>This method refuses nothing, unlike <see cref="Membership.TryApply"/>, because earlier changes may be lost.</summary>
    private void Apply(ulong index, ConfigurationChange change)
    {
        if (index == 1 || change.Transition == ChangeTransition.Reset)
        {
            _addresses.Clear();
            _voters.Clear();
            _hasBeginning = true;
        }

        foreach (var step in change.Changes)
        {
            Apply(step);
        }
    }

    private void Apply(NodeChange step)
    {
        if (step.Kind is MembershipChangeKind.AddVoter or MembershipChangeKind.AddLearner && step.Address.Length > 0)
        {
            _addresses[step.NodeId] = step.Address;
        }

        if (step.Kind is MembershipChangeKind.AddVoter or MembershipChangeKind.Promote)
        {
            _ = _voters.Add(step.NodeId);
        }
        else if (step.Kind is MembershipChangeKind.Demote or MembershipChangeKind.Remove)
        {
            _ = _voters.Remove(step.NodeId);
        }

        if (step.Kind == MembershipChangeKind.Remove)
        {
            _ = _addresses.Remove(step.NodeId);
        }
    }
}
