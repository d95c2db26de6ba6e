using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Protocol.Resp;
using KvNode.Sockets;

namespace KvNode.Server.Execution;

/// <summary>A connection's operations from its first paced write on, until they are answered. Under its lane's lock.</summary>
/// <remarks>At most one batch has operations of it, so none can pass those that the batch postpones. In that batch it stands for the connection as it
/// was when each operation was admitted.</remarks>
internal sealed class Backlog(ReplyReceiver client) : ReplyReceiver
{
    private static readonly int HeadBytes = Unsafe.SizeOf<Operation>();

    // Each operation, with its RESP behind it.
    private byte[] _bytes = [];
    private int _start;
    private int _end;
    private int _pacedWrites;
    private long _estimatedLoad;
    private string _user = "";
    private ClientLogin? _login;

    // The one that is being added to a batch.
    private Operation _present;
    private int _presentAt;

    // So many of the first operations have been in a batch.
    private int _unanswered;

    public MeasuredPrice Price { get; } = new();

    public int Count { get; private set; }

    public int Bytes => _end - _start;

    /// <summary>The connection must add nothing until all is answered: it has much here, or can go back to plain batches. Its session reads this
    /// without the lock.</summary>
    public bool MustDrain { get; set; }

    /// <summary>Earlier operations of the connection may be in plain batches.</summary>
    public bool FollowsOthers { get; set; }

    /// <summary>The name of the first operation's command.</summary>
    public ReadOnlySpan<byte> FirstName
    {
        get
        {
            // *count \r\n $length \r\n name \r\n
            var raw = _bytes.AsSpan((_start + HeadBytes).._end);
            raw = raw[raw.IndexOf((byte)'$')..];
            raw = raw[(raw.IndexOf((byte)'\n') + 1)..];
            return raw[..raw.IndexOf((byte)'\r')];
        }
    }

    public override string User => _user;

    public override ClientLogin? Login => _login;

    public override int Database => _present.Database;

    public override long UsersRevision => _present.UsersRevision;

    public override long ArrivedAt => _present.ArrivedAt;

    public override bool HasKept => _present.HasKept;

    public override WriteOrigin? Origin => _present.HasOrigin ? MemoryMarshal.Read<WriteOrigin>(_bytes.AsSpan(_presentAt + _present.Bytes - WriteOrigin.Bytes)) : null;

    public override int Protocol => client.Protocol;

    public override SocketLoop? Loop => client.Loop;

    public override ClientInfo? Info => client.Info;

    public override ClientInfo? Waiter => client.Waiter;

    public override IErrorCounter? Counter => client.Counter;

    public override bool IsEnding => client.IsEnding;

    public override IFileSink? Files => client.Files;

    /// <summary>The load of all operations, if each has this price.</summary>
    public long LoadAt(long price) => Math.Max(price * Count, _estimatedLoad);

    public void Add(ReadOnlySpan<byte> raw, in WriteCost cost, bool isRead)
    {
        if (Count == 0)
        {
            _user = client.User;
            _login = client.Login;
        }

        var origin = client.Origin;
        var operation = new Operation(cost, client.ArrivedAt, client.UsersRevision, raw.Length, (ushort)client.Database, isRead, client.HasKept, origin.HasValue);
        MakeRoom(operation.Bytes);
        MemoryMarshal.Write(_bytes.AsSpan(_end), in operation);
        raw.CopyTo(_bytes.AsSpan(_end + HeadBytes));
        if (origin is { } named)
        {
            MemoryMarshal.Write(_bytes.AsSpan(_end + HeadBytes + raw.Length), in named);
        }

        _end += operation.Bytes;
        _pacedWrites += cost.IsPaced ? 1 : 0;
        _estimatedLoad += cost.Load;
        Count++;
    }

    /// <summary>Adds the first operation to a batch, and the next ones while they fit. They also stay here.</summary>
    public void CopyTo(CommandBatch batch, long price, long loadMax, int bytesMax = CommandLimits.EntryBytesSoft)
    {
        batch.Backlogs.Add(this);
        batch.RepeatsWrites |= _unanswered > 0;
        var copied = 0;
        for (var at = _start; at < _end; at += _present.Bytes)
        {
            _present = MemoryMarshal.Read<Operation>(_bytes.AsSpan(at));
            _presentAt = at;
            var load = Math.Max(price, _present.Cost.Load);
            if (at > _start && (batch.ExpectedLoad + load > loadMax || batch.HeldBytes >= bytesMax))
            {
                return;
            }

            batch.ExpectedLoad += load;
            _unanswered = Math.Max(_unanswered, ++copied);
            var raw = _bytes.AsSpan(at + HeadBytes, _present.Length);
            if (_present.IsRead)
            {
                // A batch that is no entry might have to run its reads again.
                batch.AddRead(this, raw, needsClock: true);
            }
            else
            {
                batch.AddWrite(this, raw, _present.Cost);
            }
        }
    }

    /// <summary>The batch has ended, and has answered so many operations.</summary>
    public void Remove(int operations)
    {
        for (var i = 0; i < operations; i++)
        {
            var operation = MemoryMarshal.Read<Operation>(_bytes.AsSpan(_start));
            _start += operation.Bytes;
            _pacedWrites -= operation.Cost.IsPaced ? 1 : 0;
            _estimatedLoad -= operation.Cost.Load;
        }

        _unanswered -= operations;
        Count -= operations;
        FollowsOthers = false;
        MustDrain = Count > 0 && (MustDrain || _pacedWrites == 0);
        if (Count == 0)
        {
            MoveTo([]);
        }
    }

    public override Task WhenUnpausedAsync() => client.WhenUnpausedAsync();

    public override void CutOff(string reason) => client.CutOff(reason);

    public override void HangUp() => client.HangUp();

    public override bool Hold(int bytes) => client.Hold(bytes);

    public override void Drop(int bytes) => client.Drop(bytes);

    public override void Release(ReadOnlySpan<byte> replies) => client.Release(replies);

    public override void NoteCommitted(int operations) => client.NoteCommitted(operations);

    public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart) => client.Deliver(replies, operations, isPart);

    private void MakeRoom(int bytes)
    {
        const int FirstBytes = 1024;
        if (_bytes.Length - _end < bytes)
        {
            MoveTo(BufferPool.Rent<byte>(Math.Max(FirstBytes, Bytes + (Bytes / 2) + bytes)));
        }
    }

    private void MoveTo(byte[] target)
    {
        _bytes.AsSpan(_start.._end).CopyTo(target);
        if (_bytes.Length > 0)
        {
            BufferPool.Return(_bytes);
        }

        _bytes = target;
        _end -= _start;
        _start = 0;
    }

    /// <summary>The command follows this head, and then its <see cref="WriteOrigin"/>, which only the writes of other shards' fronts have.</summary>
    private readonly record struct Operation(WriteCost Cost, long ArrivedAt, long UsersRevision, int Length, ushort Database, bool IsRead, bool HasKept, bool HasOrigin)
    {
        public int Bytes => HeadBytes + Length + (HasOrigin ? WriteOrigin.Bytes : 0);
    }
}
