using System.IO.Hashing;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>The keys between which this node's waiting clients move elements, and the commands that wait for those moves.</summary>
/// <remarks>Redis serves a chain of BLMOVEs before the next command. Here each move is an entry of its own, so a command that could see the
/// chain half done is held. It waits only for clients that came before it. The lock of <see cref="WaitingClients"/> guards all this.</remarks>
internal sealed class WaitingMoves
{
    // With a hundred queues, one other key in twenty takes the lock for nothing.
    private const int HashSlots = 4096;

    private readonly HashSet<WaitedKey> _keys = [];

    // The number of those keys for each hash. Any thread reads it.
    private readonly int[] _keysByHash = new int[HashSlots];

    // The oldest first, each with the number of the newest client that it waits for.
    private readonly Queue<(long Number, TaskCompletionSource Done)> _held = new();
    private volatile bool _any;

    // Since there are moves, somebody has waited for the target of one.
    private volatile bool _hasChain;

    /// <summary>Any thread.</summary>
    public bool Any => _any;

    /// <summary>Moves or their chains are under way.</summary>
    public bool IsBusy => OldestBusy() != long.MaxValue;

    /// <summary>KEYS, SCAN and DBSIZE do.</summary>
    public static bool SeesAllKeys(CommandSpec command) => !command.HasKeys && command is not WriteCommand && command.Acl.HasFlag(AclCategories.Keyspace);

    /// <summary>False: the command has nothing to do with any move. It takes no lock and writes nothing, so other clients do not pay for a move that
    /// waits. Any thread.</summary>
    public bool MayConcern(CommandSpec command, CommandArgs args)
    {
        // Writes are held only for a chain. The workers of one queue would else wait for each other.
        if (command is not (ReadCommand or ChunkedCommand or TransactionCommand { Step: TransactionStep.Watch }) && !(_hasChain && command is WriteCommand { Wait: null }))
        {
            return false;
        }

        foreach (var at in new KeyPositions(command, args))
        {
            if (Volatile.Read(ref KeysLike(args[at])) > 0)
            {
                return true;
            }
        }

        return SeesAllKeys(command);
    }

    /// <summary>A push to the first list of a chain takes nothing away from it, so a producer's pipeline goes on.</summary>
    public bool Concerns(CommandSpec command, WaitedKey key) => _keys.Contains(key) && (key.Movers > 0 || command.Name is not ("LPUSH" or "RPUSH"));

    public void Add(Waiter waiter)
    {
        if (waiter.TargetKey is { } target)
        {
            target.Movers++;
            Add(target);
            Add(waiter.Places[0].Queue.Key);
            _any = true;
            _hasChain |= target.Queues.Count > 0;
        }

        foreach (var (queue, _) in waiter.Places)
        {
            _hasChain |= queue.Key.Movers > 0;
        }
    }

    /// <summary>Nobody waits for the key any more, or moves to it.</summary>
    public void Remove(WaitedKey key)
    {
        if (!_keys.Remove(key))
        {
            return;
        }

        KeysLike(key.Key)--;
        if (_keys.Count == 0)
        {
            (_any, _hasChain) = (false, false);
        }
    }

    /// <param name="number">That of the newest client that waits.</param>
    public Task WhenMovedAsync(long number)
    {
        if (!IsBusy)
        {
            return Task.CompletedTask;
        }

        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _held.Enqueue((number, done));
        return done.Task;
    }

    /// <summary>Lets the commands go on whose moves are over.</summary>
    public void Release()
    {
        var oldest = _held.Count > 0 ? OldestBusy() : 0;
        while (_held.TryPeek(out var held) && held.Number < oldest)
        {
            _held.Dequeue().Done.SetResult();
        }
    }

    private void Add(WaitedKey key)
    {
        if (_keys.Add(key))
        {
            _ = Interlocked.Increment(ref KeysLike(key.Key));
        }
    }

    private ref int KeysLike(ReadOnlySpan<byte> key) => ref _keysByHash[XxHash3.HashToUInt64(key) % HashSlots];

    /// <summary>The lowest number of a client whose command runs, or may be about to.</summary>
    private long OldestBusy()
    {
        var oldest = long.MaxValue;
        foreach (var key in _keys)
        {
            for (var place = key.Queues.First; place is { Value: { IsOfPops: true } queue }; place = place.Next)
            {
                if (queue.IsReady || queue.IsTaken || queue.Running > 0)
                {
                    oldest = Math.Min(oldest, queue.FirstNumber);
                }
            }
        }

        return oldest;
    }
}
