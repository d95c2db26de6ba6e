using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>The recipes of <c>docs/reference/feed.md</c>, as they stand. Each has its own cluster, because it flushes and ends all connections.</summary>
public sealed class FeedRecipeTests
{
    [Theory]
    [InlineData("copy")]
    [InlineData("timers")]
    [InlineData("outbox")]
    public async Task ARecipeMissesNothing(string recipe)
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("feed");
        using var cluster = new ClusterOfThree(directory.Path, "--leader-wait", "60000");
        var page = Path.Combine(Repository.Root, "docs", "reference", "feed.md");
        using var program = Libraries.Run(0, "/usr/bin/python3", "feed_recipes.py", page, recipe, $"{cluster.Ports[1]}", $"{cluster.Ports[2]}");
        await Libraries.WaitUntilReadyAsync([program]);
        cluster.KillLeader();
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
    }
}
