namespace KvNode.Server.Front;

/// <summary>One shard's answer to a change of users, functions, scripts or settings.</summary>
/// <param name="Reply">Null: the shard has not answered, or could not run the command.</param>
/// <param name="State">The items that the change names, as the shard has them afterwards. Null: it has not said.</param>
internal sealed record ShardAnswer(ulong Shard, byte[]? Reply, string? State)
{
    public bool HasSucceeded => Reply is [not (byte)'-', ..];
}

/// <summary>Decides the reply to a change that all shards must run. It has no state, clock or socket.</summary>
/// <remarks>The state counts, and not the replies. A FUNCTION LOAD that is repeated after a failure finds its library at some shards, and that is a success.</remarks>
internal static class Agreement
{
    /// <summary>The shards that may lack the change. Empty: the client gets <see cref="ReplyOf"/>.</summary>
    public static ulong[] Missed(IReadOnlyList<ShardAnswer> answers)
    {
        var succeeded = answers.FirstOrDefault(static answer => answer is { HasSucceeded: true, State: not null });
        if (!answers.Any(static answer => answer.HasSucceeded))
        {
            return [.. answers.Where(static answer => answer.Reply is null).Select(static answer => answer.Shard)];
        }

        return [.. answers.Where(answer => answer.State is null || answer.State != succeeded?.State).Select(static answer => answer.Shard)];
    }

    /// <summary>The error if all have refused. Else a success, and of counts the greatest.</summary>
    public static byte[] ReplyOf(IReadOnlyList<ShardAnswer> answers) =>
        answers.Where(static answer => answer.HasSucceeded).MaxBy(static answer => answer.Reply![0] == ':' ? KeySplit.IntegerIn(answer.Reply) : 0)?.Reply
        ?? answers[0].Reply!;
}
