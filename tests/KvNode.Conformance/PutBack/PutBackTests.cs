using System.Globalization;
using KvNode.Conformance.Front;
using KvNode.Testing;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance.PutBack;

/// <summary><c>kvnode restore --into</c> with one node.</summary>
public sealed class PutBackTests(NodeFixture fixture) : IClassFixture<NodeFixture>, IDisposable
{
    // An element in the middle of the long list, so some pieces have arrived before it.
    private const string Middle = "the-middle";
    private const int ListLength = 6001;

    private readonly PutBackRig _rig = new();
    private readonly RespClient _client = fixture.ConnectEmptied();

    private int Port => fixture.Node.Port;

    public void Dispose()
    {
        _client.Dispose();
        _rig.Dispose();
    }

    [Fact]
    public void ValuesOfAllTypesAndSizesComeBackWithTheirTimes()
    {
        AddSmall(Port);
        AddFieldTimes(Port);
        AddLarge(Port);
        Run(Port, $"HPEXPIREAT long-hash {Far} FIELDS 1 f7; JSON.SET doc $ {{\"a\":[1,2]}}; JSON.SET long-doc $ \"{new string('j', 700_000)}\"; BF.ADD filter a");
        Run(Port, "BF.RESERVE long-filter 0.001 1000000; BF.MADD long-filter a b; TS.ADD series 1 2 LABELS k v; TS.CREATE long-series ENCODING UNCOMPRESSED");
        Run(Port, string.Join(';', Enumerable.Range(1, 40_000).Chunk(100).Select(static some => "TS.MADD" + string.Concat(some.Select(static i => $" long-series {i} {i}.5")))));
        Run(Port, "SELECT 3; SET other 3");
        Assert.Equal("+OK", _client.Text("SET", new byte[] { 0xFF, 0, 0xFF }, "bytes"));
        const string Details = "PEXPIRETIME text; PEXPIRETIME long-text; PEXPIRETIME long-list; HPEXPIRETIME timed FIELDS 2 a b; HPEXPIRETIME long-hash FIELDS 2 f7 f8; "
            + "XPENDING log g; XPENDING long-log g; TS.QUERYINDEX k=v; DBSIZE";
        var details = _client.Ask(Details);
        var file = _rig.BackUp(Port);

        using var copy = NodeProcess.Start(_rig.Folder.Sub("copy"));
        var keys = _client.Call("DBSIZE").Integer + 1;
        Assert.EndsWith($"\n{keys} keys were put back, 0 exist and stay, 0 have expired.\n", _rig.Run(0, file, copy.Port, "--only", "*"), StringComparison.Ordinal);
        Assert.StartsWith($"{keys} keys compared", Program(0, "compare", $"127.0.0.1:{Port}", $"127.0.0.1:{copy.Port}"), StringComparison.Ordinal);
        using var client = copy.Connect();
        client.Expect(Details, details);
        Assert.Contains($"0 keys were put back, {keys} exist and stay", _rig.Run(0, file, copy.Port, "--only", "*"), StringComparison.Ordinal);
    }

    [Fact]
    public void NewerKeysStayUnlessTheyAreToBeReplacedAndNothingIsDeleted()
    {
        AddLongList("shop:list");
        Run(Port, "MSET shop:a old shop:b old shop:tmp:c old shopper old; FEED CREATE shop:feed job:");
        var file = Path.Combine(fixture.Node.Options.DataDirectory, "dump.kvnode");

        // The backup has both keys if they outlive it.
        RedisServers.Until(() =>
        {
            Run(Port, "SET shop:brief old PX 3000; HSET shop:fields a 1; HPEXPIRE shop:fields 3000 FIELDS 1 a; RAFTSNAPSHOT");
            return _client.Ask("EXISTS shop:brief shop:fields") == ":2";
        });
        _client.Until("EXISTS shop:brief shop:fields", ":0");
        Run(Port, "FEED DROP shop:feed; PDEL shop*; MSET shop:b new shop:brief new shop:fields new shop:later new; RPUSH shop:list new");
        string[] flags = ["--only", "shop:*", "--only", "shop:a", "--except", "shop:tmp:*"];
        const string All = "MGET shop:a shop:b shop:brief shop:fields shop:later shop:tmp:c shopper; LLEN shop:list; EXISTS shop:feed";

        var plan = _rig.Run(0, file, Port, [.. flags, "--dry-run"]);
        Assert.Contains("missing now: 'shop:a'\nkept as they are now: 'shop:b', 'shop:list'\n", plan, StringComparison.Ordinal);
        Assert.Contains("1 key would be put back, 2 exist and stay, 2 have expired, 1 feed is left out", plan, StringComparison.Ordinal);
        Assert.Contains("3 keys would be put back, 2 of them over", _rig.Run(0, file, Port, [.. flags, "--dry-run", "--replace"]), StringComparison.Ordinal);
        _client.Expect(All, "[nil, 'new', 'new', 'new', 'new', nil, nil] :1 :0");

        Assert.Contains("1 key was put back, 2 exist and stay", _rig.Run(0, file, Port, flags), StringComparison.Ordinal);
        _client.Expect(All, "['old', 'new', 'new', 'new', 'new', nil, nil] :1 :0");
        Assert.Contains("3 keys were put back", _rig.Run(0, file, Port, [.. flags, "--replace"]), StringComparison.Ordinal);
        _client.Expect(All, $"['old', 'old', 'new', 'new', 'new', nil, nil] :{ListLength} :0");
    }

    [Fact]
    public void KeysAndTheRulesOfSeriesCanGetOtherNamesAndDatabases()
    {
        Run(Port, "SET m:text 1; TS.CREATE m:raw; TS.CREATE m:sum; TS.CREATERULE m:raw m:sum AGGREGATION sum 10; TS.ADD m:raw 1 2");
        _ = _rig.Run(0, _rig.BackUp(Port), Port, "--only", "m:", "--rename", "m:=old:", "--database", "0=2");

        // The sample 1 is in the rule's open bucket.
        _client.Expect("SELECT 2; KEYS *; TS.ADD old:raw 2 3; TS.ADD old:raw 11 0", "+OK ['old:raw', 'old:sum', 'old:text'] :2 :11");
        _client.ExpectMatch("TS.RANGE old:sum - +", @"^\[\[:0, .5.?\]\]$");
        Assert.Contains("refuses database 99", _rig.Run(ExitCodes.InputOutput, _rig.BackUp(Port), Port, "--only", "m:", "--database", "0=99"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("ABSTTL", "shop:small")]
    [InlineData(Middle, "shop:list")]
    public void AClientThatWritesMeanwhileKeepsItsValue(string heldAt, string key)
    {
        var file = DeleteShop();
        using var relay = new HoldingRelay(Port, heldAt);
        using var tool = _rig.Start(file, relay.Port, "--only", "shop:");
        relay.WhileHeld(() => _client.Expect($"SET {key} newer NX", "+OK"));
        Assert.Equal(0, tool.WaitForExit(RedisServers.Patience));
        Assert.Contains("1 key was put back, 1 exists and stays", tool.OutputText, StringComparison.Ordinal);
        _client.Expect($"GET {key}; KEYS *", "'newer' ['shop:list', 'shop:small']");
    }

    [Theory]
    [InlineData("PDEL shop:list~*")]
    [InlineData("CLIENT KILL TYPE normal")]
    public void ALargeValueBeginsAgainIfItsTemporaryKeyOrItsConnectionIsLost(string accident)
    {
        var file = DeleteShop();
        using var relay = new HoldingRelay(Port, Middle);
        using var tool = _rig.Start(file, relay.Port, "--only", "shop:");
        relay.WhileHeld(() => _client.ExpectMatch(accident, "^:[1-9]"));
        Assert.Equal(0, tool.WaitForExit(RedisServers.Patience));
        _client.Expect("LLEN shop:list; PTTL shop:list; KEYS *", $":{ListLength} :-1 ['shop:list', 'shop:small']");
    }

    [Theory]
    [InlineData(9)]
    [InlineData(15)]
    public void AKilledRunLeavesNothingForGoodAndCanBeRepeated(int signal)
    {
        var file = DeleteShop();
        using var relay = new HoldingRelay(Port, Middle);
        using var tool = _rig.Start(file, relay.Port, "--only", "shop:");
        relay.WhileHeld(() =>
        {
            // Another run leaves the directory of a living one alone.
            var own = Assert.Single(Directory.GetDirectories(_rig.Scratch));
            _ = Program(0, "restore", file, "--only", "shop:", "--into", $"127.0.0.1:{Port}", "--data", _rig.Scratch, "--dry-run");
            Assert.Equal([own], Directory.GetDirectories(_rig.Scratch));
            tool.Signal(signal);
            Assert.NotEqual(0, tool.WaitForExit(RedisServers.Patience));
        });
        var farewell = "INTERRUPTED: at least 0 of 2 keys were put back. Run the same command again";
        Assert.Equal(signal != 9, tool.OutputText.Contains(farewell, StringComparison.Ordinal));
        Assert.Equal(signal == 9, Directory.Exists(_rig.Scratch));
        var draft = Assert.Single(_client.Call("KEYS", "shop:list*").Texts());
        Assert.InRange(_client.Call("PTTL", draft).Integer, 1, 120_000);
        _client.Expect("EXISTS shop:list", ":0");

        _ = _rig.Run(0, file, Port, "--only", "shop:");
        _client.Expect("LLEN shop:list; GET shop:small", $":{ListLength} 'old'");
    }

    [Fact]
    public void AnInterruptedRunCountsTheKeysThatAreBack()
    {
        // The keys of a database are sent together, so both are back before the third one is held.
        Run(Port, $"MSET shop:a 1 shop:b 2; SELECT 1; SET shop:c {Middle}");
        var file = _rig.BackUp(Port);
        _client.Expect("FLUSHALL", "+OK");
        using var relay = new HoldingRelay(Port, Middle);
        using var tool = _rig.Start(file, relay.Port, "--only", "shop:");
        relay.WhileHeld(() =>
        {
            tool.Signal(15);
            Assert.NotEqual(0, tool.WaitForExit(RedisServers.Patience));
        });
        Assert.Contains("INTERRUPTED: at least 2 of 3 keys were put back", tool.OutputText, StringComparison.Ordinal);
    }

    [Fact]
    public void TheLaterLogShowsATimeThatIsTooEarlyAndKeysThatClientsHaveDeletedSince()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("SET other 1", "+OK");
        PutBackRig.AwaitArchive(client);
        var empty = PutBackRig.Now(client);
        client.Expect("MSET shop:a 1 shop:b 1", "+OK");
        var early = PutBackRig.Now(client);

        // Only the last two commands and the PDEL of shop:none: concern the chosen keys.
        client.Expect("SELECT 5; FLUSHDB; SELECT 0; PDEL shop:tmp:*; PDEL shop:none:*; SET shop:tmp:a 1; SET other 2; MSET shop:c 1 shop:d 1; SET shop:e 1", "+OK +OK +OK :0 :0 +OK +OK +OK +OK");
        _ = PutBackRig.Now(client);
        client.Expect("PDEL shop:*; DEL shop:a; SET shop:b new PX 1; SET shop:c new; SELECT 5; DEL shop:d; SELECT 0", ":6 :0 +OK +OK +OK :0 +OK");
        client.Expect("SET shop:e new XX", "nil");
        client.Until("EXISTS shop:b", ":0");
        PutBackRig.AwaitArchive(client);

        var warned = PutBack(0, "--to-time", early, "--dry-run");
        Assert.Matches(@"too early to undo the PDEL 'shop:\*' of .*: it leaves out 3 writes .*, such as the PDEL 'shop:none:\*' of", warned);
        Assert.Contains("nothing was put back", PutBack(ExitCodes.NoInput, "--to-time", early), StringComparison.Ordinal);
        Assert.Contains("2 keys were put back", PutBack(0, "--to-time", early, "--allow-early", "--rename", "shop:=early:"), StringComparison.Ordinal);
        client.Expect("KEYS shop:*; KEYS early:*", "['shop:c'] ['early:a', 'early:b']");
        var time = warned.Split("use --to-time ")[1].Split('\n')[0];
        Assert.Matches($"4 writes to these keys before that deletion.* To include them, use --to-time {time}", PutBack(ExitCodes.NoInput, "--to-time", empty));
        Assert.Matches($"--to-time is missing.* use --to-time {time}", PutBack(ExitCodes.NoInput));
        Assert.Contains("0 keys were put back, 1 exists", PutBack(0, "--to-end"), StringComparison.Ordinal);

        var plan = PutBack(0, "--to-time", time, "--dry-run", "--list");
        Assert.DoesNotContain("too early", plan, StringComparison.Ordinal);
        Assert.Contains("deleted\t0\t\"shop:a\"\ndeleted\t0\t\"shop:b\"\nkept\t0\t\"shop:c\"\nback\t0\t\"shop:d\"\nchanged\t0\t\"shop:e\"\n", plan, StringComparison.Ordinal);
        Assert.Matches("only --replace puts them back: 'shop:a', 'shop:b'\nWARNING: 1 key would be put back, although .* PDEL .*: 'shop:e'\n", plan);
        Assert.Matches("'old:a' in database 2.*\n5 keys would be", PutBack(0, "--to-time", time, "--dry-run", "--rename", "shop:=old:", "--database", "0=2"));
        Assert.Contains("2 keys were put back, 1 exists and stays, 0 have expired, 2 stay deleted.", PutBack(ExitCodes.Stale, "--to-time", time), StringComparison.Ordinal);
        client.Expect("MGET shop:a shop:b shop:c shop:d shop:e", "[nil, nil, 'new', '1', '1']");
        _ = PutBack(0, "--to-time", time, "--replace");
        client.Expect("MGET shop:a shop:b shop:c", "['1', '1', '1']");

        string PutBack(int exitCode, params string[] flags) => _rig.Run(exitCode, _rig.Archive, source.Port, ["--only", "shop:", "--except", "shop:tmp:", .. flags]);
    }

    /// <summary>The tool starts before the archive has any of the later writes.</summary>
    [Theory]
    [InlineData("PDEL shop:*")]
    [InlineData("EVAL return(redis.call('PDEL','shop:*')) 0")]
    public void EachKindOfLaterDeletionStays(string accident)
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("MSET shop:del 1 shop:declared 1 shop:undeclared 1 shop:expired 1 shop:ada:1 1 shop:ada:2 1 shop:x:tmp 1 shop:read 1 shop:unmet 1 shop:plain 1", "+OK");
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.Expect(accident, ":10");
        PutBackRig.AwaitArchive(client);

        // The second PDEL of all keys is no newer write, and neither is a script that only reads its key.
        client.Expect("PDEL shop:*; DEL shop:del; EXPIRE shop:expired 0; PDEL shop:ada:*; PDEL shop:*:tmp; SET victim shop:undeclared", ":0 :0 :0 :0 :0 +OK");
        client.Expect("EVAL return(redis.call('DEL',KEYS[1],redis.call('GET','victim'))) 1 shop:declared; EVAL return(redis.call('GET',KEYS[1])) 1 shop:read", ":0 nil");
        client.Expect("EVAL return(redis.call('EXISTS','victim')==1)or(redis.call('DEL',KEYS[1])) 1 shop:unmet", ":1");
        var output = _rig.Run(0, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time);
        Assert.Contains("3 keys were put back, 0 exist and stay, 0 have expired, 7 stay deleted.", output, StringComparison.Ordinal);
        Assert.DoesNotContain("knows no deletion", output, StringComparison.Ordinal);
        Assert.DoesNotContain("sought", output, StringComparison.Ordinal);
        client.Expect("KEYS shop:*", "['shop:plain', 'shop:read', 'shop:unmet']");

        // The first command does not take back what the operator has put back on purpose.
        _ = _rig.Run(0, _rig.Archive, source.Port, "--only", "shop:ada:", "--to-time", time);
        _ = _rig.Run(0, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time);
        client.Expect("KEYS shop:ada:*", "['shop:ada:1', 'shop:ada:2']");
    }

    [Fact]
    public void OnlyADeletionThatHasRunOrATimeThatHasPassedKeepsAKeyAway()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("MSET shop:aborted 1 shop:committed 1 shop:delex 1 shop:passed 1 shop:renewed 1 shop:getex 1 shop:timed 1; SETRANGE shop:long 700000 x", "+OK :700001");
        PutBackRig.AwaitArchive(client);
        var early = PutBackRig.Now(client);
        client.Expect("PDEL shop:*:routine; SET shop:late 1", ":0 +OK");
        var time = PutBackRig.Now(client);
        client.Expect("PDEL shop:*; WATCH other; SET other 1; MULTI; DEL shop:aborted", ":9 +OK +OK +OK +QUEUED");
        Assert.True(client.Call("EXEC").IsNull);
        client.Expect("MULTI; DEL shop:committed; PEXPIRE shop:renewed 1; PERSIST shop:renewed; EXEC", "+OK +QUEUED +QUEUED +QUEUED [:0, :0, :0]");
        client.Expect("DELEX shop:delex; PEXPIRE shop:passed 1; GETEX shop:getex PX 1", ":0 :0 nil");
        client.Expect($"PEXPIREAT shop:timed {Far}; PEXPIREAT shop:long {Far}; PDEL shop:*:logout", ":0 :0 :0");
        PutBackRig.AwaitArchive(client);

        // The application's own PDELs must not hide the accident.
        Assert.Matches(@"missing, so nothing was put back: the PDEL 'shop:\*' of .* Later, the PDEL 'shop:\*:logout'", PutBack(ExitCodes.NoInput));
        Assert.Matches(@"too early to undo the PDEL 'shop:\*' of", PutBack(ExitCodes.NoInput, "--to-time", early));
        Assert.DoesNotContain("shop:*:routine", PutBack(0, "--to-time", time), StringComparison.Ordinal);
        client.Expect("KEYS shop:*", "['shop:aborted', 'shop:late', 'shop:long', 'shop:renewed', 'shop:timed']");
        client.Expect("PEXPIRETIME shop:timed; PEXPIRETIME shop:long; PEXPIRETIME shop:renewed", $":{Far} :{Far} :-1");

        string PutBack(int exitCode, params string[] flags) => _rig.Run(exitCode, _rig.Archive, source.Port, ["--only", "shop:", .. flags]);
    }

    /// <summary>A slow machine repeats the scene until the renewals come before the old TTL ends.</summary>
    [Fact]
    public void ASessionThatWasRenewedAfterTheAccidentOutlivesItsOldTtl()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("SET other 1", "+OK");
        PutBackRig.AwaitArchive(client);
        var time = "";
        RedisServers.Until(() =>
        {
            client.ExpectMatch("MSETEX 8 shop:gt 1 shop:xx 1 shop:nx 1 shop:slid 1 shop:kept 1 shop:idle 1 shop:late 1 clock 1 PX 3000; SET shop:zero 1", @"\+OK$");
            time = PutBackRig.Now(client);
            client.ExpectMatch($"PDEL shop:*; GETEX shop:slid PXAT {Far}; GETEX shop:slid; PERSIST shop:kept; GETEX shop:zero EX 0", "^:");
            client.Expect($"PEXPIREAT shop:gt {Far} GT; PEXPIREAT shop:xx {Far} XX; PEXPIREAT shop:nx {Far} NX; PEXPIRE shop:late 1 GT", ":0 :0 :0 :0");
            return client.Text("EXISTS", "clock") == ":1";
        });
        client.Until("EXISTS clock", ":0");
        client.Expect("PERSIST shop:late", ":0");
        PutBackRig.AwaitArchive(client);
        var output = _rig.Run(ExitCodes.Stale, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time);
        Assert.Matches("WARNING: 1 key put back, although written .*: 'shop:zero'\n", output);
        Assert.Contains("5 keys were put back, 0 exist and stay, 3 have expired.", output, StringComparison.Ordinal);
        client.Expect("PEXPIRETIME shop:slid; PEXPIRETIME shop:kept; PEXPIRETIME shop:zero", $":{Far} :-1 :-1");
        client.Expect("PEXPIRETIME shop:gt; PEXPIRETIME shop:xx", $":{Far} :{Far}");
    }

    [Fact]
    public void AWriteThatHasFailedOrWasTakenBackKeepsNoKeyAway()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("MSET shop:a 1 shop:b 1 shop:c 1 shop:d 1 shop:e 1 shop:f 1 shop:g 1 shop:h 1 shop:deleted 1; CONFIG SET work-budget 50", "+OK +OK");
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.Expect("PDEL shop:*", ":9");
        PutBackRig.AwaitArchive(client);
        foreach (var command in (string[])["SETEX shop:a 0 v", "SET shop:b v EX 0", "SET shop:c v EX abc", "EXPIRE shop:d 0 SOON", "EXPIRE shop:d -9223372036854775807"])
        {
            client.ExpectMatch(command, "^-ERR");
        }

        client.ExpectMatch("MULTI; PSETEX shop:e -1 v; EXEC", "-ERR invalid expire time");
        Assert.True(client.Call("EVAL", "redis.pcall('SETEX', KEYS[1], 0, 'v') redis.call('DEL', KEYS[2]) error('late')", 2, "shop:f", "shop:deleted").IsError);
        Assert.True(client.Call("EVAL", "redis.call('DEL', KEYS[1]) while true do end", 1, "shop:g").IsError);
        client.ExpectMatch("MULTI; DEL shop:h; SETRANGE other 400000000 x; COPY other copy; EXEC", "work-budget");
        var output = _rig.Run(0, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time);
        Assert.Contains("8 keys were put back, 0 exist and stay, 0 have expired, 1 stays deleted.", output, StringComparison.Ordinal);
        Assert.DoesNotContain("WARNING", output, StringComparison.Ordinal);
        client.Expect("EXISTS shop:deleted; DBSIZE", ":0 :8");
    }

    /// <summary>Each lost key has a twin that gets the same commands, so the server itself tells the right expiry time.</summary>
    [Fact]
    public void AKeyComesBackWithTheTtlThatItWouldHaveWithoutTheAccident()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        var (random, keys) = (new Random(1), Enumerable.Range(0, 200).ToList());
        string[] conditions = ["", "NX", "XX", "gt", "GT", "LT", "XX GT", "XX LT"];
        keys.ForEach(key => PutBackRig.SendToTwins(client, key, key % 4 == 0 ? "SET @ 1" : $"SET @ 1 PXAT {NextTime()}"));
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.Expect("PDEL shop:*", ":200");
        PutBackRig.AwaitArchive(client);
        foreach (var key in keys.SelectMany(key => Enumerable.Repeat(key, 1 + random.Next(4))))
        {
            PutBackRig.SendToTwins(client, key, random.Next(12) == 0 ? "PERSIST @" : $"PEXPIREAT @ {(random.Next(8) == 0 ? 1 : NextTime())} {conditions[random.Next(conditions.Length)]}".TrimEnd());
        }

        Assert.DoesNotContain("WARNING", _rig.Run(0, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time), StringComparison.Ordinal);
        Assert.Equal(keys.Select(key => client.Text("PEXPIRETIME", $"twin:{key}")), keys.Select(key => client.Text("PEXPIRETIME", $"shop:{key}")));

        long NextTime() => long.Parse(Far, CultureInfo.InvariantCulture) + random.Next(6);
    }

    [Fact]
    public void ASecondRunDoesNotRefillAQueueThatWasEmptiedAfterTheFirst()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect($"RPUSH shop:jobs a; RPUSH shop:long {new string('x', 600_000)}; SET shop:plain 1", ":1 :1 +OK");
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.Expect("PDEL shop:*; LPOP shop:jobs", ":3 nil");
        PutBackRig.AwaitArchive(client);
        Assert.Contains("3 keys were put back", PutBack(ExitCodes.Stale), StringComparison.Ordinal);
        client.Expect("LPOP shop:jobs; LTRIM shop:long 1 0", "'a' +OK");
        Assert.Contains("0 keys were put back, 1 exists and stays, 0 have expired, 2 stay deleted.", PutBack(0), StringComparison.Ordinal);

        // The operator clears the way, and begins again.
        client.Expect("PDEL shop:*", ":1");
        Assert.Contains("3 keys were put back", PutBack(ExitCodes.Stale), StringComparison.Ordinal);

        string PutBack(int exitCode) => _rig.Run(exitCode, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time);
    }

    /// <summary>No time lies between the commands of a transaction, as none does between the parts of a PDEL over shards.</summary>
    [Fact]
    public void TheWritesThatNoTimeIncludesAreAppliedOrNamed()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("HSET shop:cart a 1 b 2; MSET shop:logout 1 shop:plain 1 shop:set 1 shop:timed 1", ":2 +OK");
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.ExpectMatch($"MULTI; HDEL shop:cart a; DEL shop:logout; SETNX shop:plain 2; SET shop:set 2; PEXPIREAT shop:timed {Far}; PDEL shop:*; EXEC", @":4\]$");
        PutBackRig.AwaitArchive(client);
        var output = _rig.Run(ExitCodes.Stale, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time);
        Assert.Matches("WARNING: 2 keys put back, although written .*: 'shop:cart', 'shop:set'\n", output);
        client.Expect("KEYS shop:*; PEXPIRETIME shop:timed", $"['shop:cart', 'shop:plain', 'shop:set', 'shop:timed'] :{Far}");
        var flags = output.Split("the flags ")[1].Split('\n')[0].Split(' ');
        Assert.Contains("HDEL", Program(0, ["log", _rig.Archive, .. flags]), StringComparison.Ordinal);
    }

    [Fact]
    public void AKeyThatNoTimeIncludesIsNoSuccess()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("SET shop:old 1", "+OK");
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.ExpectMatch("MULTI; DEL shop:none; SET shop:new 1; PDEL shop:*; EXEC", @":2\]$");
        PutBackRig.AwaitArchive(client);
        var output = _rig.Run(ExitCodes.Stale, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time);
        Assert.Contains("do not come back, such as 'shop:new'", output, StringComparison.Ordinal);
        client.Expect("KEYS shop:*", "['shop:old']");
    }

    [Fact]
    public void AKeyThatWasBegunAgainIsNamedAndItsOldValueCanComeBesideIt()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("HSET shop:added a 1; HSET shop:anew a 1; MSET shop:plain 1 shop:set 1", ":1 :1 +OK");
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.Expect("PDEL shop:*; HSET shop:added b 2; EXPIRE shop:added 9000; DEL shop:anew; HSET shop:anew b 2; SET shop:set 2", ":4 :1 :1 :0 :1 +OK");
        PutBackRig.AwaitArchive(client);
        var output = _rig.Run(ExitCodes.Stale, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time, "--list");
        Assert.Contains("partial\t0\t\"shop:added\"\nkept\t0\t\"shop:anew\"\nback\t0\t\"shop:plain\"\nkept\t0\t\"shop:set\"\n", output, StringComparison.Ordinal);
        Assert.Matches("WARNING: 1 key kept without the old content.*: 'shop:added'\n", output);

        // A copy is meant to have the old value, so it gets no warning.
        output = _rig.Run(0, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time, "--list", "--rename", "shop:=old:");
        Assert.Contains("back\t0\t\"old:plain\"\nback\t0\t\"old:set\"\n", output, StringComparison.Ordinal);
        client.Expect("HKEYS old:added; HKEYS shop:added", "['a'] ['b']");
    }

    [Fact]
    public void AKeyThatAScriptMayHaveWantedToDeleteIsNamed()
    {
        const string Logout = "if redis.call('GET', keys[1]) then return redis.call(\"del\", keys[1]) end return 0";
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("MSET shop:eval 1 shop:function 1 shop:hdel 1 shop:plain 1 shop:renewed 1", "+OK");
        var sha = client.Call("SCRIPT", "LOAD", $"local keys = KEYS {Logout}").Text;
        Assert.Equal("shop", client.Call("FUNCTION", "LOAD", $"#!lua name=shop\nredis.register_function('logout', function(keys) {Logout} end)").Text);
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.Expect($"PDEL shop:*; EVALSHA {sha} 1 shop:eval; FCALL logout 1 shop:function", ":5 :0 :0");
        client.Expect("EVAL return(redis.call('EXISTS',KEYS[1])==1)and(redis.call('EXPIRE',KEYS[1],9)) 1 shop:renewed", "nil");
        client.Expect("EVAL return(redis.call('EXISTS',KEYS[1])==1)and(redis.call('HDEL',KEYS[1],9)) 1 shop:hdel", "nil");
        PutBackRig.AwaitArchive(client);
        var output = _rig.Run(ExitCodes.Stale, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time, "--list");
        Assert.Contains("sought\t0\t\"shop:eval\"\nsought\t0\t\"shop:function\"\nback\t0\t\"shop:hdel\"\n", output, StringComparison.Ordinal);
        Assert.Matches("WARNING: 2 keys put back, although sought after .* DEL.*: 'shop:eval', 'shop:function'\n5 keys were put back", output);
    }

    [Fact]
    public void AnArchiveThatNobodyWritesIsUsedUpToItsEndButIsNoFullSuccess()
    {
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        using var client = source.Connect();
        client.Expect("MSET shop:a 1 shop:b 1", "+OK");
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.Expect("PDEL shop:*; DEL shop:a", ":2 :0");
        PutBackRig.AwaitArchive(client);
        source.Kill9();
        var output = _rig.Run(ExitCodes.Stale, _rig.Archive, Port, "--only", "shop:", "--to-time", time);
        Assert.Matches("(?s)WARNING: .* may lack writes after .* knows no deletion.*the keys are back, but", output);
        _client.Expect("KEYS shop:*", "['shop:b']");

        // A running cluster's archive would soon reach a time just behind its end.
        var end = DateTimeOffset.Parse(output.Split("may lack writes after ")[1][.."2026-12-25T09:58:14.250Z".Length], CultureInfo.InvariantCulture);
        var soon = $"{end.ToUnixTimeMilliseconds() + 5000}";
        Assert.Contains("has only just passed", _rig.Run(ExitCodes.NoInput, _rig.Archive, Port, "--only", "shop:", "--to-time", soon), StringComparison.Ordinal);
    }

    [Fact]
    public void AShardThatCameAfterTheDeletionHasLaterDeletionsToo()
    {
        string[] flags = ["--cluster-mode", "--backup-to", _rig.Archive];
        using var first = NodeProcess.Start(_rig.Folder.Sub("first"), flags);
        using var client = first.Connect();
        client.Expect("MSET shop:{a}del 1 shop:{a}script 1 shop:{a}tmp:1 1 shop:{a}plain 1", "+OK");
        PutBackRig.AwaitArchive(client);
        var time = PutBackRig.Now(client);
        client.Expect("PDEL shop:*", ":4");
        var wipedMs = long.Parse(PutBackRig.Now(client), CultureInfo.InvariantCulture);

        using var second = NodeProcess.Start(_rig.Folder.Sub("second"), [.. flags, "--meet", "wait"]);
        using var other = second.Connect();
        other.Until($"CLUSTER MEET 127.0.0.1 {first.Port}", "+OK");
        var slot = client.Call("CLUSTER", "KEYSLOT", "a").Integer;
        client.Until($"CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {other.Call("CLUSTER", "MYID").Text}", "+OK");
        other.Until("EXISTS shop:{a}del", ":0");
        PutBackRig.AwaitArchive(client, other);
        RedisServers.Until(() => Directory.GetFiles(_rig.Archive, "shard", SearchOption.AllDirectories).Length == 2);

        // The clocks of shards may differ, so only a deletion that is clearly later counts as such.
        RedisServers.Until(() => long.Parse(PutBackRig.Now(other), CultureInfo.InvariantCulture) > wipedMs + 2000);
        other.Expect("DEL shop:{a}del; EVAL return(redis.call('DEL',KEYS[1])) 1 shop:{a}script; PDEL shop:{a}tmp:*", ":0 :0 :0");
        _ = _rig.Run(0, _rig.Archive, first.Port, "--only", "shop:", "--to-time", time);
        other.Expect("KEYS shop:*", "['shop:{a}plain']");
    }

    [Fact]
    public void DirectoriesOfOthersStay()
    {
        var file = DeleteShop();
        string[] others = [Path.Combine(_rig.Scratch, "kvnode-restore-0123456789abcdef"), Path.Combine(_rig.Scratch, "lmdb")];
        Array.ForEach(others, static other => File.WriteAllText(Path.Combine(Directory.CreateDirectory(other).FullName, "mine"), ""));
        var empty = Directory.CreateDirectory(_rig.Folder.Sub("empty")).FullName;
        foreach (var place in (string[])[_rig.Scratch, empty])
        {
            _ = Program(0, "restore", file, "--only", "shop:", "--into", $"127.0.0.1:{Port}", "--data", place);
        }

        Assert.Equal(others, Directory.GetDirectories(_rig.Scratch).Order(StringComparer.Ordinal));
        Assert.Empty(Directory.GetFileSystemEntries(empty));
    }

    /// <summary>A value of 2,100 bytes takes a whole page, and one of 1,400 bytes half of one.</summary>
    [Theory]
    [InlineData(20)]
    [InlineData(1400)]
    [InlineData(2100)]
    public void TooLittleScratchSpaceIsAnErrorBeforeAnythingIsWrittenAndTheNamedSpaceSuffices(int valueBytes)
    {
        Run(Port, string.Join(';', Enumerable.Range(0, 3000).Select(i => $"SET other:{i} {new string('x', valueBytes)}")));
        var file = DeleteShop();
        var disk = Directory.CreateDirectory(_rig.Folder.Sub("disk")).FullName;
        Tmpfs.Mount(disk, "2m");
        try
        {
            // A confined program does not see this mount.
            string[] line = ["restore", file, "--only", "shop:small", "--into", $"127.0.0.1:{Port}", "--data", disk];
            var refusal = Tool.Run(Repository.UnconfinedNodeBinary, line, timeout: RedisServers.Patience);
            Assert.Equal(ExitCodes.CannotCreate, refusal.ExitCode);
            Assert.Matches(@"needs about [\d.]+M of scratch space .* --data", refusal.Errors);
            Assert.Empty(Directory.GetFileSystemEntries(disk));
            _client.Expect("KEYS shop:*", "[]");

            // A twentieth of the disk stays free.
            var mebibytes = double.Parse(refusal.Errors.Split("needs about ")[1].Split('M')[0], CultureInfo.InvariantCulture);
            Tmpfs.Resize(disk, $"{(int)(mebibytes * 1024 * 1.06)}k");
            var second = Tool.Run(Repository.UnconfinedNodeBinary, line, timeout: RedisServers.Patience);
            Assert.True(second.ExitCode == 0, second.Errors);
            _client.Expect("KEYS shop:*", "['shop:small']");
        }
        finally
        {
            _ = Tool.RunOk("umount", [disk]);
        }
    }

    [Theory]
    [InlineData(ExitCodes.NoInput, "no key began with 'shpo:'", "--only shop: --only shpo:")]
    [InlineData(ExitCodes.NoInput, "is a prefix and no pattern", "--only s*:small")]
    [InlineData(ExitCodes.NoInput, "is a prefix and no pattern", "--only shop: --except *:list")]
    [InlineData(ExitCodes.NoInput, "--except leaves out all keys", "--only shop: --except shop")]
    [InlineData(ExitCodes.Usage, "--into needs --only", "--replace")]
    [InlineData(ExitCodes.Usage, "--rename: 'a' is no OLD=NEW", "--only shop: --rename a")]
    public void AWrongChoiceOfKeysWritesNothing(int exitCode, string message, string flags)
    {
        Assert.Contains(message, _rig.Run(exitCode, DeleteShop(), Port, flags.Split(' ')), StringComparison.Ordinal);
        _client.Expect("DBSIZE", ":0");
    }

    [Fact]
    public void APrefixWithoutAnAddressBuildsNoCluster()
    {
        Assert.Contains("--only needs --into", Program(ExitCodes.Usage, "restore", _rig.Archive, "--only", "shop:", "--data", _rig.Scratch), StringComparison.Ordinal);
        Assert.False(Directory.Exists(_rig.Scratch));
    }

    [Fact]
    public void AFullClusterOrARefusedKeyIsNoSuccess()
    {
        Run(Port, $"JSON.SET shop:doc $ \"{new string('j', 2000)}\"; MSET shop:a 1 shop:z 2");
        var file = _rig.BackUp(Port);
        using var small = NodeProcess.Start(_rig.Folder.Sub("small"), "--max-value", "1kb");
        using var client = small.Connect();
        client.Expect("SET other 1; CONFIG SET maxmemory 1", "+OK +OK");
        client.UntilMatch("SET other 2", "^-OOM");
        Assert.Matches("(?s)NOT COMPLETE: 3 keys of 3 .*refuses 'shop:.*OOM", _rig.Run(ExitCodes.InputOutput, file, small.Port, "--only", "shop:"));
        client.Expect("CONFIG SET maxmemory 0", "+OK");
        Assert.Matches("(?s)refused: 'shop:doc'.*2 keys were put back.*not complete", _rig.Run(ExitCodes.InputOutput, file, small.Port, "--only", "shop:"));
        client.Expect("KEYS shop:*", "['shop:a', 'shop:z']");
    }

    [Fact]
    public void AUserNeedsOnlyTheRightsThatTheManualNames()
    {
        var file = DeleteShop();
        var address = $"redis://ops:secret@127.0.0.1:{Port}";
        try
        {
            _client.Expect("ACL SETUSER ops on >secret ~shop:* +@all -@dangerous", "+OK");
            Assert.Contains("add +restore", _rig.Run(ExitCodes.NoPermission, file, address, "--only", "shop:", "--dry-run"), StringComparison.Ordinal);
            _client.Expect("ACL SETUSER ops -@all +ping +restore +@write +exists", "+OK");
            Assert.Contains("needs transactions", _rig.Run(ExitCodes.NoPermission, file, address, "--only", "shop:"), StringComparison.Ordinal);
            _client.Expect("ACL SETUSER ops -@all +@read +@write +@transaction +eval +select +ping", "+OK");
            Assert.Matches("(?s)NOT COMPLETE.*NOPERM", _rig.Run(ExitCodes.NoPermission, file, address, "--only", "shop:", "--rename", "shop:=x:"));
            _client.Expect("DBSIZE", ":0");
            string[] line = ["restore", file, "--only", "shop:", "--into", $"127.0.0.1:{Port}"];
            _ = Tool.RunOk("env", ["KVNODE_TARGET_USER=ops", "KVNODE_TARGET_PASSWORD=secret", $"TMPDIR={_rig.Folder.Path}", Repository.NodeBinary, .. line]);
            _client.Expect("KEYS *", "['shop:list', 'shop:small']");
        }
        finally
        {
            _client.Expect("ACL DELUSER ops", ":1");
        }
    }

    [Fact]
    public void AnEncryptedArchiveGoesToANodeWithTlsAndATimeAfterTheDeletionNamesTheRightOne()
    {
        var root = IssuedCertificate.Authority("root");
        IssuedCertificate.Leaf(root).WriteTo(_rig.Folder, root.Pem);
        File.WriteAllText(_rig.Folder.Sub("key"), new string('7', 64));
        string[] key = ["--backup-key-file", _rig.Folder.Sub("key")];
        using var source = NodeProcess.Start(_rig.Folder.Sub("source"), ["--backup-to", _rig.Archive, .. key]);
        using var client = source.Connect();
        client.Expect("SET other 1", "+OK");
        PutBackRig.AwaitArchive(client);
        client.Expect("EVAL return(redis.call('set','shop:a',redis.call('get','other'))) 0", "+OK");
        _ = PutBackRig.Now(client);
        client.Expect("PDEL shop:*", ":1");
        var late = PutBackRig.Now(client);
        client.Expect("SET other 2", "+OK");
        PutBackRig.AwaitArchive(client);

        var output = _rig.Run(ExitCodes.NoInput, _rig.Archive, source.Port, ["--only", "shop:", "--to-time", late, .. key]);
        Assert.Matches(@"(?s)the PDEL 'shop:\*' of .* no key began with 'shop:'", output);
        var time = output.Split("use --to-time ")[1].Split('\n')[0];
        _ = _rig.Run(ExitCodes.Usage, _rig.Archive, source.Port, "--only", "shop:", "--to-time", time);
        _ = _rig.Run(0, _rig.Archive, source.Port, ["--only", "shop:", "--to-time", time, .. key]);
        client.Expect("MGET shop:a other", "['1', '2']");

        var port = Ports.Free();
        string[] tls = ["--tls-cert", _rig.Folder.Sub("tls.crt"), "--tls-key", _rig.Folder.Sub("tls.key"), "--requirepass", "secret"];
        using var secure = NodeProcess.Spawn(new NodeOptions { DataDirectory = _rig.Folder.Sub("secure"), Arguments = tls }, port);
        _ = secure.LogWith("Listening on");
        var place = $"localhost:{port}?cacert={_rig.Folder.Sub("ca.crt")}";
        Assert.Contains("REDISCLI_AUTH", _rig.Run(ExitCodes.InputOutput, _rig.Archive, $"rediss://{place}", "--only", "shop:"), StringComparison.Ordinal);
        Assert.Contains("1 key was put back", _rig.Run(0, _rig.Archive, $"rediss://:secret@{place}", ["--only", "shop:", "--to-time", time, .. key]), StringComparison.Ordinal);
    }

    private void AddLongList(string key) =>
        Run(Port, string.Join(';', Enumerable.Range(0, ListLength).Select(i => $"RPUSH {key} {(i == ListLength / 2 ? Middle : new string('x', 200))}")));

    /// <returns>A backup that has the two keys.</returns>
    private string DeleteShop()
    {
        AddLongList("shop:list");
        _client.Expect("SET shop:small old", "+OK");
        var file = _rig.BackUp(Port);
        _client.Expect("PDEL shop:*", ":2");
        return file;
    }
}
