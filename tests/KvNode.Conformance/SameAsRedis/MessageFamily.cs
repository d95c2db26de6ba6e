namespace KvNode.Conformance.SameAsRedis;

/// <summary>Channels and their subscribers. <see cref="MessageTests"/> compares the messages.</summary>
internal static class MessageFamily
{
    public static Family Family { get; } = new(
        "messages",
        [
            "SUBSCRIBE a b; SUBSCRIBE a; PING; PING hi; GET x; PSUBSCRIBE a* b?; UNSUBSCRIBE a; PUNSUBSCRIBE a*; PUNSUBSCRIBE; UNSUBSCRIBE b; PING; GET x",
            "SUBSCRIBE; PSUBSCRIBE; UNSUBSCRIBE; UNSUBSCRIBE x y; PUNSUBSCRIBE; SUNSUBSCRIBE; SSUBSCRIBE s t; PING; SET a 1; SUNSUBSCRIBE s t; SET a 1",
            "SUBSCRIBE a; CLIENT GETNAME; foo; GET; CONFIG GET x; PING a b; PUBSUB NUMPAT; RESET; GET x; SUBSCRIBE ''; QUIT",
            "PUBLISH a; PUBLISH a b c; PUBLISH a b; SPUBLISH a b; SPUBLISH a; PUBSUB; PUBSUB FOO; PUBSUB CHANNELS; PUBSUB CHANNELS a b; PUBSUB NUMPAT",
            "PUBSUB NUMSUB; PUBSUB NUMSUB a a b; PUBSUB NUMPAT x; PUBSUB SHARDCHANNELS; PUBSUB SHARDCHANNELS a*; PUBSUB SHARDNUMSUB a; RESET x",

            // No script listens to this channel. At a balancer port, a transaction's messages can arrive after its reply, and so in a later script.
            "MULTI; PUBLISH unheard b; SET a 1; PUBLISH unheard c; EXEC; MULTI; SET a 2; RESET; EXEC; GET a; SUBSCRIBE a; MULTI",
            "COMMAND GETKEYS PUBLISH a b; COMMAND GETKEYS SPUBLISH a b; COMMAND GETKEYS SSUBSCRIBE a; COMMAND INFO SUBSCRIBE PUBLISH SPUBLISH RESET",
        ],
        ["PUBLISH {key} {text}", "SPUBLISH {key} {text}", "PUBSUB NUMSUB {key} {key}", "UNSUBSCRIBE {key}", "SET {key} {text}", "GET {key}"]);
}
