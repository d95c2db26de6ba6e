using System.Text.RegularExpressions;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Testing;

namespace KvNode.Server.Tests;

/// <summary>Random entries for the source of a copy: all writes of the table, values of all forms, short lives, and writes that are taken back.</summary>
internal sealed partial class CopyLoad(Random random)
{
    private const string TooMuch = "for i = 1, 100000 do redis.call('SADD', 's0', i) end";

    // A letter behind % is a key of that type, T a short time in milliseconds, N a small number, and I the id of an entry.
    private static readonly string[] Forms =
    [
        "SET %t v%N PX %T", "PEXPIRE %k %T", "PEXPIRE %k %T", "PEXPIRE %k 100000", "PERSIST %k", "RENAME %k %k", "RENAME %x %x", "COPY %k %k REPLACE", "COPY %x %x REPLACE",
        "HSET %h f%N v f%N w", "HPEXPIRE %h %T FIELDS 2 f%N f%N", "HPEXPIRE %h %T FIELDS 2 f%N f%N", "HSETEX %h PX %T FIELDS 1 f%N v", "HPERSIST %h FIELDS 1 f%N",
        "HINCRBY %h f%N 1", "HSETEX %h KEEPTTL FIELDS 1 f%N 1", "HDEL %h f%N", "HGETEX %h PX %T FIELDS 1 f%N", "FIELDS.EXPIRE 0 %h",
        "BF.INSERT %j CAPACITY 2 ITEMS %N", "TS.ADD %j %N 0.5 ON_DUPLICATE SUM LABELS a %N", "TS.DEL %j 0 %N",
        "JSON.SET %j $ [%N,0.1]", "JSON.MSET %j $ [] %j $ [1]", "JSON.ARRAPPEND %j $ %N", "JSON.DEL %j", "PEXPIRE %j %T", "RENAME %j %k", "COPY %j %j REPLACE",
        "ZADD %z -0 a inf b 0.1 c 1e-300 d", "ZINCRBY %z 0.3 c", "GEOADD %z 13.3 38.1 g%N", "PFADD %t %N", "INCRBYFLOAT %t 0.1",
        "XADD %x 1-* f %N", "XADD %x 1-* f %N", "XADD %x 1-* f %N", "XADD %x MAXLEN 5 1-* f v", "XADD %x IDMP p%N m%N * f v", "XDEL %x %I", "XTRIM %x MINID %I",
        "XGROUP CREATE %x g 0 MKSTREAM", "XGROUP CREATE %x g%N $", "XGROUP DESTROY %x g%N", "XGROUP DELCONSUMER %x g c%N", "XGROUP SETID %x g %I",
        "XREADGROUP GROUP g c%N COUNT 2 STREAMS %x >", "XREADGROUP GROUP g c%N COUNT 2 STREAMS %x >", "XREADGROUP GROUP g c%N STREAMS %x 0",
        "XREADGROUP GROUP g c%N CLAIM 10 STREAMS %x >", "XACK %x g %I", "XCLAIM %x g c%N 0 %I", "XAUTOCLAIM %x g c%N 0 0 COUNT 1", "XNACK %x g FAIL IDS 1 %I",
        "XCFGSET %x IDMP-MAXSIZE 2", "XDELEX %x DELREF IDS 1 %I", "XACKDEL %x g ACKED IDS 1 %I",
    ];

    private readonly ThresholdLoad _sized = new(random);
    private readonly CommandFuzz _fuzz = new(random, static row => row is WriteCommand { HasKeys: true })
    {
        IsSmall = true,
        Keys = ["", "a", "b", "t0", "h0", "s0", "z0", "l0", "x0", new string('k', 600), new string('k', 65_536)],
    };

    public byte[][] NextEntry() => random.Next(60) switch
    {
        0 => WithinSmallBudget(OwnTransaction.Encode([.. Enumerable.Range(0, 5).Select(_ => Words(NextPlain())), Words(["EVAL", TooMuch, "0"])])),
        1 => WithinSmallBudget(CopyNode.Encode(["EVAL", $"redis.pcall(unpack(ARGV)) {TooMuch}", "0", .. NextPlain()])),
        2 => [CopyNode.Encode(["EVAL", "for i = 1, 300 do redis.pcall('XADD', ARGV[1], '1-*', 'f', i) end redis.pcall('XTRIM', ARGV[1], 'MAXLEN', 3)", "0", Fill("%x")])],
        < 6 => [OwnTransaction.Encode([.. Enumerable.Range(0, 4).Select(_ => Words(NextPlain()))])],
        < 9 => [CopyNode.Encode(ThresholdLoad.ScriptOf([NextPlain(), NextPlain()]))],
        _ => [.. Enumerable.Range(0, random.Next(1, 9)).Select(_ => NextCommand())],
    };

    private static byte[][] Words(string[] words) => [.. words.Select(Wire.Bytes)];

    private static byte[][] WithinSmallBudget(byte[] command) =>
        [CopyNode.Encode(["CONFIG", "SET", "work-budget", "1"]), command, CopyNode.Encode(["CONFIG", "SET", "work-budget", "5000"])];

    /// <summary>The gate lets nothing else into the log.</summary>
    private static bool IsWrite(byte[] command)
    {
        using var refusal = new RespWriter();
        return CommandTable.Default.Admit(CommandReader.Parse(command), refusal, valueBytesMax: 64 << 20) is WriteCommand;
    }

    [GeneratedRegex("%.", RegexOptions.None, matchTimeoutMilliseconds: 60_000)]
    private static partial Regex Placeholder();

    private byte[] NextCommand()
    {
        if (random.Next(2) == 0)
        {
            return CopyNode.Encode(NextForm());
        }

        while (true)
        {
            var command = random.Next(3) == 0 ? CopyNode.Encode(_sized.Next()) : CommandArgs.Encode(_fuzz.Next());
            if (IsWrite(command))
            {
                return command;
            }
        }
    }

    private string[] NextPlain()
    {
        while (true)
        {
            var words = random.Next(4) == 0 ? _sized.NextPlain() : NextForm();
            if (IsWrite(CopyNode.Encode(words)))
            {
                return words;
            }
        }
    }

    private string[] NextForm() => Fill(Forms[random.Next(Forms.Length)]).Split(' ');

    private string Fill(string form) => Placeholder().Replace(form, match => match.Value[1] switch
    {
        'T' => $"{random.Next(1, 1500)}",
        'N' => $"{random.Next(4)}",
        'I' => $"1-{random.Next(8)}",
        'k' => $"{"thszlx"[random.Next(6)]}{random.Next(6)}",
        var type => $"{type}{random.Next(3)}",
    });
}
