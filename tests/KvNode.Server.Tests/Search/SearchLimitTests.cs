using KvNode.Commands.Settings;
using KvNode.Storage;
using Xunit;
using static KvNode.Search.SearchLimits;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Both sides of the bounds of definitions, documents and queries.</summary>
public sealed class SearchLimitTests : IDisposable
{
    private readonly SearchNode _node = new();

    public SearchLimitTests() => _node.Run("FT.CREATE i PREFIX 2 p: q: SCHEMA t TAG SORTABLE w TEXT n NUMERIC");

    public void Dispose() => _node.Dispose();

    [Fact]
    public void ADefinitionHasBounds()
    {
        RequireBound(NameBytesMax, static count => $"FT.CREATE {Text(count)} SCHEMA t TAG");
        RequireBound(NameBytesMax, static count => $"FT.ALIASADD {Text(count, 'a')} i");
        RequireBound(FieldsMax, static count => $"FT.ALTER i SCHEMA ADD {Many(count - 3, static i => $"f{i} TAG")}");
        RequireBound(DimensionsMax, static count => $"FT.CREATE v SCHEMA v VECTOR HNSW 6 TYPE INT8 DIM {count} DISTANCE_METRIC L2");
        RequireBound(DefinitionBytesMax, static count => $"FT.CREATE d SCHEMA {Text(count - 58)} TAG");
        _node.Run($"HSET p:1 f1020 last v {Text(DimensionsMax)}");
        Assert.Equal((1, 0, "1"), (_node.Count("@f1020:{last}"), _node.Count("@f252:{last}"), _node.Info("num_docs", "v")));
    }

    [Fact]
    public void TheCatalogHasBounds()
    {
        // Each command reads the whole catalog, so it would take seconds to fill it by commands.
        var view = _node.Log.Store.BeginBatch();
        view.BeginCommand();
        using (new SystemDatabase(view))
        {
            Enumerable.Range(0, IndexesMax - 2).ToList().ForEach(i => view.SetString(Wire.Bytes($"d{i}"), CopyNode.Encode(Words($"FT.CREATE {i} SCHEMA t TAG"))));
            Enumerable.Range(0, AliasesMax - 1).ToList().ForEach(i => view.SetString(Wire.Bytes($"alias{i}"), "i"u8));
        }

        _node.Log.Store.Publish(_node.Log.Store.AppliedIndex + 1, 1, _node.Log.ClockMs);
        _node.Run("FT.CREATE last SCHEMA t TAG", "FT.ALIASADD a i", "FT.ALIASUPDATE a last");
        Assert.All(["FT.CREATE more SCHEMA t TAG", "FT.ALIASADD more i"], line => Assert.StartsWith("-ERR there can", _node.Ask(line), StringComparison.Ordinal));
    }

    [Fact]
    public void AQueryHasBounds()
    {
        _node.Run("HSET p:1 w x n 1");
        RequireBound(QueryBytesMax, static count => $"FT.SEARCH i {Text(count)}");
        RequireBound(ResultsMax, static count => $"FT.SEARCH i * SORTBY n LIMIT {count} {count}");
        RequireBound(1024, static count => $"FT.SEARCH i %{Text(count)}%");
        RequireBound(1024, static count => $"FT.SEARCH i w'{Text(count, '?')}' DIALECT 2");
        RequireBound(OperatorDepthMax, static count => $"FT.SEARCH i `{Many(count, static i => i % 2 == 0 ? "(x|" : "(x ")}x{Text(count, ')')}` DIALECT 2");
        RequireBound(DepthMax, static count => $"FT.AGGREGATE i * {Many(count, static _ => "APPLY @n+1 AS n")}");
    }

    [Theory]
    [InlineData(DocumentBytesMax)]
    [InlineData(PostingsMax)]
    public void ALargerDocumentIsAFailure(int most)
    {
        _node.Run($"HSET p:1 w `{(most == PostingsMax ? Many(most, static i => $"x{i}") : Text(most))}`");
        _node.Log.Store.Checkpoint();
        Assert.Equal(1, _node.Count("x*"));
        _node.Run("HSET p:1 n 1");
        Assert.Equal((0, "1"), (_node.Count("x*"), _node.Info("hash_indexing_failures")));
        Assert.Contains($"more than {most} ", _node.Info("Index Errors"), StringComparison.Ordinal);
        _node.Run("DEL p:1");
        _node.RequireNoRecords();
    }

    [Fact]
    public void APathThatTakesTooLongFailsItsDocumentAndLeavesTheSocketLoop()
    {
        const string Path = "$..*..*..*..*..*..t";
        _node.Run($"FT.CREATE j ON JSON SCHEMA {Path} TAG", "FT.CREATE k ON JSON SCHEMA $.t TAG", "JSON.SET flat $ [[1]]", $"JSON.SET deep $ {Text(100, '[')}{Text(100, ']')}");
        Assert.Equal(("[1 flat]", "1"), (_node.Ask("FT.SEARCH j * NOCONTENT"), _node.Info("hash_indexing_failures", "j")));
        _node.IsPrompt = true;
        _ = Assert.Throws<LongWalkException>(() => _node.Ask($"FT.SEARCH k * RETURN 1 {Path}"));
    }

    [Theory]
    [InlineData(255)]
    [InlineData(256)]
    [InlineData(StoreLimits.KeyBytesMax)]
    public void LongKeysAndTermsDifferByTheirLastByte(int bytes)
    {
        var start = $"p:{Text(bytes - 3)}";
        _node.Run([.. "bca".SelectMany(end => (string[])[$"HSET {start}{end} t {start}{end} w {start}{end} id {end}", $"PEXPIRE {start}{end} 10"])]);
        _node.Log.Store.Checkpoint();
        _node.Run("FT.ALTER i SCHEMA ADD id TAG");
        _ = _node.Settle();
        Assert.Equal((1, 3, 1), (_node.Count($"@t:{{{start}a}}"), _node.Count($"@t:{{{start}*}}"), _node.Count($"{start[2..]}b @id:{{b}}")));
        Assert.Equal($"[3 {start}a {start}b {start}c]", _node.Ask("FT.SEARCH i * NOCONTENT SORTBY t"));
        _node.Wait(10);
        _node.RequireNoRecords();
    }

    [Fact]
    public void OnlyAQueryWithMuchWorkLeavesTheSocketLoop()
    {
        _node.Repeat(PromptStepsMax, "'HSET', 'p:' .. i, 't', 'all', 'n', i");
        _node.IsPrompt = true;
        _node.Run("FT.INFO i", "FT.SEARCH i *", "FT.SEARCH i * SORTBY n DESC", "FT.SEARCH i @t:{*none}");
        Assert.Equal((5, 8000), (_node.Count("@t:{all} @n:[1 5] -@t:{other}"), _node.Count("@n<=8000")));
        Assert.All(["FT.SEARCH i @t:{all}", "FT.SEARCH i * SORTBY t", "FT.AGGREGATE i *", "FT.TAGVALS i t"], line => Assert.Throws<LongWalkException>(() => _node.Ask(line)));
        _node.IsPrompt = false;
        Assert.Equal(PromptStepsMax, _node.Count("@t:{all}"));
    }

    [Fact]
    public void AQueryEndsAtItsTimeoutAndAtItsMemory()
    {
        // The row joins one group 2^60 times.
        _node.Run("HSET p:1 t a,a");
        Assert.Equal("-Timeout limit was reached", _node.Ask($"FT.AGGREGATE i * APPLY split(@t) AS s GROUPBY 60 {Many(60, static _ => "@s")} TIMEOUT 1"));
        Assert.StartsWith("-ERR the query needs more than", _node.Ask($"FT.AGGREGATE i * APPLY format({Many(300, static _ => "$p", ",")}) PARAMS 2 p {Text(1 << 20)}"), StringComparison.Ordinal);
    }

    private static string Text(int bytes, char letter = 'x') => new(letter, bytes);

    private void RequireBound(int most, Func<int, string> line)
    {
        Assert.Matches($"^-.* {most}", _node.Ask(line(most + 1)));
        _node.Run(line(most));
    }
}
