using System.CommandLine;

namespace KvNode.Server.Options;

/// <summary>The arguments of <c>kvnode recover</c>.</summary>
internal static class RecoverArguments
{
    private const string Force = "--force-new-cluster";

    public static ToolCommand Describe(FlagTable flags) => new("recover", "Make a stopped node a cluster of its own, when a majority is gone for good or its log is lost.")
    {
        Usage = $"{Force} [flags]",
        Options = { ToolCommand.Switch(Force, "Required. It accepts the loss of all writes that only the other nodes or a lost log have.") },
        Inherited = [flags.Config, flags.Data, flags.LogDirectory, flags.Address, flags.Advertise],
        Details = "Give it the directories and the address of the node. See docs/recovery.md.",
        Examples = [$"recover {Force} --data /var/lib/kvnode --advertise 10.0.0.1:4920"],
        Read = Read,
    };

    private static Invocation Read(ParseResult result, FlagValues node) => result.GetValue<bool>(Force)
        ? new Invocation.Recover(node.DataDirectory, node.LogDirectory, node.Advertise)
        : new Invocation.Refuse(
            $"recover needs {Force}: it makes this node a cluster of its own, and what only the other nodes "
            + "have is lost. It is for when a majority of the nodes is gone for good");
}
