using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>A program queues 40 jobs, of which each fourth is delayed and each fifth fails once. Then a large value takes the data over its limit, and
/// the workers go on. When the value is deleted, each job must be done or still queued. These libraries move a job by a script that removes it first.</summary>
public sealed class MaxMemoryQueueTests
{
    [Theory]
    [InlineData("node", "bull-maxmemory.js", "bull")]
    [InlineData("node", "bull-maxmemory.js", "bullmq")]
    [InlineData("php", "laravel_maxmemory.php")]
    public void NoJobIsLostAtMaxmemory(string interpreter, string script, params string[] arguments) =>
        Run(["--maxmemory", "1mb"], interpreter, script, arguments);

    [Theory]
    [InlineData("node", "bull-maxmemory.js", "bull")]
    [InlineData("node", "bull-maxmemory.js", "bullmq")]
    [InlineData("php", "laravel_maxmemory.php")]
    public void NoJobIsLostInAFullNamespace(string interpreter, string script, params string[] arguments) =>
        Run(["--namespace-jobs", "bull:* queues:* maxmemory=1mb"], interpreter, script, arguments);

    /// <summary>At level 7, plain <c>maxmemory</c> can still end a script in its middle. The upgrade notes name this remedy.</summary>
    [Fact]
    public void AnyLimitedNamespaceProtectsAClusterThatIsHeldAtLevelSeven() => Run(
        ["--hold-cluster-level", "7", "--maxmemory", "1mb", "--namespace-unused", "unused:* maxmemory=1kb"], "node", "bull-maxmemory.js", ["bull"]);

    private static void Run(string[] flags, string interpreter, string script, string[] arguments)
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("maxmemory");
        using var node = NodeProcess.Start(directory.Sub("data"), flags);
        using var client = node.Connect();
        Assert.True(SpinWait.SpinUntil(() => !client.Call("INFO", "namespaces").Text.Contains("counting=1", StringComparison.Ordinal), Nodes.Patience));
        using var program = Libraries.Run(0, interpreter, script, [.. arguments, $"{node.Port}"]);
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
        Assert.Contains("40 of 40 ran", program.OutputText, StringComparison.Ordinal);
    }
}
