namespace KvNode.Testing;

/// <summary>A btrfs of 4 GB in a sparse file, with quotas turned on and one subvolume. Sizes are written as <c>btrfs</c> takes them.</summary>
public sealed class BtrfsDisk : IDisposable
{
    private const string ParentGroup = "1/1";

    private readonly TempDirectory _directory = new("btrfs");
    private string? _mount;

    public string Subvolume => Path.Combine(_mount!, "volume");

    /// <summary>Skips the test if the kernel has no btrfs or no loop devices, as in a container without privileges.</summary>
    public void Mount()
    {
        TestSkip.UnlessRoot("a btrfs must be mounted");
        var image = _directory.Sub("image");
        using (var file = File.Create(image))
        {
            file.SetLength(4L << 30);
        }

        _ = Tool.RunOk(Tool.Require("mkfs.btrfs"), ["--quiet", image]);
        var mount = Directory.CreateDirectory(_directory.Sub("disk")).FullName;
        if (Tool.Run("mount", ["-t", "btrfs", "-o", "loop", image, mount]) is { ExitCode: not 0 } result)
        {
            TestSkip.Because($"btrfs cannot be mounted here: {result.Errors.Trim()}");
        }

        _mount = mount;
        Btrfs("quota", "enable", mount);
        Btrfs("subvolume", "create", Subvolume);
        Btrfs("qgroup", "create", ParentGroup, mount);
        Btrfs("qgroup", "assign", "0/" + Tool.RunOk("btrfs", ["inspect-internal", "rootid", Subvolume]).Text.Trim(), ParentGroup, mount);
        Btrfs("quota", "rescan", "-w", mount);
    }

    public void Limit(string size) => Btrfs("qgroup", "limit", size, Subvolume);

    /// <summary>Limits a qgroup above the subvolume's own one. Only root can see that this limit applies.</summary>
    public void LimitFromAbove(string size) => Btrfs("qgroup", "limit", size, ParentGroup, Subvolume);

    public void Dispose()
    {
        if (_mount is not null)
        {
            _ = Tool.Run("umount", ["-l", _mount]);
        }

        _directory.Dispose();
    }

    private static void Btrfs(params string[] arguments) => _ = Tool.RunOk("btrfs", arguments);
}
