using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>What a command has cost, in counts that no machine changes.</summary>
/// <param name="Work">Units of the meter.</param>
/// <param name="Steps">Records that walks have met, deleted ones included.</param>
/// <param name="Bytes">Managed memory that was allocated, and new records in the write buffer. Its index grows for all commands together.</param>
internal readonly record struct CountedCost(long Work, long Steps, long Bytes)
{
    public CountedCost Min(CountedCost other) => new(Math.Min(Work, other.Work), Math.Min(Steps, other.Steps), Math.Min(Bytes, other.Bytes));
}

/// <summary>So many keys, and a value of each type with so many members. Keys that end in 3 have three at any size.</summary>
/// <remarks>After churn it holds the same. A quarter as many keys and members were written to disk, around those that stay, and then deleted.
/// It is also a cache then: another database has as many keys in the write buffer, of which one expires before each run. And somebody
/// listens to all events.</remarks>
internal sealed class SizedKeyspace : IDisposable
{
    private const int Runs = 3;

    // One call of SCAN and its like passes only some of the deleted records, and the next one jumps over those.
    private const int RunsOfScan = 16;
    private const int CommandItems = 500;

    // Stream ids begin here, so that there is room before them.
    private const int FirstId = 1_000_000;

    private readonly TestKeyspace _store = new();
    private readonly ClusterState _state = new(CommandTable.Default);
    private readonly RespWriter _reply = new();
    private readonly Channels _channels = new();
    private readonly ScanCursors _cursors = new();
    private readonly int _size;

    public SizedKeyspace(int size, bool isChurned)
    {
        _size = size;
        var churn = isChurned ? size / 8 : 0;
        Write("XGROUP CREATE stream g 0 MKSTREAM", "XGROUP CREATE stream3 g 0 MKSTREAM");
        AddChurn(churn, '!', firstId: 1);
        Add("", size, 'm', FirstId, score: 0);
        Add("3", 3, 'm', FirstId, score: 0);
        AddChurn(churn, '~', firstId: 2 * FirstId);
        Write("XREADGROUP GROUP g c STREAMS stream stream3 > >", "XGROUP CREATE stream new 0", "XGROUP CREATECONSUMER stream g idle");
        Write($"APPEND string {new string('a', 20 * size)}", "SET string3 123", "SET expiring v PX 100000", "PFADD hll3 a b c");
        Write($"JSON.SET json $ [{string.Join(',', Enumerable.Repeat("[1,true,\"s\",{\"a\":1}]", size / 4))}]");
        Write($"BF.RESERVE bloom 0.01 {100 * size}", "TS.CREATE series LABELS kind large", "TS.CREATE series3 LABELS kind small", "TS.CREATE sums", "TS.CREATE sums3");
        Write("TS.CREATERULE series sums AGGREGATION sum 10", "TS.ADD series3 1 1");
        WriteEach("BF.MADD bloom", size, static i => $"{i}");
        WriteEach("TS.MADD", size, static i => $"series {i} {i % 97}.5");
        WriteEach("PFADD hll", size, static i => $"{i}");
        _store.Store.Checkpoint();
        RemoveChurn(churn, '!', firstId: 1, "LPOP");
        RemoveChurn(churn, '~', firstId: 2 * FirstId, "RPOP");
        _channels.Events.Kinds = isChurned ? KeyEventText.Parse("KEAn")!.Value : KeyEventKinds.None;
        _channels.Events.Listeners.Count(new Topic(TopicKind.Pattern, [(byte)'*']), 1);
        _store.Write(db =>
        {
            db.Database = StoreLimits.Databases - 1;
            for (var i = 0; isChurned && i < size; i++)
            {
                db.SetString(Wire.Bytes(Name('e', i)), "v"u8, db.ClockMs + 1 + i);
            }
        });
    }

    public Store Store => _store.Store;

    public void Dispose()
    {
        _reply.Dispose();
        _store.Dispose();
    }

    /// <summary>Runs a command, and takes its writes back. A first run may count ranks, note deleted stretches or grow a buffer: the least
    /// of some runs counts.</summary>
    /// <param name="line"><c>{mid}</c> is the index and score of the member in the middle, <c>{name}</c> its name and <c>{id}</c> its id.
    /// <c>{n}</c> is the size, and <c>{dump:key}</c> a payload.</param>
    public CountedCost Measure(string line)
    {
        var raw = Parse(line, out var row);
        var least = Run(raw, isInLog: row is WriteCommand);
        for (var run = 1; run < (row is ReadCommand { CursorAt: > 0 } ? RunsOfScan : Runs); run++)
        {
            least = least.Min(Run(raw, isInLog: row is WriteCommand));
        }

        return least;
    }

    /// <summary>The meter's units for a command in an entry of the log; for a read, within a script.</summary>
    public long WorkInLog(string line) =>
        Parse(line, out var row) is var raw && row is not WriteCommand && row.Flags.HasFlag(CommandFlags.NoScript) ? 0 : Run(raw, isInLog: true).Work;

    private static string Name(char first, int index) => $"{first}{index:d6}";

    private byte[] Dump(string key)
    {
        _ = Measure($"DUMP {key}");
        return _reply.Written[(_reply.Written.IndexOf((byte)'\n') + 1)..^2].ToArray();
    }

    private void AddChurn(int count, char first, int firstId)
    {
        Add("", count, first, firstId, first == '!' ? -FirstId : FirstId);
        Add("3", count, first, firstId, first == '!' ? -FirstId : FirstId);
    }

    private void Add(string end, int count, char first, int firstId, int score)
    {
        WriteEach($"HSET hash{end}", count, i => $"{Name(first, i)} 1");
        WriteEach($"SADD set{end}", count, i => Name(first, i));
        WriteEach($"RPUSH list{end}", count, i => Name(first, i));
        WriteEach($"ZADD zset{end}", count, i => $"{score + i} {Name(first, i)}");
        Write([.. Enumerable.Range(0, count).Select(i => $"XADD stream{end} {firstId + i} f v")]);
        if (end.Length == 0)
        {
            WriteEach("MSET", count, i => $"{Name(first, i)} v");
            WriteEach("ZADD lex", count, i => $"0 {Name(first, i)}");

            // The places lie in a row, 110 m apart.
            WriteEach("GEOADD geo", count, i => FormattableString.Invariant($"{(first == 'm' ? 0 : 90) + (i / 1000.0)} 0 {Name(first, i)}"));
        }
    }

    private void RemoveChurn(int count, char first, int firstId, string pop)
    {
        foreach (var command in (string[])["HDEL hash", "HDEL hash3", "SREM set", "SREM set3", "ZREM zset", "ZREM zset3", "ZREM lex", "ZREM geo", "DEL"])
        {
            WriteEach(command, count, i => Name(first, i));
        }

        foreach (var command in (string[])["XDEL stream", "XDEL stream3", "XACK stream g", "XACK stream3 g"])
        {
            WriteEach(command, count, i => $"{firstId + i}");
        }

        Write([.. Enumerable.Range(0, 2 * count).Select(i => i < count ? $"{pop} list" : $"{pop} list3")]);
    }

    public void WriteEach(string command, int count, Func<int, string> words) =>
        Write([.. Enumerable.Range(0, count).Chunk(CommandItems).Select(some => $"{command} {string.Join(' ', some.Select(words))}")]);

    public void Write(params string[] lines) => _store.Write(db =>
    {
        db.Forms = new() { InlineItemsAndChunks = true, CompactCollections = true };
        foreach (var line in lines)
        {
            var (raw, ranges) = Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]);
            _ = Count(new CommandArgs(raw, ranges), db);
        }
    });

    /// <inheritdoc cref="Measure" path="/param"/>
    public byte[] Parse(string line, out CommandSpec row)
    {
        var mid = _size / 2;
        var words = line.Replace("{mid}", $"{mid}", StringComparison.Ordinal).Replace("{name}", Name('m', mid), StringComparison.Ordinal)
            .Replace("{id}", $"{FirstId + mid}", StringComparison.Ordinal).Replace("{n}", $"{_size}", StringComparison.Ordinal).Split(' ');
        var (raw, _) = Wire.Encode([.. words.Select(word => word.StartsWith("{dump:", StringComparison.Ordinal) ? Dump(word[6..^1]) : Wire.Bytes(word))]);
        Assert.True(CommandTable.Default.TryFindRow(CommandReader.Parse(raw), out row!), line);
        return raw;
    }

    /// <summary>Runs a command once, and takes its writes back.</summary>
    public CountedCost Run(byte[] raw, bool isInLog)
    {
        _store.PassedMs++;
        if (!isInLog)
        {
            _store.Write(static _ => { });
            using var view = _store.Store.OpenView();
            return Count(CommandReader.Parse(raw), view);
        }

        var cost = default(CountedCost);
        _store.Write(db =>
        {
            var mark = db.Mark();
            db.Forms = new() { InlineItemsAndChunks = true, CompactCollections = true };
            db.IsWriting = true;
            _state.Indexes.Watch(db, _channels.Events);
            cost = Count(CommandReader.Parse(raw), db);
            (db.IsWriting, db.KeyWatcher) = (false, null);
            db.UndoTo(mark);
        });
        return cost;
    }

    private CountedCost Count(CommandArgs args, KeyspaceView view)
    {
        _reply.Reset();
        _ = CommandTable.Default.TryFindRow(args, out var row);
        var before = Now(view);
        switch (row)
        {
            case WriteCommand write:
                var writing = new WriteContext(args, (WriteView)view, _reply) { Channels = _channels, State = _state, Level = ClusterLevel.OfThisProgram };
                write.RunAndNotify(ref writing);
                break;
            case ReadCommand read:
                var reading = new ReadContext(args, view, _reply, _cursors) { State = _state, Seed = 1 };
                read.Run(ref reading);
                break;
            default:
                ((ChunkedCommand)row!).RunWithinStep(args, view, _reply, state: null, user: null);
                break;
        }

        var after = Now(view);
        if (_reply.Written is [(byte)'-', ..])
        {
            Assert.Fail($"{row.Name}: {Wire.Text(_reply.Written)}");
        }

        return new(after.Work - before.Work, after.Steps - before.Steps, after.Bytes - before.Bytes);
    }

    private static CountedCost Now(KeyspaceView view) => new(view.Meter.Work, view.Layers.Steps, Testing.Allocations.OfThread + view.Layers.Top.RecordBytes);
}
