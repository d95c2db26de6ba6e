namespace KvNode;

/// <summary>Follows symbolic links as the kernel does.</summary>
/// <remarks>.NET's <c>ResolveLinkTarget</c> removes each <c>..</c> of a target from the text of the path. That names another file if a directory on the way is a link.</remarks>
public static class RealPath
{
    // Linux follows no more in one path.
    private const int LinksMax = 40;

    /// <summary>The absolute path of the file that .NET opens under this name, without symbolic links as far as it exists.</summary>
    public static string Of(string path)
    {
        var linksLeft = LinksMax;
        return Walk(directory: "", Path.GetFullPath(path), ref linksLeft);
    }

    /// <param name="directory">A real path, at which a relative one begins.</param>
    private static string Walk(string directory, string path, ref int linksLeft)
    {
        var root = Path.GetPathRoot(path) ?? "";
        var reached = root.Length > 0 ? root : directory;
        foreach (var name in path[root.Length..].Split([Path.DirectorySeparatorChar, Path.AltDirectorySeparatorChar], StringSplitOptions.RemoveEmptyEntries))
        {
            var next = Path.GetFullPath(Path.Join(reached, name));
            if (linksLeft > 0 && new FileInfo(next).LinkTarget is { } target)
            {
                linksLeft--;
                next = Walk(reached, target, ref linksLeft);
            }

            reached = next;
        }

        return reached;
    }
}
