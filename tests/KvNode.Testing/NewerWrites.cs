namespace KvNode.Testing;

/// <summary>Writes to values of all types, with each command that Redis 8 or Valkey 9 passes on in a form of its own.</summary>
/// <remarks><c>#</c> is the number of the round, and <c>%</c> one of a few keys. A write that arrives twice shows in a counter or a list.</remarks>
public static class NewerWrites
{
    private const int Keys = 7;

    // Redis 7.0 can express what these do.
    private const string PlainOfBoth = """
        INCR n%; APPEND text% #; RPUSH list% #; SADD set% m#; SADD numbers% #; ZADD board% #.1 m#; HSET hash% f# #; PFADD seen% #; SETBIT bits% # 1
        HINCRBYFLOAT hash% sum 0.5; HINCRBY hash% count 1; HSETEX hash% FNX FIELDS 1 g# 1; HGETDEL hash% FIELDS 1 f#; GEOADD places% 13.# 38.# m#
        MSETEX 2 a# 1 b# 2 NX EX 10000; MSETEX 1 a# 3 KEEPTTL; SET a# 4 IFEQ 3 KEEPTTL; SET b# 5 IFEQ 2
        """;

    private const string PlainOfRedis = "SET b# 6 IFNE 0; SET b# 7 IFDNE 0000000000000000; DELEX b#; INCREX limit% BYINT 2 EX 10000";

    private const string PlainOfValkey = "DELIFEQ b# 5";

    private const string OfBoth = """
        XADD log% MAXLEN ~ 1000 LIMIT 5 #-1 a 1; XADD s# 1-1 a 1; XADD s# 2-1 a 2; XADD s# 3-1 a 3; XGROUP CREATE s# g 0; XREADGROUP GROUP g c STREAMS s# >
        HSET timed% a# 1 b# 2 c# 3 d# 4 e# 5; HEXPIRE timed% 10000 NX FIELDS 3 a# b# absent; HINCRBY timed% a# 1; HINCRBYFLOAT timed% a# 0.5
        HPERSIST timed% FIELDS 1 b#; HGETEX timed% EX 10000 FIELDS 1 c#; HPEXPIREAT timed% 1 FIELDS 1 d#; HSETEX timed% FXX PX 9000000 FIELDS 1 e# 6
        HSETEX small# EX 10000 FIELDS 1 a 1; HSETEX small# KEEPTTL FIELDS 2 a 2 b 3
        """;

    private const string OfRedis = """
        XREADGROUP GROUP g d COUNT 1 CLAIM 0 STREAMS s# >; XNACK s# g FAIL IDS 1 2-1; XACKDEL s# g ACKED IDS 1 3-1; XDELEX s# DELREF IDS 1 1-1
        XADD once# IDMP p m * a 1; XADD once# IDMP p m * a 1; XADD once# IDMPAUTO p * a 2; XADD once# DELREF MAXLEN 5 * a 3; XCFGSET log% IDMP-MAXSIZE 50
        BITOP DIFF diff% text% bits%; BITOP ONE one% text% bits%; ZUNIONSTORE union% 2 board% set% AGGREGATE COUNT
        """;

    private const string OfValkey = "GEOSEARCHSTORE inside% places% BYPOLYGON 3 12 37 15 37 13.5 38.6";

    /// <param name="number">From 1 on, each once.</param>
    /// <param name="isPlain">Only what Redis 7.0 can express.</param>
    /// <exception cref="InvalidOperationException">The server refuses one.</exception>
    public static void Round(RespClient server, Oracle oracle, int number, bool isPlain = false)
    {
        var (plain, further) = oracle == Oracle.Redis8 ? (PlainOfRedis, OfRedis) : (PlainOfValkey, OfValkey);
        var commands = string.Join(';', isPlain ? (string[])[PlainOfBoth, plain] : [PlainOfBoth, plain, OfBoth, further])
            .Replace("#", $"{number}", StringComparison.Ordinal).Replace("%", $"{number % Keys}", StringComparison.Ordinal);
        foreach (var command in commands.Split([';', '\n'], StringSplitOptions.TrimEntries))
        {
            if (server.Call([.. command.Split(' ').Select(static word => (RespArgument)word)]) is { IsError: true } error)
            {
                throw new InvalidOperationException($"{command}: {error}");
            }
        }
    }
}
