using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>The errors of the front, and the kinds of those that shards give it.</summary>
internal static class FrontErrors
{
    public const string Unknown = "UNKNOWN the link to another shard broke, the write may or may not take effect";

    public const string Overtaken = "TRYAGAIN The command was not executed, because its shard changed while later commands of the pipeline ran";

    public const string StillMoving = "TRYAGAIN The command was not executed, because its slot is being handed over between shards";

    public const string StillChanging = "TRYAGAIN The keys changed during each attempt to read them from several shards; give them one hash tag, or list them in loose-keys";

    public const string Ownerless = "CLUSTERDOWN Hash slot not served";

    /// <summary>In place of an error, for a <see cref="Request.IsPublish"/>.</summary>
    public static ReadOnlySpan<byte> NoReceivers => ":0\r\n"u8;

    public static string Unreachable(string shard, string? problem) => $"CLUSTERDOWN No member of shard {shard} answers ({problem ?? "it is silent"})";

    public static string PartlyDone(ReadOnlySpan<byte> error) =>
        $"UNKNOWN the write was split over shards, and only some parts may have taken effect: {Encoding.UTF8.GetString(error[1..^2])}";

    public static bool IsMoved(ReadOnlySpan<byte> reply) => reply.StartsWith("-MOVED "u8);

    /// <summary>The shard has not run the command, and the front should send it again.</summary>
    public static bool IsRefusal(ReadOnlySpan<byte> reply) => IsMoved(reply) || reply.StartsWith(ShardCheck.AnchoredError) || reply.StartsWith(RunOrder.Again);

    /// <summary>The error is about the shard or the user, and not about the keys.</summary>
    public static bool IsOfShard(ReadOnlySpan<byte> reply) => OutcomeError.IsUnavailable(reply) || reply.StartsWith("-TRYAGAIN "u8) || reply.StartsWith("-NOPERM "u8);
}
