using System.Buffers.Text;
using System.Text;
using System.Text.Unicode;

namespace KvNode.Protocol.Resp;

/// <summary>
/// Every error reply, spelled once. Texts carry no <c>-</c> and no line break: hand them to
/// <see cref="RespWriter.Error"/>. Errors that Redis 7.0.15 has are in Redis's words; clients match on them.
/// </summary>
internal static class RespError
{
    /// <summary>There is only one database then.</summary>
    public static void NotInClusterMode(RespWriter reply, string command) => reply.Error(Encoding.ASCII.GetBytes(NotInClusterMode(command)));

    public static string NotInClusterMode(string command) => $"ERR {(command == "COPY" ? "Copying to another database" : command)} is not allowed in cluster mode";

    /// <summary>Redis cuts what it repeats of a client's own words here.</summary>
    private const int EchoBytesMax = 128;

    /// <summary>Room for the longest composed text: fixed words, one echoed name and the echoed arguments.</summary>
    private const int TextBytesMax = 512;

    // Arguments and options.

    public static ReadOnlySpan<byte> Syntax => "ERR syntax error"u8;

    public static ReadOnlySpan<byte> NotInteger => "ERR value is not an integer or out of range"u8;

    public static ReadOnlySpan<byte> NotFloat => "ERR value is not a valid float"u8;

    public static ReadOnlySpan<byte> Overflow => "ERR increment or decrement would overflow"u8;

    public static ReadOnlySpan<byte> NoSuchKey => "ERR no such key"u8;

    public static ReadOnlySpan<byte> SameObject => "ERR source and destination objects are the same"u8;

    public static ReadOnlySpan<byte> DbIndexOutOfRange => "ERR DB index is out of range"u8;

    public static ReadOnlySpan<byte> ClusterDisabled => "ERR This instance has cluster support disabled"u8;

    public static ReadOnlySpan<byte> WrongType =>
        "WRONGTYPE Operation against a key holding the wrong kind of value"u8;

    public static ReadOnlySpan<byte> InvalidStreamId => "ERR Invalid stream ID specified as stream command argument"u8;

    public static ReadOnlySpan<byte> StringTooLong => "ERR string exceeds maximum allowed size (proto-max-bulk-len)"u8;

    public static ReadOnlySpan<byte> KeyTooLong => "ERR key is longer than the allowed maximum (65536 bytes)"u8;

    // Protocol errors: answered once, then the connection closes.

    public static ReadOnlySpan<byte> InvalidMultibulkLength => "ERR Protocol error: invalid multibulk length"u8;

    public static ReadOnlySpan<byte> InvalidBulkLength => "ERR Protocol error: invalid bulk length"u8;

    public static ReadOnlySpan<byte> StrangerArguments => "ERR Protocol error: unauthenticated multibulk length"u8;

    public static ReadOnlySpan<byte> StrangerArgument => "ERR Protocol error: unauthenticated bulk length"u8;

    public static ReadOnlySpan<byte> MultibulkCountTooBig => "ERR Protocol error: too big mbulk count string"u8;

    public static ReadOnlySpan<byte> BulkCountTooBig => "ERR Protocol error: too big bulk count string"u8;

    public static ReadOnlySpan<byte> InlineTooBig => "ERR Protocol error: too big inline request"u8;

    public static ReadOnlySpan<byte> UnbalancedQuotes => "ERR Protocol error: unbalanced quotes in request"u8;

    // HELLO, AUTH, CLIENT.

    public static ReadOnlySpan<byte> ProtocolUnsupported => "NOPROTO unsupported protocol version"u8;

    public static ReadOnlySpan<byte> ProtocolNotInteger =>
        "ERR Protocol version is not an integer or out of range"u8;

    public static ReadOnlySpan<byte> AuthRequired => "NOAUTH Authentication required."u8;

    public static ReadOnlySpan<byte> HelloNeedsAuth =>
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used "u8
        + "to authenticate the client and select the RESP protocol version at the same time"u8;

    public static ReadOnlySpan<byte> WrongPassword => "WRONGPASS invalid username-password pair or user is disabled."u8;

    public static ReadOnlySpan<byte> AuthWithoutPassword =>
        "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"u8;

    public static ReadOnlySpan<byte> ProtectedMode =>
        "DENIED KvNode is in protected mode, because the user 'default' has no password: only clients on loopback are served. "u8
        + "To let others in, set a password: run kvnode cli HOST:PORT CONFIG SET requirepass PASSWORD on this machine, or begin the cluster with --requirepass. "u8
        + "If nobody else can reach this network, start the nodes with --protected-mode false instead."u8;

    /// <summary>Clients of Redis try again after this code, here or at another node.</summary>
    public static ReadOnlySpan<byte> Loading => "LOADING This node is catching up with its cluster"u8;

    public static ReadOnlySpan<byte> LoadingForUpgrade => "LOADING This node serves once a quorum of its cluster runs this release: see its log"u8;

    public static ReadOnlySpan<byte> ClientName =>
        "ERR Client names cannot contain spaces, newlines or special characters."u8;

    public static ReadOnlySpan<byte> ClientId => "ERR Invalid client ID"u8;

    public static ReadOnlySpan<byte> Unblocked => "UNBLOCKED client unblocked via CLIENT UNBLOCK"u8;

    public static ReadOnlySpan<byte> NoSuchClient => "ERR No such client"u8;

    public static ReadOnlySpan<byte> TimeoutNotInteger => "ERR timeout is not an integer or out of range"u8;

    public static ReadOnlySpan<byte> TimeoutNegative => "ERR timeout is negative"u8;

    public static ReadOnlySpan<byte> OutOfMemory => "OOM command not allowed when used memory > 'maxmemory'."u8;

    public static ReadOnlySpan<byte> ReadOnlyReplica => "READONLY You can't write against a read only replica."u8;

    /// <summary>The reply is this very error. The text must be the writer's own constant, which is ON THE WIRE if another node writes it.</summary>
    public static bool Is(ReadOnlySpan<byte> reply, ReadOnlySpan<byte> text) => reply is [(byte)'-', .. var written, _, _] && written.SequenceEqual(text);

    // Transactions.

    /// <summary>EXEC itself was refused.</summary>
    /// <param name="error">The reason, as it would be sent: from <c>-</c> on.</param>
    public static byte[] ExecRefused(ReadOnlySpan<byte> error) =>
        [.. "EXECABORT Transaction discarded because of: "u8, .. error.StartsWith("-ERR "u8) ? error[5..] : error[1..]];

    // COMMAND GETKEYS.

    public static ReadOnlySpan<byte> GetKeysInvalidCommand => "ERR Invalid command specified"u8;

    public static ReadOnlySpan<byte> GetKeysInvalidArguments => "ERR Invalid arguments specified for command"u8;

    public static ReadOnlySpan<byte> GetKeysNoKeys => "ERR The command has no key arguments"u8;

    public static ReadOnlySpan<byte> GetKeysArity => "ERR Invalid number of arguments specified for command"u8;

    // The server's state. None of these commands was executed.

    public static ReadOnlySpan<byte> MaxClients => "ERR max number of clients reached"u8;

    // RAFT* commands.

    public static ReadOnlySpan<byte> NothingToSnapshot => "ERR Nothing new to snapshot"u8;

    /// <param name="name">In full, with subcommand (<c>CONFIG|GET</c>); any case, answered in lower case as Redis does.</param>
    /// <returns>False, so a check can end with it.</returns>
    public static bool WrongArity(RespWriter reply, ReadOnlySpan<byte> name)
    {
        var text = new TextBuilder(stackalloc byte[TextBytesMax]);
        text.Add("ERR wrong number of arguments for '"u8);
        text.AddLower(name);
        text.Add("' command"u8);
        return reply.Refuse(text.Text);
    }

    /// <inheritdoc cref="WrongArity(RespWriter, ReadOnlySpan{byte})"/>
    public static bool WrongArity(RespWriter reply, string name) => WrongArity(reply, Encoding.ASCII.GetBytes(name));

    /// <summary>
    /// <c>ERR unknown command 'name', with args beginning with: 'a' 'b' </c>, the last blank included. The name is cut
    /// at 128 bytes; arguments are repeated until 128 bytes are full. A zero byte ends what is repeated of a word, as
    /// it ends a C string.
    /// </summary>
    public static void UnknownCommand(RespWriter reply, CommandArgs args)
    {
        var text = new TextBuilder(stackalloc byte[TextBytesMax]);
        text.Add("ERR unknown command '"u8);
        text.AddEcho(args[0], EchoBytesMax);
        text.Add("', with args beginning with: "u8);
        var start = text.Length;
        for (var i = 1; i < args.Count && text.Length - start < EchoBytesMax; i++)
        {
            var room = EchoBytesMax - (text.Length - start);
            text.Add("'"u8);
            text.AddEcho(args[i], room);
            text.Add("' "u8);
        }

        reply.Error(text.Text);
    }

    /// <summary>Clients look for the beginning of this error to learn what a server has.</summary>
    /// <param name="reason">Why it is unknown.</param>
    public static void UnknownCommand(RespWriter reply, ReadOnlySpan<byte> name, string reason)
    {
        var text = new TextBuilder(stackalloc byte[TextBytesMax]);
        text.Add("ERR unknown command '"u8);
        text.AddEcho(name, EchoBytesMax);
        text.Add(Encoding.ASCII.GetBytes($"', {reason}"));
        reply.Error(text.Text);
    }

    /// <param name="command">The command it was asked of; any case, answered in upper case.</param>
    /// <param name="subcommand">As the client typed it.</param>
    public static void UnknownSubcommand(RespWriter reply, ReadOnlySpan<byte> command, ReadOnlySpan<byte> subcommand) =>
        NamingHelp(reply, "ERR unknown subcommand '"u8, command, subcommand);

    /// <summary>A subcommand that counts its arguments itself.</summary>
    /// <inheritdoc cref="UnknownSubcommand"/>
    public static void WrongSubcommandArity(RespWriter reply, ReadOnlySpan<byte> command, ReadOnlySpan<byte> subcommand) =>
        NamingHelp(reply, "ERR unknown subcommand or wrong number of arguments for '"u8, command, subcommand);

    private static void NamingHelp(RespWriter reply, ReadOnlySpan<byte> before, ReadOnlySpan<byte> command, ReadOnlySpan<byte> subcommand)
    {
        var text = new TextBuilder(stackalloc byte[TextBytesMax]);
        text.Add(before);
        text.AddEcho(subcommand, EchoBytesMax);
        text.Add("'. Try "u8);
        text.AddUpper(command);
        text.Add(" HELP."u8);
        reply.Error(text.Text);
    }

    public static void HelloOption(RespWriter reply, ReadOnlySpan<byte> option) =>
        Quoting(reply, "ERR Syntax error in HELLO option '"u8, option);

    /// <summary>An error that repeats two words of the client's.</summary>
    public static void Naming(
        RespWriter reply, ReadOnlySpan<byte> before, ReadOnlySpan<byte> first, ReadOnlySpan<byte> between, ReadOnlySpan<byte> second, ReadOnlySpan<byte> after)
    {
        var text = new TextBuilder(stackalloc byte[TextBytesMax]);
        text.Add(before);
        text.AddEcho(first, EchoBytesMax);
        text.Add(between);
        text.AddEcho(second, EchoBytesMax);
        text.Add(after);
        reply.Error(text.Text);
    }

    /// <summary>In RESP2 a client that subscribes could not tell a reply from a message.</summary>
    public static void NotForSubscribers(RespWriter reply, string command) =>
        Say(reply, $"ERR Can't execute '{command}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context");

    public static void UnknownClientType(RespWriter reply, ReadOnlySpan<byte> type) =>
        Quoting(reply, "ERR Unknown client type '"u8, type);

    /// <summary>CLIENT SETINFO with a name other than LIB-NAME and LIB-VER.</summary>
    public static void UnknownClientInfo(RespWriter reply, ReadOnlySpan<byte> option) =>
        Quoting(reply, "ERR Unrecognized option '"u8, option);

    /// <summary>CLIENT SETINFO with a value that CLIENT LIST could not show.</summary>
    public static void ClientInfoValue(RespWriter reply, ReadOnlySpan<byte> option) =>
        Naming(reply, "ERR "u8, option, " cannot contain spaces, newlines or special characters."u8, default, default);

    /// <param name="reason">In Redis's words.</param>
    public static void SettingRefused(RespWriter reply, string name, string reason) => Say(reply, SettingRefusal(name, reason));

    public static string SettingRefusal(string name, string reason) => $"ERR CONFIG SET failed (possibly related to argument '{name}') - {reason}";

    /// <summary><c>ERR reason</c>, for reasons that other rooms give in words; line breaks become blanks.</summary>
    public static void Because(RespWriter reply, string reason) => Say(reply, $"ERR {reason}");

    /// <summary>The one byte of <c>expected '$', got 'x'</c>; a line break would end the reply, so it shows as a blank.</summary>
    public static byte[] ExpectedDollar(byte got)
    {
        var text = "ERR Protocol error: expected '$', got 'x'"u8.ToArray();
        text[^2] = got is (byte)'\r' or (byte)'\n' ? (byte)' ' : got;
        return text;
    }

    public static byte[] Compose(ReadOnlySpan<byte> before, long number, ReadOnlySpan<byte> after)
    {
        Span<byte> digits = stackalloc byte[20];
        Utf8Formatter.TryFormat(number, digits, out var length);
        return [.. before, .. digits[..length], .. after];
    }

    /// <summary>A sentence of ours. It is cut where it does not fit, and a line break becomes a blank.</summary>
    public static void Say(RespWriter reply, string sentence)
    {
        Span<byte> bytes = stackalloc byte[TextBytesMax];
        Utf8.FromUtf16(sentence, bytes, out _, out var written);
        var text = new TextBuilder(stackalloc byte[TextBytesMax]);
        text.AddEcho(bytes[..written], TextBytesMax);
        reply.Error(text.Text);
    }

    /// <summary>An error that ends with a word of the client's.</summary>
    /// <returns>False, so a check can end with it.</returns>
    public static bool Quoting(RespWriter reply, ReadOnlySpan<byte> before, ReadOnlySpan<byte> word, bool isQuoted = true)
    {
        var text = new TextBuilder(stackalloc byte[TextBytesMax]);
        text.Add(before);
        text.AddEcho(word, EchoBytesMax);
        text.Add(isQuoted ? "'"u8 : default);
        return reply.Refuse(text.Text);
    }

    /// <summary>Composes one line in a fixed buffer; what does not fit is cut.</summary>
    private ref struct TextBuilder(Span<byte> buffer)
    {
        private readonly Span<byte> _buffer = buffer;

        public int Length { get; private set; }

        public readonly ReadOnlySpan<byte> Text => _buffer[..Length];

        public void Add(scoped ReadOnlySpan<byte> bytes)
        {
            var cut = bytes[..Math.Min(bytes.Length, _buffer.Length - Length)];
            cut.CopyTo(_buffer[Length..]);
            Length += cut.Length;
        }

        /// <summary>A client's own word: cut at <paramref name="max"/> and at a zero byte, line breaks made blanks.</summary>
        public void AddEcho(scoped ReadOnlySpan<byte> word, int max)
        {
            word = word[..Math.Min(word.Length, max)];
            var zero = word.IndexOf((byte)0);
            var start = Length;
            Add(zero < 0 ? word : word[..zero]);
            var added = _buffer[start..Length];
            added.Replace((byte)'\r', (byte)' ');
            added.Replace((byte)'\n', (byte)' ');
        }

        public void AddLower(scoped ReadOnlySpan<byte> name)
        {
            var start = Length;
            AddEcho(name, EchoBytesMax);
            foreach (ref var letter in _buffer[start..Length])
            {
                letter = letter is >= (byte)'A' and <= (byte)'Z' ? (byte)(letter | 0x20) : letter;
            }
        }

        public void AddUpper(scoped ReadOnlySpan<byte> name)
        {
            var start = Length;
            AddEcho(name, EchoBytesMax);
            foreach (ref var letter in _buffer[start..Length])
            {
                letter = letter is >= (byte)'a' and <= (byte)'z' ? (byte)(letter & ~0x20) : letter;
            }
        }
    }
}
