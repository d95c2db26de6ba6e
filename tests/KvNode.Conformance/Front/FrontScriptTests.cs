namespace KvNode.Conformance.Front;

/// <summary>WATCH, scripts, functions and blocking commands at another shard than the client's.</summary>
[Collection<SharedShards>]
public sealed class FrontScriptTests
{
    private const string Increment = "return(redis.call('incr',KEYS[1]))";

    private readonly ShardSet _shards;

    public FrontScriptTests(FrontFixture fixture)
    {
        _shards = fixture.Shards;
        fixture.Reset();
    }

    [Theory]
    [InlineData("a")]
    [InlineData("c")]
    public void AWatchSeesTheWriteOfAnotherFront(string key)
    {
        var (front, other) = (_shards.Front(), _shards.Front(0));
        front.Expect($"WATCH {key}; GET b; MULTI; INCR {key}; EXEC; WATCH {key}", "+OK nil +OK +QUEUED [:1] +OK");
        other.Expect($"INCR {key}", ":2");
        front.Expect($"MULTI; INCR {key}; EXEC; WATCH {key}; UNWATCH", "+OK +QUEUED nil* +OK +OK");
        other.Expect($"INCR {key}", ":3");
        front.Expect($"MULTI; INCR {key}; EXEC; WATCH {key}; AUTH default any", "+OK +QUEUED [:4] +OK +OK");
        other.Expect($"INCR {key}", ":5");
        front.Expect("MULTI; PING; EXEC", "+OK +QUEUED nil*");
    }

    [Fact]
    public void ATransactionWithAWatchInAnotherSlotWritesNothing()
    {
        var front = _shards.Front();
        front.ExpectMatch("WATCH a b; MULTI; SET a 1; EXEC", @"^-CROSSSLOT .* \+QUEUED -CROSSSLOT ");
        front.ExpectMatch("WATCH a; MULTI; SET b 1; EXEC", @"^\+OK \+OK \+QUEUED -CROSSSLOT ");
        front.Expect("DBSIZE; MULTI; SET b 1; EXEC", ":0 +OK +QUEUED [+OK]");
    }

    [Fact]
    public void AScriptThatOneShardKnowsRunsAtAll()
    {
        var front = _shards.Front();
        string[] names = [.. Enumerable.Range(0, 4).Select(i => _shards.Data(0).Call("SCRIPT", "LOAD", $"{Increment}--{i}").Text)];
        front.Expect($"EVALSHA {names[0]} 1 a; EVALSHA {names[0]} 1 c; EVALSHA {names[0]} 1 a", ":1 :1 :2");
        front.Expect($"MULTI; INCR a; EVALSHA {names[1]} 1 a; EXEC", "+OK +QUEUED +QUEUED [:3, :4]");
        front.Expect($"SCRIPT EXISTS {names[2]} {new string('0', 40)}", "[:1, :0]");
        Assert.All(Enumerable.Range(0, 3), shard => _shards.Data(shard).Expect($"SCRIPT EXISTS {names[2]}", "[:1]"));
        front.Expect($"SCRIPT EXISTS {new string('0', 40)} {names[2]}", "[:0, :1]");

        // A later write of the pipeline may have run, and then the script must not.
        front.ExpectMatch($"EVALSHA {names[3]} 1 a; INCR a", "^(:5 :6|-NOSCRIPT .* :5)$");
        front.ExpectMatch($"SCRIPT FLUSH; EVALSHA {names[0]} 1 b; EVALSHA {names[0]} 1 a", @"^\+OK -NOSCRIPT .* -NOSCRIPT ");
    }

    [Theory]
    [InlineData("redis.call('keys','*')", "would see only one shard")]
    [InlineData("redis.call('flushall')", "would see only one shard")]
    [InlineData("redis.call('set','{a}x','1')redis.call('set','d','1')", "same slot")]
    [InlineData("redis.call('get','b')", "same slot")]
    [InlineData("redis.pcall('set','d','1')redis.pcall('keys','*')", "would see only one shard")]
    public void AScriptThatLeavesItsSlotIsRefusedAndRolledBack(string call, string error)
    {
        var front = _shards.Front();
        front.ExpectMatch($"EVAL redis.call('set',KEYS[1],'1'){call} 1 a", $"^-ERR .*{error}");
        front.Expect("KEYS *", "[]");
    }

    /// <summary>Symfony's cache invalidates a tag so. Its client deletes the members that are left.</summary>
    [Fact]
    public void AScriptThatCatchesTheRefusalOfAForeignKeyKeepsItsWrites()
    {
        const string Invalidate = """
            for _, page in ipairs(redis.call('smembers', KEYS[1])) do
                if pcall(redis.call, 'del', page) then redis.call('srem', KEYS[1], page) end
            end
            redis.call('rename', KEYS[1], '{a}left')
            return redis.call('sort', '{a}left', 'alpha')
            """;
        var front = _shards.Front();
        front.Expect("SADD a {a}page b d; SET {a}page 1; SET b 1; SET d 1", ":3 +OK +OK +OK");
        Assert.Equal(["b", "d"], front.Call("EVAL", Invalidate, 1, "a").Texts());
        front.Expect("KEYS *", "['b', 'd', '{a}left']");
    }

    [Fact]
    public void FunctionsAndSettingsReachAllShards()
    {
        const string Library = @"#!lua\x20name=lib\x0aredis.register_function('f',function(k)return(redis.call('incr',k[1]))end)";
        var front = _shards.Front();
        front.Expect($"FUNCTION LOAD {Library}; FCALL f 1 a; FCALL f 1 b; FCALL f 1 c; CONFIG SET slowlog-max-len 77", "'lib' :1 :1 :1 +OK");
        Assert.All([0, 1, 2], shard => _shards.Data(shard).Expect("CONFIG GET slowlog-max-len", "['slowlog-max-len', '77']"));
        front.ExpectMatch($"FUNCTION LOAD {Library}", "^-ERR Library 'lib' already exists");

        // The repeat of a load that has missed a shard succeeds.
        _shards.Data(2).Expect("FUNCTION DELETE lib", "+OK");
        front.Expect($"FUNCTION LOAD {Library}; FCALL f 1 a; FUNCTION DELETE lib", "'lib' :2 +OK");
        Assert.All([0, 1, 2], shard => _shards.Data(shard).Expect("FUNCTION LIST", "[]"));
        front.ExpectMatch("CONFIG SET slowlog-max-len 5 maxclients 500; CONFIG GET slowlog-max-len", "^-ERR .*separate commands .*'77'");
    }

    [Fact]
    public void NoShardTakesANamespaceThatNamesNoKeys()
    {
        _shards.Front().ExpectMatch("CONFIG SET namespace-cache maxmemory=1mb", "^-ERR .*names neither prefixes nor a database");
        Assert.All([0, 1, 2], shard => _shards.Data(shard).Expect("CONFIG GET namespace-*", "[]"));
    }

    [Theory]
    [InlineData("a", 2)]
    [InlineData("c", 1)]
    public void ABlockedCommandEndsByAPushItsTimeoutOrUnblock(string key, int owner)
    {
        var (front, other, node) = (_shards.Front(), _shards.Front(), _shards.Data(owner));
        var id = front.Call("CLIENT", "ID").Text;
        front.Expect($"BLPOP {key} 0.01; XREAD BLOCK 10 STREAMS {key} $; MULTI; BLPOP {key} 0; EXEC", "nil* nil* +OK +QUEUED [nil*]");
        front.ExpectMatch($"BLPOP {key} b 0", "^-CROSSSLOT ");
        (string Command, string Reply)[] ends =
            [($"RPUSH {key} x", $"['{key}', 'x']"), ($"CLIENT UNBLOCK {id}", "nil*"), ($"CLIENT UNBLOCK {id} ERROR", "-UNBLOCKED client unblocked via CLIENT UNBLOCK")];
        foreach (var (command, reply) in ends)
        {
            _ = front.Post($"ECHO before; BLPOP {key} 0; ECHO after");
            front.ExpectNext("'before'");
            node.UntilCount("blocked_clients", 1);
            RedisServers.Until(() => other.Ask($"CLIENT LIST ID {id}").Contains("flags=b", StringComparison.Ordinal));
            other.Expect(command, ":1");
            front.ExpectNext(reply, "'after'");
        }
    }

    [Theory]
    [InlineData("a", 2)]
    [InlineData("c", 1)]
    public void ABlockedClientThatHasLeftTakesNothing(string key, int owner)
    {
        var (front, node) = (_shards.Front(), _shards.Data(owner));
        _ = front.Post($"BLPOP {key} 0");
        node.UntilCount("blocked_clients", 1);
        front.Dispose();
        node.UntilCount("blocked_clients", 0);
        _shards.Front().Expect($"RPUSH {key} x; LLEN {key}", ":1 :1");
    }

    [Fact]
    public void AWaitFollowsItsSlotAndAWatchFails()
    {
        var (waiting, watching) = (_shards.Front(), _shards.Front());
        _ = waiting.Post("BLPOP {a}list 0");
        watching.Expect("SET a 1; WATCH a", "+OK +OK");
        _shards.Data(2).UntilCount("blocked_clients", 1);
        var (timed, subscriber) = (_shards.Front(), _shards.Front());
        _ = (subscriber.Ask("SSUBSCRIBE a"), timed.Post("BLPOP {a}empty 1"));
        _shards.Move("a", source: 2, target: 0);
        timed.ExpectNext("nil*");
        Assert.Empty(subscriber.ReadToEnd());
        _shards.Data(0).UntilCount("blocked_clients", 1);
        _shards.Front(2).Expect("INCR a", ":2");
        watching.Expect("MULTI; INCR a; EXEC; GET a", "+OK +QUEUED nil* '2'");
        _shards.Move("a", source: 0, target: 2);
        watching.Expect("RPUSH {a}list x", ":1");
        waiting.ExpectNext("['{a}list', 'x']");
    }
}
