using System.Net;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Server.Sessions;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A user's rights, by all ways on which a command can come.</summary>
public sealed class AccessTests
{
    /// <summary>Functions that run any command for their caller.</summary>
    private const string Library =
        "#!lua name=any\nlocal function run(keys, args) return redis.call(unpack(args)) end\n"
        + "redis.register_function('run', run)\nredis.register_function{function_name='look', callback=run, flags={'no-writes'}}";

    /// <summary>It tries each row of the table, also those that somebody adds later.</summary>
    [Fact]
    public void AUserWithoutRightsLearnsNothingAndChangesNothing()
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        Assert.Equal("+OK\r\n", admin.Ask("MSET", "secret", "treasure", "n", "1"));
        Assert.Equal("$3\r\nany\r\n", admin.Ask("FUNCTION", "LOAD", Library));
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "nobody", "on", "nopass"));

        // The store would give the second line back as a rule of its own.
        Assert.StartsWith("-ERR Error in ACL SETUSER modifier", admin.Ask("ACL", "SETUSER", "nobody", "+eval", "+eval|x\n+set"), StringComparison.Ordinal);
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "scripts", "on", "nopass", "~*", "&*", "+@scripting", "+@transaction"));
        using var nobody = node.Connect();
        using var scripts = node.Connect();
        Assert.Equal("+OK\r\n", nobody.Say("AUTH", "nobody", "x"));
        Assert.Equal("+OK\r\n", scripts.Say("AUTH", "scripts", "x"));
        var index = node.Store.AppliedIndex;
        foreach (var row in Rows().Where(static row => !row.Flags.HasFlag(CommandFlags.NoAuth) && row.Name != "EXEC"))
        {
            var words = WordsOf(row, "secret");
            Assert.Equal(Denied("nobody", row.DisplayName), nobody.Say(words));
            if (row.AllCategories.HasFlag(AclCategories.Scripting) || row.AllCategories.HasFlag(AclCategories.Transaction))
            {
                continue;
            }

            Assert.Equal(
                $"+OK\r\n{Denied("scripts", row.DisplayName)}-EXECABORT Transaction discarded because of previous errors.\r\n",
                scripts.Say(Raw("MULTI"), Raw(words), Raw("EXEC")));
            foreach (var script in (string[])["EVAL", "EVAL_RO"])
            {
                Assert.Equal("$-1\r\n", scripts.Say([script, "return redis.acl_check_cmd(unpack(ARGV))", "0", .. words]));
            }

            foreach (var way in InScripts)
            {
                var reply = scripts.Say([.. way, .. words]);
                Assert.True(IsRefusal(reply), $"{way[0]} {row.Name}: {reply}");
            }
        }

        Assert.Equal("*2\r\n$8\r\ntreasure\r\n$1\r\n1\r\n", admin.Ask("MGET", "secret", "n"));
        Assert.Equal(":2\r\n", admin.Ask("DBSIZE"));
        Assert.True(node.Store.AppliedIndex > index, "scripts are in the log");
    }

    /// <summary>The user may run all commands that concern keys. Some name keys in places that only their options show.</summary>
    [Fact]
    public void AUserOfOtherKeysLearnsNothingOfASecretOne()
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        using var guest = node.Connect();
        string[] secrets =
        [
            "SET secret treasure", "HSET secret:h treasure treasure", "RPUSH secret:l treasure", "SADD secret:s treasure", "ZADD secret:z 1 treasure",
            "XADD secret:x 1-1 treasure treasure", "XGROUP CREATE secret:x g 0", "GEOADD secret:g 1 1 treasure", "RPUSH mine:l 1", "SADD mine:s 1", "GEOADD mine:g 1 1 1",
        ];
        Assert.DoesNotContain("-", admin.Ask([.. secrets.Select(static line => Raw(line.Split(' ')))]).Replace("1-1", "", StringComparison.Ordinal), StringComparison.Ordinal);
        Assert.Equal("$3\r\nany\r\n", admin.Ask("FUNCTION", "LOAD", Library));
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "guest", "on", "nopass", "~mine:*", "~store", "~streams", "&mine:*", "+@all", "-@admin", "-flushall", "-flushdb", "-swapdb"));
        Assert.Equal("+OK\r\n", guest.Ask("AUTH", "guest", "x"));
        var before = Secrets(admin);
        string[] hidden =
        [
            "SORT mine:l BY secret* GET secret", "SORT mine:l BY nosort GET secret", "SORT_RO mine:l GET secret", "SORT mine:l STORE secret", "SORT secret:l",
            "SORT mine:l BY store store secret", "SORT mine:l BY nosort GET store store secret",
            "EVAL return(redis.call('GET',KEYS[1])) 1 secret", "EVAL return(redis.call('GET','secret')) 0", "ZUNION 1 secret:z", "ZUNIONSTORE mine:z 2 mine:z secret:z",
            "ZINTER 2 secret:z secret:z", "XREAD STREAMS secret:x 0", "XREAD COUNT 1 STREAMS mine:x secret:x 0 0", "XREADGROUP NOACK GROUP g STREAMS streams secret:x >",
            "GEORADIUS secret:g 1 1 9 km",
            "GEORADIUS mine:g 1 1 9 km STORE secret", "GEORADIUSBYMEMBER mine:g 1 9 km STOREDIST secret:z", "BITOP OR mine:b secret", "COPY secret mine:c", "COPY mine:l secret REPLACE",
            "RENAME secret mine:r", "LMPOP 1 secret:l LEFT", "ZMPOP 2 mine:z secret:z MIN", "BLMPOP 1 1 secret:l LEFT", "SMOVE secret:s mine:s treasure", "LMOVE secret:l mine:l LEFT LEFT",
            "SDIFF secret:s mine:s", "SINTERCARD 1 secret:s", "OBJECT ENCODING secret", "MEMORY USAGE secret", "DUMP secret", "KEYS secret WITHVALUES", "PDEL secret*", "LCS secret secret",
            "MSET mine:a 1 secret 2", "MGET mine:a secret", "SUNIONSTORE mine:u secret:s", "PFCOUNT secret", "GETDEL secret", "SET secret x GET", "PUBLISH secret x", "FCALL run 1 secret GET secret",
        ];
        foreach (var words in hidden.Select(static line => line.Split(' ')).Concat(Rows().Where(IsOfKeys).Select(static row => WordsOf(row, "secret"))))
        {
            foreach (var way in (string[][])[[], .. InScripts])
            {
                Assert.DoesNotContain("treasure", guest.Ask([.. way, .. words]), StringComparison.Ordinal);
            }

            Assert.DoesNotContain("treasure", guest.Ask(Raw("MULTI"), Raw(words), Raw("EXEC")), StringComparison.Ordinal);
            Assert.True(before == Secrets(admin), $"{string.Join(' ', words)} has changed a secret");
        }
    }

    /// <summary>A proxy sends commands within another one.</summary>
    [Theory]
    [InlineData("+@all -del", true, false, false)]
    [InlineData("+@all -set -eval", false, true, false)]
    [InlineData("+@all", true, true, true)]
    [InlineData("+echo +slotsmgrt-exec-wrapper", false, false, false)]
    public void ACommandWithinAnotherNeedsItsOwnRight(string rules, bool maySet, bool mayDelete, bool mayRunScripts)
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        using var proxy = node.Connect();
        Assert.Equal("+OK\r\n", admin.Ask(["ACL", "SETUSER", "proxy", "on", "nopass", "~*", "&*", .. rules.Split(' ')]));
        Assert.Equal("+OK\r\n", proxy.Ask("AUTH", "proxy", "x"));
        Assert.Equal("+OK\r\n", admin.Ask("SET", "k", "1"));
        Assert.Equal(mayRunScripts, IsAllowed(proxy.Ask("SLOTSMGRT-EXEC-WRAPPER", "k", "EVAL", "return redis.call('SET', 'k', '2')", "1", "k")));
        Assert.Equal(mayRunScripts ? "$1\r\n2\r\n" : "$1\r\n1\r\n", admin.Ask("GET", "k"));
        Assert.Equal(maySet, IsAllowed(proxy.Ask("SLOTSMGRT-EXEC-WRAPPER", "k", "SET", "k", "3")));
        Assert.Equal(maySet, admin.Ask("GET", "k") == "$1\r\n3\r\n");
        Assert.Equal(mayDelete, IsAllowed(proxy.Ask("SLOTSMGRT-EXEC-WRAPPER", "k", "DEL", "k")));
        Assert.Equal(mayDelete ? ":0\r\n" : ":1\r\n", admin.Ask("EXISTS", "k"));

        static bool IsAllowed(string reply) => !reply.StartsWith("-NOPERM ", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("~*", "invalid command")]
    [InlineData("~k", "-NOPERM")]
    public void CommandsWithinCommandsDoNotGoOnWithoutEnd(string keys, string refusal)
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        using var proxy = node.Connect();
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "proxy", "on", "nopass", keys, "+@all"));
        Assert.Equal("+OK\r\n", proxy.Ask("AUTH", "proxy", "x"));
        var words = Enumerable.Repeat<string[]>(["SLOTSMGRT-EXEC-WRAPPER", "k"], 100_000).SelectMany(static level => level);
        Assert.Contains(refusal, proxy.Ask([.. words, "GET", "k"]), StringComparison.Ordinal);
    }

    [Fact]
    public void AListenerHearsOnlyWhatItsRightsAllow()
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        using var guest = node.Connect();
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "guest", "on", "nopass", "&mine:*", "+@all", "-@admin"));
        Assert.Contains("server", guest.Ask("HELLO", "3", "AUTH", "guest", "x"), StringComparison.Ordinal);
        string[][] refused = [["PSUBSCRIBE", "*"], ["PSUBSCRIBE", "mine:a*"], ["SUBSCRIBE", "mine:a", "secret"], ["SSUBSCRIBE", "secret"], ["SUBSCRIBE", "+switch-master"]];
        foreach (var command in refused)
        {
            Assert.Equal("-NOPERM No permissions to access a channel\r\n", guest.Ask(command));
        }

        Assert.Equal(Denied("guest", "monitor"), guest.Ask("MONITOR"));
        Assert.Contains("psubscribe", guest.Ask("PSUBSCRIBE", "mine:*"), StringComparison.Ordinal);
        Assert.Equal(":0\r\n", admin.Ask("PUBLISH", "secret", "treasure"));
        Assert.Equal(":1\r\n", admin.Ask("PUBLISH", "mine:a", "hello"));
        Assert.Equal(">4\r\n$8\r\npmessage\r\n$6\r\nmine:*\r\n$6\r\nmine:a\r\n", guest.AskUntil("$5\r\nhello\r\n"));
    }

    [Fact]
    public void AScriptHasTheRightsOfItsUserAtItsPlaceOfTheLog()
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@all"));
        Assert.Equal("+OK\r\n", client.Ask("AUTH", "app", "pw"));
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "default", "-set"));
        Assert.Equal("+OK\r\n", client.Ask("EVAL", "return redis.call('SET', 'app:1', '1')", "0"));
        Assert.Contains("No permissions to access a key", client.Ask("EVAL", "return redis.call('SET', 'other', '1')", "0"), StringComparison.Ordinal);
        Assert.Contains("has no permissions to run", admin.Ask("EVAL", "return redis.call('SET', 'app:1', '1')", "0"), StringComparison.Ordinal);
        string[][] transaction =
            [["MULTI"], ["EVAL", "return redis.call('SET', 'app:2', '2')", "0"], ["EVAL_RO", "return redis.pcall('GET', 'other')", "0"], ["EXEC"]];
        Assert.Contains("*2\r\n+OK\r\n-ERR ACL failure in script", client.Ask([.. transaction.Select(Raw)]), StringComparison.Ordinal);
        Assert.Equal("$1\r\n2\r\n", client.Ask("GET", "app:2"));
    }

    /// <summary>Else a short script could hold up all nodes.</summary>
    [Theory]
    [InlineData("acl_check_cmd")]
    [InlineData("call")]
    public void AScriptPaysForTheSearchOfItsRights(string function)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        string[] patterns = [.. Enumerable.Range(0, 100).Select(static i => $"~{i}:*")];
        Assert.Equal("+OK\r\n", client.Ask(["ACL", "SETUSER", "app", "on", "nopass", "+@all", .. patterns]));
        Assert.Equal("+OK\r\n", client.Ask("CONFIG", "SET", "script-steps", "2000000"));
        string[] script =
            ["EVAL", $"local k = {{}} for i = 1, 5000 do k[i] = '99:1' end for i = 1, 5 do redis.{function}('EXISTS', unpack(k)) end return 1", "0"];
        Assert.Equal(":1\r\n", client.Ask(script));
        Assert.Equal("+OK\r\n", client.Ask("AUTH", "app", "x"));
        Assert.StartsWith("-ERR script used more than its budget of steps", client.Ask(script), StringComparison.Ordinal);
    }

    /// <summary>The client's node may not know yet what stands before the command in the log.</summary>
    [Theory]
    [InlineData("default")]
    [InlineData("ann")]
    public void NobodyChangesRightsOrSettingsAfterTheLossOfItsOwn(string user)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", client.Ask("ACL", "SETUSER", "ann", "on", "nopass", "~*", "&*", "+@all"));
        Assert.Equal("+OK\r\n", client.Ask("AUTH", user, "x"));
        string[][] transaction =
            [["MULTI"], ["ACL", "SETUSER", user, "-@all"], ["ACL", "SETUSER", user, "+@all"], ["ACL", "DELUSER", "bob"], ["CONFIG", "SET", "script-steps", "5000"], ["EXEC"]];
        Assert.EndsWith(
            $"*4\r\n+OK\r\n{Denied(user, "acl|setuser")}{Denied(user, "acl|deluser")}{Denied(user, "config|set")}",
            client.Ask([.. transaction.Select(Raw)]), StringComparison.Ordinal);
    }

    /// <summary>Every node compares each rule with all before it.</summary>
    [Fact]
    public void TooManyRulesAreRefusedBeforeTheLog()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", client.Ask("ACL", "SETUSER", "ann", "(~b", "~c", "+get)"));
        Assert.Equal("+OK\r\n", client.Ask("ACL", "DRYRUN", "ann", "GET", "c"));
        var index = node.Store.AppliedIndex;
        Assert.Equal(
            "-ERR the rules of this user, or of all users, are too long\r\n", client.Ask(["ACL", "SETUSER", "ann", .. Enumerable.Repeat("~a", 40_000)]));
        Assert.Equal(index, node.Store.AppliedIndex);
    }

    [Fact]
    public void ChangedRightsReachConnectedClients()
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        using var client = node.Connect();
        using var listener = node.Connect();
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "u", "on", "nopass", "~*", "&*", "+@all"));
        Assert.Equal("+OK\r\n", client.Ask("AUTH", "u", "x"));
        Assert.Equal("+OK\r\n", listener.Ask("AUTH", "u", "x"));
        Assert.Contains("subscribe", listener.Ask(Raw("HELLO", "3"), Raw("SUBSCRIBE", "news")), StringComparison.Ordinal);
        Assert.Equal("+OK\r\n", client.AskUntil("+QUEUED\r\n", Raw("MULTI"), Raw("SET", "k", "1")));
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "u", "-get", "resetchannels", "&other"));
        Assert.Equal("-EXECABORT Transaction discarded because the rights of its user have changed\r\n", client.Say("EXEC"));
        Assert.Equal(Denied("u", "get"), client.Ask("GET", "k"));
        Assert.Equal(":1\r\n", admin.Ask("ACL", "DELUSER", "u"));
        Assert.True(SpinWait.SpinUntil(() => !listener.IsOpen && !client.IsOpen, TimeSpan.FromMinutes(1)), "the connections end");
    }

    [Theory]
    [InlineData("MONITOR", "-monitor")]
    [InlineData("CLIENT TRACKING ON BCAST", "-client|tracking")]
    [InlineData("SUBSCRIBE news", "resetchannels")]
    [InlineData("SUBSCRIBE news", "resetchannels", "BLPOP none 0")]
    public void AListenerGoesWithItsRight(string listen, string rule, string? wait = null)
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        using var listener = node.Connect();
        _ = admin.Ask("ACL", "SETUSER", "u", "on", "nopass", "~*", "&*", "+@all") + listener.Ask(SlotNode.Lines("HELLO 3 AUTH u x", listen));
        _ = admin.Ask("ACL", "SETUSER", "u", "-get");
        Assert.Contains("PONG", listener.Ask("PING"), StringComparison.Ordinal);
        if (wait is not null)
        {
            _ = listener.Begin(SlotNode.Lines(wait));
            SlotNode.WaitUntil(() => node.Services.Executor.AppliedKeys is { IsIdle: false });
        }

        _ = admin.Ask("ACL", "SETUSER", "u", rule);
        SlotNode.WaitUntil(() => !listener.IsOpen);
    }

    [Fact]
    public void ASubscriberTakesNoChannelAlongToAnotherUser()
    {
        using var node = new LoneNode();
        using var listener = node.Connect();
        _ = listener.Ask(SlotNode.Lines("ACL SETUSER u on nopass +@all", "HELLO 3", "SUBSCRIBE news", "AUTH u x"));
        SlotNode.WaitUntil(() => !listener.IsOpen);
    }

    [Theory]
    [InlineData("127.0.0.1", "127.0.0.1", true)]
    [InlineData("::ffff:127.0.0.2", "::ffff:127.0.0.3", true)]
    [InlineData("::1", "::1", true)]
    [InlineData("127.0.0.1", "192.0.2.1", true)]
    [InlineData("192.0.2.1", "192.0.2.1", false)]
    [InlineData("::ffff:127.0.0.6", "::ffff:192.0.2.1", false)]
    [InlineData("192.0.2.1", "127.0.0.1", false)]
    public void ProtectedModeServesOnlyLoopback(string remote, string local, bool isServed) =>
        Assert.Equal(isServed, RespConnection.IsOverLoopback(new IPEndPoint(IPAddress.Parse(remote), 1), new IPEndPoint(IPAddress.Parse(local), 2)));

    [Fact]
    public void WithAPasswordStrangersMayOnlyLogIn()
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        Assert.Equal("+OK\r\n", admin.Ask("CONFIG", "SET", "requirepass", "p\xe4ss"));
        Assert.DoesNotContain("p\xe4ss", admin.Ask("CONFIG", "GET", "requirepass"), StringComparison.Ordinal);
        using var client = node.Connect();
        Assert.Equal("-NOAUTH Authentication required.\r\n", client.Say("PING"));
        Assert.StartsWith("-NOAUTH HELLO must be called", client.Say("HELLO", "3"), StringComparison.Ordinal);
        Assert.StartsWith("-WRONGPASS", client.Say("AUTH", "pass"), StringComparison.Ordinal);
        Assert.Equal("+OK\r\n", client.Say("AUTH", "p\xe4ss"));
        Assert.Equal("+PONG\r\n", client.Say("PING"));
        Assert.Equal("+RESET\r\n", client.Say("RESET"));
        Assert.Equal("-NOAUTH Authentication required.\r\n", client.Say("PING"));
        Assert.Equal("-ERR Protocol error: unauthenticated bulk length\r\n", client.Say("AUTH", new string('x', 16_385)));
    }

    [Fact]
    public void ASnapshotBringsTheUsers()
    {
        using var directory = new TempDirectory("users");
        using var source = new MachineNode(directory.Sub("source"));
        using var target = new MachineNode(directory.Sub("target"));
        var view = source.Store.BeginBatch();
        view.AdvanceClock(1);
        view.BeginCommand();
        var live = new UserDirectory();
        Assert.Equal(0, live.Bytes);
        Assert.Null(live.TryChange(view, "ann"u8, ["on", ">pw", "~a", "+get"]));
        source.Store.Publish(1, 1, 1);
        target.Install(source);
        using var installed = target.Store.OpenView();
        var users = new UserDirectory();
        users.Load(installed);
        Assert.True(users.Find("ann"u8)!.Rights.Accepts(PasswordHash.Of("pw"u8)));
        Assert.Equal(2, users.All.Count());
        Assert.Equal(live.Bytes, users.Bytes);
        Assert.Equal(0, installed.Count);
    }

    [Fact]
    public void AclLoadMayTakeTheCallersOwnRights()
    {
        using var directory = new TempDirectory("users");
        var file = directory.Sub("users.acl");
        File.WriteAllText(file, "user ann on nopass +get\nuser zoe on nopass +get\n");
        using var node = new LoneNode();
        ((FakeNode)node.Services.Node).SettingList.Add(new("aclfile", file));
        using var admin = node.Connect();
        using var ann = node.Connect();
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "ann", "on", "nopass", "~*", "&*", "+@all"));
        Assert.Equal("+OK\r\n", admin.Ask("ACL", "SETUSER", "old", "on"));
        Assert.Equal("+OK\r\n", ann.Say("AUTH", "ann", "x"));
        Assert.Equal("+OK\r\n", ann.Say("ACL", "LOAD"));
        Assert.Equal("*3\r\n$3\r\nann\r\n$7\r\ndefault\r\n$3\r\nzoe\r\n", admin.Ask("ACL", "USERS"));
        Assert.StartsWith("-NOPERM ", ann.Say("ACL", "USERS"), StringComparison.Ordinal);
    }

    [Fact]
    public void RandomHandshakesLetNobodyIn() => Seeds.Run(nameof(RandomHandshakesLetNobodyIn), random =>
    {
        using var node = new LoneNode();
        using var admin = node.Connect();
        Assert.Equal("+OK\r\n", admin.Ask("SET", "secret", "treasure"));
        Assert.Equal("+OK\r\n", admin.Ask("CONFIG", "SET", "requirepass", "long enough"));
        string[] words = ["HELLO", "2", "3", "AUTH", "default", "", "SETNAME", "x", "\0", "-1", "RESET", "MULTI", "EXEC", "GET", "secret", "QUIT", "nopass", "default "];
        for (var round = 0; round < 20; round++)
        {
            using var client = node.Connect();
            for (var i = 0; i < 20 && client.IsOpen; i++)
            {
                var first = random.Next(3) == 0 ? words[random.Next(words.Length)] : "HELLO";
                var more = Enumerable.Range(0, random.Next(6)).Select(_ => words[random.Next(words.Length)]).ToArray();

                // A wrong password takes its time.
                string[] command = i % 10 > 0 && more.Contains("AUTH") ? [first] : [first, .. more];
                if (command[0] != "QUIT")
                {
                    Assert.DoesNotContain("treasure", client.Say(command), StringComparison.Ordinal);
                }
            }
        }
    });

    /// <summary>The ways of a command through a script.</summary>
    private static string[][] InScripts { get; } =
    [
        ["EVAL", "return redis.call(unpack(ARGV))", "0"], ["EVAL_RO", "return redis.call(unpack(ARGV))", "0"], ["FCALL", "run", "0"], ["FCALL_RO", "look", "0"],
    ];

    /// <summary>A call of the command, with the same word for each argument.</summary>
    private static string[] WordsOf(CommandSpec row, string argument) =>
        [.. row.Name.Split('|').Concat(Enumerable.Repeat(argument, Math.Abs(row.Arity))).Take(Math.Abs(row.Arity))];

    /// <summary>Others concern the connection, or the whole node.</summary>
    private static bool IsOfKeys(CommandSpec row) => row.Keys.First > 0 || row.KeyRules.CountAt > 0 || row.KeyRules.StreamsWordFrom > 0;

    private static string Secrets(LoneNode.LoneClient admin) => admin.Ask(
        Raw("MGET", "secret"), Raw("HGETALL", "secret:h"), Raw("LRANGE", "secret:l", "0", "-1"), Raw("SMEMBERS", "secret:s"),
        Raw("ZRANGE", "secret:z", "0", "-1"), Raw("XRANGE", "secret:x", "-", "+"), Raw("ZRANGE", "secret:g", "0", "-1"));

    private static string Denied(string user, string command) => $"-NOPERM User {user} has no permissions to run the '{command}' command\r\n";

    private static bool IsRefusal(string reply) =>
        reply.Contains("has no permissions to run", StringComparison.Ordinal) || reply.Contains("not allowed from script", StringComparison.Ordinal);

    private static byte[] Raw(params string[] words) => Wire.Encode([.. words.Select(Wire.Bytes)]).Raw;

    private static IEnumerable<CommandSpec> Rows()
    {
        foreach (var row in CommandTable.Default.Rows.ToArray())
        {
            foreach (var one in row.Subcommands.Length > 0 ? row.Subcommands : [row])
            {
                yield return one;
            }
        }
    }
}
