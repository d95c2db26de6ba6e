using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>
/// The keys that a client watches, and its commands since MULTI as they go into the log: see <see cref="TransactionHeader"/>.
/// </summary>
/// <remarks>The session's. It holds no memory while the client has neither.</remarks>
internal sealed class QueuedTransaction(RespLimits limits, ClientWatches watches) : IDisposable
{
    // Counted for each local command beside its own bytes.
    private const int LocalBytes = 64;

    // More than a SELECT takes.
    private const int SelectBytesMax = 64;

    private readonly List<LocalPart> _locals = [];
    private GatherBuffer _bytes;
    private int _length;
    private int _countAt;
    private int _commandsAt;
    private int _inView;
    private int _arguments;
    private long _localBytes;
    private TransactionCost _cost;

    // The database that the next command speaks of, and the one that the bytes speak of at their end.
    private int _database;
    private int _writtenDatabase;

    /// <summary>MULTI was said.</summary>
    public bool IsOpen { get; private set; }

    /// <summary>The one that its next command speaks of.</summary>
    public int Database => _database;

    /// <summary>One of its commands was refused, so EXEC runs none of them.</summary>
    public bool IsRefused { get; private set; }

    /// <summary>It must go through the log.</summary>
    public bool HasWrites { get; private set; }

    /// <summary>Of the commands that would go through the log, one with the highest cluster level.</summary>
    public CommandSpec? Newest { get; private set; }

    /// <summary>It is refused beyond <c>maxmemory</c>.</summary>
    public bool TakesSpace { get; private set; }

    /// <summary>Commands that run at this node and not on a view, in their order.</summary>
    public IReadOnlyList<LocalPart> Locals => _locals;

    /// <summary>All commands.</summary>
    public int Count => _inView + _locals.Count;

    public ClientWatches Watches => watches;

    /// <inheritdoc cref="ClientWatches.LacksHistory"/>
    public bool LacksHistory => watches.Count > 0 && HasWrites && watches.LacksHistory;

    /// <summary>The state of the store has nothing to do with it: no command looks at it, and no key is watched.</summary>
    public bool IsLocal => _inView == 0 && watches.Count == 0;

    /// <summary>The commands without the header.</summary>
    public ReadOnlySpan<byte> Commands => _bytes.Bytes[_commandsAt.._length];

    public int Length => _length;

    public long HeldBytes => _bytes.Length + _localBytes + watches.HeldBytes;

    /// <inheritdoc cref="CostRules.AppliesSlowly"/>
    public bool AppliesSlowly => _cost.AppliesSlowly;

    /// <summary>One of its writes would have a budget of its own.</summary>
    public bool HasBudgetedWrite { get; private set; }

    /// <summary>Its cost while its arguments bound its work. A few arguments cost no more than the way to the log.</summary>
    public long CostOfArguments => _arguments <= CommandCost.FewArguments ? 0 : CommandCost.OfArguments(_arguments);

    /// <summary>The size of all its commands together.</summary>
    public CallSize SizeWith(bool holdsLongValues) => CallSize.OfTransaction(_arguments, _length, _cost.Bound, holdsLongValues);

    /// <summary>The header and the commands, valid until the next call. The header has the changes of watched keys until now. So a transaction
    /// that only reads opens its view first.</summary>
    public ReadOnlySpan<byte> Seal()
    {
        if (watches.Count > 0)
        {
            using var header = new RespWriter();
            _ = watches.WriteHeader(header);
            Invariant.Check(header.Length == _commandsAt, "the watched keys stay the same after MULTI");
            header.Written.CopyTo(_bytes.Bytes);
        }

        TransactionHeader.WriteCount(_bytes.Bytes[_countAt..], _inView);
        return _bytes.Bytes[.._length];
    }

    public void Begin(int database)
    {
        IsOpen = true;
        _database = _writtenDatabase = database;
        using var header = new RespWriter();
        _countAt = watches.WriteHeader(header);
        Append(header.Written);
        _commandsAt = _length;
    }

    /// <summary>Adds a command.</summary>
    /// <param name="logForm">The command as it stands in the log, or among the reads; null: as the client sent it.</param>
    /// <returns>False when the transaction is too long for it.</returns>
    public bool TryAdd(CommandSpec spec, CommandArgs args, byte[]? logForm, int databases)
    {
        _arguments += args.Count;
        if (_arguments > Limits.TransactionArgumentsMax || _length + _localBytes + args.Raw.Length > limits.CommandBytesMax - SelectBytesMax)
        {
            return false;
        }

        if (spec is LocalCommand or AsyncCommand)
        {
            AddLocal(spec, args, databases);
            return true;
        }

        if (_database != _writtenDatabase)
        {
            _writtenDatabase = _database;
            Append(CommandBatch.SelectOf(_database));
        }

        Append(logForm ?? args.Raw);
        _inView++;
        Newest = Newest?.Level >= spec.Level ? Newest : spec;
        HasWrites |= spec is WriteCommand;
        TakesSpace |= spec.Flags.HasFlag(CommandFlags.DenyOutOfSpace);
        HasBudgetedWrite |= spec is WriteCommand write && write.Budget.AppliesTo(args);
        _cost.Add(spec, args);
        return true;
    }

    /// <summary>For CLIENT LIST.</summary>
    public void ShowIn(ClientInfo client) => (client.QueuedCommands, client.QueuedBytes) = (IsOpen ? Count : -1, _length);

    /// <summary>EXEC will run nothing.</summary>
    public void Refuse()
    {
        if (IsOpen)
        {
            IsRefused = true;
            Forget();
        }
    }

    /// <summary>After EXEC and DISCARD: as before MULTI, without watched keys.</summary>
    public void End()
    {
        Forget();
        watches.Clear();
        IsOpen = false;
        IsRefused = false;
    }

    public void Dispose() => End();

    private void Forget()
    {
        _bytes.Release();
        _length = 0;
        _inView = 0;
        _arguments = 0;
        _localBytes = 0;
        _locals.Clear();
        HasWrites = TakesSpace = false;
        Newest = null;
        HasBudgetedWrite = false;
        _cost = default;
    }

    private void AddLocal(CommandSpec spec, CommandArgs args, int databases)
    {
        if (spec.Reach.DatabasesAt is not null && DatabaseNumber.TryParse(args[1], isClusterMode: false, databases, out var database))
        {
            _database = database;
        }

        _locals.Add(new LocalPart(Count, spec, args.Raw.ToArray(), _database));
        _localBytes += args.Raw.Length + LocalBytes;
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        if (_bytes.Length - _length < bytes.Length)
        {
            _bytes.Grow((int)Math.Max(_length + (long)bytes.Length, Math.Min(2L * _bytes.Length, Array.MaxLength)), _length);
        }

        bytes.CopyTo(_bytes.Bytes[_length..]);
        _length += bytes.Length;
    }

    /// <param name="At">How many commands stand before it.</param>
    internal readonly record struct LocalPart(int At, CommandSpec Spec, byte[] Raw, int Database);
}
