using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>CONFIG SET of a node's own settings, and CONFIG REWRITE. A test with the parameter <c>isRedis</c> shows that Redis 8.8 does the same.</summary>
public sealed class ConfigChangeTests
{
    [Fact]
    public void RepliesAreThoseOfRedis()
    {
        string[] commands =
        [
            "CONFIG REWRITE", "CONFIG SET maxclients 100", "CONFIG GET maxclients", "CONFIG SET maxclients x", "CONFIG SET maxclients 5 MAXCLIENTS 6 x",
            "CONFIG SET maxclients 7 maxmemory x", "CONFIG SET maxclients 7 nothing 1", "CONFIG SET maxclients x maxmemory 1gb", "CONFIG SET maxclients 7 databases 1",
            "CONFIG GET maxclients", "CONFIG GET maxmemory", "CONFIG SET maxmemory 1gb maxclients 8", "CONFIG GET maxclients", "CONFIG GET maxmemory",
            "CONFIG SET loglevel WARNING", "CONFIG GET loglevel", "CONFIG SET loglevel notice", "CONFIG GET loglevel", "CONFIG SET loglevel loud",
            "CONFIG SET protected-mode no", "CONFIG GET protected-mode", "CONFIG SET protected-mode 1", "CONFIG SET appendfsync always", "CONFIG SET appendfsync x",
            "CONFIG GET maxmemory-clients", "CONFIG SET maxmemory-clients 10%", "CONFIG GET maxmemory-clients", "CONFIG SET maxmemory-clients 20mb", "CONFIG GET maxmemory-clients",
            "CONFIG SET slave-priority 7", "CONFIG GET replica-priority", "CONFIG SET proto-max-bulk-len 2mb client-query-buffer-limit 8mb", "CONFIG GET proto-max-bulk-len",
            "MULTI", "CONFIG SET maxclients 9", "INCR n", "EXEC", "CONFIG GET maxclients",
            "ACL SETUSER reader on nopass +@all -config|set", "ACL SETUSER admin on nopass +config|set", "AUTH reader x", "CONFIG SET maxclients 10", "CONFIG GET maxclients",
            "AUTH admin x", "CONFIG SET maxclients 11 maxmemory 2gb",
        ];
        using var ours = new RedisLine(isRedis: false);
        using var theirs = new RedisLine(isRedis: true);
        using var node = ours.Start();
        using var redis = theirs.Start("--save", "");
        using var ofNode = new RespClient(ours.Port, RedisLine.Patience);
        using var ofRedis = new RespClient(theirs.Port, RedisLine.Patience);
        Assert.All(commands, command => Assert.Equal((command, Ask(ofRedis, command)), (command, Ask(ofNode, command))));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void NewLimitsHoldAtOnce(bool isRedis)
    {
        using var line = new RedisLine(isRedis);
        using var server = line.Start("--maxclients", "1", "--save", "");
        using var first = new RespClient(line.Port, RedisLine.Patience);
        Assert.Equal("+OK", first.Text("CONFIG", "SET", "maxclients", "300"));
        var others = Enumerable.Range(0, 299).Select(_ => new RespClient(line.Port, RedisLine.Patience)).ToList();
        try
        {
            Assert.All(others, static client => Assert.Equal("+PONG", client.Text("PING")));
            Assert.Equal("-ERR max number of clients reached", line.Ask("PING"));
            Assert.Equal("+OK", first.Text("CONFIG", "SET", "proto-max-bulk-len", "1mb"));
            Assert.StartsWith("-ERR", others[0].Text("SETRANGE", "k", "600000000", "x"), StringComparison.Ordinal);
            if (!isRedis)
            {
                // Redis closes the connection in the middle of this command.
                var value = new string('x', 2 << 20);
                Assert.StartsWith("-ERR value is larger", others[0].Text("SET", "k", value), StringComparison.Ordinal);
                Assert.Equal(("+OK", "+OK"), (first.Text("CONFIG", "SET", "proto-max-bulk-len", "3mb"), others[0].Text("SET", "k", value)));
            }
        }
        finally
        {
            others.ForEach(static client => client.Dispose());
        }
    }

    [Fact]
    public void AValueMayBecomeAsLongAsInRedis()
    {
        using var line = new RedisLine(isRedis: false);
        using var node = line.Start("--memory", "4gb");
        using var open = new RespClient(line.Port, RedisLine.Patience);
        Assert.Equal("+PONG", open.Text("PING"));
        Assert.Equal("+OK", line.Ask("CONFIG", "SET", "proto-max-bulk-len", "512mb"));
        Assert.Equal(257 << 20, open.Call("ECHO", new byte[257 << 20]).Bytes?.Length);
    }

    [Theory]
    [InlineData("--memory", "160mb", "160 MiB of memory")]
    [InlineData("--client-output-buffer", "100mb", "--client-output-buffer")]
    [InlineData("--client-query-buffer-limit", "100mb", "set both")]
    public void AValueThatTheNodeCouldNotTakeIsRefusedWithTheCause(string flag, string value, string cause)
    {
        using var line = new RedisLine(isRedis: false);
        using var node = flag == "--memory" ? line.Start(flag, value) : line.Start("--memory", "4gb", flag, value);
        Assert.Contains(cause, line.Ask("CONFIG", "SET", "proto-max-bulk-len", "512mb"), StringComparison.Ordinal);
        Assert.Equal("+OK", line.Ask("CONFIG", "SET", "maxclients", "50"));
        Assert.Equal(("+OK", "+OK"), (line.Ask("CONFIG", "SET", "proto-max-bulk-len", "2mb"), line.Ask("CONFIG", "SET", "proto-max-bulk-len", "64mb")));
    }

    [Fact]
    public void ASettingOfRedisIsTakenOnlyIfTheNodeBehavesSo()
    {
        string[] taken = ["min-replicas-to-write 0", "min-slaves-max-lag 5", "replica-read-only yes", "hash-min-template-entries 4", "repl-compression 0"];
        (string Setting, string Cause)[] refused =
        [
            ("min-replicas-max-lag x", "integer"), ("slave-read-only no", "REPLICAOF NO ONE"), ("repl-compression 1", "--peer-compression"),
            ("preload-file a.rdb", "kvnode sync"), ("backup-sealed-ttl 5", "--backup-to"), ("tcp-backlog 5", "KvNode does not use this setting"),
            ("maxclients 9 tcp-backlog 5", "KvNode does not use this setting"),
        ];
        using var line = new RedisLine(isRedis: false);
        var file = line.Directory.Sub("redis.conf");
        File.WriteAllText(file, $"bind 127.0.0.1\nport {line.Port}\nmin-replicas-to-write 2\n");
        using var node = RedisLine.WhenReady(line.Spawn("redis.conf"));
        using var client = new RespClient(line.Port, RedisLine.Patience);
        Assert.All(taken, setting => Assert.Equal("+OK", Ask(client, "CONFIG SET " + setting)));
        Assert.All(refused, each => Assert.Matches($"^-ERR CONFIG SET failed.*{each.Cause}", Ask(client, "CONFIG SET " + each.Setting)));
        Assert.All(taken, setting => Assert.Equal(setting, string.Join(' ', client.Call("CONFIG", "GET", setting.Split(' ')[0]).Texts())));
        Assert.Equal("+OK", client.Text("CONFIG", "REWRITE"));
        Assert.EndsWith("min-replicas-to-write 0\n# Generated by CONFIG REWRITE\nmin-replicas-max-lag 5\nreplica-read-only yes\n", File.ReadAllText(file), StringComparison.Ordinal);
    }

    [Fact]
    public void ASilentVoterIsNoGoodReplica()
    {
        using var directory = new TempDirectory("replicas");
        using var first = NodeProcess.Start(directory.Sub("1"));
        using var second = NodeProcess.Start(directory.Sub("2"), "--join", $"127.0.0.1:{first.Port}");
        using var third = NodeProcess.Start(directory.Sub("3"), "--join", $"127.0.0.1:{first.Port}");
        using var client = third.Connect(RedisLine.Patience);
        Assert.Equal("+OK", Ask(client, "CONFIG SET min-replicas-to-write 2 min-replicas-max-lag 1"));
        RedisLine.Until(() => Ask(client, "SET k 1") == "+OK", () => Ask(client, "SET k 1"));
        second.Kill9();
        RedisLine.Until(() => Ask(client, "SET k 1").StartsWith("-NOREPLICAS", StringComparison.Ordinal), () => Ask(client, "SET k 1"));
        Assert.Equal(("+OK", "+OK"), (Ask(client, "CONFIG SET min-replicas-to-write 1"), Ask(client, "SET k 1")));
    }

    [Fact]
    public void TheLeaderKeepsTheVotersThatItsReplicaCountNeeds()
    {
        using var directory = new TempDirectory("replicas");
        using var first = NodeProcess.Start(directory.Sub("1"));
        using var second = NodeProcess.Start(directory.Sub("2"), "--join", $"127.0.0.1:{first.Port}");
        using var client = first.Connect(RedisLine.Patience);
        using var other = second.Connect(RedisLine.Patience);
        RespClient[] members = [client, other];
        foreach (var member in members)
        {
            Assert.Equal("+OK", Ask(member, "CONFIG SET min-replicas-to-write 1"));
            RedisLine.Until(() => Ask(member, "SET k 1") == "+OK", () => Ask(member, "SET k 1"));
        }

        string[] changes = [$"RAFT SERVER DEMOTE 127.0.0.1:{second.Port}", $"RAFT SERVER REMOVE 127.0.0.1:{second.Port}"];
        Assert.All(changes, change => Assert.Matches("^-ERR min-replicas-to-write is 1 .* 2 voters", Ask(client, change)));
        Assert.All(members, member => Assert.Equal("+OK", Ask(member, "CONFIG SET min-replicas-to-write 0")));
        Assert.All(changes, change => Assert.Equal("+OK", Ask(client, change)));
    }

    [Fact]
    public void ASettingWithoutEffectIsWrittenWithItsDefaultToo()
    {
        using var line = new RedisLine(isRedis: false);
        var file = line.Directory.Sub("redis.conf");
        var head = $"bind 127.0.0.1\nport {line.Port}\nrdbcompression no\n";
        File.WriteAllText(file, head + "save 900 1\nsave 60 5\nhz 50\n");
        using (RedisLine.WhenReady(line.Spawn("redis.conf")))
        {
            Assert.Equal(("+OK", "+OK"), (line.Ask("CONFIG", "SET", "save", ""), line.Ask("CONFIG", "SET", "hz", "10")));
            Assert.Equal("+OK", line.Ask("CONFIG", "REWRITE"));
        }

        Assert.Equal(head + "save \"\"\nhz 10\n", File.ReadAllText(file));
        using var again = RedisLine.WhenReady(line.Spawn("redis.conf"));
    }

    [Fact]
    public void TheLogFollowsItsLevel()
    {
        using var line = new RedisLine(isRedis: false);
        using var node = line.Start();
        Assert.Equal("+OK", line.Ask("CONFIG", "SET", "loglevel", "warning", "maxclients", "50"));
        Assert.Equal("+OK", line.Ask("CONFIG", "SET", "loglevel", "notice", "replica-priority", "5"));
        Assert.DoesNotContain("loglevel, maxclients", node.LogWith("loglevel, replica-priority"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Oracle.Redis7)]
    [InlineData(Oracle.Redis8)]
    public void ARewrittenFileKeepsItsCommentsAndStartsRedis(Oracle oracle)
    {
        using var line = new RedisLine(isRedis: false);
        var file = line.Directory.Sub("redis.conf");
        var head = $"# Caches\r\nbind 127.0.0.1\r\nport {line.Port}\r\ndir ./\r\nrepl-backlog-size 2MB\r\n\r\n# the limit\r\n";
        File.WriteAllText(line.Directory.Sub("more.conf"), "slowlog-max-len 5\n");
        File.WriteAllText(file, head + "maxmemory 1gb\r\nsave 900 1\r\nsave 60 5\r\nmaxmemory 2gb\r\nrequirepass old\r\ninclude more.conf");
        string[] changes =
        [
            "maxmemory", "3221225472", "slowlog-max-len", "6", "maxclients", "77", "masterauth", "a \"b\" #\\", "notify-keyspace-events", "xE", "timeout", "900", "save", "10 1 20 2",
            "latency-tracking-info-percentiles", "50 90", "client-output-buffer-limit", "normal 0 0 0 slave 268435456 67108864 60 pubsub 3000000 2000000 1",
        ];
        using (var node = RedisLine.WhenReady(line.Spawn("redis.conf")))
        using (var client = new RespClient(line.Port, RedisLine.Patience))
        {
            Assert.Equal("+OK", client.Text("AUTH", "old"));
            Assert.Equal("+OK", client.Text(["CONFIG", "SET", .. changes, "requirepass", "new", "work-budget", "6000", "appendonly", "yes", "availability-zone", "a"]));
            Assert.Equal("+OK", client.Text("CONFIG", "REWRITE"));
            var text = File.ReadAllText(file);
            Assert.StartsWith(head + "save 10 1\r\nsave 20 2\r\nmaxmemory 3221225472\r\nuser default on ", text, StringComparison.Ordinal);
            Assert.DoesNotMatch("work-budget|availability-zone|requirepass", text);
            Assert.Contains("appendonly yes", text, StringComparison.Ordinal);
            Assert.Equal(("+OK", text), (client.Text("CONFIG", "REWRITE"), File.ReadAllText(file)));
        }

        var start = new ChildStart { Program = RedisProcess.ProgramOf(oracle), Arguments = [file], WorkingDirectory = line.Directory.Path };
        using var redis = RedisLine.WhenReady(new ChildProcess(start));
        using var later = new RespClient(line.Port, RedisLine.Patience);
        Assert.Equal("+OK", later.Text("AUTH", "new"));
        Assert.All(changes.Chunk(2), pair => Assert.Equal(pair[1], later.Call("CONFIG", "GET", pair[0])[1].Text));
    }

    [Fact]
    public void TheNextStartDoesNotSetTheWrittenValuesAgain()
    {
        using var line = new RedisLine(isRedis: false);
        var file = line.Directory.Sub("redis.conf");
        File.WriteAllText(file, $"bind 127.0.0.1\nport {line.Port}\nmaxmemory 1gb\nwork-budget 6000\nreplicaof 127.0.0.1 {Ports.Free()}\n");
        using (RedisLine.WhenReady(line.Spawn("redis.conf")))
        {
            Assert.Equal("+OK", line.Ask("REPLICAOF", "NO", "ONE"));
            Assert.Equal("+OK", line.Ask("CONFIG", "SET", "maxmemory", "2gb", "work-budget", "7000", "slowlog-max-len", "5", "maxclients", "50"));
            File.AppendAllText(file, "databases 20\n");
            Assert.Equal("+OK", line.Ask("CONFIG", "REWRITE"));
            Assert.Equal("+OK", line.Ask("CONFIG", "SET", "maxmemory", "3gb", "work-budget", "8000", "slowlog-max-len", "6", "maxclients", "60"));
        }

        Assert.EndsWith("work-budget 7000\ndatabases 20\n# Generated by CONFIG REWRITE\nmaxclients 50\nslowlog-max-len 5\n", File.ReadAllText(file), StringComparison.Ordinal);
        using var again = RedisLine.WhenReady(line.Spawn("redis.conf"));
        using var client = new RespClient(line.Port, RedisLine.Patience);
        string[] names = ["maxmemory", "work-budget", "slowlog-max-len", "maxclients", "databases"];
        Assert.Equal("3221225472 8000 6 50 20", string.Join(' ', names.Select(name => client.Call("CONFIG", "GET", name)[1].Text)));
    }

    [Fact]
    public void RedisTakesTheRewrittenUsersAndAnEditedPasswordCounts()
    {
        using var line = new RedisLine(isRedis: false);
        var file = line.Directory.Sub("redis.conf");
        var head = $"bind 127.0.0.1\nport {line.Port}\nuser same on >same ~* +@all\n";
        File.WriteAllText(file, head + "requirepass old\nuser app on >revoked ~* +@all\nuser gone on >gone +@all\n");
        string[] names;
        using (RedisLine.WhenReady(line.Spawn("redis.conf")))
        using (var client = new RespClient(line.Port, RedisLine.Patience))
        {
            string[] commands = ["AUTH old", "ACL SETUSER app resetpass >next (~other +get)", "ACL DELUSER gone", "CONFIG SET requirepass new"];
            Assert.All(commands, command => Assert.DoesNotMatch("^-", Ask(client, command)));

            // Redis refuses a file with a name that it does not know.
            names = [.. client.Call("COMMAND", "LIST").Texts(), .. client.Call("ACL", "CAT").Texts().Select(static name => "@" + name)];
            Assert.All(names, name => Assert.Equal("+OK", client.Text("ACL", "SETUSER", "for-" + name, "+" + name)));
            Assert.Equal(("+OK", "+OK"), (client.Text("CONFIG", "REWRITE"), client.Text("CONFIG", "SET", "requirepass", "later")));
        }

        Assert.StartsWith(head, File.ReadAllText(file), StringComparison.Ordinal);
        var start = new ChildStart { Program = RedisProcess.ProgramOf(Oracle.Redis8), Arguments = [file], WorkingDirectory = line.Directory.Path };
        using (RedisLine.WhenReady(new ChildProcess(start)))
        {
            Assert.Equal(("+OK", "+OK", "+OK"), (line.Ask("AUTH", "app", "next"), line.Ask("AUTH", "same", "same"), line.Ask("AUTH", "new")));
            using var client = new RespClient(line.Port, RedisLine.Patience);
            Assert.Equal("+OK", client.Text("AUTH", "new"));
            Assert.Empty(names.Select(static name => "for-" + name).Except(client.Call("ACL", "USERS").Texts(), StringComparer.Ordinal));
            Assert.All(names.Intersect(client.Call("COMMAND", "LIST").Texts(), StringComparer.Ordinal),
                name => Assert.Contains($"+{name}\"", client.Text("ACL", "GETUSER", "for-" + name), StringComparison.Ordinal));
            Assert.All([line.Ask("AUTH", "app", "revoked"), line.Ask("AUTH", "gone", "gone")], static reply => Assert.StartsWith("-WRONGPASS", reply, StringComparison.Ordinal));
        }

        using (RedisLine.WhenReady(line.Spawn("redis.conf")))
        {
            Assert.Equal("+OK", line.Ask("AUTH", "later"));
        }

        var others = File.ReadAllLines(file).Where(static text => !text.StartsWith("user default", StringComparison.Ordinal));
        File.WriteAllLines(file, [.. others, "user default on >third ~* &* +@all"]);
        using var edited = RedisLine.WhenReady(line.Spawn("redis.conf"));
        Assert.Equal("+OK", line.Ask("AUTH", "third"));
    }

    [Fact]
    public void AUserKeepsItsLineAndGainsNoRight()
    {
        using var line = new RedisLine(isRedis: false);
        var file = line.Directory.Sub("redis.conf");
        File.WriteAllText(file, $"bind 127.0.0.1\nport {line.Port}\nuser a on\nuser b on\nuser c on +@all\nuser d on (+json.get)\n");
        using var node = RedisLine.WhenReady(line.Spawn("redis.conf"));
        using var client = new RespClient(line.Port, RedisLine.Patience);
        string[] commands = ["ACL SETUSER a +cluster|slots", "ACL SETUSER b +set +getrev (+get +pdel)", "ACL SETUSER c -pdel", "ACL SETUSER d off", "CONFIG REWRITE"];
        Assert.All(commands, command => Assert.Equal("+OK", Ask(client, command)));
        Assert.Matches(@"user a .*\+cluster\|slots\nuser b .*\+set \(.*\+get\)\nuser c .*-pdel\nuser d off .*\+json.get\)\n", File.ReadAllText(file));
        Assert.Contains("the user b without +getrev +pdel", node.LogWith("writes -pdel for the user c"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("new")]
    [InlineData("")]
    public void ThePasswordOfAnIncludedFileIsOverridden(string password)
    {
        using var line = new RedisLine(isRedis: false);
        var file = line.Directory.Sub("redis.conf");
        File.WriteAllText(line.Directory.Sub("more.conf"), "requirepass old\n");
        File.WriteAllText(file, $"bind 127.0.0.1\nport {line.Port}\ninclude more.conf\n");
        using (RedisLine.WhenReady(line.Spawn("redis.conf")))
        using (var client = new RespClient(line.Port, RedisLine.Patience))
        {
            string[] commands = ["AUTH old", "CONFIG SET requirepass between", "CONFIG REWRITE", $"CONFIG SET requirepass {password}", "CONFIG REWRITE"];
            Assert.All(commands, command => Assert.Equal("+OK", Ask(client, command)));
        }

        var redis = new ChildStart { Program = RedisProcess.ProgramOf(Oracle.Redis8), Arguments = [file], WorkingDirectory = line.Directory.Path };
        Func<ChildProcess>[] starts = [() => line.Spawn("redis.conf"), () => line.Spawn("redis.conf", "--data", "other"), () => new ChildProcess(redis)];
        Assert.All(starts, start =>
        {
            using var server = RedisLine.WhenReady(start());
            Assert.Equal("+OK", line.Ask("AUTH", "default", password));
            Assert.StartsWith("-", line.Ask("AUTH", "old"), StringComparison.Ordinal);
        });
    }

    [Fact]
    public void AChangedUserThatTheFileCannotOverrideIsNamed()
    {
        using var line = new RedisLine(isRedis: false);
        var file = line.Directory.Sub("redis.conf");
        File.WriteAllText(line.Directory.Sub("more.conf"), "user app on\n");
        File.WriteAllText(file, $"bind 127.0.0.1\nport {line.Port}\ninclude more.conf\n");
        using var node = RedisLine.WhenReady(line.Spawn("redis.conf", "--requirepass", "old"));
        using var client = new RespClient(line.Port, RedisLine.Patience);
        string[] commands = ["AUTH old", "CONFIG SET requirepass new", "CONFIG REWRITE", "ACL SETUSER app off", "CONFIG SET maxclients 50"];
        Assert.All(commands, command => Assert.Equal("+OK", Ask(client, command)));
        Assert.Matches("^-ERR Rewriting config file: .*more.conf:1$", client.Text("CONFIG", "REWRITE"));
        _ = node.LogWith("leaves out the changed user default");
        Assert.EndsWith("maxclients 50\n", File.ReadAllText(file), StringComparison.Ordinal);
        File.WriteAllText(line.Directory.Sub("more.conf"), "");
        Assert.Equal("+OK", client.Text("CONFIG", "REWRITE"));
        Assert.Contains("user app off", File.ReadAllText(file), StringComparison.Ordinal);
    }

    [Fact]
    public void TheRealFilesOfLinksAreReplacedWithTheirOwnerAndMode()
    {
        using var line = new RedisLine(isRedis: false);
        _ = Shell($"""
            mkdir -p app/releases/1 app/shared shared
            ln -s releases/1 app/current
            ln -s ../../shared/redis.conf app/current/
            ln -s current/../../shared/users.acl app/
            printf 'bind 127.0.0.1\nport {line.Port}\naclfile app/users.acl\n' >app/shared/redis.conf
            echo 'user default on nopass +@all' >app/shared/users.acl
            echo other | tee shared/redis.conf shared/users.acl
            chmod 664 app/shared/*
            [ "$UID" != 0 ] || chown 1234:5678 app/shared/*
            """);
        const string Facts = "stat -c '%n %F %u %g %a' app/* app/*/*; cat shared/*";
        var before = Shell(Facts);
        using var node = RedisLine.WhenReady(line.Spawn("app/current/redis.conf"));
        using var client = new RespClient(line.Port, RedisLine.Patience);
        string[] commands = ["CONFIG SET maxclients 50", "CONFIG REWRITE", "ACL SETUSER app", "ACL SAVE"];
        Assert.All(commands, command => Assert.Equal("+OK", Ask(client, command)));
        Assert.Equal(before, Shell(Facts));
        Assert.Matches("(?s)maxclients 50.*user app", Shell("cat app/shared/*"));

        _ = Shell("rm app/shared/*; mkfifo app/shared/redis.conf app/shared/users.acl");
        Assert.All(["CONFIG REWRITE", "ACL SAVE"], command => Assert.EndsWith("is not a regular file", Ask(client, command), StringComparison.Ordinal));

        string Shell(string script) => Tool.RunOk("bash", ["-ec", "cd \"$0\"\n" + script, line.Directory.Path]).Text;
    }

    [Fact]
    public void ARewriteThatCannotBeDoneSaysSoAndChangesNothing()
    {
        using var line = new RedisLine(isRedis: false);
        var file = line.Directory.Sub("redis.conf");
        File.WriteAllText(file, $"bind 127.0.0.1\nport {line.Port}\n");
        using var node = RedisLine.WhenReady(line.Spawn("redis.conf"));
        File.WriteAllText(file, "maxmemroy 1gb\n");
        Assert.StartsWith("-ERR Rewriting config file: the node would not start", line.Ask("CONFIG", "REWRITE"), StringComparison.Ordinal);
        Assert.Equal("maxmemroy 1gb\n", File.ReadAllText(file));
        File.Delete(file);
        Assert.StartsWith("-ERR Rewriting config file: ", line.Ask("CONFIG", "REWRITE"), StringComparison.Ordinal);
    }

    private static string Ask(RespClient client, string command) => client.Text([.. command.Split(' ').Select(static word => (RespArgument)word)]);
}
