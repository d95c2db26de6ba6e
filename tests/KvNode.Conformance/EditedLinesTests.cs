using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A single node whose lines for users, <c>--requirepass</c> or <c>rename-command</c> are edited between two starts.</summary>
public sealed class EditedLinesTests : IDisposable
{
    private const string Admin = "user default on >main ~* &* +@all\n";
    private const string Ann = "user ann on >a ~* +@all\n";
    private const string Differ = "The cluster has other users than --requirepass or --acl-file say: ";

    private readonly TempDirectory _directory = new("lines");
    private NodeProcess? _node;
    private string _data = "data";

    private string FilePath => _directory.Sub("lines");

    public void Dispose()
    {
        _node?.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("--acl-file")]
    [InlineData("--config")]
    public void ARemovedUserIsGoneAtTheFirstReplyAndOnlyACommandBringsItBack(string flag)
    {
        string[] flags = [flag, FilePath];
        Restart(Admin + Ann + "user ben on >b ~* +@all\n", flags);
        Assert.Equal("+OK +OK", Ask("AUTH main", "ACL SETUSER made on >m"));

        Restart(Admin + "user ben on >b2 ~b* +@all\nuser cal on >c\n", flags);
        Assert.Equal("-WRONGPASS -WRONGPASS +OK -NOPERM +OK +OK", Ask("AUTH ann a", "AUTH ben b", "AUTH ben b2", "GET k", "AUTH cal c", "AUTH made m"));

        // The first file returns. It removes what it lacks, and gives back no revoked user or password.
        Restart(Admin + Ann + "user ben on >b ~* +@all\n", flags);
        Assert.Equal("-WRONGPASS -WRONGPASS -WRONGPASS -WRONGPASS", Ask("AUTH ann a", "AUTH ben b", "AUTH ben b2", "AUTH cal c"));
        Assert.Contains(Differ + "ann, ben.", _node!.LogWith("Listening on"), StringComparison.Ordinal);
        Assert.Equal("+OK +OK +OK", Ask("AUTH main", flag == "--config" ? "ACL SETUSER ann on >a" : "ACL LOAD", "AUTH ann a"));

        Restart(Admin, flags);
        Assert.Equal("-WRONGPASS", Ask("AUTH ann a"));
    }

    [Fact]
    public void AnEditOfOtherRulesLeavesThePasswordThatACommandHasSet()
    {
        Restart(Admin + Ann, "--acl-file", FilePath);
        Assert.Equal("+OK +OK", Ask("AUTH main", "ACL SETUSER ann >next <a"));
        Restart(Admin + "user ann on >a ~a* +@all\n", "--acl-file", FilePath);
        Assert.Equal("-WRONGPASS +OK -NOPERM", Ask("AUTH ann a", "AUTH ann next", "GET k"));
    }

    [Fact]
    public void TheAclFileWinsOverRequirepassButMustNotOpenTheNode()
    {
        string[] flags = ["--acl-file", FilePath, "--requirepass", "main"];
        Restart(Admin + Ann, flags);
        Assert.Equal("-NOAUTH +OK +OK", Ask("GET k", "AUTH main", "AUTH ann a"));
        Restart("user default on >next ~* &* +@all\n" + Ann, flags);
        Assert.Equal("-WRONGPASS +OK", Ask("AUTH main", "AUTH next"));
        _ = _node!.LogWith("requirepass has no effect");
        foreach (var text in (string[])[Ann, "user default on nopass ~* &* +@all\n"])
        {
            File.WriteAllText(FilePath, text);
            using var refused = NodeProcess.Spawn(new NodeOptions { DataDirectory = _directory.Sub("other"), Arguments = flags }, Ports.Free());
            _ = refused.LogWith("gives the user default no password");
        }
    }

    [Fact]
    public void ALineWithDatabasesOrALimitApplies()
    {
        const string Limited = "user ann on >a ~* db=3 +@all maxclients=5\n";
        Restart(Admin + Ann, "--acl-file", FilePath);
        Restart(Admin + Limited, "--acl-file", FilePath);
        Assert.Equal("+OK -NOPERM +OK nil", Ask("AUTH ann a", "GET k", "SELECT 3", "GET k"));

        // A limit alone is an edit too.
        Restart(Admin + Limited.Replace('5', '1'), "--acl-file", FilePath);
        using var first = _node!.Connect();
        Assert.Equal("+OK", first.Text("AUTH", "ann", "a"));
        Assert.Equal("-ERR", Ask("AUTH ann a"));
    }

    [Fact]
    public void APasswordChangesAndARevokedOneHasALoggedWayBack()
    {
        Restart(text: null, "--requirepass", "one");
        Restart(text: null, "--requirepass", "two");
        Assert.Equal("-WRONGPASS +OK +OK +OK", Ask("AUTH one", "AUTH two", "CONFIG SET requirepass leaked", "CONFIG SET requirepass forgotten"));
        foreach (var flags in (string[][])[["--requirepass", "two"], [], ["--requirepass", "one"], ["--requirepass", "leaked"]])
        {
            Restart(text: null, flags);
            Assert.Equal("-NOAUTH -WRONGPASS -WRONGPASS -WRONGPASS +OK", Ask("GET k", "AUTH one", "AUTH two", "AUTH leaked", "AUTH forgotten"));
        }

        _ = _node!.LogWith("restart most voters with a password that the user has never had");
        Restart(text: null, "--requirepass", "three");
        Assert.Equal("-WRONGPASS +OK", Ask("AUTH forgotten", "AUTH three"));
    }

    [Fact]
    public void AUserWhoseLineHasOnlyARevokedPasswordIsNamedAndANewPasswordLetsItIn()
    {
        string[] flags = ["--acl-file", FilePath];
        foreach (var password in (string[])["one", "two", "one"])
        {
            Restart($"user default on >{password} ~* &* +@all\n", flags);
        }

        _ = _node!.LogWith("have no password left, and cannot log in: default.");
        Restart("user default on >three ~* &* +@all\n", flags);
        Assert.Equal("-WRONGPASS -WRONGPASS +OK", Ask("AUTH one", "AUTH two", "AUTH three"));
    }

    [Fact]
    public void NoLineOpensOrEnablesAUserAndANewUserIsTheWayBackIn()
    {
        string[] flags = ["--acl-file", FilePath];
        Restart(Admin + Ann, flags);
        Restart("user default on nopass ~* &* +@all\n" + Ann, flags);
        Assert.Equal("-NOAUTH +OK +OK", Ask("GET k", "AUTH main", "ACL SETUSER ann off"));
        Restart("user default off\nuser ann on >other ~* +@all\n", flags);
        Restart(Admin + Ann, flags);
        Assert.Equal("-WRONGPASS -WRONGPASS -WRONGPASS", Ask("AUTH main", "AUTH ann a", "AUTH ann other"));
        _ = _node!.LogWith("or with a line for a new user");

        Restart(Admin + "user rescue on >r +@all\n", flags);
        Assert.Equal("+OK +OK +OK", Ask("AUTH rescue r", "ACL LOAD", "AUTH default main"));
    }

    [Theory]
    [InlineData("--acl-file")]
    [InlineData("--config")]
    public void AMissingFlagOrAnEmptyFileRemovesNothing(string flag)
    {
        Restart(Admin + Ann, flag, FilePath);
        Restart("# nothing\n", flag, FilePath);
        Assert.Equal(flag == "--acl-file", _node!.LogWith("Listening on").Contains("users that --acl-file lacks: ann.", StringComparison.Ordinal));
        Assert.Equal("-NOAUTH +OK", Ask("GET k", "AUTH ann a"));
        Restart(text: null);
        Assert.Equal("-NOAUTH +OK", Ask("GET k", "AUTH ann a"));
        Restart("user ben on >b\n", flag, FilePath);
        Assert.Equal("-NOAUTH -WRONGPASS +OK", Ask("GET k", "AUTH ann a", "AUTH main"));
    }

    [Theory]
    [InlineData("--acl-file", "ACL SAVE")]
    [InlineData("--config", "CONFIG REWRITE")]
    public void ALineThatTheNodeHasWrittenUndoesNoLaterCommand(string flag, string save)
    {
        Restart(Admin + Ann, flag, FilePath);
        Assert.Equal(
            "+OK +OK +OK :1 +OK :1 +OK",
            Ask("AUTH main", "ACL SETUSER ben on >b", "ACL SETUSER cal on >c", "ACL DELUSER ann", save, "ACL DELUSER ben", "ACL SETUSER ann on >new"));
        Restart(text: null, flag, FilePath);
        Assert.Equal("-WRONGPASS +OK +OK", Ask("AUTH ben b", "AUTH ann new", "AUTH cal c"));

        Restart(Admin, flag, FilePath);
        Assert.Equal("-WRONGPASS", Ask("AUTH cal c"));
    }

    [Fact]
    public void AclSaveFailsForAReadOnlyFile()
    {
        File.WriteAllText(FilePath, Admin);
        File.SetAttributes(FilePath, FileAttributes.ReadOnly);

        // Root may write any file.
        string[] launcher = Environment.IsPrivilegedProcess ? ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override"] : [];
        _node = NodeProcess.Spawn(new NodeOptions { DataDirectory = _directory.Sub(_data), Arguments = ["--acl-file", FilePath], Launcher = launcher }, Ports.Free());
        _ = _node.LogWith("Listening on");
        Assert.Equal("+OK +OK -ERR +OK", Ask("AUTH main", "ACL SETUSER ann on >a", "ACL SAVE", "AUTH ann a"));
        Assert.Equal(Admin, File.ReadAllText(FilePath));
    }

    [Fact]
    public void ARestoreGetsTheEditsSinceItsBackupAndKeepsItsCommands()
    {
        Restart(Admin + Ann + "user ben on >b\n", "--acl-file", FilePath);
        Assert.Equal("+OK +OK +OK", Ask("AUTH main", "ACL SETUSER ben resetpass >b2", "SAVE"));
        _node!.Kill9();
        _data = "restored";
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", _directory.Sub("data/dump.kvnode"), "--data", _directory.Sub(_data)]);
        Restart(Admin + "user ben on >b\n", "--acl-file", FilePath);
        Assert.Equal("-WRONGPASS -WRONGPASS +OK", Ask("AUTH ann a", "AUTH ben b", "AUTH ben b2"));
    }

    [Fact]
    public void ANewShardLearnsWhichPasswordsAreRevoked()
    {
        Restart(text: null, "--cluster-mode", "--requirepass", "one");
        Restart(text: null, "--cluster-mode", "--requirepass", "two");
        using var old = _node!;
        (_node, _data) = (null, "new");
        Restart(text: null, "--cluster-mode", "--requirepass", "two");
        Assert.Equal("+OK +OK", Ask("AUTH two", $"CLUSTER MEET 127.0.0.1 {old.Port}"));
        Restart(text: null, "--cluster-mode", "--requirepass", "one");
        Assert.Equal("-WRONGPASS +OK", Ask("AUTH one", "AUTH two"));
    }

    [Fact]
    public void RenamesFollowTheirLinesAndOutliveAMissingFlag()
    {
        Restart("maxclients 50\nrename-command DBSIZE \"\"\n", "--config", FilePath);
        Restart("maxclients 50\n", "--config", FilePath);
        Assert.Equal(":0", Ask("DBSIZE"));
        Restart(text: null, "--rename-command", "DBSIZE", "size");
        Restart(text: null);
        Assert.Equal("-ERR :0", Ask("DBSIZE", "size"));
        _ = _node!.LogWith("with --rename-command PING PING");
        Restart(text: null, "--rename-command", "PING", "PING");
        Assert.Equal(":0 +PONG", Ask("DBSIZE", "PING"));
    }

    /// <param name="text">The file's next content; null: it stays.</param>
    private void Restart(string? text, params string[] flags)
    {
        _node?.Dispose();
        if (text is not null)
        {
            File.WriteAllText(FilePath, text);
        }

        _node = NodeProcess.Spawn(new NodeOptions { DataDirectory = _directory.Sub(_data), Arguments = flags }, Ports.Free());
        _ = _node.LogWith("Listening on");
    }

    /// <returns>The first word of each reply.</returns>
    private string Ask(params string[] commands)
    {
        using var client = _node!.Connect();
        return string.Join(' ', commands.Select(command => client.Text([.. command.Split(' ').Select(static word => (RespArgument)word)]).Split(' ')[0]));
    }
}
