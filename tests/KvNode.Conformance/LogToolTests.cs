using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary><c>kvnode log</c> on a node's directory, and the node's own lines about large deletions.</summary>
public sealed class LogToolTests : IDisposable
{
    private readonly TempDirectory _directory = new("log");

    private string Data => _directory.Sub("data");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ItFindsWhoRanFlushAllAtTheEntryThatTheNodeLogs()
    {
        using var node = NodeProcess.Start(Data);
        using var admin = node.Connect();
        using var carol = node.Connect();
        Assert.Equal("+OK", admin.Text("ACL", "SETUSER", "carol", "on", ">pass-of-carol", "~*", "+@all"));
        Assert.Equal("+OK", admin.Text("CONFIG", "SET", "masterauth", "pass-of-source"));
        Assert.Equal("+OK", carol.Text("AUTH", "carol", "pass-of-carol"));
        _ = admin.Call("SET", "a\tb\n", "private value");
        foreach (var command in new[] { "SELECT 3", "MULTI", "HSET h f v", "INCR n", "EXEC", "FLUSHALL" })
        {
            _ = carol.Call([.. command.Split(' ').Select(static word => (RespArgument)word)]);
        }

        _ = admin.Call("INCR", "n");

        var flush = Assert.Single(List("--command", "flushall"));
        Assert.Equal(["carol", "3", "FLUSHALL"], flush[2..]);
        Assert.Matches($"User carol at 127.0.0.1:[0-9]+ ran FLUSHALL: log entry {flush[0]}\n", node.LogWith("ran FLUSHALL"));
        Assert.Equal(["carol 3 INCR \"n\"", "carol 3 FLUSHALL", "default 0 INCR \"n\""], List("--key", "n*").Select(Rest));
        Assert.Equal("default 0 SET \"a\\tb\\n\" (+1)", Rest(Assert.Single(List("--command", "SET"))));
        Assert.Equal(["carol 3 INCR \"n\""], List("--user", "carol", "--command", "INCR").Select(Rest));
        Assert.Equal(2, List("--user", "carol", "--user", "default", "--command", "INCR").Length);
        Assert.Empty(List("--user", "Carol"));
        Assert.Contains(List("--since", flush[1]), line => line[0] == flush[0]);
        Assert.Contains(List("--until", flush[1]), line => line[0] == flush[0]);
        Assert.Contains(List("--since", "2020-01-01T00:00:00Z"), line => line[0] == flush[0]);
        Assert.Empty(List("--since", "2200-01-01T00:00:00Z"));
        Assert.Contains(List("--since", "1d"), line => line[0] == flush[0]);
        Assert.Empty(List("--until", "2020-01-01T00:00:00Z"));

        var all = List("--values").Select(Rest).ToArray();
        Assert.Contains("default 0 SET \"a\\tb\\n\" \"private value\"", all);
        Assert.Contains("default 0 ACL SETUSER (+5)", all);
        Assert.DoesNotContain(all, static line => line.Contains("pass-of", StringComparison.Ordinal));
    }

    [Fact]
    public void ALongKeyIsListedAsItIs()
    {
        var key = new string('k', 5000);
        using var node = NodeProcess.Start(Data);
        using var client = node.Connect();
        Assert.Equal(":1", client.Text("INCR", key));
        Assert.Equal($"INCR \"{key}\"", Assert.Single(List("--command", "INCR"))[4]);
    }

    [Fact]
    public void ItSaysThatAScriptMayHaveChangedAKeyWithoutDeclaringIt()
    {
        using var node = NodeProcess.Start(Data);
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SET", "other", "1"));
        Assert.DoesNotContain("undeclared", Tool.RunOk(Repository.NodeBinary, ["log", Data, "--key", "hidden"]).Errors, StringComparison.Ordinal);
        Assert.Equal("+OK", client.Text("EVAL", "return redis.call('SET', 'hidden', 1)", "0"));
        var run = Tool.RunOk(Repository.NodeBinary, ["log", Data, "--key", "hidden"]);
        Assert.Equal("", run.Text);
        Assert.Contains("declare no such key: 1. --key cannot see a script's undeclared keys", run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public void UsersWhoShareEntriesAreToldApartWhileTheNodeWrites()
    {
        const int Writes = 500;
        using var node = NodeProcess.Start(Data);
        string[] users = ["default", "ann", "ben"];
        var clients = Array.ConvertAll(users, user =>
        {
            var client = node.Connect();
            Assert.Equal("+OK", client.Text("ACL", "SETUSER", user, "on", "nopass", "~*", "+@all"));
            Assert.Equal("+OK", client.Text("AUTH", user, "any"));
            return client;
        });
        var writers = users.Select((user, i) => new Thread(() =>
        {
            using var client = clients[i];
            for (var write = 0; write < Writes; write++)
            {
                _ = client.Call("INCR", user);
            }
        })).ToList();
        writers.ForEach(static writer => writer.Start());
        _ = List();
        writers.ForEach(static writer => writer.Join());

        var lines = List("--command", "INCR");
        Assert.Equal(users.Length * Writes, lines.Length);
        Assert.All(lines, static line => Assert.Equal($"INCR \"{line[2]}\"", line[4]));
    }

    [Fact]
    public void TheNodeLogsLargeDeletionsAlsoOfScriptsAndASkipThatComesTooLate()
    {
        using (var node = NodeProcess.Start(Data))
        using (var client = node.Connect())
        {
            _ = client.Call("EVAL", "for i = 1, 1000 do redis.call('MSET', 'a' .. i, 1, 'b' .. (i % 999), 1) end", 0);
            Assert.Equal(":999", client.Text("PDEL", "b*"));
            Assert.Equal(":1000", client.Text("PDEL", "a*"));
            _ = client.Call("EVAL", "redis.call('SET', 'k', 1) redis.call('FLUSHDB')", 0);
            var log = node.LogWith("ran FLUSHDB of database 0");
            Assert.Contains("ran PDEL of 1000 keys", log, StringComparison.Ordinal);
            Assert.DoesNotContain("ran PDEL of 999", log, StringComparison.Ordinal);
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        var index = Assert.Single(List("--command", "PDEL"), static line => line[4] == "PDEL \"a*\"")[0];
        using var late = NodeProcess.Start(Data, "--skip-entry", $"{index}@1");
        _ = late.LogWith($"kvnode restore FROM --before-entry {index}");
    }

    [Fact]
    public void ItEndsWithItsReaderAndFailsBehindEntriesThatTheNodeGivesUp()
    {
        using var node = NodeProcess.Start(Data, "--wal-segment-size", "1mb");
        using var client = node.Connect();
        for (var i = 0; i < 20; i++)
        {
            Assert.Equal("+OK", client.Text("SET", $"key{i}", new string('v', 300_000)));
        }

        Assert.Equal("+OK", client.Text("SET", "last", 1));
        Assert.Equal("", ListInto("head -c 1", ExitCodes.Success).Errors);

        // The full pipe holds the tool in the log's first file.
        var result = ListInto(
            $"read -r; first=$(ls \"$1\"/wal/*.wal | sed -n 2p); redis-cli -p {node.Port} RAFTSHRINKLOG; while [ -e \"$first\" ]; do sleep 0.1; done; cut -c 1-80",
            ExitCodes.NoInput);
        Assert.Matches("entries [0-9]+ to [0-9]+ are missing", result.Errors);
        Assert.Contains("SET \"last\"", result.Text, StringComparison.Ordinal);
        Assert.Equal(ExitCodes.NoInput, Tool.Run(Repository.NodeBinary, ["log", Data, "--since", "2020-01-01T00:00:00Z"]).ExitCode);

        ToolResult ListInto(string reader, int exitCode)
        {
            var listed = Tool.Run("bash", ["-c", $"set -o pipefail; \"$0\" log \"$1\" --values | {{ {reader}; }}", Repository.NodeBinary, Data]);
            Assert.True(listed.ExitCode == exitCode, $"{listed.ExitCode}: {listed.Errors}");
            return listed;
        }
    }

    [Theory]
    [InlineData(ExitCodes.NoInput, "neither an archive nor")]
    [InlineData(ExitCodes.Usage, "no command 'FLUSHAL'", "--command", "FLUSHAL")]
    [InlineData(ExitCodes.Usage, "--since: 'yesterday' is no time", "--since", "yesterday")]
    public void WrongInputIsNamed(int exitCode, string message, params string[] flags)
    {
        var result = Tool.Run(Repository.NodeBinary, ["log", Data, .. flags]);
        Assert.Equal(exitCode, result.ExitCode);
        Assert.Contains(message, result.Errors, StringComparison.Ordinal);
    }

    private static string Rest(string[] line) => string.Join(' ', line[2..]);

    private string[][] List(params string[] flags) =>
        [.. Tool.RunOk(Repository.NodeBinary, ["log", Data, .. flags]).Text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => line.Split('\t'))];
}
