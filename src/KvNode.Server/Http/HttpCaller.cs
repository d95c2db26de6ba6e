using System.Buffers;
using System.Buffers.Text;
using System.IO.Pipelines;
using System.Text;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;
using KvNode.Sockets;

namespace KvNode.Server.Http;

/// <summary>
/// One HTTP connection as a client of the node. Its commands go through a session like those of every other client, so the same rights,
/// limits and ways to the leader hold for them.
/// </summary>
/// <remarks>HTTP/1.1 brings one request after another, so one request at a time uses this.</remarks>
internal sealed class HttpCaller(HttpMemory memory) : IDuplexPipe
{
    // The session runs a command on the thread that brings it. The reply must not run the rest of a request under the session's lock.
    private readonly Pipe _commands = new(PipeOptionsWith(PipeScheduler.Inline));
    private readonly Pipe _replies = new(PipeOptionsWith(PipeScheduler.ThreadPool));
    private readonly ReplyScanner _scanner = new();
    private Session _session = null!;
    private ReadOnlySequence<byte> _taken;
    private string? _login;
    private UserRights? _rights;
    private long _held;
    private long _heldFrame;
    private bool _isBroken;
    private volatile bool _isOver;

    /// <summary>The client has shown a certificate that the cluster's authority signed.</summary>
    public bool IsCertified { get; init; }

    /// <summary>Protected mode: nobody has set a password, and the client is not on loopback. Each request asks, because a proxy keeps its connection.</summary>
    public Func<bool> IsLockedOut { get; init; } = static () => false;

    public SessionServices Services => _session.Services;

    public StartupGate Startup => _session.Services.Startup;

    public int Databases => _session.Services.Executor.State.Databases;

    public ClientState Client => _session.Client;

    /// <summary>The commands, as the session reads them.</summary>
    PipeReader IDuplexPipe.Input => _commands.Reader;

    PipeWriter IDuplexPipe.Output => _replies.Writer;

    public void Begin(Session session) => _session = session;

    /// <summary>The session has ended by itself, for example because its user was deleted. Any thread.</summary>
    public void NoteEnd()
    {
        _isOver = true;
        _commands.Reader.Complete();
    }

    /// <summary>Ends the session, and a command that waits in it.</summary>
    public void End()
    {
        _session.Connection.Stop();
        _commands.Writer.Complete();
        _replies.Reader.Complete();
        Hold(0);
        HoldFrame(0);
    }

    /// <summary>The error of the last command of <see cref="TryAsync"/> that has failed.</summary>
    public string LastError { get; private set; } = "";

    /// <summary>The last login has failed for the user's rule <c>maxclients=</c>.</summary>
    public bool HasTooManyClients => Ascii.Equals(LastError, LoginCommands.TooManyClients);

    /// <summary>The error after <see cref="TrySelectAsync"/> has failed.</summary>
    public string SelectError => LastError == "NOPERM " + Refusals.OfDatabase ? LastError : "ERR DB index is out of range";

    /// <summary>The session is over, or has a part of a command whose rest never came. The connection is of no use then.</summary>
    public bool HasEnded => _isOver || _isBroken;

    /// <summary>The session of a publisher that is sent away ends after its reply. Without the header, the client's next request could be lost with the connection.</summary>
    public void AnnounceClose(HttpResponse response)
    {
        if (_session.Connection.IsPublisherSentAway)
        {
            response.Headers.Connection = "close";
        }
    }

    /// <summary>Adds a command, or a part of one, as RESP. It runs with <see cref="RunAsync"/>.</summary>
    public void Add(ReadOnlySpan<byte> command) => _commands.Writer.Write(command);

    /// <inheritdoc cref="Add(ReadOnlySpan{byte})"/>
    public void Add(in ReadOnlySequence<byte> command)
    {
        foreach (var piece in command)
        {
            Add(piece.Span);
        }
    }

    /// <summary>Waits until all of a command is sent. If it breaks off, the session never runs it, nor anything after it.</summary>
    public async ValueTask SendWholeAsync(ValueTask sending)
    {
        _isBroken = true;
        await sending;
        _isBroken = false;
    }

    /// <summary>Brings the session a part of a command, and waits while it has enough to do.</summary>
    /// <returns>False: the session has ended.</returns>
    public async ValueTask<bool> TrySendAsync() => !(await _commands.Writer.FlushAsync()).IsCompleted;

    /// <summary>Runs the commands that were added, and returns their replies in RESP2. They are valid until <see cref="Release"/>.</summary>
    /// <exception cref="IOException">The session has ended.</exception>
    public async ValueTask<ReadOnlySequence<byte>> RunAsync(int count)
    {
        // The session may answer the first commands before it has read the last.
        var sending = _commands.Writer.FlushAsync();
        var replies = await ReadAsync(count);
        _ = await sending;
        return replies;
    }

    /// <inheritdoc cref="HttpMemory.Hold"/>
    public void Hold(long bytes) => memory.Hold(ref _held, bytes);

    /// <summary>The same for a frame of a WebSocket. It comes while replies go out.</summary>
    public void HoldFrame(long bytes) => memory.Hold(ref _heldFrame, bytes);

    /// <summary>Waits for further replies.</summary>
    /// <inheritdoc cref="RunAsync"/>
    public async ValueTask<ReadOnlySequence<byte>> ReadAsync(int count)
    {
        _scanner.Begin(count);
        SequencePosition? scanned = null;
        var isReserved = false;
        while (true)
        {
            var result = await _replies.Reader.ReadAsync();
            isReserved |= _session.Connection.ReservedReplyBytes > 0;
            memory.Hold(ref _held, result.Buffer.Length, isReserved);
            if (_scanner.TryScan(result.Buffer.Slice(scanned ?? result.Buffer.Start), out var end))
            {
                _taken = result.Buffer.Slice(result.Buffer.Start, end);
                await LeaveLoopAsync(_taken.Length);
                return _taken;
            }

            scanned = end;
            _replies.Reader.AdvanceTo(result.Buffer.Start, result.Buffer.End);
            if (result.IsCompleted || result.IsCanceled)
            {
                _isBroken = true;
                throw new IOException("the session has ended");
            }
        }
    }

    /// <summary>Before a body or a reply is read or put into another form. A long one would hold up everybody else.</summary>
    public static ValueTask LeaveLoopAsync(long bytes) => bytes > Limits.HttpPipeBytesMax ? SocketLoop.LeaveAsync() : default;

    /// <summary>Ends the wait for a reply: the client has gone. Any thread.</summary>
    public void Interrupt() => _replies.Reader.CancelPendingRead();

    /// <summary>Gives the memory of the last replies back.</summary>
    public void Release()
    {
        _replies.Reader.AdvanceTo(_taken.End);
        _taken = default;
        Hold(0);
    }

    /// <summary>Makes the connection that of a user, unless it is already.</summary>
    /// <param name="login">The request's Authorization header.</param>
    public async ValueTask<bool> TryLoginAsync(string login)
    {
        if (login == _login && ReferenceEquals(_rights, Client.User.Rights))
        {
            return Client.IsLoggedIn;
        }

        _login = null;
        LastError = "";
        foreach (var (name, password) in Credentials.Read(login))
        {
            Add(CommandArgs.Encode("AUTH"u8.ToArray(), name, password));
            if (await HasSucceededAsync())
            {
                (_login, _rights) = (login, Client.User.Rights);
                return true;
            }

            if (HasTooManyClients)
            {
                break;
            }
        }

        return false;
    }

    /// <summary>The next request comes without a login, maybe from somebody else behind the same proxy.</summary>
    public void Logout()
    {
        _login = null;

        // Somebody may have set a password since the last request.
        Client.Logout();
    }

    private static PipeOptions PipeOptionsWith(PipeScheduler readers) => new(
        readerScheduler: readers,
        writerScheduler: PipeScheduler.ThreadPool,
        pauseWriterThreshold: Limits.HttpPipeBytesMax,
        resumeWriterThreshold: Limits.HttpPipeBytesMax / 2,
        useSynchronizationContext: false);

    /// <summary>Runs a command that concerns the connection, or one that only shows whether the user may run it.</summary>
    /// <returns>False after an error.</returns>
    public ValueTask<bool> TryAsync(ReadOnlySpan<byte> name, ReadOnlySpan<byte> argument)
    {
        Add(CommandArgs.Encode(name.ToArray(), argument.ToArray()));
        return HasSucceededAsync();
    }

    /// <summary>Selects the database of a request.</summary>
    /// <param name="usual">The database of requests that name none.</param>
    /// <param name="named">Digits of the request's path, or nothing.</param>
    /// <returns>False: there is no such database, or the user may not select another one than the usual.</returns>
    public ValueTask<bool> TrySelectAsync(int usual, ReadOnlySpan<byte> named)
    {
        Client.SelectDatabase(usual);
        var isUsual = named.IsEmpty || (Utf8Parser.TryParse(named, out int number, out _) && number == usual);
        return isUsual ? new(true) : TryAsync("SELECT"u8, named);
    }

    private async ValueTask<bool> HasSucceededAsync()
    {
        var reply = await RunAsync(1);
        var hasSucceeded = reply.FirstSpan[0] != (byte)'-';
        if (!hasSucceeded)
        {
            LastError = Encoding.UTF8.GetString(reply.Slice(1)).TrimEnd();
        }

        Release();
        return hasSucceeded;
    }
}
