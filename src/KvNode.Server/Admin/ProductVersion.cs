using KvNode.Native;

namespace KvNode.Server.Admin;

/// <summary>The server's name and version.</summary>
internal static class ProductVersion
{
    /// <summary>INFO's <c>kvnode_version</c>. Its <c>redis_version</c> is a setting of the cluster.</summary>
    public static string KvNode { get; } =
        typeof(ProductVersion).Assembly.GetName().Version is { } version ? version.ToString(3) : "0.0.0";

    /// <summary>The library that is linked into the native program, or that .NET has loaded.</summary>
    public static string OpenSsl => Platform.OpenSslVersion is { } number ? OpenSslText(number) : "";

    /// <param name="number">0xMNN00PP0 from version 3 on. Version 1 has 0xMNNFFPPS, and shows its patch as a letter.</param>
    private static string OpenSslText(long number)
    {
        var (major, minor, fix, patch) = (number >> 28, (number >> 20) & 0xFF, (number >> 12) & 0xFF, (number >> 4) & 0xFF);
        if (major >= 3)
        {
            return $"{major}.{minor}.{patch}";
        }

        return patch == 0 ? $"{major}.{minor}.{fix}" : $"{major}.{minor}.{fix}{(char)('a' + patch - 1)}";
    }
}
