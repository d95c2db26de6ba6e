using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A new or changed definition of a namespace must name its prefixes or its database, by whichever way it arrives.</summary>
public sealed class NamespaceDefinitionTests : IDisposable
{
    private const string Name = "namespace-cache";
    private const string Cache = "cache:* maxmemory=1048576 policy=allkeys-lru";
    private const string Larger = "cache:* maxmemory=2097152 policy=allkeys-lru";
    private const string Cause = "the definition names neither prefixes nor a database";

    private readonly TempDirectory _directory = new("definitions");
    private NodeProcess? _node;

    public static TheoryData<string> Places => ["file", "flag", "variable"];

    private string FilePath => _directory.Sub("redis.conf");

    public void Dispose()
    {
        _node?.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(Cache, "maxmemory=2mb policy=allkeys-lru", Larger)]
    [InlineData(Cache, "MAXMEMORY=2mb", Larger)]
    [InlineData(Cache, "maxmemory=0", "cache:*")]
    [InlineData("a:* b:* db=3", "maxmemory=1kb policy=volatile-ttl", "a:* b:* db=3 maxmemory=1024 policy=volatile-ttl")]
    [InlineData("db=3 maxmemory=1024 policy=noeviction", "maxmemory=1kb", "db=3 maxmemory=1024 policy=noeviction")]
    [InlineData("db=0", "maxmemory=1kb", "db=0 maxmemory=1024 policy=noeviction")]
    [InlineData("", "maxmemory=1kb", "db=0 maxmemory=1024 policy=noeviction")]
    public void ConfigSetRefusesItAndGivesTheWholeDefinition(string present, string sent, string whole)
    {
        Start("flag", definition: null, "--hold-cluster-level", "7");
        using var client = _node!.Connect();
        Assert.Equal("+OK", client.Text("CONFIG", "SET", Name, present));
        var refusal = client.Text("CONFIG", "SET", "slowlog-max-len", 7, "Namespace-Cache", sent);
        Assert.Contains($"'{Name}') - {Cause}", refusal, StringComparison.Ordinal);
        Assert.EndsWith(whole, refusal.TrimEnd('"'), StringComparison.Ordinal);
        Assert.Equal(("+OK", "+QUEUED"), (client.Text("MULTI"), client.Text("CONFIG", "SET", Name, sent)));
        Assert.Contains(Cause, client.Text("EXEC"), StringComparison.Ordinal);
        Assert.Equal((present, "128"), (Setting(Name), Setting("slowlog-max-len")));
        Assert.Equal(("+OK", whole), (client.Text("CONFIG", "SET", Name, whole), Setting(Name)));
    }

    [Fact]
    public void TheLongestDefinitionIsQuotedWholeAndCanBeTypedAsItIs()
    {
        Start("flag", definition: null);
        using var client = _node!.Connect();
        var prefixes = string.Join(' ', Enumerable.Range(10, 32).Select(static i => $"{i}ü\"{new string('x', 251)}*"));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", Name, prefixes));
        var quoted = client.Call("CONFIG", "SET", Name, "maxmemory=1kb").Text.Split(", use ")[1];
        client.SendRaw(System.Text.Encoding.ASCII.GetBytes($"CONFIG SET {Name} {quoted}\r\n"));
        client.Flush();
        Assert.Equal(("+OK", prefixes + " maxmemory=1024 policy=noeviction"), (client.Read().ToString(), Setting(Name)));
    }

    [Fact]
    public void AnUnchangedDefinitionPassesAsItWasTypedAndAsConfigGetShowsIt()
    {
        Start("flag", "* maxmemory=1mb");
        using var client = _node!.Connect();
        Assert.Equal(("+OK", "+OK"), (client.Text("CONFIG", "SET", Name, "maxmemory=1mb"), client.Text("CONFIG", "SET", Name, Setting(Name))));
        var shown = Setting(Name);
        Assert.Equal(("+OK", "+OK"), (client.Text("CONFIG", "SET", Name, ""), client.Text("CONFIG", "SET", Name, shown)));
        Assert.Equal("db=0 maxmemory=1048576 policy=noeviction", Setting(Name));
    }

    /// <summary>The chart passes its settings as variables.</summary>
    [Theory]
    [MemberData(nameof(Places))]
    public void AnEditedLineWithoutItsKeysChangesNoLimit(string place)
    {
        Start(place, Cache);
        Start(place, "maxmemory=2mb policy=allkeys-lru", "--maxmemory", "1gb", "--slowlog-max-len", "7");
        Assert.Contains($"\"{Larger}\"", _node!.LogWith(Cause), StringComparison.Ordinal);
        Assert.Equal((Cache, "0", "7"), (Setting(Name), Setting("maxmemory"), Setting("slowlog-max-len")));
        Start(place, Larger, "--maxmemory", "1gb");
        Assert.Equal((Larger, "1073741824"), (Setting(Name), Setting("maxmemory")));
    }

    /// <summary>A node notes a line in its stored form, so the first start leaves the same notes as release 1.6.0 does for the line without <c>db=0</c>.</summary>
    [Theory]
    [MemberData(nameof(Places))]
    public void AnUnchangedLineKeepsItsMeaningAndUndoesNoConfigSet(string place)
    {
        Start(place, "db=0 maxmemory=1mb");
        Start(place, "maxmemory=1mb", "--maxmemory", "1gb");
        Assert.Equal(("db=0 maxmemory=1048576 policy=noeviction", "1073741824"), (Setting(Name), Setting("maxmemory")));
        Assert.Equal("+OK", Ask("CONFIG", "SET", Name, Cache).ToString());
        Start(place, "maxmemory=1mb", "--maxmemory", "2gb");
        Assert.Equal((Cache, "2147483648"), (Setting(Name), Setting("maxmemory")));
    }

    [Theory]
    [MemberData(nameof(Places))]
    public void ANewClusterDoesNotBeginWithSuchALine(string place)
    {
        var failure = Assert.Throws<NodeStartException>(() => Start(place, "maxmemory=1mb"));
        Assert.Equal(64, failure.ExitCode);
        Assert.Contains(Cause, failure.Message, StringComparison.Ordinal);
        Start(place, Cache);
        Assert.Equal(Cache, Setting(Name));
    }

    [Fact]
    public void ConfigRewriteWritesALineThatANewClusterTakes()
    {
        const string Whole = "db=0 maxmemory=2097152 policy=noeviction";
        Start("file", "db=0 maxmemory=1mb");
        Start("file", "maxmemory=1mb");
        Assert.Equal(("+OK", "+OK"), (Ask("CONFIG", "SET", Name, Whole).ToString(), Ask("CONFIG", "REWRITE").ToString()));
        using var fresh = NodeProcess.Start(_directory.Sub("fresh"), "--config", FilePath);
        using var client = fresh.Connect();
        Assert.Equal(Whole, client.Call("CONFIG", "GET", Name)[1].Text);
    }

    private void Start(string place, string? definition, params string[] flags)
    {
        _node?.Dispose();
        var variables = new Dictionary<string, string>(StringComparer.Ordinal);
        if (place == "file")
        {
            File.WriteAllText(FilePath, $"{Name} {definition}\n");
            flags = [.. flags, "--config", FilePath];
        }
        else if (place == "variable")
        {
            variables["KVNODE_NAMESPACE_CACHE"] = definition!;
        }
        else if (definition is not null)
        {
            flags = [.. flags, "--" + Name, definition];
        }

        _node = NodeProcess.Start(new NodeOptions { DataDirectory = _directory.Sub("data"), Arguments = flags, Environment = variables });
    }

    private RespValue Ask(params RespArgument[] command)
    {
        using var client = _node!.Connect();
        return client.Call(command);
    }

    private string Setting(string name) => Ask("CONFIG", "GET", name).Texts() is [_, var value] ? value : "";
}
