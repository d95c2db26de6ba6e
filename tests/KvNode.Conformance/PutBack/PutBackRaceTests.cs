using KvNode.Conformance.Front;
using KvNode.Testing;

namespace KvNode.Conformance.PutBack;

/// <summary>Clients write the lost keys while <c>kvnode restore --into</c> runs. Relays hold the tool before and after the keys' return.</summary>
public sealed class PutBackRaceTests : IDisposable
{
    private const long Later = 4_000_000_000_000;

    private readonly PutBackRig _rig = new();
    private readonly NodeProcess _source;
    private readonly RespClient _client;
    private readonly HoldingRelay _afterReturn;
    private readonly HoldingRelay _beforeReturn;
    private string _time = "";

    public PutBackRaceTests()
    {
        _source = NodeProcess.Start(_rig.Folder.Sub("source"), "--backup-to", _rig.Archive);
        _client = _source.Connect();

        // A large value goes first, and the keys of database 1 go last.
        _client.Expect("SETRANGE shop:long 700000 x; SELECT 1; SET shop:the-last 1; SELECT 0", ":700001 +OK +OK +OK");
        _afterReturn = new HoldingRelay(_source.Port, "the-last");
        _beforeReturn = new HoldingRelay(_afterReturn.Port, "kvnode-restore-");
    }

    public void Dispose()
    {
        _beforeReturn.Dispose();
        _afterReturn.Dispose();
        _client.Dispose();
        _source.Dispose();
        _rig.Dispose();
    }

    [Fact]
    public void ADeletedKeyStaysDeletedAndOneThatIsWrittenAgainIsAnError()
    {
        _client.Expect("MSET shop:del 1 shop:script 1 shop:ada:1 1 shop:renamed 1 shop:set 1 shop:plain 1 shop:slid 1 shop:used 1 shop:soon 1", "+OK");
        _client.Expect("HSET shop:hash a 1; HSET shop:field a 1; EXPIRE shop:soon 9000", ":1 :1 :1");
        using var tool = DeleteAndStart(_beforeReturn.Port);
        _beforeReturn.WhileHeld(() =>
        {
            _client.Expect("DEL shop:del shop:hash shop:long shop:renamed shop:set shop:slid shop:used; PDEL shop:ada:*; PEXPIREAT shop:soon -1 XX", ":0 :0 :0");
            _client.Expect("EVAL return(redis.call('DEL',KEYS[1])) 1 shop:script; SET draft new; RENAME draft shop:renamed; HDEL shop:field a", ":0 +OK +OK :0");
        });
        _afterReturn.WhileHeld(() =>
        {
            _client.Expect("SET shop:set new; EXPIRE shop:slid 9000; EXPIRE shop:slid 1 GT; INCR shop:used; EXPIRE shop:used 9000", "+OK :1 :0 :2 :1");
            _client.Expect("SETNX shop:del 2; HDEL shop:hash none; GETEX shop:script PERSIST", ":0 :0 '1'");
        });
        var output = End(tool, ExitCodes.Stale);
        _client.Expect("KEYS shop:*; MGET shop:renamed shop:set shop:used", "['shop:field', 'shop:plain', 'shop:renamed', 'shop:set', 'shop:used'] ['new', 'new', '2']");
        Assert.Matches("WARNING: 1 key put back, although written .*: 'shop:field'\nCHECK these keys[^']*: 'shop:used' [^']*\n", output);
        Assert.Contains("12 keys were put back, 1 exists and stays, 0 have expired. Then 7 keys were removed again.", output, StringComparison.Ordinal);

        // A run that makes copies does not judge these keys. The remedy ends the error, and a key that was begun after its removal is right.
        _ = _rig.Run(0, _rig.Archive, _source.Port, "--only", "shop:", "--to-time", _time, "--rename", "shop:=old:");
        _client.Expect("DEL shop:used; HSET shop:hash new 1", ":1 :1");
        Assert.Contains("0 keys were put back, 6 exist and stay", RunAgain(), StringComparison.Ordinal);
    }

    /// <summary>Each lost key has a twin that gets the same commands, so the server itself tells the right expiry time.</summary>
    [Fact]
    public void AKeyGetsTheTtlThatItWouldHaveWithoutTheAccident()
    {
        var (random, keys) = (new Random(2), Enumerable.Range(0, 300).ToList());
        string[] conditions = ["", "NX", "XX", "GT", "GT", "LT", "XX GT", "XX LT"];
        keys.ForEach(key => PutBackRig.SendToTwins(_client, key, key % 2 == 0 ? "SET @ 1" : "HSET @ a 1 b 2"));
        keys.ForEach(key => PutBackRig.SendToTwins(_client, key, key % 5 == 0 ? "PERSIST @" : $"PEXPIREAT @ {Later + random.Next(6)}"));
        using var tool = DeleteAndStart(_beforeReturn.Port, "PDEL shop:*", afterAccident: SendSome);
        _beforeReturn.WhileHeld(() =>
        {
            SendSome();
            _client.Expect($"PEXPIREAT shop:long {Later}", ":0");
        });
        _afterReturn.WhileHeld(SendSome);
        Assert.Contains("given the TTL", End(tool, 0), StringComparison.Ordinal);
        Assert.Equal(keys.Select(key => _client.Text("PEXPIRETIME", $"twin:{key}")), keys.Select(key => _client.Text("PEXPIRETIME", $"shop:{key}")));
        _client.Expect("PEXPIRETIME shop:long", $":{Later}");

        void SendSome()
        {
            foreach (var key in keys.SelectMany(key => Enumerable.Repeat(key, random.Next(3))))
            {
                PutBackRig.SendToTwins(_client, key, random.Next(12) == 0 ? "PERSIST @" : $"PEXPIREAT @ {Later + random.Next(6)} {conditions[random.Next(conditions.Length)]}".TrimEnd());
            }
        }
    }

    /// <summary>The writes of the last two relays come after the tool has read the log, so only the conditions of its corrections see them.</summary>
    [Fact]
    public void AWriteJustBeforeACorrectionKeepsItsValueButARenewalSavesNoDeletedKey()
    {
        _client.Expect("MSET shop:renewed 1 shop:login 1 shop:ttl-equal 1 shop:ttl-renewed 1 shop:then-equal 1; HSET shop:renewed-hash b 1 a 2", "+OK :2");
        using var atSecondAttempt = new HoldingRelay(_beforeReturn.Port, "shop:then-equal\r\n$5\r\nIFREV", skipped: 1);
        using var atFirstAttempt = new HoldingRelay(atSecondAttempt.Port, "IFREV");
        using var tool = DeleteAndStart(atFirstAttempt.Port);
        _beforeReturn.WhileHeld(() =>
        {
            _client.Expect("DEL shop:renewed shop:renewed-hash shop:login shop:then-equal", ":0");
            _client.Expect("EXPIRE shop:ttl-equal 9000; EXPIRE shop:ttl-renewed 9000; EXPIRE shop:long 9000", ":0 :0 :0");
        });
        _afterReturn.WhileHeld(static () => { });
        atFirstAttempt.WhileHeld(() =>
        {
            _client.Expect("EXPIRE shop:renewed 9000; EXPIRE shop:renewed-hash 9000; EXPIRE shop:then-equal 9000", ":1 :1 :1");
            _client.Expect($"SET shop:login 1; SET shop:ttl-equal 1; SET shop:long new; PEXPIREAT shop:ttl-renewed {Later}", "+OK +OK +OK :1");
        });
        atSecondAttempt.WhileHeld(() => _client.Expect("SET shop:then-equal 1", "+OK"));
        Assert.Contains("Then 2 keys were removed again.", End(tool, 0), StringComparison.Ordinal);
        _client.Expect("EXISTS shop:renewed shop:renewed-hash; MGET shop:login shop:then-equal shop:ttl-equal", ":0 ['1', '1', '1']");
        _client.Expect("PEXPIRETIME shop:ttl-equal; PEXPIRETIME shop:long; PEXPIRETIME shop:ttl-renewed", $":-1 :-1 :{Later}");
    }

    [Fact]
    public async Task ADeletedKeyThatIsRenewedWithoutAPauseIsAnError()
    {
        _client.Expect("SET shop:hot 1", "+OK");
        using var tool = DeleteAndStart(_beforeReturn.Port);
        _beforeReturn.WhileHeld(() => _client.Expect("DEL shop:hot", ":0"));
        _afterReturn.WhileHeld(static () => { });
        var ended = Task.Run(() => tool.WaitForExit(RedisServers.Patience));
        RedisServers.Until(() => _client.Text("EXPIRE", "shop:hot", 9000) == ":0" || ended.IsCompleted);

        // A slow machine may pause the renewals, and the tool then removes the key.
        var isLeft = await ended == ExitCodes.Stale;
        Assert.Matches(isLeft ? "CHECK .*'shop:hot' .*clients keep writing it" : "Then 1 key was removed again", tool.OutputText + tool.ErrorText);
        _client.Expect("EXISTS shop:hot", isLeft ? ":1" : ":0");
    }

    [Fact]
    public void AKeyThatAClientBeginsAgainJustBeforeItsReturnIsNamed()
    {
        _client.Expect("HSET shop:before a 1; HSET shop:after a 1; SET shop:set 1", ":1 :1 +OK");
        using var tool = DeleteAndStart(_beforeReturn.Port);
        _beforeReturn.WhileHeld(() => _client.Expect("HSET shop:before b 2; SET shop:set 2", ":1 +OK"));
        _afterReturn.WhileHeld(() => _client.Expect("HSET shop:after b 2", ":1"));
        Assert.Matches("WARNING: 1 key kept without the old content.*: 'shop:before'\n", End(tool, ExitCodes.Stale));
        _client.Expect("HLEN shop:before; HLEN shop:after", ":1 :2");
    }

    [Fact]
    public void ASecondRunRemovesWhatAKilledOneHasRevivedButNotAClientsOwnRestore()
    {
        _client.Expect("MSET shop:del 1 shop:own 1", "+OK");
        var payload = _client.Call("DUMP", "shop:own").Bytes;
        using var tool = DeleteAndStart(_beforeReturn.Port);
        _beforeReturn.WhileHeld(() =>
        {
            _client.Expect("DEL shop:del shop:long shop:own", ":0");
            Assert.Equal("+OK", _client.Text("RESTORE", "shop:own", 0, payload, "ABSTTL"));
        });
        _afterReturn.WhileHeld(() =>
        {
            tool.Signal(9);
            Assert.NotEqual(0, tool.WaitForExit(RedisServers.Patience));
        });
        _client.Expect("KEYS shop:*", "['shop:del', 'shop:long', 'shop:own']");
        Assert.Contains("Then 2 keys were removed again.", RunAgain(), StringComparison.Ordinal);
        _client.Expect("KEYS shop:*", "['shop:own']");
    }

    [Fact]
    public void ASecondRunRevivesNoKeyForAMomentButStillFillsAnotherCluster()
    {
        _client.Expect("SET shop:session 1", "+OK");
        using (var first = DeleteAndStart(_source.Port))
        {
            _ = End(first, 0);
        }

        using (var staging = NodeProcess.Start(_rig.Folder.Sub("staging")))
        {
            Assert.Contains("3 keys were put back", _rig.Run(0, _rig.Archive, staging.Port, "--only", "shop:", "--to-time", _time), StringComparison.Ordinal);
        }

        using var relay = new HoldingRelay(_source.Port, "shop:session");
        using var second = _rig.Start(_rig.Archive, relay.Port, "--only", "shop:", "--to-time", _time);
        relay.WhileHeld(() => _client.Expect("DEL shop:session", ":1"));
        Assert.Contains("0 keys were put back, 2 exist and stay, 0 have expired, 1 stays deleted.\n", End(second, 0), StringComparison.Ordinal);
    }

    [Fact]
    public void UndoingAnOlderAccidentKeepsTheKeysOfANewerOne()
    {
        _client.Expect("MSET shop:both old shop:first old", "+OK");
        PutBackRig.AwaitArchive(_client);
        var first = PutBackRig.Now(_client);
        _client.Expect("PDEL shop:*; SET shop:both new; DEL shop:long; SETRANGE shop:long 800000 x", ":3 +OK :0 :800001");
        _time = PutBackRig.Now(_client);
        _client.Expect("PDEL shop:*", ":2");
        PutBackRig.AwaitArchive(_client);
        _ = RunAgain();
        _time = first;
        _ = RunAgain();
        _client.Expect("MGET shop:both shop:first; STRLEN shop:long", "['new', 'old'] :800001");
    }

    [Fact]
    public void ACorrectionThatIsForbiddenOrACheckWithoutTheArchiveIsNoSuccess()
    {
        _client.Expect("SET shop:del 1; ACL SETUSER default -delex", "+OK +OK");
        using (var tool = DeleteAndStart(_beforeReturn.Port))
        {
            _beforeReturn.WhileHeld(() => _client.Expect("DEL shop:del", ":0"));
            _afterReturn.WhileHeld(static () => { });
            Assert.Matches("CHECK .*'shop:del' .*NOPERM", End(tool, ExitCodes.Stale));
        }

        _client.Expect("ACL SETUSER default +delex; SELECT 1; PDEL shop:*; SELECT 0", "+OK +OK :1 +OK");
        var copy = _rig.Folder.Sub("copy");
        PutBackRig.AwaitArchive(_client);
        _ = Directory.CreateSymbolicLink(copy, _rig.Archive);
        using var relay = new HoldingRelay(_source.Port, "the-last");
        using var second = _rig.Start(copy, relay.Port, "--only", "shop:", "--to-time", _time);
        relay.WhileHeld(() => File.Delete(copy));
        Assert.Contains("the tool cannot check whether", End(second, ExitCodes.Stale), StringComparison.Ordinal);
        Assert.Contains("Then 1 key was removed again.", RunAgain(), StringComparison.Ordinal);
    }

    private static string End(ChildProcess tool, int exitCode)
    {
        Assert.True(tool.WaitForExit(RedisServers.Patience) == exitCode, tool.OutputText + tool.ErrorText);
        return tool.OutputText + tool.ErrorText;
    }

    /// <param name="deletion">It runs in both databases.</param>
    private ChildProcess DeleteAndStart(int port, string deletion = "FLUSHDB", Action? afterAccident = null)
    {
        PutBackRig.AwaitArchive(_client);
        _time = PutBackRig.Now(_client);
        _client.ExpectMatch($"{deletion}; SELECT 1; {deletion}; SELECT 0", @"\+OK$");
        afterAccident?.Invoke();
        PutBackRig.AwaitArchive(_client);
        return _rig.Start(_rig.Archive, port, "--only", "shop:", "--to-time", _time);
    }

    private string RunAgain() => _rig.Run(0, _rig.Archive, _source.Port, "--only", "shop:", "--to-time", _time);
}
