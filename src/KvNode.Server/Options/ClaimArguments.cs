namespace KvNode.Server.Options;

/// <summary>The arguments of <c>kvnode claim</c>.</summary>
internal static class ClaimArguments
{
    public static ToolCommand Describe(FlagTable flags) => new("claim", "Declare a stopped node's directory the only one of its member, and undo its refusal as a copy.")
    {
        Usage = "[flags]",
        Inherited = [flags.Config, flags.Data],
        Details = "Run it only when the member's other directories are gone for good. See docs/recovery.md and docs/copies.md.",
        Examples = ["claim --data /var/lib/kvnode"],
        Read = static (_, node) => new Invocation.Claim(node.DataDirectory),
    };
}
