using System.Security.Cryptography;
using System.Text;

namespace KvNode.Testing;

/// <summary>Random commands whose values lie on both sides of the sizes at which the store changes their form, and at ten times those sizes.</summary>
/// <remarks>Each reply has one right order. So a Redis that gets the same commands, by <see cref="ForRedis"/>, must answer the same.</remarks>
public sealed class ThresholdLoad(Random random)
{
    /// <summary>Runs its arguments as commands. The number of its words stands before each.</summary>
    private const string RunAll =
        "local r, i = {}, 1 while i <= #ARGV do local n = tonumber(ARGV[i]) r[#r + 1] = redis.call(unpack(ARGV, i + 1, i + n)) i = i + n + 1 end return r";

    // Its arguments: the command, the key, the number of items, their length, and the words of an item.
    private const string Fill =
        "redis.call('DEL', ARGV[2]) for i = 1, ARGV[3] do local m = string.rep('.', ARGV[4]) .. i "
        + "if ARGV[5] == '1' then redis.call(ARGV[1], ARGV[2], m) else redis.call(ARGV[1], ARGV[2], i, m) end end";

    private const string FillKeys = "for i = 1, ARGV[2] do if i % 9 == 0 then redis.call('SADD', ARGV[1] .. i, i) else redis.call('SET', ARGV[1] .. i, i) end end";
    private const string DeletePattern = "local keys = redis.call('KEYS', ARGV[1]) for _, key in ipairs(keys) do redis.call('DEL', key) end return #keys";

    // An inline head has 128 entries or 512 bytes. Draws use ranks beyond 1,024 items, and ranges beyond 4,096. PDEL has 1,024 single tombstones.
    private static readonly int[] Counts = [2, 20, 50, 128, 128, 1024, 1280, 4096];

    // A head that one command writes has 255 items, of which a sorted set needs two for a member, or about 2,000 bytes.
    private static readonly int[] WholeCounts = [60, 95, 127, 148, 255];
    private static readonly int[] KeyCounts = [1024, 1024, 2048, 10_240];

    // An inline entry has 270 bytes, a key of LMDB 511, and a name of cluster level 1 has 65,536.
    private static readonly int[] NameLengths = [14, 14, 100, 270, 500, 2700, 65_536];

    // A chunk, a string that is copied whole, and a string that is stored whole.
    private static readonly int[] StringLengths = [4, 512, 4076, 4076, 2 * 4076, 16 << 10, 40_760, 160 << 10];

    /// <summary>The commands give no key a time of expiry.</summary>
    public bool IsWithoutExpiry { get; init; }

    /// <summary>Redis has no PDEL.</summary>
    public static string[] ForRedis(string[] command) => command[0] == "PDEL" ? ["EVAL", DeletePattern, "0", command[1]] : command;

    public static string[] ScriptOf(IEnumerable<string[]> commands) => ["EVAL", RunAll, "0", .. commands.SelectMany(static words => words.Prepend($"{words.Length}"))];

    public static RespValue Call(RespClient client, string[] command) => client.Call([.. command.Select(static word => (RespArgument)word)]);

    /// <summary>One line for each key of the selected database: its name, its type, whether it expires, and a hash of its value.</summary>
    public static string[] StateOf(RespClient client)
    {
        string[] keys = [.. client.Call("KEYS", "*").Texts().Order(StringComparer.Ordinal)];
        return [$"{client.Call("DBSIZE")}", .. keys.Chunk(500).SelectMany(some => Describe(client, some))];
    }

    /// <summary>A command that a script may call.</summary>
    public string[] NextPlain() => random.Next(6) switch
    {
        0 => OfString(Key('t')),
        1 => OfHash(Key('h')),
        2 => OfSet(Key('s')),
        3 => OfSortedSet(Key('z')),
        4 => OfList(Key('l')),
        _ => OfKey(NextType()),
    };

    /// <summary>Such a command, or one that makes or deletes many items or keys.</summary>
    public string[] Next()
    {
        var (prefix, type, count) = ($"p{random.Next(2)}:", NextType(), random.Next(60) == 0 ? 40_960 : Near(Counts));
        return random.Next(100) switch
        {
            0 => ["EVAL", FillKeys, "0", prefix, $"{Near(KeyCounts)}"],
            1 => ["PDEL", prefix + ((string[])["*", "*", "1*", "*[1-7]"])[random.Next(4)]],
            2 => ["PDEL", $"{type}[01]"],
            3 => ["SET", prefix + random.Next(1100), "again"],
            4 => ["EXISTS", prefix + random.Next(1100), prefix + random.Next(11_000)],
            5 => ["DBSIZE"],
            6 or 7 => Filling("HSET", 'h', count, words: 2),
            8 or 9 => Filling("SADD", 's', count, words: 1),
            10 or 11 => Filling("ZADD", 'z', count, words: 2),
            12 or 13 => Filling("RPUSH", 'l', count, words: 1),
            14 or 15 => ["RENAME", Key(type), Key(type)],
            16 or 17 => Whole("HSET", 'h', words: 2),
            18 or 19 => Whole("SADD", 's', words: 1),
            20 or 21 => Whole("ZADD", 'z', words: 2),
            22 or 23 => Whole("RPUSH", 'l', words: 1),
            _ => NextPlain(),
        };
    }

    private static string[] Describe(RespClient client, string[] keys)
    {
        Array.ForEach(keys, key => client.Send("TYPE", key));
        client.Flush();
        string[] types = [.. keys.Select(_ => client.Read().Text)];
        foreach (var (key, type) in keys.Zip(types))
        {
            client.Send("TTL", key);
            client.Send(type switch
            {
                "string" => ["GET", key],
                "hash" => ["HGETALL", key],
                "set" => ["SMEMBERS", key],
                "zset" => ["ZRANGE", key, 0, -1, "WITHSCORES"],
                _ => (RespArgument[])["LRANGE", key, 0, -1],
            });
        }

        client.Flush();
        return [.. keys.Zip(types, (key, type) => $"{key} {type} {client.Read().Integer >= 0} {HashOf(type, client.Read())}")];
    }

    private static string HashOf(string type, RespValue value)
    {
        var items = value.Texts().Chunk(type == "hash" ? 2 : 1).Select(static item => string.Join('=', item));
        var text = string.Join(' ', type is "hash" or "set" ? items.Order(StringComparer.Ordinal) : items);
        return Convert.ToHexString(SHA256.HashData(value.Bytes ?? Encoding.UTF8.GetBytes(text)))[..16];
    }

    private string[] Filling(string command, char type, int count, int words) =>
        ["EVAL", Fill, "0", command, Key(type), $"{count}", $"{(count < 100 ? 5 * random.Next(3) : 0)}", $"{words}"];

    private string[] Whole(string command, char type, int words)
    {
        var padding = new string('.', 5 * random.Next(3));
        var items = Enumerable.Range(1, Near(WholeCounts)).SelectMany(i => words == 1 ? (string[])[padding + i] : [$"{i}", padding + i]);
        return ScriptOf([["DEL", $"{type}0"], [command, $"{type}0", .. items]]);
    }

    private string[] OfString(string key) => random.Next(10) switch
    {
        0 => ["SET", key, Text(Length())],
        1 => ["APPEND", key, Text(random.Next(1, 200))],
        2 => ["APPEND", key, Text(Near(StringLengths) / 2)],
        3 => ["SETRANGE", key, $"{Length()}", Text(random.Next(1, 9))],
        4 => ["SETBIT", key, $"{8L * Length()}", $"{random.Next(2)}"],
        5 => ["BITFIELD", key, "INCRBY", "u32", $"{8L * Length()}", "77"],
        6 => ["BITOP", random.Next(2) == 0 ? "XOR" : "AND", key, Key('t'), Key('t')],
        7 => ["BITCOUNT", key],
        8 => ["GETRANGE", key, $"{Near(StringLengths)}", $"{Near(StringLengths)}"],
        _ => ["STRLEN", key],
    };

    private string[] OfHash(string key) => random.Next(5) switch
    {
        0 or 1 => ["HSET", key, Name(), Name(), Name(), Name()],
        2 => ["HDEL", key, Name(), Name(), Name()],
        3 => ["HMGET", key, Name(), Name()],
        _ => ["HLEN", key],
    };

    private string[] OfSet(string key) => random.Next(8) switch
    {
        0 or 1 => ["SADD", key, Name(), Name(), Name()],
        2 => ["SREM", key, Name(), Name()],
        3 => ["SMOVE", key, Key('s'), Name()],
        4 => [((string[])["SUNIONSTORE", "SINTERSTORE", "SDIFFSTORE"])[random.Next(3)], key, Key('s'), Key('s')],
        5 => ["SORT", key, "ALPHA", "LIMIT", Rank(), "200", "STORE", Key('l')],
        6 => ["SMISMEMBER", key, Name(), Name()],
        _ => ["SINTERCARD", "2", key, Key('s')],
    };

    private string[] OfSortedSet(string key)
    {
        var rank = random.Next(Near(Counts) + 1);
        return random.Next(10) switch
        {
            0 or 1 => ["ZADD", key, Rank(), Name(), Rank(), Name()],
            2 => ["ZINCRBY", key, Rank(), Name()],
            3 => ["ZREMRANGEBYRANK", key, $"{rank}", $"{rank + random.Next(4)}"],
            4 => ["ZPOPMAX", key, "2"],
            5 => ["ZRANK", key, Name()],
            6 => ["ZREVRANGE", key, $"{rank}", $"{rank + 3}", "WITHSCORES"],
            7 => ["ZCOUNT", key, Rank(), "+inf"],
            8 => ["ZRANGESTORE", key, Key('z'), "0", Rank()],
            _ => ["ZUNIONSTORE", key, "2", Key('z'), Key('s'), "AGGREGATE", "MAX"],
        };
    }

    private string[] OfList(string key) => random.Next(8) switch
    {
        0 => ["LPUSH", key, Name(), Name()],
        1 => ["RPUSH", key, Name()],
        2 => ["LINSERT", key, "AFTER", Name(), Name()],
        3 => ["LREM", key, "-1", Name()],
        4 => ["LMOVE", key, Key('l'), "LEFT", "RIGHT"],
        5 => ["LTRIM", key, "1", Rank()],
        6 => ["RPOP", key, "3"],
        _ => ["LINDEX", key, Rank()],
    };

    private string[] OfKey(char type) => random.Next(8) switch
    {
        0 or 1 => ["COPY", $"{type}0", $"{type}{random.Next(1, 4)}", "REPLACE"],
        2 => ["MOVE", Key(type), "2"],
        3 => ["DEL", Key(type)],
        4 or 5 when !IsWithoutExpiry => ["EXPIRE", Key(type), "100000"],
        _ => ["PERSIST", Key(type)],
    };

    private char NextType() => "thszl"[random.Next(5)];

    private string Key(char type) => $"{type}{random.Next(4)}";

    private string Rank() => $"{random.Next(Near(Counts) + 1)}";

    private string Name() => random.Next(6) > 0 ? Rank() : new string('n', random.Next(100) == 0 ? 655_360 : Near(NameLengths));

    private int Length() => random.Next(20) > 0 ? Near(StringLengths) : Near([1 << 20, 1 << 20, 1 << 20, 10 << 20]);

    private int Near(int[] sizes) => sizes[random.Next(sizes.Length)] + random.Next(-2, 3);

    private string Text(int length) => new((char)('a' + random.Next(26)), length);
}
