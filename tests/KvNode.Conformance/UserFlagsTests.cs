using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>The flags that give a cluster its users.</summary>
public sealed class UserFlagsTests : IDisposable
{
    private const string NoAuth = "-NOAUTH Authentication required.";

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new("users");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ThePasswordCountsForAClusterThatHasKeysAndNoUsersYet()
    {
        using (var node = Start())
        using (var client = node.Connect())
        {
            Assert.Equal("+OK", client.Text("SET", "k", "v"));
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        using var again = Start("--requirepass", "first");
        using var later = again.Connect();
        Assert.Equal(NoAuth, later.Text("GET", "k"));
        Assert.Equal("+OK", later.Text("AUTH", "first"));
        Assert.Equal("\"v\"", later.Text("GET", "k"));
    }

    [Fact]
    public void AnUnchangedPasswordUndoesNoCommand()
    {
        using (var node = Start("--requirepass", "first"))
        using (var client = node.Connect())
        {
            Assert.Equal(NoAuth, client.Text("GET", "k"));
            Assert.Equal("+OK", client.Text("AUTH", "first"));
            Assert.Equal("+OK", client.Text("CONFIG", "SET", "requirepass", "second"));
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        using var again = Start("--requirepass", "first");
        using var later = again.Connect();
        Assert.StartsWith("-WRONGPASS", later.Text("AUTH", "first"), StringComparison.Ordinal);
        Assert.Equal("+OK", later.Text("AUTH", "second"));
        _ = again.LogWith("The cluster has other users than --requirepass or --acl-file say");
        Assert.Equal("+OK", later.Text("CONFIG", "SET", "requirepass", ""));
        using var stranger = again.Connect();
        Assert.Equal("+PONG", stranger.Text("PING"));
    }

    [Fact]
    public void TheFileCountsWhenTheClusterBeginsAndWhenAclLoadSaysSo()
    {
        var file = _directory.Sub("users.acl");
        File.WriteAllText(file, "user ann on >pw ~a* +@all\n\nuser ben on nopass +get (~x +set)\n");
        using var node = Start("--acl-file", file);
        using var client = node.Connect();
        Assert.Equal("[\"ann\", \"ben\", \"default\"]", client.Text("ACL", "USERS"));
        File.WriteAllText(file, "user ann on >pw ~b* +@all\nuser\n");
        Assert.Contains("users.acl:2 should start with user keyword", client.Text("ACL", "LOAD"), StringComparison.Ordinal);
        File.WriteAllText(file, "user ann on >pw ~b* +@all\n");
        Assert.Equal("+OK", client.Text("ACL", "LOAD"));
        Assert.Equal("[\"ann\", \"default\"]", client.Text("ACL", "USERS"));
        Assert.Equal("+OK", client.Text("AUTH", "ann", "pw"));
        Assert.StartsWith("-NOPERM", client.Text("GET", "a"), StringComparison.Ordinal);
        Assert.Equal("nil", client.Text("GET", "b"));
    }

    [Fact]
    public void AUserThatTheFileSwitchesOffLosesItsConnections()
    {
        var file = _directory.Sub("users.acl");
        File.WriteAllText(file, "user ann on >pw ~* +@all\nuser ben on >pw ~* +@all\n");
        using var node = Start("--acl-file", file);
        using var ann = node.Connect();
        using var ben = node.Connect();
        Assert.Equal(("+OK", "+OK"), (ann.Text("AUTH", "ann", "pw"), ben.Text("AUTH", "ben", "pw")));
        File.WriteAllText(file, "user ann off >pw ~* +@all\nuser ben on >next ~* +@all\n");
        Assert.Equal("+OK", ben.Text("ACL", "LOAD"));
        _ = Assert.ThrowsAny<IOException>(() => ann.Text("ACL", "SETUSER", "ann", "on"));
        Assert.Contains("user ann off", ben.Text("ACL", "LIST"), StringComparison.Ordinal);
        Assert.Equal(("+OK", "+OK"), (ben.Text("ACL", "SETUSER", "ann", "on"), ben.Text("AUTH", "ann", "pw")));
    }

    [Fact]
    public void ADeletedUserOfTheFileDoesNotComeBack()
    {
        var file = _directory.Sub("users.acl");
        File.WriteAllText(file, "user ann on >pw ~* +@all\n");
        using (var node = Start("--acl-file", file))
        using (var client = node.Connect())
        {
            Assert.Equal(":1", client.Text("ACL", "DELUSER", "ann"));
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        using var again = Start("--acl-file", file);
        using var later = again.Connect();
        Assert.Equal("[\"default\"]", later.Text("ACL", "USERS"));
    }

    [Theory]
    [InlineData("user default on >main ~* &* +@all allkey\n", "users.acl:1: ")]
    [InlineData("user default on >main ~* &* +@all\nuser ann on ~* ~a\n", "users.acl:2: ")]
    [InlineData("", "names no user")]
    public void AWrongFileStopsTheStartAndTheCorrectedOneCounts(string text, string message)
    {
        var file = _directory.Sub("users.acl");
        File.WriteAllText(file, text);
        using (var refused = Spawn("data", Ports.Free(), "--acl-file", file))
        {
            Assert.Equal(ExitCodes.Usage, refused.WaitForExit());
            _ = refused.LogWith(message);
        }

        File.WriteAllText(file, "# users\ruser default on >main ~* &* alldbs +@all # admin\ruser ann on +@all -restore-asking\r");
        using var node = Start("--acl-file", file);
        using var client = node.Connect();
        Assert.Equal(NoAuth, client.Text("GET", "k"));
        Assert.Equal("+OK", client.Text("AUTH", "main"));
        Assert.Equal("[\"ann\", \"default\"]", client.Text("ACL", "USERS"));
    }

    [Fact]
    public void APasswordThatIsAddedToTheFileCountsWhileTheClusterHasNone()
    {
        var file = _directory.Sub("users.acl");
        File.WriteAllText(file, "user ann on >old +@all\n");
        using (var node = Start("--acl-file", file))
        using (var client = node.Connect())
        {
            _ = node.LogWith("has no line for the user default");
            Assert.Equal("+OK", client.Text("ACL", "SETUSER", "ann", "resetpass", ">new"));
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        File.AppendAllText(file, "user default off\nuser ben on >pw +@all\n");
        using var again = Start("--acl-file", file);
        using var later = again.Connect();
        Assert.Equal(NoAuth, later.Text("GET", "k"));
        Assert.Equal("+OK", later.Text("AUTH", "ben", "pw"));
        Assert.Equal("+OK", later.Text("AUTH", "ann", "new"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ANodeThatJoinsServesNobodyUntilItKnowsTheUsersAndChangesNone(bool hasPassword)
    {
        var port = Ports.Free();
        using var joiner = Spawn("joiner", Ports.Free(), "--join", $"127.0.0.1:{port}", "--requirepass", "pw", "--leader-wait", "1000");
        _ = joiner.LogWith("Listening on");
        using var early = joiner.Connect();
        using var guesser = joiner.Connect();
        Assert.StartsWith("-LOADING", early.Text("PING"), StringComparison.Ordinal);
        Assert.StartsWith("-LOADING", guesser.Text("AUTH", "default", "guess"), StringComparison.Ordinal);

        using var first = Spawn("first", port, hasPassword ? ["--requirepass", "pw"] : []);
        Assert.True(SpinWait.SpinUntil(() => !early.Text("PING").StartsWith("-LOADING", StringComparison.Ordinal), Patience), joiner.ErrorText);
        if (hasPassword)
        {
            Assert.Equal(NoAuth, early.Text("GET", "k"));
            Assert.Equal("+OK", early.Text("AUTH", "pw"));
        }
        else
        {
            _ = joiner.LogWith("this cluster serves clients without a password");
        }

        using var stranger = first.Connect();
        Assert.Equal(hasPassword ? NoAuth : ":0", stranger.Text("EXISTS", "k"));
    }

    [Fact]
    public void AClientThatCameBeforeTheClustersPasswordDoesNotStayLoggedIn()
    {
        var port = Ports.Free();
        using var joiner = Spawn("joiner", Ports.Free(), "--join", $"127.0.0.1:{port}");
        _ = joiner.LogWith("Listening on");
        using var early = joiner.Connect();
        Assert.Equal("+PONG", early.Text("PING"));

        using var first = Spawn("first", port, "--requirepass", "pw");
        _ = joiner.LogWith("is a voter");
        Assert.Equal(NoAuth, early.Text("GET", "k"));
    }

    [Fact]
    public async Task ARequestOverHttpWaitsForTheClustersUsers()
    {
        var (port, httpPort) = (Ports.Free(), Ports.Free());
        using var joiner = Spawn("joiner", Ports.Free(), "--join", $"127.0.0.1:{port}", "--http", $"127.0.0.1:{httpPort}", "--leader-wait", "60000");
        _ = joiner.LogWith($"127.0.0.1:{httpPort}");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var write = StatusAsync("SET/k/v");
        Assert.Equal((200, 503, 200), (await StatusAsync("livez"), await StatusAsync("readyz"), await StatusAsync("metrics")));

        using var first = Spawn("first", port, "--requirepass", "pw");
        Assert.Equal(401, await write);

        async Task<int> StatusAsync(string path)
        {
            using var response = await http.GetAsync(new Uri($"http://127.0.0.1:{httpPort}/{path}"), TestContext.Current.CancellationToken);
            return (int)response.StatusCode;
        }
    }

    [Fact]
    public void ConfigSetSaysOkOnlyForAPasswordThatCounts()
    {
        using var node = Start();
        using var client = node.Connect();

        // The users leave no room for a password.
        for (var (i, length) = (0, 60_000); length > 0; i++)
        {
            length = client.Text("ACL", "SETUSER", $"u{i}", "~" + new string('k', length)) == "+OK" ? length : length / 2;
        }

        Assert.Contains("too long", client.Text("CONFIG", "SET", "requirepass", "pw"), StringComparison.Ordinal);
        Assert.Equal(":1", client.Text("ACL", "DELUSER", "u0"));

        // As a rule, this password would remove a hash.
        var password = "!" + new string('a', 64);
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "requirepass", password));
        using var stranger = node.Connect();
        Assert.Equal(NoAuth, stranger.Text("PING"));
        Assert.Equal("+OK", stranger.Text("AUTH", password));
    }

    private NodeProcess Spawn(string name, int port, params string[] arguments) =>
        NodeProcess.Spawn(new NodeOptions { DataDirectory = _directory.Sub(name), Arguments = arguments }, port);

    private NodeProcess Start(params string[] arguments)
    {
        var node = Spawn("data", Ports.Free(), arguments);
        _ = node.LogWith("Listening on");
        return node;
    }
}
