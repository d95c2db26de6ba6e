using KvNode.Commands.Table;
using KvNode.Server.Execution;
using KvNode.Sockets;

namespace KvNode.Server.Sessions;

/// <summary>A client that waits for its keys: see <see cref="WaitingClients"/>, whose lock guards it.</summary>
/// <param name="firstKey">The first of its keys among the arguments.</param>
internal sealed class Waiter(CommandSpec spec, WaitRule rule, byte[][] args, int firstKey, int keys)
{
    // The session goes on within the call that completes it, so End leaves that call to another stack.
    private readonly TaskCompletionSource<byte[]> _ended = new();

    public CommandSpec Spec { get; } = spec;

    public WaitRule Rule { get; } = rule;

    public byte[][] Args { get; set; } = args;

    /// <summary>Gets the replies to its command, each time that it runs.</summary>
    public ReplyReceiver Sink { get; set; } = null!;

    /// <summary>The reply if its client has left, or its user has lost the right to the command; else null. Any thread.</summary>
    public Func<byte[]?>? Refusal { get; set; }

    /// <summary>Runs a woken read on the applied state, and gives the reply to the <see cref="Sink"/>. False: it needs a batch. Any thread.</summary>
    public Func<byte[], bool>? TryRead { get; set; }

    public ReadOnlySpan<byte[]> Keys => Args.AsSpan(firstKey, keys);

    /// <summary>Its places at its keys, in the order in which the command names them.</summary>
    public List<(WaitQueue Queue, LinkedListNode<Waiter> Place)> Places { get; } = [];

    /// <summary>The key to which BLMOVE moves its element; null for other commands.</summary>
    public byte[]? Target => Spec.KeyRules.FurtherAccess != KeyAccess.None && Spec.Keys.Last > firstKey ? Args[Spec.Keys.Last] : null;

    /// <summary>The node's entry for <see cref="Target"/>.</summary>
    public WaitedKey? TargetKey { get; set; }

    /// <summary>Clients that came later have higher numbers.</summary>
    public long Number { get; set; }

    /// <summary>Its command runs; null: it does not. Any queue stands for all when the whole command runs.</summary>
    public WaitQueue? RunsFor { get; set; }

    /// <summary>The index of the view by which that command was chosen.</summary>
    public ulong ChosenAt { get; set; }

    /// <summary>The client was blocked, and its command runs for a <see cref="LoggedPush"/>.</summary>
    public bool RunsEarly { get; set; }

    /// <summary>The <see cref="LoggedPush.Guess"/> that the command's reply confirms or refutes.</summary>
    public int? Guess { get; set; }

    /// <summary>Its part of the wave in flight. <see cref="WaiterRuns"/> owns it.</summary>
    public long WaveBytes { get; set; }

    /// <summary>Looks at its keys that are pending. Only the last one counts: it has the newest view.</summary>
    public int Looks { get; set; }

    /// <summary>This node has applied all writes that were acknowledged before the command came.</summary>
    public bool IsFresh { get; set; }

    /// <summary>It has found nothing, and from now on the first key that gets something serves it. Until then the whole command runs, so the
    /// log decides which of its keys comes first.</summary>
    public bool IsBlocked
    {
        get;
        set
        {
            field = value;
            HasMissed |= value;
            if (value && !IsOver)
            {
                Input?.NoteBlocked(true);
            }
        }
    }

    /// <summary>It has found nothing so far, perhaps before it was fresh. It shows as blocked, and takes nothing after its client's close.</summary>
    public bool HasMissed
    {
        get;
        set
        {
            if (field != value)
            {
                field = value;
                Connection?.Info.Recount();
            }
        }
    }

    /// <summary>Its client's input, which must see a close while the command is blocked.</summary>
    public IBackloggedInput? Input { private get; init; }

    /// <summary>It reserves the memory of a long reply.</summary>
    public ClientConnection? Connection { get; init; }

    /// <summary>The loop of its connection; null: it has no socket.</summary>
    public SocketLoop? Loop { get; init; }

    /// <summary>The answer if the command that runs finds nothing; null: it goes on waiting.</summary>
    public byte[]? LastWord { get; set; }

    public bool IsOver { get; private set; }

    /// <summary>The client's reply. It completes a moment after <see cref="IsOver"/>.</summary>
    public Task<byte[]> Reply => _ended.Task;

    /// <summary>The command for one key alone. The other keys must not matter meanwhile.</summary>
    public byte[][] ArgsFor(WaitedKey key)
    {
        byte[][] words = [.. Args.AsSpan(0, firstKey), key.Key.ToArray(), .. Args.AsSpan(firstKey + keys)];
        if (Spec.KeyRules.CountAt > 0)
        {
            words[Spec.KeyRules.CountAt] = "1"u8.ToArray();
        }

        return words;
    }

    /// <summary>A worker that has got a short job goes on with its loop, which sends the reply and will receive its next command anyway. All other
    /// waits end on the pool. One event can end thousands of them, and <see cref="WaiterRuns"/> queues its next wave behind the long replies there.</summary>
    public void End(byte[] reply)
    {
        IsOver = true;
        if (Loop is not null && Spec is WriteCommand && reply.Length <= Limits.LoopReplyBytesMax && BlockedReplies.IsFound(reply))
        {
            Loop.Post(new LoopWork(bytes => _ended.SetResult((byte[])bytes!), reply));
        }
        else
        {
            NodeWork.Queue(_ended.SetResult, reply);
        }
    }
}
