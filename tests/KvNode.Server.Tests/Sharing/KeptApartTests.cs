using KvNode.Commands.Table;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SharedNode;

namespace KvNode.Server.Tests;

/// <summary>No application sees or changes the keys of another. These tests walk the command table, so they also meet the rows that somebody adds later.</summary>
public sealed class KeptApartTests : IDisposable
{
    // The user never sends the word "treasure", so no reply may have it.
    private const string OfOthers = "SET pay:s treasure ; SET pay:treasure 1 ; HSET pay:h treasure treasure ; RPUSH pay:l treasure ; SADD pay:e treasure ; "
        + "ZADD pay:z 1 treasure ; XADD pay:x 1-1 treasure treasure ; JSON.SET pay:j $ \"treasure\" ; TS.ADD pay:t:treasure 1 1 LABELS l 1 treasure treasure";

    private static readonly string[] Arguments =
        ["*", "0", "1", "3", "9", "pay:*", "pay:", "pay:s", "pay:h", "pay:l", "pay:e", "pay:z", "pay:x", "pay:j", "own:k", "own:l", "l=1", "-", "+", "DB", "LABELS", "FILTER"];

    /// <summary>The rows without a key and without a <see cref="KeyReach"/> that somebody has looked at. None shows or changes a key.</summary>
    private static readonly string[] Harmless = """
        acl|cat acl|genpass acl|whoami asking auth command dbsize discard echo exec hello info lastsave lolwut multi ping quit readonly readwrite reset role time unwatch wait waitaof
        client|caching client|capa client|getname client|getredir client|id client|info client|no-touch client|reply client|setinfo client|setname client|trackinginfo
        cluster|countkeysinslot cluster|info cluster|keyslot cluster|links cluster|myid cluster|myshardid cluster|nodes cluster|overview cluster|shards cluster|slot-stats cluster|slots
        command|count command|docs command|getkeys command|getkeysandflags command|info command|list
        function|dump function|kill function|list function|stats script|exists script|flush script|kill script|load script|show
        memory|doctor memory|malloc-stats memory|purge memory|stats raft|info raftleader raftpeers raftstate raftstats
        psubscribe publish pubsub|numpat pubsub|numsub pubsub|shardnumsub punsubscribe subscribe unsubscribe
        slotinfo slotshashkey slotsinfo slotsrestore-async-ack slotsrestore-async-auth
        """.Split([' ', '\n']);

    /// <summary>These end the connection or change its replies, wait, or call another server.</summary>
    private static readonly string[] NotSent = """
        auth client|reply client|tracking discard exec hello migrate multi psubscribe punsubscribe quit reset ssubscribe subscribe sunsubscribe unsubscribe wait waitaof
        slotsrestore-async-ack slotsrestore-async-auth slotsrestore-async-select
        """.Split([' ', '\n']);

    private readonly SharedNode _node = new();

    public static TheoryData<string> Users => ["~own:* &*", "~* &* db=3"];

    private static IEnumerable<CommandSpec> RowsOfApplications =>
        CommandTable.Default.All.Where(static row => row is not ContainerCommand && !row.IsOfNodes && !row.Flags.HasFlag(CommandFlags.Admin));

    public void Dispose() => _node.Dispose();

    [Fact]
    public void EachRowWithoutKeysSaysWhatItReaches()
    {
        var silent = RowsOfApplications
            .Where(static row => !row.HasKeys && row.Reach is { NeedsAllKeys: null, Strict: null, DryRun: null, DatabasesAt: null, HeardPrefixes: null, HasFirstDatabase: false })
            .Select(static row => row.DisplayName)
            .Where(static name => !name.EndsWith("|help", StringComparison.Ordinal) && !name.StartsWith("sentinel|", StringComparison.Ordinal));
        string[] unknown = [.. silent.Except(Harmless)];
        Assert.True(unknown is [], $"Give these rows a Reach, or list them as harmless: {string.Join(' ', unknown)}");
    }

    [Theory]
    [MemberData(nameof(Users))]
    public void EachWriteOnTheKeysOfOthersIsRefused(string rules)
    {
        Assert.Equal("OK", _node.AsAdmin("CONFIG SET acl-strict-keyspace yes"));
        _node.LogIn(rules);
        foreach (var line in (string[])[.. WriteRowCases.All, .. WriteRowCases.OfJson, .. WriteRowCases.OfOtherModules])
        {
            // Only the rights are asked, because some of these writes call other servers.
            var words = line.Split("; ")[^1].Replace("<other>", "host 1", StringComparison.Ordinal).Split(' ');
            var verdict = Ask(_node.Admin, [["ACL", "DRYRUN", "app", .. words]]);
            Assert.True(words is ["EVAL", _, "0"] || verdict.StartsWith("User app has no permissions", StringComparison.Ordinal), $"{line}: {verdict}");
        }
    }

    [Theory]
    [MemberData(nameof(Users))]
    public void NoCommandShowsOrChangesTheKeysOfOthers(string rules) => Seeds.Run(nameof(NoCommandShowsOrChangesTheKeysOfOthers), random =>
    {
        Assert.DoesNotContain("-E", _node.AsAdmin($"FLUSHALL ; {OfOthers} ; CONFIG SET acl-strict-keyspace yes"), StringComparison.Ordinal);
        _node.LogIn(rules);
        var before = StateOfOthers();
        foreach (var row in RowsOfApplications.Where(static row => !NotSent.Contains(row.DisplayName)))
        {
            // The client of the user with databases begins in database 0, and may reach its own.
            _node.App.Session.Client.SelectDatabase(random.Next(3) == 0 ? 3 : 0);
            string[][] commands = [.. CallsOf(row, random).SelectMany(words => WaysOf(row, words))];
            Assert.False(_node.App.Ask([.. commands.Select(static words => CopyNode.Encode(words))]).Contains("treasure", StringComparison.Ordinal), $"{row.Name} shows a secret");
            Assert.True(before == StateOfOthers(), $"{row.Name} has changed a key of another");
        }
    });

    /// <summary>A row without keys is the likely leak, so it gets each word. The others get a few at random.</summary>
    private static IEnumerable<string[]> CallsOf(CommandSpec row, Random random)
    {
        var name = row.Name.Split('|');
        var count = Math.Abs(row.Arity) - name.Length;
        foreach (var word in row.HasKeys || count == 0 ? random.GetItems(Arguments, 1) : Arguments)
        {
            yield return [.. name, .. Enumerable.Repeat(word, count)];
        }

        for (var i = 0; i < 3; i++)
        {
            yield return [.. name, .. random.GetItems(Arguments, count + (row.Arity < 0 ? i : 0))];
        }
    }

    private static IEnumerable<string[]> WaysOf(CommandSpec row, string[] words) =>
    [
        row.Wait is null ? words : ["PING"], ["EVAL", "return redis.pcall(unpack(ARGV))", "0", .. words], ["MULTI"], ["PUBLISH", "c", "m"], words, ["EXEC"],
    ];

    private string StateOfOthers() => _node.AsAdmin(
        "EVAL_RO `local all = {} for _, key in ipairs(redis.call('KEYS', '*')) do if key:sub(1, 4) ~= 'own:' then "
        + "all[#all + 1] = {key, redis.sha1hex(redis.call('DUMP', key)), redis.call('PTTL', key)} end end return all` 0");
}
