using KvNode.Raft.Core;
using KvNode.Raft.Identity;

namespace KvNode.Raft.Engine;

/// <summary>One process's knowledge of seats. Its claim, its answers as a witness and its transport share it. Any thread.</summary>
internal sealed class SeatBook
{
    private const int CallersMax = 32;

    private readonly Action<SeatState> _store;
    private readonly Claimant _start;
    private readonly Func<IReadOnlyList<TermName>> _appliedNames;
    private readonly Lock _storing = new();
    private readonly Lock _lock = new();
    private readonly List<string> _callers = [];
    private volatile SeatState _state;
    private volatile bool _isSeated;
    private volatile bool _hasLostEntries;

    /// <param name="start">The node as it starts.</param>
    /// <param name="store">Makes a state durable.</param>
    public SeatBook(Claimant start, Action<SeatState> store, Func<IReadOnlyList<TermName>> appliedNames)
    {
        _appliedNames = appliedNames;
        _store = store;
        _start = start;
        _state = start.State;
        _isSeated = SeatRules.IsSeatedAtStart(start);

        // A node that has got its seat has no note of the loss any more, and may restart before it has the entries again.
        _hasLostEntries = start.State.Loss != Loss.None || start.State.Floor.Last.Index > start.Last.Index;
    }

    public ulong Node => _start.Node;

    /// <inheritdoc cref="SeatClaim.Process"/>
    public ulong Process => _start.Process;

    /// <inheritdoc cref="Claimant.Address"/>
    public string Address => _start.Address;

    public DirectoryPrint Directory => _start.Directory;

    public SeatState State => _state;

    /// <summary>The directory has lacked entries at some time since this start, because it was damaged or restored.</summary>
    public bool HasLostEntries => _hasLostEntries;

    /// <summary>False: the node has no connections for Raft, and does not campaign.</summary>
    public bool IsSeated
    {
        get => _isSeated;
        set => _isSeated = value;
    }

    /// <summary>The addresses from which nodes of this cluster have called lately, beside those of their seats.</summary>
    public string[] Callers
    {
        get
        {
            lock (_lock)
            {
                return [.. _callers];
            }
        }
    }

    /// <summary>The address of a member for clients and operators. The configuration has it only some time after a move, and until then a copied
    /// cluster would send its clients to the original.</summary>
    /// <returns>Null: the node is no member.</returns>
    public string? AddressOf(ulong node, Membership members)
    {
        if (!members.Contains(node))
        {
            return null;
        }

        return node == Node ? Address : _state.SeatOf(node, members)?.Address;
    }

    public void NoteCaller(string address)
    {
        lock (_lock)
        {
            _ = _callers.Remove(address);
            _callers.Add(address);
            if (_callers.Count > CallersMax)
            {
                _callers.RemoveAt(0);
            }
        }
    }

    /// <summary>Raft thread.</summary>
    public Claimant Describe(RaftCore core) => _start with
    {
        State = _state,
        IsSeated = _isSeated,
        Members = core.Membership,
        Applied = core.Applied,
        Last = core.Log.Last,
        History = LogHistory.Of(core, _appliedNames()),
    };

    /// <summary>Stores a change durably, and only then shows it.</summary>
    /// <param name="change">Null: it changes nothing.</param>
    /// <returns>False: the change was null.</returns>
    /// <exception cref="IOException">The state is as it was.</exception>
    public bool TryChange(Func<SeatState, SeatState?> change)
    {
        lock (_storing)
        {
            if (change(_state) is not { } next)
            {
                return false;
            }

            _store(next);
            _state = next;
            _hasLostEntries |= next.Loss != Loss.None;
            return true;
        }
    }
}
