using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Keys of all types, small and large, made by commands that give the same values on every server.</summary>
internal static class SampleKeys
{
    public const string Far = WriteRowCases.Far;

    private const string Small = $"""
        SET text value PXAT {Far}; SET number 12; SET empty ""; PFADD seen a b c; RPUSH list a b 3; SADD set a b; SADD numbers 1 2 3; HSET hash a 1 b 2
        ZADD board 0.1 a 1e100 b -inf c; XADD log 1-1 a 1; XADD log 2-1 b 2; XADD log 3-1 c 3; XGROUP CREATE log g 0; XGROUP CREATECONSUMER log g idle
        XREADGROUP GROUP g one COUNT 1 STREAMS log >; XREADGROUP GROUP g two COUNT 1 STREAMS log >
        """;

    /// <summary>Runs commands that must not fail. A semicolon or a line's end stands between two.</summary>
    public static void Run(int port, string commands)
    {
        using var client = new RespClient(port, RedisServers.Patience);
        var lines = commands.Split([';', '\n'], StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        foreach (var line in lines)
        {
            client.Send([.. line.Split(' ').Select(static word => (RespArgument)(word == "\"\"" ? "" : word))]);
        }

        client.Flush();
        Assert.All(lines, _ => Assert.DoesNotMatch("^-", client.Read().ToString()));
    }

    public static void AddSmall(int port) => Run(port, Small);

    public static void AddFieldTimes(int port) => Run(port, $"HSET timed a 1 b 2; HPEXPIREAT timed {Far} FIELDS 1 a");

    /// <summary>Each value is larger than one that comes by DUMP, and the keys are more than a page.</summary>
    public static void AddLarge(int port)
    {
        var pad = new string('x', 200);
        Run(port, $"SETRANGE long-text 600000 end; SETRANGE two-pages 524287 e; PEXPIREAT long-text {Far}; XGROUP CREATE long-log g 0 MKSTREAM");
        Run(port, string.Join(';', Enumerable.Range(1, 2500).Select(i =>
            $"RPUSH long-list {pad}{i}; SADD long-set {pad}{i}; HSET long-hash f{i} {pad}; ZADD long-board {i}.1 {pad}{i}; XADD long-log {i}-1 a {pad}; SET k{i % 600} {i}")));
        Run(port, "XREADGROUP GROUP g one COUNT 1500 STREAMS long-log >");
    }

    /// <returns>The program's output.</returns>
    public static string Program(int exitCode, params string[] arguments)
    {
        var result = Tool.Run(Repository.NodeBinary, arguments, timeout: RedisServers.Patience);
        Assert.True(exitCode == result.ExitCode, $"{string.Join(' ', arguments)}: {result.ExitCode}: {result.Text}{result.Errors}");
        return result.Text + result.Errors;
    }
}
