namespace KvNode.Server.Admin;

/// <summary>The server's name and version.</summary>
internal static class ProductVersion
{
    /// <summary>HELLO and INFO's <c>redis_version</c> say this; INFO's <c>kvnode_version</c> is the program's own.</summary>
    public static string Redis { get; } = RedisVersion.Current.ToString();

    public static string KvNode { get; } =
        typeof(ProductVersion).Assembly.GetName().Version is { } version ? version.ToString(3) : "0.0.0";
}
