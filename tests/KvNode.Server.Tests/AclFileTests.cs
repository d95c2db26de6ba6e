using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Users;
using KvNode.Server.Configuration;
using KvNode.Server.Options;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>ACL files: all of a file counts, or none. ACL LOAD has one way into the log at level 1, and another one at level 2.</summary>
public sealed class AclFileTests : IDisposable
{
    private const string Ok = "+OK\r\n";
    private const string Admin = "user default on >main ~* &* +@all\n";
    private const string Hash = "30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4";

    private readonly TempDirectory _directory = new("acl");

    private string FilePath => _directory.Sub("users.acl");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("user default on >pä ~* &* +@all # admin\nuser b on\n")]
    [InlineData("user default on >pä ~* &* +@all\ruser b on\r")]
    [InlineData("\uFEFF# users\r\n\r\n\tUSER\tdefault  ON >pä ALLKEYS &* +@ALL \r\n  #user c on\r\nuser b on")]
    public void CommentsLineEndsAndEncodingsDoNotMatter(string text)
    {
        foreach (var encoding in (Encoding[])[Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode])
        {
            File.WriteAllBytes(FilePath, encoding.GetBytes(encoding is UnicodeEncoding ? "\uFEFF" + text : text));
            var users = AclFile.Read(FilePath);
            Assert.Equal(["default", "b"], users.Select(static user => user.Name));
            Assert.True(users[0].Rights.Accepts(PasswordHash.Of("pä"u8)));
            Assert.True(users[0].Rights is { IsUnrestricted: true, IsOpen: false });
        }
    }

    [Fact]
    public void APasswordKeepsItsBytes()
    {
        File.WriteAllText(FilePath, "user a on >\"pä#\"\n", Encoding.Latin1);
        Assert.True(AclFile.Read(FilePath)[0].Rights.Accepts(PasswordHash.Of(Encoding.Latin1.GetBytes("\"pä#\""))));
    }

    [Theory]
    [InlineData("user b on ~* +@all allkey", "modifier 'allkey': Syntax error")]
    [InlineData("user b on +@all -flushal", "modifier '-flushal': Unknown command")]
    [InlineData("user b on +@all -@dangerus", "Unknown command or category")]
    [InlineData("user b on +@all -hexpire|x", "Unknown command")]
    [InlineData("user b on ~* ~a", "Adding a pattern after the * pattern")]
    [InlineData("user b on (%RW~* ~a +get)", "Adding a pattern after the * pattern")]
    [InlineData("user b on +@all #30c952 -@admin", "The password hash must be")]
    [InlineData($"user b on +@all # {Hash} -@admin", "The password hash must be")]
    [InlineData("user b on >my secret", "Error in rule 3 of the user: Syntax error")]
    [InlineData("user b on <secret", "does not exist")]
    [InlineData("user b on (+get", "Unmatched parenthesis")]
    [InlineData("user b on (+get (~a +set)", "Syntax error")]
    [InlineData("user b on db=1-3 +@all", "Syntax error")]
    [InlineData("user b on (DB=-2 +get)", "database ID is out of range")]
    [InlineData("user a off", "Duplicate user 'a'")]
    [InlineData("user Default on >secret", "another user than 'default'")]
    [InlineData("user \"default\" on >secret", "another user than 'default'")]
    [InlineData("user default\u00A0on >secret", "another user than 'default'")]
    [InlineData("requirepass secret", "should start with user keyword")]
    public void AWrongLineIsNamedWithoutItsPassword(string line, string problem)
    {
        File.WriteAllText(FilePath, $"user a on\n{line}\nuser c on\n");
        var message = Assert.Throws<TextFileException>(() => AclFile.Read(FilePath)).Message;
        Assert.StartsWith($"{FilePath}:2", message, StringComparison.Ordinal);
        Assert.Contains(problem, message, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", message, StringComparison.Ordinal);
    }

    /// <summary>Lines that ACL SAVE wrote in Redis 7.0, Redis 8.8 and Valkey 9.1.</summary>
    [Theory]
    [InlineData("off resetchannels +@all -@admin -flushall -pfdebug", "off resetchannels +@all -@admin -flushall -pfdebug")]
    [InlineData("off sanitize-payload ~* resetchannels -@all +@array +hexpire +script|debug", "off ~* resetchannels -@all +@array +hexpire +script|debug")]
    [InlineData($"on sanitize-payload #{Hash} ~* resetchannels alldbs +@all -client|capa", $"on #{Hash} ~* resetchannels +@all -client|capa")]
    [InlineData("off sanitize-payload resetchannels alldbs -@all (~y resetchannels alldbs -@all +set)", "off resetchannels -@all (~y resetchannels -@all +set)")]
    [InlineData("off ~* resetchannels db=3,4 +@all (~x resetchannels resetdbs -@all +get)", "off ~* resetchannels db=3,4 +@all (~x resetchannels resetdbs -@all +get)")]
    public void FilesOfRedisAndValkeyLoad(string saved, string shown)
    {
        File.WriteAllText(FilePath, $"user a {saved}\n");
        Assert.Equal(shown, AclFile.Read(FilePath)[0].Rights.Description.Replace(" sanitize-payload", "", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("alldbs")]
    [InlineData("(alldbs +get)")]
    public void AllDatabasesIsARuleFromLevelTwoOn(string rule)
    {
        Assert.Equal(RuleProblem.Syntax, UserRights.From([], ClusterLevel.First).Apply(rule));
        Assert.Null(UserRights.From([], ClusterLevel.Second).Apply(rule));
    }

    [Theory]
    [InlineData(ClusterLevel.First, "(~a +set)")]
    [InlineData(ClusterLevel.Second, "(+get (~a +set)")]
    public void AnOpenSelectorIsNotDroppedFromLevelTwoOn(int level, string rule)
    {
        Assert.Null(UserRights.JoinSelectors(["(+get", "(~a", "+set)"], level, out var rules));
        Assert.Equal([rule], rules);
    }

    [Fact]
    public void AclLoadChangesAllInOneEntryOrNothing()
    {
        using var node = NewNode();
        using var admin = node.Connect();
        Assert.Equal(Ok, Load(admin, Admin + "user old on nopass\nuser loader on nopass +acl|load\n"));
        var before = admin.Ask("ACL", "LIST");
        Assert.Contains("users.acl:2: ", Load(admin, "user default on >other ~* &* +@all\nuser b on allkey\n"), StringComparison.Ordinal);
        Assert.Contains("names no user", Load(admin, "# nothing\n"), StringComparison.Ordinal);
        Assert.Contains("have more than", Load(admin, Admin + Bulky("u", 70)), StringComparison.Ordinal);
        Assert.Equal(before, admin.Ask("ACL", "LIST"));

        using var loader = node.Connect();
        Assert.Equal(Ok, loader.Say("AUTH", "loader", "x"));
        var index = node.Store.AppliedIndex;
        Assert.Equal(Ok, Load(loader, Admin + "user loader on nopass\nuser new on nopass alldbs +hexpire\n"));
        Assert.Equal("*3\r\n$7\r\ndefault\r\n$6\r\nloader\r\n$3\r\nnew\r\n", admin.Ask("ACL", "USERS"));
        Assert.Equal(index + 1, node.Store.AppliedIndex);
        Assert.StartsWith("-NOPERM", loader.Say("ACL", "LOAD"), StringComparison.Ordinal);

        // This revocation has not reached the gate. Its denial is logged all the same.
        Assert.Equal(Ok, admin.Ask("ACL", "SETUSER", "loader", "+acl|load"));
        node.Miss("ACL SETUSER loader -acl");
        Assert.StartsWith("-NOPERM", loader.Say("ACL", "LOAD"), StringComparison.Ordinal);
        var denial = Assert.Single(node.Services.Executor.State.Users.Refusals.Newest(2));
        Assert.Equal(("acl|load", 2), (denial.Subject, denial.Count));
    }

    /// <summary>The old and the new users together exceed the limit.</summary>
    [Fact]
    public void AclLoadNeedsRoomForTheNewUsersOnly()
    {
        using var node = NewNode();
        using var admin = node.Connect();
        Assert.Equal(Ok, Load(admin, Admin + Bulky("a", 30) + Bulky("b", 30)));
        Assert.Equal(Ok, Load(admin, Admin + Bulky("c", 60) + string.Concat(Enumerable.Range(0, 30).Select(static i => $"user a{i}\n"))));
        var stored = new UserDirectory();
        using var view = node.Store.OpenView();
        stored.Load(view);
        Assert.Equal(91, stored.All.Count());
        Assert.Equal(node.Services.Node.Users.Bytes, stored.Bytes);
    }

    [Fact]
    public void TwentyThousandUsersLoadInOneEntry()
    {
        using var node = NewNode();
        using var admin = node.Connect();
        var index = node.Store.AppliedIndex;
        Assert.Equal(Ok, Load(admin, string.Concat(Enumerable.Range(0, 20_000).Select(static i => $"user u{i} on >p{i} ~u{i}:* +@all -@dangerous\n"))));
        Assert.Equal(Ok, admin.Say("AUTH", "u19999", "p19999"));
        Assert.Equal(index + 1, node.Store.AppliedIndex);
        Assert.Equal(20_001, node.Services.Node.Users.All.Count());
    }

    [Fact]
    public void AclSaveKeepsChangesAndForeignRulesForTheNextLoad()
    {
        using var node = NewNode();
        using var admin = node.Connect();
        Assert.Equal(Ok, Load(admin, "user a on\n"));
        Assert.Equal(Ok, admin.Ask("CONFIG", "SET", "requirepass", "main"));
        Assert.Equal(Ok, admin.Ask("ACL", "SETUSER", "a", "+HEXPIRE", "-@hash", "+json.get", "+@cuckoo", "+get"));
        Assert.Equal(Ok, admin.Ask("ACL", "SAVE"));
        Assert.Equal(Ok, admin.Ask("ACL", "LOAD"));
        Assert.False(node.Services.Node.Users.Default.Rights.IsOpen);
        Assert.Contains("\n-@all +hexpire -@hash +json.get +@cuckoo +get\r", admin.Ask("ACL", "GETUSER", "a"), StringComparison.Ordinal);

        var saved = File.ReadAllText(FilePath);
        Assert.Equal(Ok, admin.Ask("ACL", "SETUSER", "", "on"));
        Assert.StartsWith("-ERR There was an error trying to save", admin.Ask("ACL", "SAVE"), StringComparison.Ordinal);
        Assert.Equal(saved, File.ReadAllText(FilePath));
    }

    [Fact]
    public void DatabasesAndLimitsSurviveTheFile()
    {
        using var node = NewNode();
        using var admin = node.Connect();
        const string Text = Admin + "user a on nopass db=4,3 maxclients=2 work-budget=50 (resetdbs +get)\n";
        Assert.Equal(Ok, Load(admin, Text));
        var before = admin.Ask("ACL", "LIST");
        Assert.Contains("db=3,4 -@all work-budget=50 maxclients=2 (resetchannels resetdbs -@all +get)", before, StringComparison.Ordinal);
        Assert.Equal(Ok + Ok + Ok, admin.Ask("ACL", "SAVE") + admin.Ask("ACL", "SETUSER", "a", "reset") + admin.Ask("ACL", "LOAD"));
        Assert.Equal(before, admin.Ask("ACL", "LIST"));
    }

    /// <summary>The entries of this node have level 1.</summary>
    [Fact]
    public void LevelOneKeepsItsReplies()
    {
        using var node = new LoneNode { Level = ClusterLevel.First };
        using var admin = node.Connect();
        Assert.Equal("-ERR Error in ACL SETUSER modifier 'alldbs': Syntax error\r\n", admin.Ask("ACL", "SETUSER", "a", "alldbs"));
        for (var (i, length) = (0, 60_000); length > 0; i++)
        {
            length = admin.Ask("ACL", "SETUSER", $"u{i}", "~" + new string('k', length)) == Ok ? length : length / 2;
        }

        Assert.Equal(Ok, admin.Ask("CONFIG", "SET", "requirepass", "pw"));
        Assert.True(node.Services.Node.Users.Default.Rights.IsOpen);
    }

    [Fact]
    public void UserLinesAndRequirepassMustAgree()
    {
        var users = new UserDirectory();
        Assert.True(Read("pw", "a on").AreStricterThan(users));
        Assert.True(Read("pw", $"default on #{Hash}").AreStricterThan(users));
        Assert.False(Read("", "a on").AreStricterThan(users));
        Assert.StartsWith("conf:2: ", Assert.Throws<TextFileException>(() => Read("pw", "a on", "default on nopass")).Message, StringComparison.Ordinal);
        Assert.StartsWith("conf:2: Duplicate", Assert.Throws<TextFileException>(() => Read("", "a on", "a off")).Message, StringComparison.Ordinal);

        static FirstUsers Read(string password, params string[] lines) => FirstUsers.Read(new SecurityOptions
        {
            Password = password,
            UserLines = [.. lines.Select(static (line, i) => new UserLine($"conf:{i + 1}", [.. line.Split(' ').Select(Wire.Bytes)]))],
        });
    }

    private static string Bulky(string prefix, int count) =>
        string.Concat(Enumerable.Range(0, count).Select(i => $"user {prefix}{i} ~{new string('k', 63_000)}\n"));

    private string Load(LoneNode.LoneClient client, string text)
    {
        File.WriteAllText(FilePath, text);
        return client.Say("ACL", "LOAD");
    }

    private LoneNode NewNode()
    {
        var node = new LoneNode();
        var control = (FakeNode)node.Services.Node;
        control.SettingList.Add(new("aclfile", FilePath));
        return node;
    }
}
