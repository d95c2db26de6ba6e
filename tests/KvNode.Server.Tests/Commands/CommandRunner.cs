using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>RESP by hand: bytes are written as Latin-1 text, one character per byte.</summary>
internal static class Wire
{
    public static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    public static string Text(ReadOnlySpan<byte> bytes) => Encoding.Latin1.GetString(bytes);

    /// <summary>The multibulk form of a command and where its arguments are.</summary>
    public static (byte[] Raw, ArgRange[] Ranges) Encode(params ReadOnlySpan<byte[]> args)
    {
        const int FrameBytesMax = 16;
        var capacity = FrameBytesMax;
        foreach (var arg in args)
        {
            capacity += arg.Length + FrameBytesMax;
        }

        var raw = new List<byte>(capacity);
        raw.AddRange(Bytes($"*{args.Length}\r\n"));
        var ranges = new ArgRange[args.Length];
        for (var i = 0; i < args.Length; i++)
        {
            raw.AddRange(Bytes($"${args[i].Length}\r\n"));
            ranges[i] = new ArgRange(raw.Count, args[i].Length);
            raw.AddRange(args[i]);
            raw.AddRange("\r\n"u8);
        }

        return ([.. raw], ranges);
    }

    /// <summary>One whole reply as JSON: a set is an array, a map an object, an error a string with its <c>-</c>.</summary>
    public static JsonNode ToJson(string reply)
    {
        var at = 0;
        var node = Read(reply, ref at);
        return at == reply.Length ? node! : throw new FormatException($"{reply.Length - at} bytes behind the reply");
    }

    private static JsonNode? Read(string reply, ref int at)
    {
        var end = reply.IndexOf("\r\n", at, StringComparison.Ordinal);
        var (type, line) = (reply[at], reply[(at + 1)..end]);
        at = end + 2;
        switch (type)
        {
            case '+' or ',':
                return line;
            case '-':
                return "-" + line;
            case ':':
                return long.Parse(line, CultureInfo.InvariantCulture);
            case '_' when line.Length == 0:
            case '$' or '*' when line == "-1":
                return null;
        }

        var count = int.Parse(line, CultureInfo.InvariantCulture);
        switch (type)
        {
            case '$' or '=':
                at += count + 2;
                var text = reply[(at - count - 2)..(at - 2)];
                return reply[(at - 2)..at] == "\r\n" ? text : throw new FormatException("a bulk does not end");
            case '*' or '~':
                var array = new JsonArray();
                for (var i = 0; i < count; i++)
                {
                    array.Add(Read(reply, ref at));
                }

                return array;
            case '%':
                var map = new JsonObject();
                for (var i = 0; i < count; i++)
                {
                    var name = Read(reply, ref at)!.ToString();
                    map.Add(name, Read(reply, ref at));
                }

                return map;
            default:
                throw new FormatException($"type {type}");
        }
    }
}

/// <summary>Runs commands the way a session does, against fakes: resolve, check, run, by the row's kind.</summary>
internal sealed class CommandRunner(int protocol = 2) : IDisposable
{
    private readonly ClusterState _state = new(CommandTable.Default);

    public int ValueBytesMax { get; init; } = 1024 * 1024;

    public TestKeyspace Store => Node.Keyspace;

    public FakeNode Node { get; } = new();

    public FakeClient Client { get; init; } = new();

    public CommandTable Table { get; init; } = CommandTable.Default;

    /// <summary>The cluster level at which commands run.</summary>
    public int Level { get; set; } = ClusterLevel.OfThisProgram;

    /// <summary>Its reply is a matter of chance.</summary>
    public static bool IsRandom(CommandSpec command) => command.Name is "RANDOMKEY" or "SRANDMEMBER" or "HRANDFIELD" or "ZRANDMEMBER";

    public ScanCursors Cursors { get; set; } = new();

    public int Hits { get; private set; }

    public int Misses { get; private set; }

    /// <summary>How often a streaming command handed over what it had written.</summary>
    public int Drains { get; private set; }

    /// <summary>Most bytes a streaming command ever had gathered when it handed over.</summary>
    public int GatheredMax { get; private set; }

    /// <summary>Keys that the last streaming command met on its walks.</summary>
    public long KeysWalked { get; private set; }

    public void Dispose() => Store.Dispose();

    /// <summary>Runs a command of words without blanks; <c>""</c> is the empty word.</summary>
    public string Run(string line)
    {
        var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return Run([.. words.Select(word => Wire.Bytes(word == "\"\"" ? "" : word))]);
    }

    public string Run(params byte[][] args)
    {
        using var reply = new RespWriter(protocol);
        using var sent = new MemoryStream();
        RunInto(args, reply, sent);
        sent.Write(reply.Written);
        return Wire.Text(sent.ToArray());
    }

    private void RunInto(byte[][] words, RespWriter reply, MemoryStream sent)
    {
        var (raw, ranges) = Wire.Encode(words);
        var args = new CommandArgs(raw, ranges);
        switch (Table.Admit(args, reply, ValueBytesMax))
        {
            case null:
                break;
            case ReadCommand command:
                RunRead(command, args, reply);
                break;
            case WriteCommand command:
                Store.Write(db => RunWrite(command, new CommandArgs(raw, ranges), db, reply));
                break;
            case LocalCommand command:
                // HELLO changes the protocol of its own reply.
                var local = new LocalContext(args, reply, Node, Client);
                command.Run(ref local);
                break;
            case AsyncCommand command:
                command.Run(new AsyncContext(
                    words, reply, Node, static _ => new ValueTask<byte[]>([]), CancellationToken.None)
                {
                    Client = Client.Info,
                    Connection = Client,
                }).AsTask().GetAwaiter().GetResult();
                break;
            case ChunkedCommand command:
                using (var view = Store.Store.OpenView())
                {
                    var stream = new ChunkedContext(words, view, reply, () => Drain(reply, sent));
                    command.Run(stream).AsTask().GetAwaiter().GetResult();
                    KeysWalked = view.KeysWalked;
                }

                break;
            case var other:
                throw new InvalidOperationException($"{other.Name} is of no kind that runs");
        }
    }

    private void RunWrite(WriteCommand command, CommandArgs args, WriteView db, RespWriter reply)
    {
        reply.FollowsRedis70 = Level < ClusterLevel.Second;
        db.Forms = ClusterLevel.FormsAt(Level) with { CompressedValues = false, ExpiryChecksums = false };
        var write = new WriteContext(args, db, reply) { Channels = new Channels(), State = _state, Level = Level };
        if (Level < ClusterLevel.Second || !command.Budget.AppliesTo(args))
        {
            command.Run(ref write);
            return;
        }

        var before = new UndoPoint(db, _state, write.Channels, Level);
        try
        {
            command.Run(ref write);
            before.Keep();
        }
        catch (OverBudgetException e)
        {
            before.Undo(stats: null);
            reply.Reset();
            reply.Error(before.Budget.Refusal(command, e, BudgetStep.Write, client: null));
        }
    }

    private void RunRead(ReadCommand command, CommandArgs args, RespWriter reply)
    {
        using var view = Store.Store.OpenView();
        var read = new ReadContext(args, view, reply, Cursors) { State = _state, Level = Level };
        command.Run(ref read);
        Hits += read.Hits;
        Misses += read.Misses;
        RequireSameInPieces(command, args, view, reply);
    }

    /// <summary>A client that takes a long reply in pieces gets the same bytes.</summary>
    private void RequireSameInPieces(ReadCommand command, CommandArgs args, KeyspaceView view, RespWriter reply)
    {
        if (command.Long is null || IsRandom(command))
        {
            return;
        }

        using var piece = new RespWriter(protocol);
        var read = new ReadContext(args, view, piece, Cursors) { State = _state, Level = Level };
        using var rest = command.Long(ref read);
        var pieces = new StringBuilder();
        do
        {
            pieces.Append(Wire.Text(piece.Written));
            piece.Reset();
        }
        while (rest is not null && rest.MoveNext());
        Assert.Equal(Wire.Text(reply.Written), pieces + Wire.Text(piece.Written));
    }

    private ValueTask Drain(RespWriter reply, MemoryStream sent)
    {
        Drains++;
        GatheredMax = Math.Max(GatheredMax, reply.Length);
        sent.Write(reply.Written);
        reply.Reset();
        return ValueTask.CompletedTask;
    }
}
