using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>redis-memory-server starts KvNode by the script of docs/migration.md.</summary>
public sealed class LauncherTests
{
    [Fact]
    public void EachSuiteGetsAnEmptyServer()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("launcher");
        var script = directory.Sub("launch");
        var lines = File.ReadLines(Path.Combine(Repository.Root, "docs/migration.md")).SkipWhile(static line => line != "#!/bin/sh").TakeWhile(static line => line != "```");
        File.WriteAllLines(script, lines);
        _ = Tool.RunOk("chmod", ["+x", script]);
        _ = File.CreateSymbolicLink(directory.Sub("kvnode"), Repository.NodeBinary);
        string[] command =
        [
            $"PATH={directory.Path}:{Environment.GetEnvironmentVariable("PATH")}", $"TMPDIR={directory.Path}", $"REDISMS_SYSTEM_BINARY={script}",
            $"REDISMS_DOWNLOAD_DIR={directory.Path}", $"NODE_PATH={Path.Combine(Libraries.Installed, "node_modules")}",
            "node", Path.Combine(Repository.Root, "tests/KvNode.Clients.Tests/scripts/redis-memory-server.js"),
        ];
        Assert.EndsWith("1 1 1\n", Tool.RunOk("env", command, timeout: Nodes.Patience).Text, StringComparison.Ordinal);
    }
}
