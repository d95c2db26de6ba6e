using System.Numerics;

namespace KvNode.Storage;

/// <summary>The durable state in LMDB.</summary>
public sealed record DurableState
{
    internal PublishedState State { get; init; }

    /// <summary>Index and term of the last log entry in it.</summary>
    public ulong Index => State.Index;

    public ulong Term => State.Term;

    /// <summary>The engine's own bytes as of that entry; empty when there are none. They do not change.</summary>
    public required ReadOnlyMemory<byte> EngineState { get; init; }

    /// <summary>The last entry of the last snapshot that was installed; 0 when there was none.</summary>
    public ulong InstalledIndex { get; init; }

    public ulong InstalledTerm { get; init; }

    internal static DurableState Read(DiskKeyspace disk, out BigInteger tablesTaken, out DiskSizes? sizes, StoreNotes notes)
    {
        var reader = disk.RentReader();
        try
        {
            var state = reader.State;
            var databases = reader.ReadDatabases();
            tablesTaken = databases.InUse(reader.Counts);
            sizes = DiskSizes.Read(reader);
            notes.HoldsLongValues = reader.MayHoldLongValues;
            notes.HoldsExpiring = reader.HoldsExpiring;
            notes.HoldsItemTimes = TimedIndex.IsUsed(reader);
            var published = new PublishedState
            {
                Index = state.AppliedIndex,
                Term = state.AppliedTerm,
                ClockMs = state.ClockMs,
                ClockOffset = reader.TryGetStored(Tables.Replicated, ClockOffset.Key, KeyHash.Of(Tables.Replicated, ClockOffset.Key), out var offset)
                    ? ClockOffset.Read(ValueHead.Payload(offset))
                    : default,
                Revision = state.Revision,
                NextCollectionId = state.NextCollectionId,
                Databases = databases,
                Pinned = reader.TryGetStored(Tables.Replicated, PinnedRecord.Key, KeyHash.Of(Tables.Replicated, PinnedRecord.Key), out var pinned)
                    ? new PinnedRecord(ValueHead.Payload(pinned))
                    : null,
            };
            return new DurableState
            {
                State = published,
                EngineState = reader.EngineState.ToArray(),
                InstalledIndex = state.InstalledIndex,
                InstalledTerm = state.InstalledTerm,
            };
        }
        finally
        {
            disk.ReturnReader(reader);
        }
    }
}
