using System.Text.RegularExpressions;
using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Storage.Tests;
using KvNode.Testing;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The same random commands run on a store that has only records, and on one that keeps small collections in their heads. Replies, estimates,
/// counted work, the commands for replicas, and snapshots are equal.</summary>
public sealed partial class InlineFormTests
{
    private const int Batches = 200;
    private const int Keys = 3;

    private static readonly string[] OfAllTypes =
    [
        "COPY {k} {k} REPLACE", "RENAME {k} {k}", "PEXPIRE {k} 40", "PERSIST {k}", "DUMP {k}", "MEMORY USAGE {k}", "OBJECT ENCODING {k}", "DEL {k}",
        "COPY {k} {k} DB 1 REPLACE", "MOVE {k} 2",
    ];

    private static readonly Dictionary<string, string[]> Forms = new()
    {
        ["hash"] =
        [
            "HSET {k} [{m} {m}]", "HSET {k} {m} {m}", "HSETNX {k} {m} {m}", "HDEL {k} [{m}]", "HINCRBY {k} {m} {n}", "HGET {k} {m}", "HMGET {k} [{m}]",
            "HGETALL {k}", "HLEN {k}", "HSCAN {k} 0 COUNT 1000", "HRANDFIELD {k} {n} WITHVALUES", "HGETDEL {k} FIELDS 1 {m}",
            "HPEXPIRE {k} 20 FIELDS 2 {m} {m}", "HSETEX {k} PX 5 FIELDS 1 {m} {m}", "HPERSIST {k} FIELDS 1 {m}", "HPEXPIRETIME {k} FIELDS 1 {m}",
        ],
        ["timed hash"] =
        [
            "HSET {k} [{m} {m}]", "HSET {k} {m} {m}", "HDEL {k} [{m}]", "HINCRBY {k} {m} {n}", "HMGET {k} [{m}]", "HGETALL {k}", "HLEN {k}", "HSCAN {k} 0 COUNT 1000",
            "HRANDFIELD {k} {n} WITHVALUES", "HGETDEL {k} FIELDS {c} [{m}]", "HSETEX {k} PX {t} FIELDS {c} [{m} {m}]", "HSETEX {k} PX {t} FIELDS {c} [{m} 1]",
            "HSETEX {k} KEEPTTL FIELDS {c} [{m} 2]", "HPEXPIRE {k} {t} FIELDS {c} [{m}]", "HPEXPIRE {k} {t} GT FIELDS {c} [{m}]", "HPEXPIRE {k} 0 FIELDS {c} [{m}]",
            "HGETEX {k} PX {t} FIELDS {c} [{m}]", "HPERSIST {k} FIELDS {c} [{m}]", "HPEXPIRETIME {k} FIELDS {c} [{m}]", "DBSIZE",
        ],
        ["set"] =
        [
            "SADD {k} [{m}]", "SADD {k} {m}", "SREM {k} [{m}]", "SPOP {k} {n}", "SMOVE {k} {k} {m}", "SMEMBERS {k}", "SMISMEMBER {k} [{m}]", "SRANDMEMBER {k} {n}",
            "SUNIONSTORE {k} {k} {k}", "SINTERSTORE {k} {k} {k}", "SDIFFSTORE {k} {k} {k} {k}", "SUNION {k} {k} {k}", "SORT {k} ALPHA",
            "ZUNION 2 {k} {k}",
        ],
        ["sorted set"] =
        [
            "ZADD {k} [{n} {m}]", "ZADD {k} GT CH [{n} {m}]", "ZINCRBY {k} {n} {m}", "ZREM {k} [{m}]", "ZPOPMIN {k} {n}", "ZPOPMAX {k}", "ZSCORE {k} {m}",
            "ZRANK {k} {m}", "ZREVRANK {k} {m}", "ZRANGE {k} {n} {n} WITHSCORES", "ZREVRANGE {k} {n} {n}", "ZRANGE {k} ({n} {n} BYSCORE LIMIT 1 9",
            "ZREVRANGEBYSCORE {k} {n} {n}", "ZRANGEBYLEX {k} ({m} +", "ZREVRANGEBYLEX {k} ({m} -", "ZCOUNT {k} {n} +inf", "ZREMRANGEBYRANK {k} {n} {n}",
            "ZREMRANGEBYSCORE {k} {n} 0", "ZRANGESTORE {k} {k} {n} -1", "ZUNIONSTORE {k} 2 {k} {k}", "ZINTERSTORE {k} 2 {k} {k}", "ZDIFF 2 {k} {k}",
            "ZSCAN {k} 0 COUNT 1000", "ZRANDMEMBER {k} {n} WITHSCORES",
        ],
        ["list"] =
        [
            "LPUSH {k} [{m}]", "RPUSH {k} [{m}]", "RPUSH {k} {m}", "LPOP {k} {n}", "RPOP {k} {n}", "LSET {k} {n} {m}", "LINDEX {k} {n}", "LRANGE {k} {n} {n}",
            "LINSERT {k} BEFORE {m} {m}", "LINSERT {k} AFTER {m} {m}", "LREM {k} {n} {m}", "LTRIM {k} {n} {n}", "LTRIM {k} 1 -2", "LPOS {k} {m} RANK -1",
            "LMOVE {k} {k} LEFT RIGHT", "RPOPLPUSH {k} {k}", "LMPOP 2 {k} {k} LEFT COUNT 3", "SORT {k} ALPHA STORE {k}",
        ],
    };

    /// <param name="level">Entries of level 1 can follow those of level 2, and then meet inline items.</param>
    [Theory]
    [InlineData("hash", 2)]
    [InlineData("set", 2)]
    [InlineData("set", 1)]
    [InlineData("sorted set", 2)]
    [InlineData("sorted set", 1)]
    [InlineData("list", 2)]
    [InlineData("hash", 7)]
    [InlineData("timed hash", 7)]
    [InlineData("set", 7)]
    [InlineData("sorted set", 7)]
    [InlineData("list", 7)]
    public void NothingDependsOnTheForm(string type, int level) => Seeds.Run($"{nameof(NothingDependsOnTheForm)}({type}, {level})", random =>
    {
        var seesEstimates = type != "list" || level < ClusterLevel.Seventh;
        using var records = new Side(level, isInline: false) { SeesEstimates = seesEstimates };
        using var inline = new Side(level, isInline: true) { SeesEstimates = seesEstimates };
        string[] forms = [.. Forms[type], .. Forms[type], .. Forms[type], .. OfAllTypes];
        for (var batch = 1; batch <= Batches; batch++)
        {
            // With the shortest members the number of entries ends the inline form, and else their bytes do.
            var lengthMax = (batch / 30 % 3) switch { 0 => 12, 1 => 2, _ => 300 };
            var commands = Enumerable.Range(0, 20).Select(_ => (Fill(forms[random.Next(forms.Length)], random, lengthMax), random.Next(6) == 0)).ToArray();
            foreach (var (expected, found) in records.Run(commands).Zip(inline.Run(commands)))
            {
                Assert.True(expected == found, $"\nrecords {expected}\ninline  {found}");
            }

            Assert.Equal(records.Store.ComputeDigest(), inline.Store.ComputeDigest());
            if (batch % 100 == 50)
            {
                inline.Install(records);
            }
            else if (batch % 40 == 0)
            {
                Assert.Empty(inline.Check());
            }
        }

        Assert.Equal(0, records.InlineHeads);
        Assert.InRange(inline.InlineHeads, 1, (Batches * Keys) - 1);
        Assert.Equal(level >= ClusterLevel.Seventh, inline.LongHeads > 0);
        Assert.Empty(inline.Check());
    });

    private static string Fill(string form, Random random, int lengthMax)
    {
        var times = 1 + random.Next(random.Next(8) switch { 0 => 200, 1 => 60, _ => 8 });
        form = Repeated().Replace(form, group => string.Join(' ', Enumerable.Repeat(group.Groups[1].Value, times)));
        return Placeholder().Replace(form, word => word.Value switch
        {
            "{k}" => $"key{random.Next(Keys)}",
            "{c}" => $"{times}",
            "{t}" => $"{1 + random.Next(6)}",
            "{n}" => $"{random.Next(-6, 12)}",
            _ => Member(random.Next(random.Next(2) == 0 ? 12 : 250), lengthMax),
        });
    }

    /// <summary>Some are around the lengths at which an entry gets another length byte, and at which it cannot hold them.</summary>
    private static string Member(int number, int lengthMax) => number == 0 ? "" : $"{number:x}".PadLeft(
        lengthMax switch
        {
            <= 2 => 0,
            <= 12 => number % lengthMax,
            _ => number % 40 < 4 ? 268 + (number % 40) : 12 + (number % 6),
        },
        'm');

    [GeneratedRegex(@"\[(.*)\]")]
    private static partial Regex Repeated();

    [GeneratedRegex(@"\{.\}")]
    private static partial Regex Placeholder();

    internal sealed class Side(int level, bool isInline) : IDisposable
    {
        private readonly DiskTestDirectory _directory = new();
        private readonly ClusterState _state = new(CommandTable.Default);
        private Store? _store;

        public Store Store => _store ??= Store.Open(_directory.Path, new StoreOptions { Layouts = DataTypes.Layouts, Fatal = static e => Assert.Fail($"{e}") });

        /// <summary>How many heads were inline, summed over the ends of all batches.</summary>
        public int InlineHeads { get; private set; }

        /// <summary>The same for those of more than a kilobyte.</summary>
        public int LongHeads { get; private set; }

        /// <summary>Of the next commands.</summary>
        public int Level { get; set; } = level;

        /// <summary>The estimate of a search in a list depends on its form.</summary>
        public bool SeesEstimates { get; init; } = true;

        private bool IsOfSeventhLevel => isInline && Level >= ClusterLevel.Seventh;

        /// <returns>For each command all that anybody can see of it.</returns>
        public List<string> Run((string Line, bool IsUndone)[] commands)
        {
            using var batch = new TestBatch(Store, Store.AppliedIndex + 1);
            using var changes = new ChangeWriter();
            var view = batch.View;
            view.AdvanceClock(view.ClockMs + 1);
            view.Forms = view.Forms with { InlineItemsAndChunks = isInline, CompactCollections = IsOfSeventhLevel };

            // New collections get Redis's order for half of the time.
            view.KeepsOrder = Level >= ClusterLevel.Seventh && view.ClockMs / 50 % 2 == 1;
            view.ValueWatcher = changes;
            List<string> seen = [.. commands.Select(command => $"{command.Line}: {Run(view, command.Line, command.IsUndone)}")];
            _ = changes.End();
            view.ValueWatcher = null;
            InlineHeads += Enumerable.Range(0, Keys).Count(key => view.TryGetStored(Wire.Bytes($"key{key}"), out var stored) && ValueHead.IsInline(stored));
            LongHeads += Enumerable.Range(0, Keys).Count(key => view.TryGetStored(Wire.Bytes($"key{key}"), out var stored) && ValueHead.IsInline(stored) && stored.Length > 1024);
            return [.. seen, Wire.Text(changes.Written)];
        }

        public void Install(Side source)
        {
            using var view = source.Store.OpenView();
            var header = new SnapshotHeader(view.Index, view.Term, view.ClockMs, view.Revision, []);
            using var stream = new SnapshotStream(header, new StoreRecordSource(view));
            var forms = new StoredForms { InlineItemsAndChunks = isInline, CompactCollections = IsOfSeventhLevel };
            using var install = StoreInstall.Begin(Store, NamedState.Manifest(header) with { Forms = forms });
            NamedState.Feed(install, SnapshotSupport.ReadAll(stream, 1000));
            install.Commit();
        }

        public IReadOnlyList<string> Check()
        {
            Store.Checkpoint();
            Store.Dispose();
            _store = null;
            return Store.Verify(_directory.Path, DataTypes.Layouts).Findings;
        }

        public void Dispose()
        {
            _store?.Dispose();
            _directory.Dispose();
        }

        /// <summary>As a script runs it.</summary>
        private string Run(WriteView view, string line, bool isUndone)
        {
            var (raw, ranges) = Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]);
            var args = new CommandArgs(raw, ranges);
            using var reply = new RespWriter();
            var spec = CommandTable.Default.Admit(args, reply, 1 << 20) ?? throw new InvalidOperationException(Wire.Text(reply.Written));
            view.BeginCommand();
            view.IsWriting = true;
            var estimate = SeesEstimates ? CommandCost.Estimate(spec, args, view) : 0;

            // The budget ends many of the commands that are undone, at any point, by their work or by their bytes.
            var isByBytes = line.Length % 2 == 0;
            var mark = view.BeginBudget(isUndone && !isByBytes ? 100 * line.Length : long.MaxValue / 2, isUndone && isByBytes ? 10 * line.Length : long.MaxValue / 2);
            try
            {
                Run(spec, args, view, reply);
            }
            catch (OverBudgetException)
            {
                reply.Reset();
            }

            var work = (estimate, view.Meter.Work, view.Meter.WrittenBytes);
            view.Meter.Stop();
            view.IsWriting = false;
            if (isUndone)
            {
                view.UndoTo(mark);
            }

            return $"{work} {Wire.Text(reply.Written)}";
        }

        private void Run(CommandSpec spec, CommandArgs args, WriteView view, RespWriter reply)
        {
            if (spec is WriteCommand command)
            {
                var write = new WriteContext(args, view, reply) { Channels = new Channels(), State = _state, Level = Level };
                command.Run(ref write);
            }
            else
            {
                var read = new ReadContext(args, view, reply, new ScanCursors()) { State = _state, Level = Level, Seed = (ulong)view.Revision };
                ((ReadCommand)spec).Run(ref read);
            }
        }
    }
}
