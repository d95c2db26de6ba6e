namespace KvNode.Server.Options;

/// <summary>The arguments of <c>kvnode set-aside</c>.</summary>
internal static class SetAsideArguments
{
    public static ToolCommand Describe(FlagTable flags) => new("set-aside", "Move a stopped member's files into a folder, so that its next start joins its cluster as a new node.")
    {
        Usage = "[flags]",
        Options = { flags.Join },
        Inherited = [flags.Config, flags.Data, flags.LogDirectory],
        Details = "It deletes nothing, and says how to get the data out of that folder. It needs `--join` only if no file names the other members any more.",
        Examples = ["set-aside --data /var/lib/kvnode", "set-aside --data /var/lib/kvnode --join 10.0.0.2:4920,10.0.0.3:4920"],
        Read = (result, node) => new Invocation.SetAside(node.DataDirectory, node.LogDirectory, [.. (flags.Join.ValueIn(result) ?? []).Where(one => one != node.Advertise)]),
    };
}
