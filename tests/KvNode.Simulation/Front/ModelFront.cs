using KvNode.Commands.Table.Shards;
using KvNode.Server;
using KvNode.Server.Execution;
using KvNode.Server.Front;

namespace KvNode.Simulation.Front;

/// <summary>One client and its front. It goes the ways of <c>Forwarder</c>, <c>KeySnapshot</c> and <c>Listing</c>, and the server's own rules decide.</summary>
/// <remarks>Each way is an iterator that yields the calls for whose fate it waits.</remarks>
internal sealed class ModelFront(FrontWorld world, Dice dice)
{
    private const int AttemptsMax = 12;

    private readonly ModelChannel?[] _channels = new ModelChannel?[FrontWorld.ShardCount];
    private readonly ulong[] _hints = [.. world.Owners];

    public IEnumerable<ModelCall> Run(int commands)
    {
        for (var i = 0; i < commands; i++)
        {
            var (called, isPipeline) = (world.History.Now, dice.Chance(world.PipelineShare));
            var operations = isPipeline ? DrawPipeline() : [new FrontOperation([.. Enumerable.Range(0, dice.Between(2, 4)).Select(_ => world.DrawKey())])];
            foreach (var call in isPipeline ? Forward(operations) : ReadOverShards(operations[0]))
            {
                yield return call;
            }

            world.History.Judge(operations, called);
            world.Counts.Add(operations);
        }
    }

    private FrontOperation[] DrawPipeline()
    {
        var writeShare = dice.Pick<double>([0, 0.5, 0.5, 1]);
        return [.. Enumerable.Range(0, dice.Between(1, 8)).Select(_ => new FrontOperation([world.DrawKey()], dice.Chance(writeShare) ? world.DrawValue() : null))];
    }

    /// <summary>Another client of the node may correct a hint at any time.</summary>
    private ulong OwnerOf(int slot)
    {
        var quarter = ModelKeys.QuarterOfSlot(slot);
        if (dice.Chance(0.05))
        {
            _hints[quarter] = world.Owners[quarter];
        }

        return _hints[quarter];
    }

    private void Learn(int key) => _hints[ModelKeys.QuarterOf(key)] = world.Owners[ModelKeys.QuarterOf(key)];

    private ModelChannel ChannelTo(ulong shard) => _channels[shard] is { IsClosed: false } open ? open : _channels[shard] = world.Open(shard);

    private IEnumerable<ModelCall> Forward(FrontOperation[] operations)
    {
        var requests = Array.ConvertAll(operations, static operation => new Request
        {
            Slot = ModelKeys.SlotOf(operation.Keys[0]),
            IsWrite = operation.Written is not null,
            IsPlainRead = operation.Written is null,
            IsLoose = operation.IsLoose,
        });
        var (triedEnd, repeats) = (0, 0);
        for (var first = 0; first >= 0; first = Array.FindIndex(requests, static request => request.Fate != Fate.Answered))
        {
            if (first >= triedEnd && RunRules.PlanSnapshot(requests.AsSpan(first), OwnerOf) is > 0 and var reads)
            {
                triedEnd = first + reads;
                foreach (var call in TrySnapshot(operations[first..triedEnd]))
                {
                    yield return call;
                }

                for (var i = first; i < triedEnd; i++)
                {
                    requests[i].Fate = operations[i].HasSucceeded == true ? Fate.Answered : Fate.Unsent;
                }
            }

            var end = first + RunRules.PlanRun(requests.AsSpan(first), OwnerOf);
            FailAtOnce(requests.AsSpan(first..end), operations.AsSpan(first..end));
            var sent = Enumerable.Range(first, end - first).Where(i => requests[i].Fate == Fate.Unsent)
                .Select(i => (Index: i, Call: Send(operations[i], ChannelTo(requests[i].Shard)))).ToArray();
            foreach (var (index, call) in sent)
            {
                yield return call;
                requests[index].Fate = call.Fate;
                operations[index].HasSucceeded = call.Fate == Fate.Answered ? true : null;
                if (call.Fate == Fate.Refused)
                {
                    Learn(operations[index].Keys[0]);
                }
            }

            Settle(requests.AsSpan(first..end), operations.AsSpan(first..end), ref repeats);
        }
    }

    /// <summary>A shard may count as down for one request of a run, and be back for the next.</summary>
    private void FailAtOnce(Span<Request> run, Span<FrontOperation> operations)
    {
        for (var i = 0; i < run.Length; i++)
        {
            if (run[i].Fate == Fate.Unsent && dice.Chance(0.02))
            {
                Fail(ref run[i], operations[i]);
            }
        }
    }

    private static void Fail(ref Request request, FrontOperation operation)
    {
        request.Fate = Fate.Answered;
        request.HasFailed = true;
        operation.HasSucceeded = false;
    }

    private static void Settle(Span<Request> run, Span<FrontOperation> operations, ref int repeats)
    {
        var mayRepeat = RunRules.Settle(run) && ++repeats < AttemptsMax;
        for (var i = 0; i < run.Length; i++)
        {
            if (run[i].Fate == Fate.Overtaken || (run[i].Fate == Fate.Unsent && !mayRepeat))
            {
                Fail(ref run[i], operations[i]);
            }
            else if (run[i].Fate == Fate.Lost)
            {
                run[i].Fate = Fate.Answered;
            }
            else if (run[i].Fate == Fate.Unsent)
            {
                operations[i].HasSucceeded = null;
            }
        }
    }

    private ModelCall Send(FrontOperation operation, ModelChannel channel)
    {
        var key = operation.Keys[0];
        return channel.Send(needsBarrier: operation.Written is null, () => operation.Written is null
            ? !channel.IsClosed && TryRead(operation, key, channel.Member.State)
            : world.TryWrite(channel.Member.Shard, operation));
    }

    private static bool TryRead(FrontOperation read, int key, ShardState state)
    {
        read.Read[key] = state.Values[key];
        return state.Serves(key);
    }

    private IEnumerable<ModelCall> ReadOverShards(FrontOperation read)
    {
        var (isListing, limit, isDescending) = (dice.Chance(0.5), dice.Pick<int>([1, 2, 3, int.MaxValue]), dice.Chance(0.5));
        read.HasSucceeded = false;
        for (var attempt = 0; attempt < AttemptsMax && read.HasSucceeded != true; attempt++)
        {
            read.Read.Clear();
            foreach (var call in isListing ? TryList(read, limit, isDescending) : TrySnapshot([read]))
            {
                yield return call;
            }

            if (read.HasSucceeded != true)
            {
                Learn(dice.Next(ModelKeys.Count));
                world.Counts.RepeatedReads++;
            }
        }
    }

    /// <summary>The probes begin in the first round, and the keys are read in the second.</summary>
    private IEnumerable<ModelCall> TrySnapshot(FrontOperation[] reads)
    {
        var parts = reads.SelectMany(static read => read.Keys, static (read, key) => (Read: read, Key: key)).GroupBy(pair => OwnerOf(ModelKeys.SlotOf(pair.Key)))
            .Select(keys => new Part(ChannelTo(keys.Key), [.. keys])).ToArray();
        var calls = parts.Select(static part => part.Begin([[.. part.Keys.Select(static pair => pair.Key)]])).ToList();
        foreach (var call in parts.Length > 1 && !PlantedInFront.Is(FrontBug.RoundTwoDoesNotWait) ? calls : [])
        {
            yield return call;
        }

        foreach (var part in parts)
        {
            calls.AddRange(part.Keys.Select(pair => part.Read(() => !part.Channel.IsClosed && TryRead(pair.Read, pair.Key, part.Channel.Member.State))));
            calls.Add(part.Channel.Send(needsBarrier: false, () => !part.EndProbes()[0]));
        }

        foreach (var call in calls)
        {
            yield return call;
        }

        if (calls.TrueForAll(static call => call.Fate == Fate.Answered))
        {
            Array.ForEach(reads, static read => read.HasSucceeded = true);
        }
    }

    /// <summary>The list comes from the view of the first round. A probe of each key stands for the probe of the range, which needs a real store.</summary>
    private IEnumerable<ModelCall> TryList(FrontOperation read, int limit, bool isDescending)
    {
        var parts = _hints.Distinct().Select(shard => new Part(ChannelTo(shard), [])).ToArray();
        var calls = parts.Select(static part => part.Begin([.. Enumerable.Range(0, ModelKeys.Count).Select(static key => (int[])[key])])).ToList();
        foreach (var call in PlantedInFront.Is(FrontBug.RoundTwoDoesNotWait) ? [] : calls)
        {
            yield return call;
        }

        var changed = new HashSet<int>();
        calls.AddRange(parts.Select(part => part.Read(() =>
        {
            changed.UnionWith(part.EndProbes().Index().Where(static probe => probe.Item).Select(static probe => probe.Index));
            return true;
        })));
        foreach (var call in calls)
        {
            yield return call;
        }

        if (calls.TrueForAll(static call => call.Fate == Fate.Answered) && SnapshotRules.CoverOnce(SlotSet.All, parts.Select(static part => part.View!.Table.Served)))
        {
            Merge(read, [.. parts.Select(static part => part.View!)], changed, limit, isDescending);
        }
    }

    private void Merge(FrontOperation read, ShardState[] views, HashSet<int> changed, int limit, bool isDescending)
    {
        var order = Enumerable.Range(0, ModelKeys.Count).ToArray();
        Array.Sort(order, (left, right) => SnapshotRules.Compare(ModelKeys.Names[left], ModelKeys.Names[right], isDescending));
        var firstChange = order.Where(changed.Contains).Select(static key => ModelKeys.Names[key]).FirstOrDefault();
        var page = order.SelectMany(_ => views, static (key, view) => (Key: key, Value: view.Values[key])).Where(static entry => entry.Value != 0).Take(limit).ToArray();
        if (!SnapshotRules.MayCount(page.Length, limit, firstChange) || !page.All(entry => SnapshotRules.IsCurrent(ModelKeys.Names[entry.Key], firstChange, isDescending)))
        {
            return;
        }

        foreach (var key in page.Length == limit ? order[..(Array.IndexOf(order, page[^1].Key) + 1)] : order)
        {
            read.Read[key] = page.FirstOrDefault(entry => entry.Key == key).Value;
        }

        read.HasSucceeded = true;
        world.Counts.PagesBeforeChange += firstChange is null ? 0 : 1;
    }

    /// <summary>One shard's part of a read in two rounds.</summary>
    private sealed record Part(ModelChannel Channel, (FrontOperation Read, int Key)[] Keys)
    {
        private (int[] Keys, KeyProbe Probe)[] _probes = [];

        public ShardState? View { get; private set; }

        public ModelCall Begin(int[][] probed) => Channel.Send(needsBarrier: PlantedInFront.Bug is FrontBug.OneRound or FrontBug.EqualValuesSuffice, () =>
        {
            _probes = Array.ConvertAll(probed, keys => (keys, Channel.Member.Probe(keys)));
            View = Channel.Member.State;
            return true;
        });

        public ModelCall Read(Func<bool> run) => Channel.Send(needsBarrier: !PlantedInFront.Is(FrontBug.RoundTwoWithoutBarrier), run);

        /// <returns>For each probe, whether it has seen a change.</returns>
        public bool[] EndProbes() => Array.ConvertAll(_probes, probe =>
        {
            var (hasChanged, now) = (Channel.Member.HasChanged(probe.Probe), Channel.Member.State);
            return PlantedInFront.Bug switch
            {
                FrontBug.OneRound => false,
                FrontBug.EqualValuesSuffice => now.Quarters != View!.Quarters || probe.Keys.Any(key => now.Values[key] != View.Values[key]),
                _ => hasChanged,
            };
        });
    }
}
