using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Tools;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Applies the lines of the reference log to one node, and says of each what clients, replicas and subscribers get.</summary>
internal sealed class Replay : ReplyReceiver, IDisposable, ISubscriber
{
    private const long FirstMs = 1_800_000_000_000;
    private const int ShownBytesMax = 400;
    private const int EntriesPerCheckpoint = 1000;
    private const int EntriesPerCount = 200;

    private static readonly byte[][] Call = [Wire.Bytes("EVAL"), Wire.Bytes("redis.setresp(3) return redis.pcall(unpack(ARGV))"), Wire.Bytes("0")];

    private readonly MachineNode _node;
    private readonly int _level;
    private readonly MemoryStream _replies = new();
    private readonly RespWriter _messages = new();
    private readonly ConcurrentQueue<string> _delivered = new();
    private (long History, long End) _stream;
    private long _clockMs = FirstMs;
    private ulong _index;
    private WriteMemory _memory;
    private bool _isExpiryWatched;

    public Replay(string directory, int level)
    {
        _node = new MachineNode(directory);
        _level = level;
        Assert.True(new Subscriptions(_node.Executor.Channels, this).TryAdd(TopicKind.Pattern, "*"u8));
    }

    public override int Protocol => 3;

    public override bool HasKept => true;

    // The writer counts as under a maxmemory. That changes no result, and each flush must come to the same count.
    private bool CountsWrites => _level == 2;

    // From level 4 on it decides where a batch stops.
    private string Load => _level < 4 ? "" : $" load {_node.Executor.Load}";

    private static ReadOnlySpan<byte> EndOfMessages => "end of the reference's entry"u8;

    /// <param name="text">A line of the log behind its database.</param>
    public static byte[][][] CommandsOf(string text) => Array.ConvertAll(text.Split(" ; "), WordsOf);

    public static byte[][] WordsOf(string command) => Array.ConvertAll(command.Split(' '), Unescape);

    /// <summary>The cluster's time is so far ahead of the log's from now on. It must be the first entry.</summary>
    public void StepClock(long offsetMs)
    {
        _node.StepClock(new EntryId(1, ++_index), _clockMs, offsetMs);
        _clockMs += offsetMs;
    }

    /// <returns>One line for each line of the log.</returns>
    public string[] Run(string[] log)
    {
        string[] results = [.. log.Select(Run)];
        Assert.True(SpinWait.SpinUntil(() => _delivered.Count == log.Length, TimeSpan.FromMinutes(2)), "the messages do not arrive");
        return [.. results.Zip(_delivered, static (result, messages) => $"{result} | messages {messages}")];
    }

    public void Push(ReadOnlySpan<Delivery> deliveries)
    {
        foreach (var delivery in deliveries)
        {
            if (delivery.PublishedMessage.Body.IndexOf(EndOfMessages) >= 0)
            {
                _delivered.Enqueue(Show(_messages.Written.ToArray()));
                _messages.Reset();
            }
            else
            {
                _messages.Raw(delivery.PublishedMessage.Body);
            }
        }
    }

    public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart) => _replies.Write(replies);

    public override bool Hold(int bytes) => true;

    public override void Release(ReadOnlySpan<byte> replies) => _replies.Write(replies);

    public override void CutOff(string reason) => Assert.Fail(reason);

    public void Dismiss(string reason) => Assert.Fail(reason);

    public void Dispose()
    {
        _node.Dispose();
        _replies.Dispose();
        _messages.Dispose();
    }

    private string Run(string line)
    {
        var words = line.Split(' ');
        var result = words[0] == "check" ? $"digest {_node.Store.ComputeDigest()}{Load} | commands {Show(ParsedSnapshot())}" : RunEntry(words);
        _node.Executor.Channels.Announce(EndOfMessages, default);
        return result;
    }

    private string RunEntry(string[] words)
    {
        _clockMs += long.Parse(words[1], CultureInfo.InvariantCulture);
        Database = int.Parse(words[2], CultureInfo.InvariantCulture);
        if (words[0] == "offset")
        {
            var offsetMs = long.Parse(words[3], CultureInfo.InvariantCulture);
            _node.StepClock(new EntryId(1, ++_index), _clockMs - offsetMs, offsetMs);
            return $"replicas {Show(TakeStream())}";
        }

        if (words[0] == "fences")
        {
            ApplyEntry(Fences(ulong.Parse(words[3], CultureInfo.InvariantCulture), int.Parse(words[4], CultureInfo.InvariantCulture)), batch: null);
            return $"replicas {Show(TakeStream())}";
        }

        var commands = CommandsOf(string.Join(' ', words[3..]));
        if (words[0] == "foreign")
        {
            byte[] payload = [.. commands[0][0], .. commands[1..^1].SelectMany(static command => Wire.Encode(command).Raw), .. commands[^1][0]];
            ApplyEntry(payload, batch: null);
            return $"postponed {_node.Executor.Stats.Entries.PostponedWrites} | replicas {Show(TakeStream())}";
        }

        _memory = words[0] == "memory" ? new WriteMemory(uint.Parse(words[3], CultureInfo.InvariantCulture)) : _memory;
        Apply(words[0] switch
        {
            "tick" or "memory" => null,
            "write" => Wire.Encode(commands[0]).Raw,
            "multi" => Transaction(commands),
            "script" => Transaction([[.. Call, .. commands[0]]]),
            _ => throw new FormatException($"no such form: {words[0]}"),
        });
        var used = WritesOf(_node.Executor).ScriptBudget.Writes;
        var counted = _level == 1 ? $"walked {used.Walked}" : $"work {_node.Writer.Meter.Work} bytes {_node.Writer.Meter.WrittenBytes}";
        var price = words[0] is "multi" or "script" ? $" | steps {used.Steps} {counted}" : "";
        return $"{Show(_replies.ToArray())}{price} | replicas {Show(TakeStream())}";
    }

    // No reply tells the price of a script, yet it decides where the budget ends.
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_writes")]
    private static extern ref CommandsAhead WritesOf(Executor executor);

    private static byte[] Transaction(byte[][][] commands)
    {
        var count = new byte[4];
        TransactionHeader.WriteCount(count, commands.Length);
        return [.. Wire.Encode(Wire.Bytes("EXEC"), count).Raw, .. commands.SelectMany(static command => Wire.Encode(command).Raw)];
    }

    private static byte[] Fences(ulong firstLink, int count)
    {
        var users = new BatchUsers();
        for (var i = 0; i < count; i++)
        {
            users.Note(i, WriteOrigin.FenceOf(firstLink + (ulong)i));
        }

        var header = new byte[EntryHeader.Bytes];
        new EntryHeader(count, IsLong: false) { HasUsers = true }.Write(header);
        var trailer = new byte[users.TrailerBytesMax];
        var trailerBytes = users.WriteTrailer(trailer, hasLogins: false);
        return [.. header, .. Enumerable.Range(0, count).SelectMany(static _ => Transaction([])), .. trailer[..trailerBytes]];
    }

    private static byte[] Unescape(string word) => word == "''" ? [] : System.Web.HttpUtility.UrlDecodeToBytes(word.Replace("+", "%2B", StringComparison.Ordinal));

    private static string Show(byte[] bytes)
    {
        var shown = Wire.Text(bytes.AsSpan(0, Math.Min(bytes.Length, ShownBytesMax))).Replace("\r\n", " ", StringComparison.Ordinal);
        var text = string.Concat(shown.Select(static c => c is >= ' ' and <= '~' and not '%' ? $"{c}" : $"%{(int)c:x2}"));
        return bytes.Length <= ShownBytesMax ? text : $"{text}... {bytes.Length} bytes, {Convert.ToHexString(SHA256.HashData(bytes), 0, 8)}";
    }

    /// <param name="write">Null: the entry only moves the clock.</param>
    private void Apply(byte[]? write)
    {
        _replies.SetLength(0);
        var batch = write is null ? null : new CommandBatch(new Proposer(null!, new FailureReplies(CommandTable.Default, moved: false)));
        batch?.AddWrite(this, write);
        ApplyEntry(OldPayloads.AtLevel(batch?.Close() ?? default, ClusterLevel.First), batch);
    }

    private void ApplyEntry(ReadOnlyMemory<byte> payload, CommandBatch? batch)
    {
        var entry = new CommittedEntry(new EntryId(1, ++_index), EntryKind.Normal, payload, batch, new EntryStamp(_level, _clockMs, _memory));
        _node.Store.Size.CountsWrites = CountsWrites;
        _node.Machine.Apply([entry], "reference"u8);
        batch?.Complete(new ProposalOutcome(ProposalStatus.Committed));

        // The store finds no expired key until the write buffer from before the watch is on disk. That must not depend on the machine's speed.
        var wasWatched = _isExpiryWatched;
        _isExpiryWatched = _node.Executor.Channels.Events.WantsExpired || _node.State.Sink is not null;
        if (_index % EntriesPerCheckpoint == 0 || _isExpiryWatched != wasWatched || (CountsWrites && _index % EntriesPerCount == 0))
        {
            var counted = CountBytes();
            _node.Machine.Checkpoint();
            Assert.Equal(counted, CountBytes());
        }
    }

    private long CountBytes()
    {
        if (!CountsWrites)
        {
            return 0;
        }

        _node.Store.Size.Expire(_node.Store.ClockMs, enoughBytes: 0);
        return _node.Store.Size.Bytes;
    }

    private byte[] TakeStream()
    {
        if (_node.State.Replicas.Backlog is not { } backlog)
        {
            return "none"u8.ToArray();
        }

        var isNew = backlog.History != _stream.History;
        var first = isNew ? backlog.First : Math.Max(backlog.First, _stream.End);
        _stream = (backlog.History, backlog.End);
        return [.. isNew ? Encoding.ASCII.GetBytes($"history {backlog.History} at {first}: ") : [], .. MachineNode.Read(backlog, first)];
    }

    private byte[] ParsedSnapshot()
    {
        using var file = new MemoryStream(_node.Backup());
        using var commands = new MemoryStream();
        Assert.Equal(SlotTable.Of(_node.Store) is { HasSealed: true } ? 66 : 0, ParseSnapshot.Run(file, commands, TextWriter.Null));
        return ExportedCommands.OfData(commands.ToArray());
    }
}
