using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Search;
using KvNode.Search.Indexes;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Replies, errors and rights, as a client gets them.</summary>
public sealed class SearchCommandTests : IDisposable
{
    private const string NoRead = "-NOPERM User u has no permissions to read all keys of the index";
    private const string NoWrite = "-NOPERM User u has no permissions to write all keys of the index";

    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public SearchCommandTests()
    {
        _node.Level = ClusterLevel.Third;
        _client = _node.Connect();
        Expect("""
            FT.CREATE i PREFIX 2 p: q: SCHEMA t TAG n NUMERIC w TEXT -> OK
            HSET p:1 t a n 1 w `red shoes` ; HSET p:2 t a n 3 w `blue shoe` ; HSET p:3 t b,C n 8 -> 3 3 2
            """);
    }

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Fact]
    public void OptionsAndDialectsShapeTheReply() => Expect("""
        FT.SEARCH i shoe RETURN 4 n AS m none -> [2 p:1 [m 1] p:2 [m 3]]
        FT.SEARCH i shoe VERBATIM RETURN 0 ; FT.SEARCH i * FILTER n (1 3 NOCONTENT ; FT.SEARCH i the -> [1 p:2] [1 p:2] [0]
        FT.SEARCH i `@n:[-$n ($n]` NOCONTENT PARAMS 2 n 3 DIALECT 2 -> [1 p:1]
        FT.SEARCH i * SORTBY w DESC WITHSORTKEYS NOCONTENT -> [3 p:1 $red shoes p:2 $blue shoe p:3 nil]
        FT.SEARCH i `-red shoe` NOCONTENT ; FT.SEARCH i `-red shoe` NOCONTENT DIALECT 2 -> [2 p:2 p:3] [1 p:2]
        FT.SEARCH i `@n>1 red | @t:{a}` NOCONTENT ; FT.SEARCH i `@n>1 red | @t:{a}` NOCONTENT DIALECT 2 -> [1 p:2] [2 p:1 p:2]
        FT.SEARCH i `w'b?u*' @t:{$t}` NOCONTENT PARAMS 2 t A DIALECT 2 ; FT.TAGVALS i t -> [1 p:2] [a b c]
        JSON.SET j $ {"s":"x","o":[1]} ; FT.CREATE j ON JSON SCHEMA $.s AS s TAG -> OK OK
        FT.SEARCH j @s:{x} ; FT.SEARCH j * RETURN 2 s $.o -> [1 j [$ {"s":"x","o":[1]}]] [1 j [s x $.o [1]]]
        FT.CREATE late SKIPINITIALSCAN SCHEMA t TAG ; HSET p:2 n 4 ; FT.SEARCH late * NOCONTENT -> OK 0 [1 p:2]
        """);

    [Fact]
    public void AnApostropheWithinAWordOpensNoPhrase() => Expect("""
        HSET p:4 w `Ann's old cat's bed` -> 1
        FT.SEARCH i `ann's cat's` NOCONTENT DIALECT 2 ; FT.SEARCH i `ann 's cat'` NOCONTENT DIALECT 2 -> [1 p:4] [0]
        """);

    [Fact]
    public void SlopCountsTheWordsBetweenAndInOrderTheirOrder() => Expect("""
        HSET p:4 n 4 w `red and old shoe` ; HSET p:5 n 5 w `shoe red` ; HSET p:6 n 6 w `red x y z red old worn shoes` -> 2 2 2
        FT.SEARCH i `red shoe` SLOP 0 NOCONTENT SORTBY n ; FT.SEARCH i `red shoe` SLOP 0 INORDER NOCONTENT -> [2 p:1 p:5] [1 p:1]
        FT.SEARCH i `red shoe` SLOP 1 INORDER NOCONTENT SORTBY n ; FT.SEARCH i `red shoe` INORDER NOCONTENT SORTBY n -> [2 p:1 p:4] [3 p:1 p:4 p:6]
        FT.SEARCH i `(red old sho*)=>{$slop:1;$inorder:true}` SLOP 0 NOCONTENT SORTBY n DIALECT 2 -> [2 p:4 p:6]
        FT.SEARCH i `(blue|worn) shoe -none ~x @n:[0 9]` SLOP 0 NOCONTENT SORTBY n DIALECT 2 -> [2 p:2 p:6]
        FT.SEARCH i `red red` INORDER NOCONTENT ; FT.SEARCH i `(old|@t:{a}) shoe` SLOP 0 NOCONTENT SORTBY n DIALECT 2 -> [1 p:6] [3 p:1 p:2 p:4]
        JSON.SET j $ {"w":["red","shoe"]} ; FT.CREATE j ON JSON SCHEMA $.w AS w TEXT -> OK OK
        FT.SEARCH j `red shoe` SLOP 99 NOCONTENT ; FT.SEARCH j `red shoe` SLOP 100 NOCONTENT -> [0] [1 j]
        """);

    [Fact]
    public void InKeysLimitsTheDocuments() => Expect($"""
        FT.SEARCH i * NOCONTENT INKEYS 4 p:3 none p:1 p:3 ; FT.SEARCH i shoe NOCONTENT INKEYS 2 p:2 p:3 -> [2 p:1 p:3] [1 p:2]
        FT.SEARCH i * INKEYS 0 ; FT.SEARCH i * INKEYS 1 {new string('k', 70_000)} -> [0] [0]
        """);

    [Fact]
    public void HighlightPutsTagsAroundTheWordsThatMatch() => Expect("""
        FT.ALTER i SCHEMA ADD v AS u TEXT NOSTEM ; HSET p:4 t shoe v `Shoe, shoes` w `(The SHOES!)` -> OK 3
        FT.SEARCH i `shoe @t:{shoe}` HIGHLIGHT -> [1 p:4 [t shoe v <b>Shoe</b>, shoes w (The <b>SHOES</b>!)]]
        FT.SEARCH i `@u:sh* ~th*` HIGHLIGHT TAGS < > RETURN 2 u w DIALECT 2 -> [1 p:4 [u <Shoe>, <shoes> w (The SHOES!)]]
        FT.SEARCH i shoe INKEYS 1 p:4 HIGHLIGHT FIELDS 1 w RETURN 2 u w -> [1 p:4 [u Shoe, shoes w (The <b>SHOES</b>!)]]
        FT.SEARCH i shoe HIGHLIGHT FIELDS 1 x -> -Property `x` is not in schema
        JSON.SET j $ {"w":"red"} ; FT.CREATE j ON JSON SCHEMA $.w AS w TEXT ; FT.SEARCH j red HIGHLIGHT RETURN 1 w -> OK OK [1 j [w <b>red</b>]]
        FT.SEARCH j red HIGHLIGHT -> -ERR HIGHLIGHT and SUMMARIZE on JSON need RETURN with the text fields
        """);

    [Fact]
    public void SummarizeKeepsTheFragmentsWithMostWordsOfTheQuery() => Expect("""
        HSET p:4 t z w `1 2 cat   3 4 5 cat dog 6 7 8 dog.` -> 2
        FT.SEARCH i `cat dog` SUMMARIZE LEN 3 -> [1 p:4 [t z w 2 cat 3... 5 cat dog... 7 8 dog.... ]]
        FT.SEARCH i `cat dog` SUMMARIZE FIELDS 1 w FRAGS 1 LEN 3 SEPARATOR / HIGHLIGHT TAGS < > RETURN 1 w -> [1 p:4 [w 5 <cat> <dog>/]]
        FT.SEARCH i @t:{z} SUMMARIZE LEN 2 FRAGS 2 -> [1 p:4 [t z w 1 2 cat 3]]
        """);

    [Fact]
    public void Resp3HasMaps()
    {
        _ = Ask("HELLO 3");
        Expect("""
            FT.SEARCH i @n>3 WITHSCORES RETURN 1 n -> {attributes: [], format: STRING, results: [{id: p:3, score: 0, extra_attributes: {n: 8}, values: []}], total_results: 1, warning: []}
            FT.AGGREGATE i @n>3 LOAD 1 n WITHCURSOR -> [{attributes: [], format: STRING, results: [{extra_attributes: {n: 8}, values: []}], total_results: 1, warning: []} 0]
            """);
        Assert.Equal("{identifier: n, attribute: n, type: NUMERIC, flags: []}", Show(Call("FT.INFO i")[0]!["attributes"]![1]));
    }

    [Fact]
    public void ErrorsHaveTheWordsThatClientsCompare() => Expect("""
        FT.CREATE i SCHEMA t TAG ; FT.SEARCH x * -> -Index already exists -x: no such index
        FT.INFO x ; FT.DROPINDEX x -> -Unknown index name -Unknown Index name
        FT.SEARCH i `red @x:y` -> -Unknown field at offset 4 near x
        FT.SEARCH i @w:* -> -Syntax error at offset 4 near @w:*
        FT.SEARCH i * SORTBY n SORTBY t -> -Bad arguments for SORTBY: It is given twice; FT.AGGREGATE sorts by several fields
        MULTI ; FT.DROPINDEX i DD ; DISCARD -> OK -ERR an index cannot be dropped with its documents inside a transaction OK
        FT.SEARCH i red) -> -Syntax error at offset 3 near )
        FT.ALTER i SCHEMA ADD t TEXT -> -Duplicate field in schema - t
        FT.ALTER i SCHEMA ADD NOSTEM x TAG -> -No fields provided
        FT.DROPINDEX i DDD ; DBSIZE -> -Unknown argument `DDD` 3
        SELECT 1 ; FT.CREATE x SCHEMA t TAG -> OK -Cannot create index on db != 0
        """);

    [Theory]
    [InlineData("FT.CREATE x # 1 SCHEMA t TAG", "TEMPORARY NOFIELDS NOFREQS LANGUAGE_FIELD SCORE_FIELD PAYLOAD_FIELD")]
    [InlineData("FT.CREATE x LANGUAGE # SCHEMA t TAG", "tamil")]
    [InlineData("FT.CREATE x SCHEMA t #", "GEOSHAPE")]
    [InlineData("FT.CREATE x SCHEMA t TEXT # dm:en", "PHONETIC")]
    [InlineData("FT.CREATE x SCHEMA t VECTOR # 0", "SVS-VAMANA")]
    [InlineData("FT.SEARCH i * #", "NOSTOPWORDS EXPLAINSCORE WITHPAYLOADS")]
    [InlineData("FT.SEARCH i * SCORER #", "HAMMING")]
    [InlineData("FT.SEARCH i red=>{$#:1}", "phonetic")]
    [InlineData("FT.AGGREGATE i * GROUPBY 0 REDUCE # 0", "HLL")]
    [InlineData("FT.AGGREGATE i * APPLY #()", "matched_terms")]
    public void AMissingFeatureIsRefusedByName(string line, string names) =>
        Assert.All(names.Split(' '), name => Assert.Matches($"^-ERR KvNode's search lacks .*{name}", Ask(line.Replace("#", name, StringComparison.Ordinal))));

    [Fact]
    public void AnAliasStandsForItsIndexAndGoesWithIt() => Expect("""
        FT.CREATE j PREFIX 1 p:1 SCHEMA t TAG ; FT.ALIASADD a i ; FT.SEARCH a * LIMIT 0 0 ; FT._LIST -> OK OK [3] [i j]
        FT.ALIASADD a j ; FT.CREATE a SCHEMA t TAG -> -Alias already exists -Index already exists
        FT.ALIASADD i j ; FT.ALIASADD b a -> -Alias conflicts with an existing index name -Unknown index name (or name is an alias itself)
        FT.ALIASUPDATE a j ; FT.ALTER a SCHEMA ADD n NUMERIC ; FT.SEARCH a @n>0 NOCONTENT -> OK OK [1 p:1]
        FT.DROP a ; DBSIZE ; FT.ALIASDEL a -> OK 2 -Alias does not exist
        FT.ALIASADD a i ; FT.ALIASDEL a ; FT.SEARCH a * -> OK OK -a: no such index
        """);

    [Fact]
    public void OnlyAFlushOfDatabaseZeroDropsTheIndexes() => Expect("""
        SELECT 1 ; FLUSHDB ; HSET p:9 t a ; SELECT 0 ; FT.SEARCH i * LIMIT 0 0 -> OK OK 1 OK [3]
        SWAPDB 0 1 ; FT.SEARCH i * ; PDEL * ; FT.SEARCH i * -> OK [1 p:9 [t a]] 1 [0]
        FT.ALIASADD a i ; FLUSHALL ; FT._LIST ; FT.ALIASDEL a -> OK OK [] -Alias does not exist
        """);

    [Fact]
    public void AQuerySeesTheWritesBeforeItInItsTransaction() => Expect("""
        MULTI ; HSET p:4 t c ; FT.SEARCH i @t:{c} NOCONTENT ; DEL p:3 ; FT.TAGVALS i t ; EXEC -> OK QUEUED QUEUED QUEUED QUEUED [1 [2 p:3 p:4] 1 [a c]]
        MULTI ; FLUSHALL ; HSET p:1 t a ; FT.SEARCH i * ; EXEC -> OK QUEUED QUEUED QUEUED [OK 1 -i: no such index]
        """);

    [Fact]
    public void AKeyLeavesTheTotalAtItsTimeWithoutAnyWrite()
    {
        Expect("PEXPIREAT p:3 100 ; FT.SEARCH i * LIMIT 0 0 -> 1 [3]");
        _node.PresentMs = _node.TimeMs = 100;
        Expect("FT.SEARCH i * LIMIT 0 0 -> [2]");
    }

    [Fact]
    public void AggregateRunsItsStepsInOrder() => Expect("""
        FT.AGGREGATE i * LOAD 3 @__key AS k FILTER @n>1 APPLY @n*2 AS d SORTBY 2 @d DESC -> [2 [k p:3 n 8 d 16] [k p:2 n 3 d 6]]
        FT.AGGREGATE i * APPLY split(@t) AS s GROUPBY 1 @s REDUCE SUM 1 @n AS n SORTBY 4 @n DESC @s ASC LIMIT 1 2 -> [3 [s b n 8] [s a n 4]]
        FT.AGGREGATE i * GROUPBY 1 @t GROUPBY 0 REDUCE COUNT 0 -> [1 [__generated_aliascount 2]]
        FT.AGGREGATE i * GROUPBY 0 REDUCE MIN 1 n AS a REDUCE MAX 1 n AS b REDUCE AVG 1 n AS c REDUCE STDDEV 1 n AS d REDUCE QUANTILE 2 n 0.5 AS e -> [1 [a 1 b 8 c 4 d 3.60555127546 e 3]]
        FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT_DISTINCT 1 w AS a REDUCE TOLIST 1 t AS b REDUCE FIRST_VALUE 4 t BY n DESC AS c -> [1 [a 2 b [a b,C] c b,C]]
        FT.AGGREGATE i * LIMIT 0 0 ; FT.AGGREGATE i @n>3 LOAD * ; FT.AGGREGATE i * SORTBY 1 @n MAX 1 -> [3] [1 [n 8 t b,C]] [3 [n 1]]
        FT.AGGREGATE i * GROUPBY 1 @t FILTER @n -> -Property `n` not loaded nor in pipeline
        """);

    [Theory]
    [InlineData("1+2*3-4/8 2^3^2 7%4 -@n 1/0 @w+1 floor(sqrt(@n)) log2(@n) ceil(abs(-1.5))", "6.5 512 3 -8 inf nil 2 3 2")]
    [InlineData("@n=='8' 'a'<'b' 1||0&&0 !exists(@w) @w==NULL case(@n>8,1,2)", "1 1 1 1 1 2")]
    [InlineData("upper(@t) lower(@t) strlen(@t) substr(@t,1,-1) contains('abab','ab') startswith(@t,'C') format('%s%%%s',@n,@w)", "B,C b,c 3 ,C 2 0 8%(null)")]
    [InlineData("timefmt(1e9) day(1e9) month(1e9) year(1e9) monthofyear(1e9) dayofweek(1e9) dayofyear(1e9)", "2001-09-09T01:46:40Z 999993600 999302400 2001 8 0 251")]
    [InlineData("geodistance('0,0',1,0)", "111226.3")]
    public void AnExpressionHasItsValue(string expressions, string values) =>
        Assert.Equal(values.Split(' '), expressions.Split(' ').Select(expression => Show(Call($"FT.AGGREGATE i @n>3 APPLY {expression} AS x")[0]![1]!.AsArray()[^1])));

    [Fact]
    public void ACursorHasOneMomentAndOneUser()
    {
        var (id, other) = (OpenCursor(), OpenCursor());
        Expect($"""
            DEL p:2 ; ACL SETUSER u on nopass ~* +@all ; AUTH u x -> 1 OK OK
            FT.CURSOR READ i {id} ; FT.CURSOR DEL i {id} ; RESET -> -Cursor not found, id: {id} -Cursor does not exist RESET
            FT.CURSOR READ i {id} ; FT.CURSOR READ i {id} COUNT 5 ; FT.CURSOR DEL i {id} -> [[3 [n 3]] {id}] [[3 [n 8]] 0] -Cursor does not exist
            FT.CURSOR DEL i {other} ; FT.CURSOR DEL i {other} -> OK -Cursor does not exist
            """);
    }

    [Fact]
    public void ACursorEndsWhenItIsIdleOrOneTooMany()
    {
        var (idle, kept, openedMs) = (OpenCursor("MAXIDLE 1"), OpenCursor(), Environment.TickCount64);
        SlotNode.WaitUntil(() => Environment.TickCount64 > openedMs + 1);
        var cursors = _node.Services.Executor.State.Feature<SearchFeature>().Cursors;
        cursors.DropIdle();
        Expect($"FT.CURSOR DEL i {idle} ; FT.CURSOR DEL i {kept} -> -Cursor does not exist OK");
        long[] ids = [.. Enumerable.Range(0, SearchLimits.CursorsMax + 1).Select(_ => OpenCursor())];
        _ = Assert.Single(ids, id => !cursors.Has("default", id));
    }

    [Theory]
    [InlineData("~p:* ~q*", true, true)]
    [InlineData("~[pq]?*", true, true)]
    [InlineData("%R~*", true, false)]
    [InlineData("%W~*", false, true)]
    [InlineData("~p:*", false, false)]
    [InlineData(@"~p:* ~q: ~q:?* ~*: ~q:\*", false, false)]
    [InlineData("~p:* `(~q:* +@all)` `(~* +get)`", false, false)]
    public void AUserNeedsAllKeysOfEachPrefixOnEachPath(string patterns, bool reads, bool writes)
    {
        const string Query = "FT.SEARCH a * LIMIT 0 0";
        var (found, changed) = (reads ? "[3]" : NoRead, writes ? "OK" : NoWrite);

        // The default user has the opposite rights, so no path may fall back to it.
        Expect($"""
            FT.ALIASADD a i ; ACL SETUSER u on nopass +@all ~own* {patterns} ; AUTH u x ; ACL SETUSER default {(reads ? "resetkeys" : "allkeys")} -> OK OK OK OK
            {Query} ; FT.AGGREGATE i * LIMIT 0 0 -> {found} {found}
            SET own 1 ; {Query} -> OK {found}
            MULTI ; {Query} ; EXEC -> OK QUEUED [{found}]
            SET own 1 ; MULTI ; {Query} ; EXEC -> OK OK QUEUED [{found}]
            MULTI ; SET own 1 ; {Query} ; EXEC -> OK QUEUED QUEUED [OK {found}]
            FT.SEARCH i `{Many(SearchLimits.PromptStepsMax, static _ => "*")}` LIMIT 0 0 -> {found}
            """);
        Assert.All(["FT.INFO i", "FT.TAGVALS i t"], line => Assert.Equal(reads, Ask(line) != NoRead));
        Expect($"""
            FT.CREATE own PREFIX 1 own SCHEMA t TAG ; FT.ALIASUPDATE a own ; FT.ALIASDEL a -> OK {changed} {changed}
            FT.CREATE j PREFIX 2 p: q: SCHEMA t TAG ; FT.ALTER i SCHEMA ADD x TAG -> {changed} {changed}
            MULTI ; FT.ALIASADD queued i ; EXEC ; FT.DROPINDEX i DD ; DBSIZE -> OK QUEUED [{changed}] {changed} {(writes ? 1 : 4)}
            """);
    }

    [Theory]
    [InlineData("FT.SEARCH a *", NoRead, "i")]
    [InlineData("FT.AGGREGATE i *", NoRead, "i")]
    [InlineData("FT.HYBRID i SEARCH * VSIM @v x", NoRead, "i")]
    [InlineData("FT.TAGVALS i t", NoRead, "i")]
    [InlineData("FT.INFO i", NoRead, "i")]
    [InlineData("ft.create j PREFIX 1 q: SCHEMA t TAG", NoWrite, "j")]
    [InlineData("FT.ALTER i SCHEMA ADD x TAG", NoWrite, "i")]
    [InlineData("FT.DROPINDEX i", NoWrite, "i")]
    [InlineData("FT.DROP i KEEPDOCS", NoWrite, "i")]
    [InlineData("FT.ALIASADD b i", NoWrite, "i")]
    [InlineData("FT.ALIASUPDATE a i", NoWrite, "i")]
    [InlineData("FT.ALIASDEL a", NoWrite, "i")]
    public void ADenialIsLoggedAndADryRunForetellsIt(string command, string error, string index)
    {
        _node.Level = ClusterLevel.Fourth;
        Expect($"""
            FT.ALIASADD a i ; ACL SETUSER u on nopass +@all ~p:* ; ACL DRYRUN default {command} -> OK OK OK
            SELECT 1 ; ACL DRYRUN u {command} ; SELECT 0 ; ACL LOG -> OK {error["-NOPERM ".Length..]} OK []
            AUTH u x ; {command} ; MULTI ; {command} ; EXEC -> OK {error} OK QUEUED [{error}]
            """);
        Assert.Matches($@"^\[\[count 1 reason key context multi object {index} username u .*\] \[count 1 reason key context toplevel object {index} username u ", Ask("ACL LOG"));
    }

    [Theory]
    [InlineData("resetkeys ~p:*")]
    [InlineData("-ft.aggregate")]
    public void ACursorEndsWithTheRightToItsQuery(string rules)
    {
        Expect("ACL SETUSER u on nopass ~p:* ~q:* +@all ; AUTH u x -> OK OK");
        var cursor = OpenCursor();
        Assert.StartsWith("[[", Ask($"FT.CURSOR READ i {cursor}"), StringComparison.Ordinal);
        Expect($"""
            ACL SETUSER u {rules} ; FT.CURSOR READ i {cursor} -> OK {NoRead}
            ACL DRYRUN u FT.CURSOR READ i {cursor} ; ACL DRYRUN u FT.CURSOR DEL i {cursor} -> {NoRead["-NOPERM ".Length..]} OK
            """);
    }

    /// <summary>This node has no leader's job that removes the field, and only the query moves its clock.</summary>
    [Fact]
    public void NoQuerySeesAnExpiredField()
    {
        Expect("HPEXPIRE p:1 10 FIELDS 1 t -> [1]");
        _node.PresentMs = _node.TimeMs = 100;
        Expect("""
            FT.SEARCH i @t:{a} NOCONTENT ; FT.SEARCH i -@t:{a} NOCONTENT -> [1 p:2] [2 p:1 p:3]
            MULTI ; SET k 1 ; FT.SEARCH i @t:{a} NOCONTENT ; EXEC -> OK QUEUED QUEUED [OK [1 p:2]]
            """);
    }

    [Fact]
    public void AChangeDoesNotReachAnIndexThatWasReplacedAfterTheCheckOfRights()
    {
        using var node = new SearchNode();
        node.Run("FT.CREATE i PREFIX 1 own SCHEMA t TAG", "HSET other t a");
        var drop = node.Logged(Words("FT.DROPINDEX i DD"));
        node.Run("FT.DROPINDEX i", "FT.CREATE i SCHEMA t TAG");
        Assert.Equal(("-TRYAGAIN another client has just replaced the index\r\n", 1), (node.Log.Apply(drop), node.Count()));
        Assert.StartsWith("-ERR unknown command", _client.Ask(drop), StringComparison.Ordinal);
    }

    [Fact]
    public void ScriptsHaveNoSearch()
    {
        Assert.All(["FT.SEARCH i *", "FT.AGGREGATE i *", "FT.INFO i", "FT._LIST", "FT.CURSOR DEL i 1", "FT.DROPINDEX i"], line =>
            Assert.StartsWith("-ERR This Redis command is not allowed from script", Ask($"EVAL redis.call(unpack(ARGV)) 0 {line}"), StringComparison.Ordinal));
    }

    private long OpenCursor(string options = "") => (long)Call($"FT.AGGREGATE i * LOAD 1 n WITHCURSOR COUNT 1 {options}")[0]![1]!;

    private JsonNode Call(string pipeline)
    {
        byte[][] commands = [.. pipeline.Split(" ; ").Select(static line => CopyNode.Encode(Words(line)))];
        return Wire.ToJson($"*{commands.Length}\r\n{_client.Ask(commands)}");
    }

    private string Ask(string pipeline) => Show(Call(pipeline))[1..^1];

    /// <summary>Each line has a pipeline, an arrow, and the replies.</summary>
    private void Expect(string script) => Assert.All(script.Split('\n').Select(static line => line.Split(" -> ")), step => Assert.Equal(step[1], Ask(step[0])));
}
