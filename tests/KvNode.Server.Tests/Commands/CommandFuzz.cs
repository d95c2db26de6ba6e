using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;

namespace KvNode.Server.Tests;

/// <summary>
/// Random commands of the table, made from each row's syntax, so that a new row is among them by itself: with operands that
/// are hard to search, match or find, and repeated up to <see cref="CommandBytesMax"/>.
/// </summary>
/// <param name="isWanted">Which rows it draws from; null: all but those that end a connection or the node.</param>
internal sealed class CommandFuzz(Random random, Func<CommandSpec, bool>? isWanted = null)
{
    public const int CommandBytesMax = 1 << 20;

    /// <summary>Long values in which a search gets far before it fails.</summary>
    public static readonly string[] LongValueKeys = ["long1", "long2", "long3"];

    // They end connections or the node, hold back replies, or let messages come between them.
    private static readonly string[] LeftOut =
    [
        "RAFT|FOLLOW", "REPLICAOF", "SLAVEOF", "QUIT", "SHUTDOWN", "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "MONITOR", "PSYNC", "SYNC", "RAFTBACKUP",
        "CLIENT|KILL", "CLIENT|PAUSE", "CLIENT|REPLY", "WAIT", "WAITAOF",
    ];

    private static readonly string[] Words =
        ["", "0", "1", "-1", "9223372036854775807", "a", "x*", "PIVOT", "LIMIT", "3", "2", "default", "lib-name", "all"];

    private static readonly string[] Scripts =
    [
        "return redis.call('INCR', KEYS[1])", "return redis.call('INCR', 'a') + #ARGV", "redis.call('SET', 'b', '1') error('x')", "f0", "f1", "l0",
        Library(0), Library(1), "#!lua flags=no-writes\nreturn redis.call('GET', 'a')",
        """
        for key in ('abcdefg'):gmatch('.') do
          for _, draw in ipairs({'SRANDMEMBER', 'HRANDFIELD', 'ZRANDMEMBER'}) do
            local drawn = redis.pcall(draw, key, 3)
            if drawn[1] then redis.call('SET', 'drawn' .. key, cjson.encode(drawn)) end
          end
        end
        return redis.call('INFO')
        """,
    ];

    private static readonly string[] Globs = ["*a", "*?", "*[a-z]", "?", "[^b]", "*", "*aaaaaaaab", "[a-z", "\\*", "*ab*"];

    private readonly CommandSpec[] _rows = [.. RowsOf(CommandTable.Default.Rows).Where(isWanted ?? (static _ => true))];
    private int _room;
    private bool _isScript;

    /// <summary>Few keys and short operands, so that commands meet what others have left.</summary>
    public bool IsSmall { get; init; }

    /// <summary>It names only these keys, if there are any.</summary>
    public string[] Keys { get; init; } = [];

    public ReadOnlySpan<CommandSpec> Rows => _rows;

    /// <summary>One command as words.</summary>
    public byte[][] Next() => Next(_rows[random.Next(_rows.Length)]);

    /// <summary>One command of this row.</summary>
    public byte[][] Next(CommandSpec row)
    {
        _isScript = row.Group.Name == "scripting" && random.Next(4) > 0;
        _room = IsSmall ? random.Next(60) : (int)Math.Pow(CommandBytesMax, random.NextDouble());
        var words = new List<byte[]>([.. row.Name.Split('|').Select(Wire.Bytes)]);
        if (row.Name == "CONFIG|SET")
        {
            // Hardly any other words would be admitted.
            return [.. words, Wire.Bytes("script-steps"), Wire.Bytes($"{1000 << random.Next(10)}")];
        }

        Add(words, CommandSyntax.Parse(row.Syntax, row.HasKeys));
        return [.. words];
    }

    /// <summary>How a report names a command.</summary>
    public static string Describe(byte[][] words)
    {
        var begins = words.Take(6).Select(word => word.Length > 24 ? $"{Wire.Text(word.AsSpan(0, 24))}...({word.Length})" : Wire.Text(word));
        return $"{string.Join(' ', begins)} ... {words.Length} words, {words.Sum(word => word.Length)} bytes";
    }

    private static string Library(int number) =>
        $"#!lua name=l{number}\nredis.register_function('f{number}', function(k, a) return redis.call('INCRBY', 'a', #k + #a + {number}) end)";

    private static IEnumerable<CommandSpec> RowsOf(ReadOnlySpan<CommandSpec> rows)
    {
        var all = new List<CommandSpec>();
        foreach (var row in rows)
        {
            all.AddRange(row.Subcommands);
            if (row is not ContainerCommand)
            {
                all.Add(row);
            }
        }

        return all.Where(static row => !LeftOut.Contains(row.Name));
    }

    private void Add(List<byte[]> words, CommandArgument[] arguments)
    {
        foreach (var argument in arguments)
        {
            if (argument.Optional && random.Next(2) == 0)
            {
                continue;
            }

            // Now and then the same words again and again.
            var first = words.Count;
            AddOne(words, argument);
            var once = words[first..];
            var isSame = random.Next(2) == 0;
            while (argument.Multiple && _room > 0 && random.Next(1000) > 0)
            {
                if (isSame)
                {
                    once.ForEach(word => Put(words, word));
                }
                else
                {
                    AddOne(words, argument);
                }
            }
        }
    }

    private void AddOne(List<byte[]> words, CommandArgument argument)
    {
        if (argument.Token.Length > 0)
        {
            Put(words, Wire.Bytes(argument.Token));
        }

        switch (argument.Type)
        {
            case "pure-token":
                return;
            case "block":
                Add(words, argument.Arguments);
                return;
            case "oneof":
                Add(words, [argument.Arguments[random.Next(argument.Arguments.Length)] with { Optional = false }]);
                return;
            case "key":
                Put(words, Key());
                return;
            case "pattern":
                Put(words, Glob());
                return;
            case "integer" when _isScript:
                // Most calls have as many keys as they say.
                Put(words, Wire.Bytes($"{random.Next(2)}"));
                return;
            case "integer":
                Put(words, Wire.Bytes($"{(IsSmall || random.Next(2) == 0 ? random.Next(10) : random.NextInt64())}"));
                return;
            default:
                Put(words, Text());
                return;
        }
    }

    private void Put(List<byte[]> words, byte[] word)
    {
        words.Add(word);
        _room -= word.Length + 8;
    }

    private byte[] Key() => Keys.Length > 0 ? Wire.Bytes(Keys[random.Next(Keys.Length)]) : IsSmall ? Wire.Bytes($"{(char)random.Next('a', 'h')}") : random.Next(6) switch
    {
        0 => Wire.Bytes(LongValueKeys[random.Next(LongValueKeys.Length)]),
        1 => [.. Repeat("a", Math.Min(LengthWithin(_room), CommandLimits.KeyBytesMax - 1)), (byte)random.Next('a', 'd')],
        _ => Wire.Bytes($"{random.Next(100_000)}"),
    };

    private byte[] Glob() => Repeat(Globs[random.Next(Globs.Length)], random.Next(3) == 0 ? LengthWithin(_room) : LengthWithin(CommandLimits.PatternBytesMax));

    private byte[] Text() => random.Next(4) switch
    {
        _ when _isScript => Wire.Bytes(Scripts[random.Next(Scripts.Length)]),
        _ when IsSmall => Wire.Bytes(Words[random.Next(Words.Length)]),
        0 => Wire.Bytes(Words[random.Next(Words.Length)]),
        1 => Glob(),
        2 => [.. Repeat("ab", LengthWithin(CommandLimits.NeedleBytesMax)), (byte)'b'],
        _ => [.. Repeat("ab", LengthWithin(_room)), (byte)'b'],
    };

    private int LengthWithin(int max) => (int)Math.Pow(Math.Max(max, 1), random.NextDouble());

    private static byte[] Repeat(string text, int length)
    {
        var bytes = new byte[length / text.Length * text.Length];
        var unit = Encoding.Latin1.GetBytes(text);
        for (var i = 0; i < bytes.Length; i++)
        {
            bytes[i] = unit[i % unit.Length];
        }

        return bytes;
    }
}
