using KvNode.Commands;
using KvNode.Commands.Table.Entries;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Queries answer as <see cref="SearchModel"/> does under random writes. A second node has the same records, though it gets each round as one
/// entry, and flushes, restarts and installs snapshots.</summary>
public sealed class RandomSearchTests : IDisposable
{
    private const int Rounds = 150;

    // These keys lie among the documents, so a backfill takes two steps.
    private static readonly string Fill = $"MSET {Many(1000, static i => $"p:4filler{i} 1")}";

    private readonly SearchNode _node = new();
    private readonly SearchNode _other = new();
    private readonly List<(byte[] Write, string Reply)> _round = [];

    public void Dispose()
    {
        _node.Dispose();
        _other.Dispose();
    }

    [Fact]
    public void QueriesAnswerAsTheModelAndNodesHaveEqualRecords() => Seeds.Run(nameof(QueriesAnswerAsTheModelAndNodesHaveEqualRecords), random =>
    {
        SearchModel[] models = [new(_node, random, isJson: false), new(_node, random, isJson: true)];
        Run("CONFIG SET work-budget 2", Fill, "SWAPDB 0 1", Fill, "FEED CREATE p:feed p: MAXLEN 5");
        var upgradeRound = random.Next(Rounds / 5, Rounds - (Rounds / 5));
        for (var round = 1; round <= Rounds; round++)
        {
            _other.Log.Level = _node.Log.Level = round < upgradeRound ? ClusterLevel.Third : ClusterLevel.Fourth;
            _other.Log.ClockMs = _node.Log.ClockMs += random.Next(40);
            for (var i = 0; i < 12; i++)
            {
                Write(random, models);
            }

            var name = models[random.Next(2)].Name;
            string[] rare = ["FLUSHDB", "PDEL *", $"FT.DROPINDEX {name} DD", "SWAPDB 0 1", "SWAPDB 1 0", "FT.DROPINDEX h", "FT.DROPINDEX j", models[0].Alter, models[1].Alter];
            Run(round % 12 == 0 && rare.ElementAtOrDefault((round / 12) - 1) is { } line ? [line, Fill] : []);
            Run([.. models.Select(static model => model.Create), $"FOLLOW.STEP d{name}"]);
            Run("FT.CREATE f PREFIX 1 q: LANGUAGE german FILTER `@n > 0 || !exists(@t)` SCHEMA body TEXT", "FOLLOW.STEP df");
            Run(round % 7 == 0 ? [$"FIELDS.EXPIRE 0 {string.Join(" 0 ", SearchModel.Keys)}"] : []);
            Assert.Equal(string.Concat(_round.Select(static step => step.Reply)), _other.Log.Apply([.. _round.Select(static step => step.Write)]));
            _round.Clear();
            models[round % 2].Compare(queries: 6);
            if (round % 6 == 0)
            {
                Assert.All(models, model => Assert.Equal(_node.Records(model.Name), _other.Records(model.Name)));
                Assert.Equal(_node.Records("f"), _other.Records("f"));
                ((Action[])[_other.Log.Restart, _other.Log.Store.Checkpoint, _node.Log.Store.Checkpoint, () => _other.Log.Node.Install(_node.Log.Node)])[random.Next(4)]();
            }
        }

        _node.Run("PDEL [pq]:*");
        Assert.All(models, model => _node.RequireNoRecords(model.Name));
        Assert.All(models, static model => Assert.InRange(model.Results, 10 * Rounds, int.MaxValue));
    });

    private static string Script(IEnumerable<string> lines, string end = "") =>
        $"EVAL `{string.Concat(lines.Select(static line => $"redis.pcall('{string.Join("','", Words(line))}') "))}{end}` 0";

    private static byte[] Transaction(params string[] lines)
    {
        var count = new byte[sizeof(int)];
        TransactionHeader.WriteCount(count, lines.Length);
        return [.. CopyNode.Encode(["EXEC", Wire.Text(count)]), .. lines.SelectMany(static line => CopyNode.Encode(Words(line)))];
    }

    private void Write(Random random, SearchModel[] models)
    {
        const string Endless = "while true do redis.call('SETRANGE', 'ballast', 50000, 'x') end";
        var key = Key();
        string[] some = [Plain(), Plain(), Plain()];
        string[] undone = [Plain(), random.GetItems(["FLUSHALL", "SWAPDB 0 1", "PDEL *", Plain()], 1)[0], Plain()];
        switch (random.Next(30))
        {
            case 0:
                Assert.Contains("work-budget", Apply(CopyNode.Encode(Words(Script(undone, Endless)))), StringComparison.Ordinal);
                break;
            case 1:
                Assert.StartsWith("-EXECABORT", Apply(Transaction([.. undone, Script(some, Endless)])), StringComparison.Ordinal);
                break;
            case 2 or 3:
                _ = Apply(Transaction(Plain(), Script(some, random.Next(2) == 0 ? "error('x')" : ""), Plain()));
                break;
            case 4 when _node.Call("DUMP", key) is { } payload:
                _ = Apply(CopyNode.Encode(["RESTORE", Key(), $"{100 * random.Next(2)}", Show(payload), "REPLACE"]));
                break;
            case 5 when RevisionOf(key) is > 0 and var revision:
                Assert.Equal(":1\r\n", Apply(CopyNode.Encode(["EVICT", key, $"{revision}"])));
                break;
            default:
                Run(some[0]);
                break;
        }

        string Key() => SearchModel.Keys[random.Next(SearchModel.Keys.Length)];

        string Plain() => random.Next(3) > 0 ? models[random.Next(2)].NextWrite(Key()) : random.GetItems(
        [
            $"PEXPIRE {key} {random.Next(50)}", $"PEXPIRE {key} {random.Next(900)}", $"PERSIST {key}", $"RENAME {key} {Key()}", $"COPY {key} {Key()} REPLACE",
            $"UNLINK {key} {Key()}", $"SET {key} text PX 50", $"SUNIONSTORE {key} none", $"MOVE {key} 1", $"PDEL ?{key[1..]}",
        ], 1)[0];
    }

    private long RevisionOf(string key)
    {
        Run("DEL none");
        using var view = _node.Log.Store.OpenView();
        return view.TryGetInfo(Wire.Bytes(key), out var info) ? info.Revision : 0;
    }

    private void Run(params string[] lines) => Array.ForEach(lines, line => Apply(_node.Logged(Words(line))));

    private string Apply(byte[] write)
    {
        _round.Add((write, _node.Log.Apply(write)));
        return _round[^1].Reply;
    }
}
