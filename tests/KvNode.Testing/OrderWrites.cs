namespace KvNode.Testing;

/// <summary>Random writes that decide the order of small hashes, sets and sorted sets. Some values come close to Redis's limits, or pass them.</summary>
public sealed class OrderWrites(Random random)
{
    public static IReadOnlyList<string> Keys { get; } = ["h0", "h1", "h2", "s0", "s1", "s2", "s3", "s4", "z0"];

    /// <summary>False: all values stay compact in Redis.</summary>
    public bool ReachesLimits { get; init; }

    public string Hash => $"h{random.Next(3)}";

    public string Set => $"s{random.Next(5)}";

    public string Sets => Several(() => Set);

    private string Field => $"f{random.Next(12)}";

    private string Member => random.Next(5) == 0 ? $"m{random.Next(6)}" : $"{random.Next(-4, 14)}";

    private string Time => $"{4_000_000_000_000 + random.Next(3)}";

    /// <summary>The command that lists all of a key.</summary>
    public static string ReadOf(string key) => key[0] switch
    {
        'h' => $"HGETALL {key}",
        's' => $"SMEMBERS {key}",
        _ => $"ZSCAN {key} 0",
    };

    public string Next() => random.Next(ReachesLimits ? 29 : 27) switch
    {
        0 or 1 => $"HSET {Hash} {Several(() => $"{Field} {random.Next(9)}")}",
        2 => $"HSETNX {Hash} {Field} {new string('v', 64)}",
        3 => $"HINCRBY {Hash} {Field} 1",
        4 => $"HINCRBYFLOAT {Hash} {Field} 2",
        5 => $"HDEL {Hash} {Several(() => Field)}",
        6 => $"HPEXPIREAT {Hash} {Time} FIELDS 3 {Field} {Field} {Field}",
        7 => $"HPERSIST {Hash} FIELDS 2 {Field} {Field}",
        8 => $"HSETEX {Hash} {OneOf($"PXAT {Time} ", "KEEPTTL ", "")}FIELDS 2 {Field} 1 {Field} 2",
        9 => $"HGETEX {Hash} {OneOf($"PXAT {Time}", "PERSIST", "PXAT 1")} FIELDS 1 {Field}",
        10 => $"HGETDEL {Hash} FIELDS 1 {Field}",
        11 => $"COPY {OneOf($"{Hash} {Hash}", $"{Set} {Set}")} REPLACE",
        12 => $"RENAME {OneOf($"{Hash} {Hash}", $"{Set} {Set}")}",
        13 => OneOf($"PEXPIREAT {Hash} {Time}", $"PEXPIREAT {Set} {Time}", $"PERSIST {Hash}", $"DEL {Set}"),
        >= 14 and <= 18 => $"SADD {Set} {Several(() => Member)}",
        19 => $"SREM {Set} {Several(() => Member)}",
        20 => $"SREM {Set} m0 m1 m2 m3 m4",
        21 => $"SMOVE {Set} {Set} {Member}",
        22 => $"SUNIONSTORE {Set} {Sets}",
        23 => $"SINTERSTORE {Set} {Sets}",
        24 => $"SDIFFSTORE {Set} {Sets}",
        25 => $"ZADD z0 {random.Next(-3, 4)} {Member}",
        26 => $"ZREM z0 {Member}",
        _ => NearLimit(),
    };

    private string NearLimit() => random.Next(8) switch
    {
        0 => $"HSET {Hash} {Many(250, static i => $"g{i} v")}",
        1 => $"HSET {Hash} {Many(505, static i => $"g{i} v")}",
        2 => $"SADD {Set} {Many(120, static i => $"{i * 7}")}",
        3 => $"SADD {Set} {Many(505, static i => $"{i - 99}")}",
        4 => $"HSET {Hash} {Field} {new string('v', 65)}",
        5 => $"SADD {Set} {new string('m', random.Next(64, 66))}",
        _ => $"SADD {Set} {OneOf("007", "-0", "+1", "9223372036854775807", "-9223372036854775808", "9223372036854775808")}",
    };

    private string OneOf(params string[] choices) => choices[random.Next(choices.Length)];

    private string Several(Func<string> word) => string.Join(' ', Enumerable.Range(0, random.Next(1, 5)).Select(_ => word()));

    private string Many(int count, Func<int, string> word) => string.Join(' ', Enumerable.Range(0, count).OrderBy(_ => random.Next()).Select(word));
}
