using KvNode.Server.Front;

namespace KvNode.Simulation.Front;

/// <summary>One command in a <see cref="ModelChannel"/>.</summary>
/// <param name="run">Returns false for MOVED.</param>
internal sealed class ModelCall(bool needsBarrier, Func<bool> run)
{
    private int? _barrier;

    /// <summary>As the front knows it.</summary>
    public Fate Fate { get; set; } = Fate.Sent;

    /// <returns>Null: it waits for its barrier.</returns>
    public Fate? TryRun(ModelMember member)
    {
        if (needsBarrier && member.Applied < (_barrier ??= member.Shard.Log.Count - 1))
        {
            return null;
        }

        return run() ? Fate.Answered : Fate.Refused;
    }
}

/// <summary>A session at one member, which runs its commands in their order. It has no <c>RunOrder</c>, because the front must be right without one.</summary>
internal sealed class ModelChannel(ModelMember member)
{
    private readonly Queue<ModelCall> _calls = new();

    public ModelMember Member => member;

    public bool IsClosed { get; private set; }

    public bool IsIdle => _calls.Count == 0;

    public ModelCall Send(bool needsBarrier, Func<bool> run)
    {
        var call = new ModelCall(needsBarrier, run);
        if (IsClosed)
        {
            call.Fate = Fate.Lost;
        }
        else
        {
            _calls.Enqueue(call);
        }

        return call;
    }

    public void Step()
    {
        if (_calls.TryPeek(out var call) && call.TryRun(member) is { } fate)
        {
            _ = _calls.Dequeue();
            call.Fate = IsClosed ? call.Fate : fate;
        }
    }

    /// <summary>The session has seen some of the commands, and still runs these. The front learns which only if the session closes the channel itself.</summary>
    public void Close(Dice dice)
    {
        if (IsClosed)
        {
            return;
        }

        IsClosed = true;
        var (calls, seen, isTold) = (_calls.ToArray(), dice.Between(0, _calls.Count), dice.Chance(0.3));
        _calls.Clear();
        for (var i = 0; i < calls.Length; i++)
        {
            calls[i].Fate = i >= seen && isTold ? Fate.Refused : Fate.Lost;
            if (i < seen)
            {
                _calls.Enqueue(calls[i]);
            }
        }
    }
}
