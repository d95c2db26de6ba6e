using System.Buffers;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Sockets;

namespace KvNode.Protocol.Client;

/// <summary>A connection to another server, KvNode or Redis, in RESP2.</summary>
/// <remarks>One thread may read while another one sends. Blocking calls fail after the connection's timeout; asynchronous calls end by their token.</remarks>
internal sealed class RespClient : IDisposable
{
    private const int ConnectMilliseconds = 10_000;

    // Longer than any server lets a command of a tool wait.
    private const int ToolTimeoutMilliseconds = 120_000;
    private const int BufferBytes = 64 * 1024;
    private const int ReadBytesMin = 4096;

    // Null: the caller has made the connection.
    private readonly Socket? _socket;
    private readonly Stream _stream;
    private readonly ReplyScanner _scanner;
    private readonly RespWriter _commands = new() { BytesMax = int.MaxValue };

    // The bytes from start to end have arrived, and no caller has got them.
    private byte[] _buffer = new byte[BufferBytes];
    private int _start;
    private int _end;

    private RespClient(Socket socket, bool hasTls, int replyBytesMax)
        : this(hasTls ? new SslStream(new NetworkStream(socket, ownsSocket: true)) : new NetworkStream(socket, ownsSocket: true), replyBytesMax) => _socket = socket;

    /// <summary>A client on a connection that the caller has made. It owns the stream.</summary>
    public RespClient(Stream stream, int replyBytesMax)
    {
        (_stream, _scanner) = (stream, new ReplyScanner(replyBytesMax));
        _scanner.Begin(1);
    }

    /// <summary>The server has neither closed the idle connection nor sent anything.</summary>
    public bool IsReady => _start == _end && _socket?.Poll(0, SelectMode.SelectRead) != true;

    /// <summary>Connects and logs in, with the limits of a tool.</summary>
    /// <exception cref="ServerException">There is no server, or it refuses the login.</exception>
    public static RespClient Open(ServerAddress address, int timeoutMs = ToolTimeoutMilliseconds)
    {
        RespClient? client = null;
        string? refusal = null;
        try
        {
            client = Connect(address, timeoutMs);
            refusal = client.LogIn(address);
            if (refusal is not null && ConnectIfDenied(address, refusal, timeoutMs) is { } local)
            {
                client.Dispose();
                (client, refusal) = (local, null);
                refusal = client.LogIn(address);
            }

            return refusal is null ? client : throw new IOException(refusal);
        }
        catch (IOException e)
        {
            client?.Dispose();
            throw new ServerException(address, e) { Refusal = refusal };
        }
    }

    /// <summary>The same for a tool that reads REDISCLI_AUTH. Its error says how to give a missing password.</summary>
    /// <exception cref="IOException">There is no server, or it refuses the login.</exception>
    public static RespClient OpenWithAdvice(ServerAddress server)
    {
        try
        {
            return Open(server);
        }
        catch (ServerException e) when (e.NeedsPassword)
        {
            throw new IOException($"{e.Message} Set REDISCLI_AUTH to the password, or write the address as redis://USER:PASSWORD@{server}", e);
        }
    }

    /// <summary>A node in protected mode serves only calls from the loopback address, also if it listens on no such address.</summary>
    /// <param name="refusal">The error of an earlier connection.</param>
    /// <returns>Null: that has another cause, or the node is on another machine.</returns>
    public static RespClient? ConnectIfDenied(ServerAddress address, string refusal, int timeoutMs)
    {
        try
        {
            return refusal.Contains("DENIED KvNode is in protected mode", StringComparison.Ordinal) ? Connect(address with { IsFromLoopback = true }, timeoutMs) : null;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Connects, without a login.</summary>
    /// <param name="timeoutMs">A blocking call fails when no byte moves for so long.</param>
    /// <exception cref="IOException">There is no such server, or the TLS handshake fails.</exception>
    public static RespClient Connect(ServerAddress address, int timeoutMs = ToolTimeoutMilliseconds, int replyBytesMax = ProtocolLimits.ReplyBytesMax)
    {
        string? distrust = null;
        var tls = address.HasTls ? address.Tls.Load(address.Host, problem => distrust = problem)
            : address.Tls == TlsOptions.None ? null
            : throw new IOException("cacert, cert, key and sni need an address that begins with rediss://");
        var socket = Dial(address);
        var client = new RespClient(socket, address.HasTls, replyBytesMax);
        try
        {
            if (tls is not null)
            {
                socket.ReceiveTimeout = socket.SendTimeout = ConnectMilliseconds;
                ((SslStream)client._stream).AuthenticateAsClient(tls);
            }

            socket.ReceiveTimeout = socket.SendTimeout = timeoutMs;
            return client;
        }
        catch (Exception e) when (e is AuthenticationException or IOException)
        {
            client.Dispose();
            var reason = IsTimeout(e) ? "no answer; its port may not speak TLS"
                : $"{e.GetBaseException().Message.TrimEnd('.')}; {GuessAt(address)}, or its port does not speak TLS";
            throw new IOException($"the TLS handshake failed: {distrust ?? reason}", e);
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }

    /// <summary>Connects without TLS. Closing this connection drops the bytes that are not sent yet.</summary>
    /// <exception cref="SocketException">Nobody listens there.</exception>
    public static async Task<RespClient> ConnectAsync(IPAddress[] addresses, int port, int replyBytesMax, CancellationToken cancellation)
    {
        var socket = await Dialer.ConnectAsync(addresses, port, isUnseen: false, cancellation);
        socket.LingerState = new LingerOption(enable: true, seconds: 0);
        return new RespClient(socket, hasTls: false, replyBytesMax);
    }

    /// <summary>Ends the connection, and with it each call that waits. Any thread.</summary>
    public void Close() => _stream.Dispose();

    public void Dispose()
    {
        _commands.Dispose();
        _stream.Dispose();
    }

    /// <summary>Sends AUTH if the address has a password, and then PING.</summary>
    /// <returns>The server's error; null: it accepts commands.</returns>
    public string? LogIn(ServerAddress address) => LogInAndAsk(address, [[.. "PING"u8]]) is { IsError: true } error ? error.ToString() : null;

    /// <summary>Sends AUTH if the address has a password, and then the connection's first command.</summary>
    /// <returns>The error of AUTH, without the password, or else the reply to the command.</returns>
    public ServerReply LogInAndAsk(ServerAddress address, byte[][] command)
    {
        try
        {
            var login = address.Password.Length == 0 ? null : address.User.Length > 0 ? Ask("AUTH", address.User, address.Password) : Ask("AUTH", address.Password);
            if (login is { IsError: true })
            {
                return login with { Text = Encoding.Latin1.GetBytes(Passwords.HideIn(Encoding.Latin1.GetString(login.Text!), address.Password)) };
            }

            Send(command);
            return Read();
        }
        catch (IOException e) when (e is not ReplyFormatException && !IsTimeout(e))
        {
            // In TLS 1.3 a client hears only now that the server has refused it.
            throw new IOException($"no answer to the first command ({e.GetBaseException().Message.TrimEnd('.')}); {GuessAt(address)}", e);
        }
    }

    /// <summary>A blocking call has failed because no byte moved.</summary>
    public static bool IsTimeout(Exception e) => e.InnerException is SocketException { SocketErrorCode: SocketError.TimedOut or SocketError.WouldBlock };

    /// <summary>Adds a command. <see cref="Read"/> returns the replies in the same order.</summary>
    public void Send(params ReadOnlySpan<byte[]> words) => _commands.Command(words);

    /// <summary>Adds commands that are RESP already.</summary>
    public void Send(ReadOnlySpan<byte> commands) => _commands.Raw(commands);

    /// <summary>Adds a command.</summary>
    public void Send(params string[] words) => _commands.Command(Array.ConvertAll(words, Encoding.Latin1.GetBytes));

    /// <summary>Sends all that was added.</summary>
    public void Flush()
    {
        if (_commands.Length > 0)
        {
            _stream.Write(_commands.Written);
            _commands.Reset();
        }
    }

    /// <summary>Sends commands that are RESP already, at once.</summary>
    public ValueTask SendAsync(ReadOnlyMemory<byte> commands, CancellationToken cancellation) => _stream.WriteAsync(commands, cancellation);

    public ServerReply Ask(params string[] words)
    {
        Send(words);
        return Read();
    }

    /// <summary>The server says that it has no such command.</summary>
    public bool Lacks(string command) => Ask("COMMAND", "INFO", command).Items is [{ Items: [] }];

    /// <exception cref="IOException">The reply is an error, or there is none.</exception>
    public ServerReply Require(params string[] words)
    {
        var reply = Ask(words);
        return reply.IsError ? throw new IOException(reply.ToString()) : reply;
    }

    /// <summary>Sends all that was added, and returns the next reply.</summary>
    /// <exception cref="IOException">There is no reply, it is too long, or it is no RESP (<see cref="ReplyFormatException"/>).</exception>
    public ServerReply Read()
    {
        Flush();
        ReadOnlyMemory<byte> reply;
        while (!TryTake(out reply))
        {
            if (_scanner.BytesAnnounced > BufferBytes && _buffer[_start] == (byte)'$')
            {
                return ReadLongString();
            }

            Advance(_stream.Read(MakeRoom().Span));
        }

        return ServerReply.Parse(reply.Span);
    }

    /// <summary>Returns the bytes of the next reply, for a <see cref="ReplyReader"/>. They are valid until the next read.</summary>
    /// <inheritdoc cref="Read"/>
    public async ValueTask<ReadOnlyMemory<byte>> ReadAsync(CancellationToken cancellation)
    {
        ReadOnlyMemory<byte> reply;
        while (!TryTake(out reply))
        {
            Advance(await _stream.ReadAsync(MakeRoom(), cancellation));
        }

        return reply;
    }

    /// <summary>Returns the next bytes as they come, for a connection on which no more replies follow.</summary>
    /// <exception cref="IOException">There are none.</exception>
    public ReadOnlySpan<byte> Receive()
    {
        if (_start == _end)
        {
            Advance(_stream.Read(MakeRoom().Span));
        }

        var bytes = _buffer.AsSpan(_start.._end);
        _start = _end;
        return bytes;
    }

    /// <summary>The usual reason why a server hangs up on a new connection.</summary>
    private static string GuessAt(ServerAddress address) =>
        !address.HasTls ? "perhaps it expects TLS"
        : address.Tls.CertificateFile.Length == 0 ? "perhaps it wants a client certificate, which cert=FILE and key=FILE name"
        : $"perhaps it does not accept the client certificate '{address.Tls.CertificateFile}', which needs the usage clientAuth";

    private static Socket Dial(ServerAddress address)
    {
        using var time = new CancellationTokenSource(ConnectMilliseconds);
        try
        {
            if (address.IsFromLoopback)
            {
                return Dialer.ConnectFromLoopbackAsync(address.Host, address.Port, time.Token).GetAwaiter().GetResult();
            }

            return address.IsUnixSocket ? DialUnixSocket(address.Host) : Dialer.ConnectAsync(address.Host, address.Port, time.Token).GetAwaiter().GetResult();
        }
        catch (OperationCanceledException e)
        {
            throw new IOException("no connection in time", e);
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            throw new IOException(e.Message, e);
        }
    }

    private static Socket DialUnixSocket(string path)
    {
        // .NET reports a missing file as an address that cannot be assigned.
        var target = Path.Exists(path) ? new UnixDomainSocketEndPoint(path) : throw new IOException("there is no such socket");
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            socket.Connect(target);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private bool TryTake(out ReadOnlyMemory<byte> reply)
    {
        var isWhole = _scanner.TryScan(new ReadOnlySequence<byte>(_buffer.AsMemory((_start + (int)_scanner.Length).._end)), out _);
        reply = _buffer.AsMemory(_start, (int)_scanner.Length);
        if (isWhole)
        {
            _start += reply.Length;
            _scanner.Begin(1);
            if (_start == _end && _buffer.Length > RespWriter.KeepBytesMax)
            {
                (_buffer, _start, _end) = (new byte[BufferBytes], 0, 0);
            }
        }

        return isWhole;
    }

    /// <summary>Reads the rest of a reply that is one string into its own array, so that a payload is in memory only once.</summary>
    private ServerReply ReadLongString()
    {
        const int LineEndBytes = 2;
        var held = _buffer.AsSpan(_start.._end);
        held = held[(held.IndexOf((byte)'\n') + 1)..];
        var text = new byte[held.Length + _scanner.BytesAnnounced - LineEndBytes];
        held.CopyTo(text);
        _stream.ReadExactly(text.AsSpan(held.Length));
        _stream.ReadExactly(_buffer.AsSpan(0, LineEndBytes));
        (_start, _end) = (0, 0);
        _scanner.Begin(1);
        return new ServerReply('$', text, []);
    }

    /// <summary>Moves the beginning of the next reply to the front of a buffer that also holds the string at hand.</summary>
    private Memory<byte> MakeRoom()
    {
        var held = _buffer.AsSpan(_start.._end);
        var needed = held.Length + _scanner.BytesAnnounced + ReadBytesMin;
        if (needed > _buffer.Length || _start > 0)
        {
            _buffer = needed <= _buffer.Length ? _buffer : new byte[Math.Max(needed + BufferBytes, Math.Min(2L * _buffer.Length, ProtocolLimits.ReplyBytesMax))];
            held.CopyTo(_buffer);
            (_start, _end) = (0, held.Length);
        }

        return _buffer.AsMemory(_end);
    }

    private void Advance(int count) => _end += count > 0 ? count : throw new IOException("it has closed the connection");
}
