using System.Globalization;
using System.Text;

namespace KvNode.Protocol.Client;

/// <summary>A reply of a server.</summary>
/// <param name="Type">The first letter of its form in RESP2.</param>
/// <param name="Text">Of a string, a number or an error; null for none.</param>
internal sealed record ServerReply(char Type, byte[]? Text, ServerReply[] Items)
{
    public bool IsError => Type == '-';

    public bool IsNull => Text is null && Items.Length == 0 && Type == '$';

    /// <summary>The server has no such command, or the user has no right to it. A redirection is no such error.</summary>
    public bool IsUnavailable => IsError && (Text.AsSpan().StartsWith("ERR"u8) || Text.AsSpan().StartsWith("NOPERM"u8));

    /// <summary>A field of the reply to INFO; null: there is none.</summary>
    public string? Field(string name) =>
        ToString().Split('\n').FirstOrDefault(line => line.StartsWith(name + ":", StringComparison.Ordinal))?[(name.Length + 1)..].TrimEnd('\r');

    /// <summary>The strings and numbers, in order, without the arrays around them.</summary>
    public IEnumerable<string> Texts() => Type == '*' ? Items.SelectMany(static item => item.Texts()) : [ToString()];

    public override string ToString() => Text is null ? "" : Encoding.Latin1.GetString(Text);
}

/// <summary>A tool's connection to a running server, KvNode or Redis. One thread.</summary>
internal sealed class ServerConnection : IDisposable
{
    // Longer than any server lets a command of a tool wait.
    private const int PatienceMilliseconds = 120_000;

    // No reply that is asked for is longer. Another program at the address may send anything, and must not end this one.
    private const int DepthMax = 16;
    private const int ItemsMax = 1 << 20;
    private const int LineCharsMax = 64 * 1024;

    private readonly Stream _server;
    private readonly BufferedStream _stream;
    private readonly RespWriter _commands = new() { BytesMax = int.MaxValue };
    private int _itemsLeft;
    private int _bytesLeft;

    /// <exception cref="IOException">There is no server.</exception>
    public ServerConnection(ServerAddress address)
    {
        _server = ServerStream.Open(address, PatienceMilliseconds);
        _stream = new BufferedStream(_server, 64 * 1024);
    }

    /// <param name="address"><c>host:port</c>, or <c>redis://user:password@host:port</c>.</param>
    /// <exception cref="IOException">There is no server, or it does not let the tool in.</exception>
    public static ServerConnection Open(string address) =>
        Open(ServerAddress.Parse(address) ?? throw new IOException($"'{address}' is no address of a server: host:port or redis://user:password@host:port"));

    /// <exception cref="IOException">There is no server, or it does not let the tool in.</exception>
    public static ServerConnection Open(ServerAddress address)
    {
        ServerConnection? connection = null;
        try
        {
            connection = new ServerConnection(address);
            if (address.Password.Length > 0)
            {
                _ = address.User.Length > 0 ? connection.Require("AUTH", address.User, address.Password) : connection.Require("AUTH", address.Password);
            }

            _ = connection.Require("PING");
            return connection;
        }
        catch (IOException e)
        {
            connection?.Dispose();
            throw new IOException($"{address}: {e.Message}", e);
        }
    }

    public void Dispose()
    {
        _commands.Dispose();
        _stream.Dispose();
    }

    /// <summary>The numbers of the databases that have keys.</summary>
    /// <param name="keyspace">The reply to <c>INFO keyspace</c>.</param>
    public static string[] DatabasesIn(string keyspace) =>
    [
        .. keyspace.Split('\n').Where(static line => line.StartsWith("db", StringComparison.Ordinal))
            .Select(static line => line[2..line.IndexOf(':', StringComparison.Ordinal)]),
    ];

    /// <summary>Adds a command. <see cref="Read"/> returns the replies in the same order.</summary>
    public void Send(params ReadOnlySpan<byte[]> words) => _commands.Command(words);

    /// <summary>Adds commands that are RESP already.</summary>
    public void Send(ReadOnlySpan<byte> commands) => _commands.Raw(commands);

    /// <summary>Adds a command.</summary>
    public void Send(params string[] words) => _commands.Command(Array.ConvertAll(words, Encoding.Latin1.GetBytes));

    /// <summary>Brings all that was added on its way.</summary>
    public void Flush()
    {
        if (_commands.Length > 0)
        {
            _server.Write(_commands.Written);
            _commands.Reset();
        }
    }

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

    /// <exception cref="IOException">There is no reply, or it makes no sense.</exception>
    public ServerReply Read()
    {
        Flush();
        (_itemsLeft, _bytesLeft) = (ItemsMax, Limits.ReplyBytesMax);
        return ReadPart(DepthMax);
    }

    private ServerReply ReadPart(int depthLeft)
    {
        var line = ReadLine();
        Count(line.Length);
        switch (line)
        {
            case ['$', ..]:
                return new ServerReply('$', ReadText(NumberIn(line)), []);
            case ['*', ..] when depthLeft > 0:
                var items = new List<ServerReply>();
                for (var left = NumberIn(line); left > 0; left--)
                {
                    items.Add(--_itemsLeft >= 0 ? ReadPart(depthLeft - 1) : throw Senseless(line));
                }

                return new ServerReply('*', null, [.. items]);
            case ['+' or '-' or ':', ..]:
                return new ServerReply(line[0], Encoding.Latin1.GetBytes(line[1..]), []);
            default:
                throw Senseless(line);
        }
    }

    private static IOException Senseless(string line) => new($"its reply makes no sense: {line}");

    private static int NumberIn(string line) =>
        int.TryParse(line.AsSpan(1), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) ? number : throw Senseless(line);

    /// <summary>All parts of a reply share one limit.</summary>
    private void Count(int bytes) =>
        _bytesLeft -= bytes <= _bytesLeft ? bytes : throw new IOException($"its reply is longer than {Limits.ReplyBytesMax} bytes");

    private string ReadLine()
    {
        var line = new StringBuilder();
        while (true)
        {
            var next = _stream.ReadByte();
            switch (next)
            {
                case < 0:
                    throw new IOException("it has closed the connection");
                case '\n':
                    return line.ToString().TrimEnd('\r');
                case var _ when line.Length == LineCharsMax:
                    throw Senseless(line.ToString(0, 100));
                default:
                    _ = line.Append((char)next);
                    break;
            }
        }
    }

    private byte[]? ReadText(int length)
    {
        if (length < 0)
        {
            return null;
        }

        Count(length);
        var text = new byte[length];
        _stream.ReadExactly(text);
        _ = _stream.ReadByte();
        _ = _stream.ReadByte();
        return text;
    }
}
