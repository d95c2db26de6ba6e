namespace KvNode.Testing;

/// <summary>A small disk that a test can fill. Sizes are written as <c>mount</c> takes them.</summary>
public static class Tmpfs
{
    /// <summary>Skips the test if it may not mount, as in a container without privileges.</summary>
    public static void Mount(string directory, string size)
    {
        TestSkip.UnlessRoot("a tmpfs must be mounted");
        var result = Tool.Run("mount", ["-t", "tmpfs", "-o", $"size={size}", "kvnode-test", directory]);
        if (result.ExitCode != 0)
        {
            TestSkip.ForMissingTool($"tmpfs cannot be mounted here: {result.Errors.Trim()}");
        }
    }

    public static void Resize(string directory, string size) => _ = Tool.RunOk("mount", ["-o", $"remount,size={size}", directory]);
}
