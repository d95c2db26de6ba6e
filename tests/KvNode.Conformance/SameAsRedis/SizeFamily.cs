namespace KvNode.Conformance.SameAsRedis;

/// <summary>Collections on both sides of the sizes up to which they live in their head: 128 entries, 512 bytes, and 270 bytes of one name or value.</summary>
internal static class SizeFamily
{
    // Number and length of the members. An entry has 1 to 3 bytes more, and a score 8.
    private static readonly (int Count, int Length)[] Sizes =
    [
        (127, 2), (128, 2), (129, 2), (1280, 3), (32, 7), (33, 7), (34, 7), (64, 7), (65, 7), (640, 7), (2, 14), (2, 15), (1, 270), (1, 271), (2, 2700),
    ];

    public static Family Family { get; } = new(
        "sizes",
        [.. Sizes.SelectMany(static size => Scripts([.. Enumerable.Range(1, size.Count).Select(i => $"{i:x}".PadLeft(size.Length, '0'))]))],
        [
            "HSET h{count} {wide} {wide} {wide} {text}", "HDEL h{count} {wide} {wide}", "HGETALL h{count}", "COPY h{count} h{count} REPLACE", "DEL h{count}",
            "SADD s{count} {wide} {wide} {wide}", "SREM s{count} {wide}", "SMOVE s{count} s{count} {wide}", "SUNIONSTORE s{count} s{count} s{count}",
            "SINTERSTORE s{count} s{count} s{count}", "SMEMBERS s{count}", "ZADD z{count} {score} {wide} {score} {wide} {score} {wide}", "ZPOPMIN z{count}",
            "ZRANK z{count} {wide}", "ZRANGESTORE z{count} z{count} {int} -1", "ZRANGE z{count} 0 -1 WITHSCORES", "LPUSH l{count} {wide} {wide} {wide}",
            "LINSERT l{count} {place} {wide} {wide}", "LREM l{count} {int} {wide}", "LSET l{count} {int} {wide}", "LMOVE l{count} l{count} {side} {side}",
            "LTRIM l{count} {count} {int}", "LRANGE l{count} 0 -1",
        ]);

    /// <summary>Each makes a collection, reads it, lets it grow and shrink, and reads it again.</summary>
    private static string[] Scripts(string[] members)
    {
        var (all, first, last) = (string.Join(' ', members), members[0], members[^1]);
        return
        [
            Script(
                $"HSET k {string.Join(' ', members.Select(static member => $"{member} ''"))}",
                $"HLEN k; HMGET k {all} x; HEXISTS k {last}",
                $"HSET k {first} {last} x y; HINCRBY k n 5", $"HDEL k x n {last}", $"HDEL k {all}"),
            Script(
                $"SADD k {all}",
                $"SCARD k; SORT k ALPHA; SMISMEMBER k {first} x {last}",
                "SADD k x; SUNIONSTORE k k k", $"SMOVE k other {last}; SDIFFSTORE k k other", $"SREM k x {all}"),
            Script(
                $"ZADD k {string.Join(' ', members.Select(static (member, i) => $"{i % 7} {member}"))}",
                $"ZRANGE k 0 -1 WITHSCORES; ZREVRANGEBYSCORE k (5 1 LIMIT 1 9; ZRANK k {last}; ZSCORE k {first}; ZCOUNT k 2 4",
                $"ZADD k 3 x -1 {last}; ZINCRBY k 9 {first}", "ZPOPMAX k 2; ZREMRANGEBYRANK k 3 5", "ZREMRANGEBYSCORE k -inf +inf"),
            Script(
                $"RPUSH k {all}",
                $"LRANGE k 0 -1; LINDEX k -1; LPOS k {last}",
                $"LINSERT k AFTER {members[members.Length / 2]} x; LPUSH k y; LSET k 0 {last}", $"LMOVE k k LEFT RIGHT; LREM k 0 {last}; LTRIM k 1 9", "LPOP k 99"),
        ];
    }

    private static string Script(string make, string read, string grow, string shrink, string empty) =>
        $"{make}; {read}; COPY k c; EXPIRE c 9999; {grow}; {read}; {shrink}; {read}; {empty}; EXISTS k; RENAME c k; {read}";
}
