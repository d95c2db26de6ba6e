using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;

namespace KvNode.Simulation.Copies;

/// <summary>Time, and the ways between addresses. As the transport does, it connects only nodes that are seated and know each other's seats.</summary>
internal sealed class CopyNetwork(Dice dice, List<SeatedNode> nodes)
{
    public const int HeardTicks = 4;

    private readonly PriorityQueue<Action, (int At, int Order)> _events = new();
    private readonly Dictionary<(ulong Process, ulong Member), (ulong Process, string Address, int At)> _heard = [];

    // The sender's term and role when the receiver got its last greeting.
    private readonly Dictionary<(ulong Receiver, ulong Sender), (ulong Term, bool IsLeader)> _greeted = [];
    private int _order;

    public int Now { get; private set; }

    public int DelayMax { get; set; } = 1;

    /// <summary>The events that explain a failure.</summary>
    public List<string> Story { get; } = [];

    /// <summary>Judges a node that ends with an error. Copies that know only each other promise nothing, so they may.</summary>
    public Func<SeatedNode, Exception, bool> MayEnd { get; init; } = static (node, _) => !node.IsProduction;

    public void Tell(string happening) => Story.Add($"{Now}: {happening}");

    public void Tick()
    {
        Now++;
        while (_events.TryPeek(out _, out var next) && next.At <= Now)
        {
            _events.Dequeue()();
        }
    }

    public void Later(Action action) => After(dice.Between(1, DelayMax), action);

    public void After(int ticks, Action action) => _events.Enqueue(action, (Now + ticks, _order++));

    public SeatedNode? Reach(SeatedNode from, string? address) =>
        nodes.Find(node => node.IsAtAddress && node.Address == address && node.Core is not null && node.Side == from.Side);

    /// <summary>The address of the process that has just sent messages as that member, and is still connected.</summary>
    public string? HeardAt(SeatedNode witness, ulong member)
    {
        if (!witness.IsSeated || !_heard.TryGetValue((witness.Process, member), out var last) || Now - last.At > HeardTicks)
        {
            return null;
        }

        var isConnected = last.Address == witness.SeatAddressOf(member) && nodes.Exists(node => node.Process == last.Process && node.IsSeated);
        return isConnected ? last.Address : null;
    }

    public void Disconnect(SeatedNode witness, ulong member) => _heard.Remove((witness.Process, member));

    public void Drain(SeatedNode node) => node.Drain(message => Send(node, message));

    private void Send(SeatedNode from, Message message)
    {
        var process = from.Process;
        Later(() =>
        {
            if (from.Process != process || !from.IsSeated || Receiver(from, message.To) is not { } to || to.Id != message.To)
            {
                return;
            }

            if (to.SeatAddressOf(from.Id) != from.Address)
            {
                to.Book.NoteCaller(from.Address);
                from.IsInDoubt = true;
                return;
            }

            if (!to.IsSeated)
            {
                to.Book.NoteCaller(from.Address);
                return;
            }

            if (!_heard.TryGetValue((to.Process, from.Id), out var last) || last.Process != process)
            {
                to.Core!.ReportConnected(from.Id);
            }

            Greet(from, to, message);

            _heard[(to.Process, from.Id)] = (process, from.Address, Now);
            _ = to.Connected.Add(from.Address);
            Step(to, message);
        });
    }

    /// <summary>As the driver does: on a new connection, before each message of an election, and as a new leader.</summary>
    private void Greet(SeatedNode from, SeatedNode to, in Message message)
    {
        var standing = (from.Core!.Term, from.Core.IsLeader);
        var isReconnected = !_heard.TryGetValue((to.Process, from.Id), out var last) || Now - last.At > CopiedDirectory.ElectionTicks;
        if (isReconnected || HistoryCheck.NeedsGreeting(message) || _greeted.GetValueOrDefault((to.Process, from.Process)) != standing)
        {
            _greeted[(to.Process, from.Process)] = standing;
            to.History.OnGreeting(from.Id, Greeting.Decode(from.History.GreetingFor(to.Id).Encode())!);
        }
    }

    /// <summary>A connection carries both directions. So a clone, which nobody can call, gets the answers of a member that it has called.</summary>
    private SeatedNode? Receiver(SeatedNode from, ulong member)
    {
        var caller = _heard.GetValueOrDefault((from.Process, member)).Process;
        return Reach(from, from.SeatAddressOf(member))
            ?? nodes.Find(node => !node.IsAtAddress && node.IsSeated && node.Process == caller && node.Side == from.Side);
    }

    private void Step(SeatedNode node, Message message)
    {
        try
        {
            if (node.History.Accepts(message, Now))
            {
                node.Held.Hear(message);
                node.Core!.Step(message);
            }

            Drain(node);
        }
        catch (Exception e) when (e is LogCorruptException or InvariantException)
        {
            Expect.That(MayEnd(node, e), "a node ends", $"{node}: {e.Message}\n{string.Join('\n', Story)}");
            node.IsRefused = true;
            node.Stop();
        }
    }
}
