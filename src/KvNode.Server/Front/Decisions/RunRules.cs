namespace KvNode.Server.Front;

/// <summary>Decides which requests of a pipeline leave together, and which may be sent again. It has no state, clock or socket.</summary>
/// <remarks>
/// <para>A client that pipelines SET job and LPUSH queue expects a worker to find the job. So requests keep their order, unless one of the two is
/// loose and their slots differ. A session keeps that order among its own requests. A <em>run</em> is a stretch of the pipeline in which all that
/// must keep their order go to the same session. The next run leaves when all replies of this one have come.</para>
/// <para>No write runs twice. A write whose outcome its shard cannot tell stays <see cref="Fate.Lost"/>, and its client gets UNKNOWN.</para>
/// </remarks>
internal static class RunRules
{
    /// <summary>Gives each unsent request of the next run its shard.</summary>
    /// <param name="requests">From the first one that the client has no reply to.</param>
    /// <returns>The length of the run.</returns>
    public static int PlanRun(Span<Request> requests, Func<int, ulong> ownerOf)
    {
        ulong? ordered = null;

        // The owner of a slot may change while this runs, and the requests of one slot must still take one channel.
        Dictionary<int, ulong>? owners = null;
        for (var i = 0; i < requests.Length; i++)
        {
            ref var request = ref requests[i];
            if (request.Fate != Fate.Unsent)
            {
                continue;
            }

            if (request.Slot != Request.NoSlot)
            {
                request.Shard = ownerOf(request.Slot);
                if (request.IsLoose || owners is not null)
                {
                    owners ??= OwnersBefore(requests[..i]);
                    request.Shard = owners.TryAdd(request.Slot, request.Shard) ? request.Shard : owners[request.Slot];
                }
            }

#if PLANTED_BUGS
            ordered = PlantedInFront.Is(FrontBug.NoWaitAtShardChange) ? null : ordered;
#endif
            if (!request.IsLoose && request.Shard != (ordered ??= request.Shard))
            {
                return i;
            }
        }

        return requests.Length;
    }

    /// <summary>Judges a run whose replies have all come. Afterwards none of its requests is <see cref="Fate.Refused"/>, and only writes are <see cref="Fate.Lost"/>.</summary>
    /// <remarks>A request that had no effect is sent again, unless a later one that must follow it may have had an effect. The reads that follow a repeated
    /// request are repeated too, because their replies are from before it.</remarks>
    /// <returns>True: some are <see cref="Fate.Unsent"/> again.</returns>
    public static bool Settle(Span<Request> run)
    {
        var later = default(Group);
        for (var i = run.Length - 1; i >= 0; i--)
        {
            ref var request = ref run[i];
#if PLANTED_BUGS
            later = PlantedInFront.Is(FrontBug.AlwaysRepeats) ? default : later;
            request.Fate = PlantedInFront.Is(FrontBug.RepeatsLostWrites) && request.Fate == Fate.Lost ? Fate.Refused : request.Fate;
#endif
            if (request.Fate == Fate.Refused || request is { Fate: Fate.Lost, IsWrite: false })
            {
                request.Fate = later.IsOrderedWith(request) ? Fate.Overtaken : Fate.Unsent;
            }
            else if (request.Fate != Fate.Overtaken && !request.HasFailed && (request.IsWrite || later.IsOrderedWith(request)))
            {
                // A read before such a write cannot be repeated either.
                later.Add(request);
            }
        }

        var repeated = default(Group);
        var hasRepeated = false;
        foreach (ref var request in run)
        {
            if (request.Fate == Fate.Unsent || (request is { Fate: Fate.Answered, IsWrite: false, HasFailed: false } && repeated.IsOrderedWith(request)))
            {
                request.Fate = Fate.Unsent;
                repeated.Add(request);
                hasRepeated = true;
            }
        }

        return hasRepeated;
    }

    /// <summary>Finds a stretch of reads that changes the shard so often that one snapshot of all is quicker than run after run.</summary>
    /// <param name="requests">See <see cref="PlanRun"/>. The reads of the stretch get their shards.</param>
    /// <returns>Its length; 0: there is none at the beginning.</returns>
    public static int PlanSnapshot(Span<Request> requests, Func<int, ulong> ownerOf)
    {
        var length = 0;
        var turns = 0;
        for (; length < requests.Length && requests[length] is { Fate: Fate.Unsent, IsPlainRead: true, IsLoose: false }; length++)
        {
            requests[length].Shard = ownerOf(requests[length].Slot);
            turns += length > 0 && requests[length].Shard != requests[length - 1].Shard ? 1 : 0;
        }

        return turns >= FrontLimits.SnapshotTurnsMin ? length : 0;
    }

    private static Dictionary<int, ulong> OwnersBefore(Span<Request> requests)
    {
        var owners = new Dictionary<int, ulong>();
        foreach (var request in requests)
        {
            if (request.Fate == Fate.Unsent)
            {
                owners[request.Slot] = request.Shard;
            }
        }

        return owners;
    }

    /// <summary>Some requests, as far as the order with another one depends on them.</summary>
    private struct Group
    {
        private HashSet<int>? _slots;
        private bool _hasStrict;

        public void Add(in Request request)
        {
            _hasStrict |= !request.IsLoose;
            if (request.Slot != Request.NoSlot)
            {
                _ = (_slots ??= []).Add(request.Slot);
            }
        }

        public readonly bool IsOrderedWith(in Request request) => (_hasStrict && !request.IsLoose) || _slots?.Contains(request.Slot) == true;
    }
}
