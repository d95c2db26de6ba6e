using System.Text.RegularExpressions;
using KvNode.Testing;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>The lines of <c>docs/clients.md</c>, on ports of our own. Each language has a block for one address, and one for a cluster.</summary>
public sealed partial class ConnectTests : IDisposable
{
    private readonly TempDirectory _directory = new("connect");
    private int[] _ports = [];

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task EachLanguageWritesAtOneAddress()
    {
        Libraries.RequireInstalled();
        using var node = Nodes.Start(_directory.Path);
        _ports = [node.Port];
        using var python = Libraries.Run(0, "/usr/bin/python3", "connect.py", WithOurPorts(Blocks("python")[0]));
        using var javaScript = Libraries.Run(0, "node", "connect.js", WithOurPorts(Blocks("js")[0]));
        RequireSuccess(python, javaScript);

        await using var redis = await ConnectionMultiplexer.ConnectAsync(WithOurPorts("127.0.0.1:4920"));
        var visits = await redis.GetDatabase().StringIncrementAsync("visits");
        Assert.Equal(3, visits);
    }

    [Fact]
    public async Task EachLanguageFollowsTheLeader()
    {
        Libraries.RequireInstalled();
        using var cluster = new ClusterOfThree(_directory.Path, hasSentinels: true);
        _ports = cluster.Ports;
        await using var redis = await ConnectionMultiplexer.ConnectAsync(WithOurPorts("127.0.0.1:4920,127.0.0.1:4921,127.0.0.1:4922,password=secret"));
        using var python = Libraries.Run(0, "/usr/bin/python3", "connect.py", WithOurPorts(Blocks("python")[1]), "failover");
        using var javaScript = Libraries.Run(0, "node", "connect.js", WithOurPorts(Blocks("js")[1]), "failover");
        await Libraries.WaitUntilReadyAsync([python, javaScript]);

        cluster.KillLeader();
        ClusterOfThree.Until(() => TryWrite(redis.GetDatabase()), "StackExchange.Redis has not found the leader");
        RequireSuccess(python, javaScript);
        Assert.Equal(3, cluster.Ask("EXISTS", "csharp", "python", "js").Integer);
    }

    [Fact]
    public void TheLinesOfCSharpAreThoseOfThisFile()
    {
        var source = File.ReadAllText(Path.Combine(Repository.Root, "tests", "KvNode.Clients.Tests", "ConnectTests.cs"));
        var compiled = WrappedLiteral().Replace(source, "${literal}");
        Assert.All(Blocks("csharp").SelectMany(static block => block.Split('\n')), line => Assert.Contains(line, compiled, StringComparison.Ordinal));
    }

    [Fact]
    public void TheHealthCheckIsThatOfTheLibrarysTest()
    {
        var source = File.ReadAllText(Path.Combine(Repository.Root, "tests", "library", "frameworks", "Service.cs"));
        Assert.All(Assert.Single(BlocksIn(Page()[1], "csharp")).Split('\n'), line => Assert.Contains(line, source, StringComparison.Ordinal));
    }

    /// <returns>The part about connections, and the part about health checks.</returns>
    private static string[] Page() => File.ReadAllText(Path.Combine(Repository.Root, "docs", "clients.md")).Split("## Health checks");

    private static string[] BlocksIn(string text, string language) => [.. text.Split($"```{language}\n").Skip(1).Select(static rest => rest.Split("```")[0])];

    private static string[] Blocks(string language)
    {
        var blocks = BlocksIn(Page()[0], language);
        Assert.Equal(2, blocks.Length);
        return blocks;
    }

    private static bool TryWrite(IDatabase database)
    {
        try
        {
            return database.StringSet("csharp", "1");
        }
        catch (Exception e) when (e is RedisException or RedisTimeoutException or RedisCommandException)
        {
            return false;
        }
    }

    private static void RequireSuccess(params ChildProcess[] programs) =>
        Assert.All(programs, static program => Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText));

    private string WithOurPorts(string text) => WrittenPort().Replace(text, port => $"{_ports[port.Value[^1] - '0']}");

    [GeneratedRegex("492[0-2]")]
    private static partial Regex WrittenPort();

    [GeneratedRegex(@"WithOurPorts\((?<literal>""[^""]*"")\)", RegexOptions.ExplicitCapture)]
    private static partial Regex WrappedLiteral();
}
