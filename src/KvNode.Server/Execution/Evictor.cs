using System.Text;
using KvNode.Commands.Keys;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The parts of a node that all its limits share.</summary>
/// <param name="State">A cluster that follows a Redis evicts nothing, because it must have all keys of its source.</param>
/// <param name="IsPaused">CLIENT PAUSE holds writes, so no key is evicted, as in Redis.</param>
internal sealed record EvictionParts(Store Store, IConsensusEngine Engine, Proposer Proposer, ServerStats Stats, ClusterState? State = null, Func<bool>? IsPaused = null)
{
    /// <summary>Only one thread at a time may sweep a store.</summary>
    public Lock Sweeping { get; } = new();
}

/// <summary>The leader's work beyond one limit: it deletes as many of the keys that the policy names as the excess asks for.</summary>
/// <remarks>The deletions go through the log, and each names the revision and the namespace of its key. A key that has changed since stays.</remarks>
internal sealed class Evictor(EvictionParts parts, Func<SizeRule> presentRule)
{
    private const int KeysAtOnce = 1000;

    // It frees one in so many bytes of the limit ahead. Otherwise each single write would cost a second log entry.
    private const int AheadShare = 512;
    private const int AheadBytesMax = 1 << 20;

    // After a search in vain, the next one waits so long.
    private const int RestMs = 1000;

    private int _isBusy;
    private long _restsUntilMs;
    private long _keyBytes = 256;
    private (EvictionChoice Choice, SizeRule Rule, KeyUses? Uses, ulong Term)? _chosen;

    private LiveSize Size => parts.Store.Size;

    private bool IsWanted => presentRule() is var rule && ExcessOf(rule) > 0 && EvictableBytes(rule) > 0 && parts.Engine.Status.Role == RaftRole.Leader
        && Environment.TickCount64 >= Volatile.Read(ref _restsUntilMs) && parts.IsPaused?.Invoke() != true;

    /// <summary>The bytes of the keys that the policy may evict, with their part of the indexes.</summary>
    public long EvictableBytes(SizeRule rule) => !rule.Policy.Evicts || parts.State is { IsReadOnly: true } ? 0
        : (long)(KeyWeightOf(rule) * (rule.Policy.EvictsAnyKey ? rule.Size.KeyBytes : rule.Size.ExpiringBytes));

    /// <summary>Begins to evict if that is due. Returns at once; any thread.</summary>
    public void Wake()
    {
        if (Volatile.Read(ref _isBusy) == 0 && IsWanted && Interlocked.Exchange(ref _isBusy, 1) == 0)
        {
            _ = Task.Run(RunAsync);
        }
    }

    private long ExcessOf(SizeRule rule) => rule is { BytesMax: > 0, IsExact: true } ? Size.BytesUnder(rule.Size, rule.BytesMax) - rule.BytesMax : 0;

    /// <summary>The records of search indexes count under <c>other</c>.</summary>
    private double KeyWeightOf(SizeRule rule) => rule.Group == KeyGroups.Rest ? Size.KeyWeight : 1;

    private async Task RunAsync()
    {
        var rests = true;
        try
        {
            rests = !await EvictAsync();
        }
        catch (ObjectDisposedException)
        {
            // The node stops.
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            // The store has reported it. The next search begins at another place.
            _chosen = null;
        }
        finally
        {
            Volatile.Write(ref _restsUntilMs, rests ? Environment.TickCount64 + RestMs : 0);
            _ = Interlocked.Exchange(ref _isBusy, 0);
        }

        Wake();
    }

    /// <returns>False when no key can be evicted now.</returns>
    private async Task<bool> EvictAsync()
    {
        var rule = presentRule();
        Size.Expire(parts.Engine.TimeMs, rule.BytesMax, rule.Size);
        var excess = ExcessOf(rule);
        if (excess <= 0 || !rule.Policy.Evicts || !ReferenceEquals(rule, presentRule()))
        {
            return true;
        }

        excess = (long)Math.Ceiling((excess + Math.Min(rule.BytesMax / AheadShare, AheadBytesMax)) / KeyWeightOf(rule));
        var choice = ChoiceOf(rule);
        IReadOnlyList<ExpiringKey> keys;
        lock (parts.Sweeping)
        {
            keys = choice.Choose((int)Math.Min((excess / _keyBytes) + 1, KeysAtOnce));
        }

        if (keys.Count == 0)
        {
            return false;
        }

        var count = CountVictims(keys, excess);
        var deletions = new Deletions(count, parts.Stats);
        deletions.Propose(parts.Proposer, keys, rule.Group == KeyGroups.Rest ? [] : Encoding.ASCII.GetBytes(rule.Name));
        var isTaken = await deletions.Done;
        choice.Drop(isTaken ? count : 0);
        return isTaken;
    }

    /// <summary>The first so many keys have these bytes.</summary>
    private int CountVictims(IReadOnlyList<ExpiringKey> keys, long excess)
    {
        var (count, bytes) = (0, 0L);
        using var view = parts.Store.OpenView();
        for (; count < keys.Count && bytes < excess; count++)
        {
            if (count % KeyspaceView.ExpectedKeysMax == 0)
            {
                FetchAhead(view, keys, count);
            }

            view.Database = keys[count].Database;
            bytes += view.EstimateBytes(keys[count].Key);
        }

        _keyBytes = Math.Max(1, bytes / count);
        return count;
    }

    /// <summary>Victims are the coldest keys, so each lookup misses the CPU's cache. These misses then overlap.</summary>
    private static void FetchAhead(StoreReadView view, IReadOnlyList<ExpiringKey> keys, int first)
    {
        for (var i = first; i < Math.Min(keys.Count, first + KeyspaceView.ExpectedKeysMax); i++)
        {
            view.Database = keys[i].Database;
            view.Expect(keys[i].Key);
        }

        view.FetchExpected();
    }

    private EvictionChoice ChoiceOf(SizeRule rule)
    {
        var (uses, term) = (parts.Stats.KeyUses, parts.Engine.Status.Term);
        if (_chosen is not { } chosen || !ReferenceEquals(chosen.Rule, rule) || chosen.Uses != uses || chosen.Term != term)
        {
            var scope = new SweepScope(rule.Parts.Groups, rule.Group);
            _chosen = chosen = (new EvictionChoice(parts.Store, rule.Policy, uses, Random.Shared, scope), rule, uses, term);
        }

        return chosen.Choice;
    }

    /// <summary>Counts the keys that were deleted.</summary>
    private sealed class Deletions(int count, ServerStats stats) : OwnReplies
    {
        private readonly TaskCompletionSource<bool> _done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _database;
        private int _answered;
        private bool _isRefused;

        /// <summary>False: the log has not taken them.</summary>
        public Task<bool> Done => _done.Task;

        public override int Database => _database;

        public void Propose(Proposer proposer, IReadOnlyList<ExpiringKey> keys, byte[] space)
        {
            using var command = new RespWriter();
            var lane = proposer.Lane();
            lane.BeginTurn();
            try
            {
                for (var i = 0; i < count; i++)
                {
                    command.Truncate(0);
                    EvictionCommands.Write(command, keys[i], space);
                    _database = keys[i].Database;
                    lane.AddWrite(this, command.Written);
                }
            }
            finally
            {
                lane.EndTurn();
            }
        }

        protected override void Take(ReadOnlySpan<byte> replies, int operations)
        {
            _ = Interlocked.Add(ref stats.EvictedKeys, replies.Count(":1\r\n"u8));
            _isRefused |= replies.StartsWith((byte)'-');
            if (Interlocked.Add(ref _answered, operations) == count)
            {
                _done.SetResult(!_isRefused);
            }
        }
    }
}
