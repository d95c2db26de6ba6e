using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>The errors of the front, and the kinds of those that shards give it.</summary>
/// <remarks>Client libraries take some of Redis's words to mean that the whole server has run nothing, and send the whole pipeline again. go-redis does so if
/// the first reply is CLUSTERDOWN, TRYAGAIN, LOADING, MASTERDOWN or NOREPLICAS, and redis-py if any reply is LOADING. Here the other commands of that pipeline
/// run at healthy shards, and the front cannot know where a pipeline ends. So it says SHARDDOWN and RETRY, which no library knows.</remarks>
internal static class FrontErrors
{
    public const string Unknown = "UNKNOWN the link to another shard broke, the write may or may not take effect";

    public const string Overtaken = "RETRY The command was not executed, because its shard changed while later commands of the pipeline ran";

    public const string StillMoving = "RETRY The command was not executed, because its slot is being handed over between shards";

    public const string StillChanging = "RETRY The keys changed during each attempt to read them from several shards; give them one hash tag, or list them in loose-keys";

    public const string Ownerless = "SHARDDOWN Hash slot not served";

    public const string Silence = "it is silent";

    private static readonly byte[] NoOwner = Encoding.ASCII.GetBytes(ShardCheck.NoOwner);
    private static readonly byte[] NoOwnerAtExec = RespError.ExecRefused([(byte)'-', .. NoOwner]);

    /// <summary>In place of an error, for a <see cref="Request.IsPublish"/>.</summary>
    public static ReadOnlySpan<byte> NoReceivers => ":0\r\n"u8;

    public static string Unreachable(string shard, string? problem) => $"SHARDDOWN Shard {shard} is unavailable: {problem ?? Silence}";

    public static string Unanswered(string shard) => $"UNKNOWN shard {shard} has not answered in time, the write may or may not take effect";

    /// <summary>A shard's error in the words of the balancer port.</summary>
    /// <returns>Null: no library repeats a pipeline after this error.</returns>
    public static string? Reword(string shard, ReadOnlySpan<byte> error)
    {
        if (error.StartsWith("-TRYAGAIN "u8))
        {
            return $"RETRY Shard {shard}: {ReasonIn(error)}";
        }

        if (RespError.Is(error, NoOwner))
        {
            return Ownerless;
        }

        var isDown = error.StartsWith("-CLUSTERDOWN "u8) || error.StartsWith("-LOADING "u8) || error.StartsWith("-MASTERDOWN "u8) || error.StartsWith("-NOREPLICAS "u8);
        return isDown ? Unreachable(shard, ReasonIn(error)) : null;
    }

    /// <summary>The text of an error after its first word.</summary>
    public static string ReasonIn(ReadOnlySpan<byte> error) => Encoding.UTF8.GetString(error[(error.IndexOf((byte)' ') + 1)..^2]);

    public static string PartlyDone(ReadOnlySpan<byte> error) =>
        $"UNKNOWN the write was split over shards, and only some parts may have taken effect: {Encoding.UTF8.GetString(error[1..^2])}";

    public static bool IsMoved(ReadOnlySpan<byte> reply) => reply.StartsWith("-MOVED "u8);

    public static bool IsNoScript(ReadOnlySpan<byte> reply) => reply.StartsWith("-NOSCRIPT "u8);

    /// <summary>The shard knows no owner of the slot of a command, or of a transaction.</summary>
    public static bool IsOwnerless(ReadOnlySpan<byte> error) => RespError.Is(error, NoOwner) || RespError.Is(error, NoOwnerAtExec);

    /// <summary>The shard has not run the command, and the front should send it again.</summary>
    public static bool IsRefusal(ReadOnlySpan<byte> reply) => IsMoved(reply) || reply.StartsWith(ShardCheck.AnchoredError) || reply.StartsWith(RunOrder.Again);

    /// <summary>The reply is no verdict of the shard on the command: that has not run, or its outcome is unknown.</summary>
    public static bool IsFailure(ReadOnlySpan<byte> reply) => reply.StartsWith("-SHARDDOWN "u8) || reply.StartsWith("-RETRY "u8)
        || OutcomeError.IsUnavailable(reply) || reply.StartsWith("-TRYAGAIN "u8);

    /// <summary>The error is about the shard or the user, and not about the keys.</summary>
    public static bool IsOfShard(ReadOnlySpan<byte> reply) => IsFailure(reply) || reply.StartsWith("-NOPERM "u8);
}
