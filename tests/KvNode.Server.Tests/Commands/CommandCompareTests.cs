using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Compare and set, compare and delete: Redis has them from 8.4 on, and revisions not at all.</summary>
public class CommandCompareTests
{
    private const string WrongType = "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";
    private const string NotInteger = "-ERR value is not an integer or out of range\r\n";

    [Theory]
    [InlineData("SET a 1 IFEQ old", "+OK\r\n", "1")]
    [InlineData("SET a 1 ifeq other", "$-1\r\n", "old")]
    [InlineData("SET a 1 IFNE old", "$-1\r\n", "old")]
    [InlineData("SET a 1 IFNE other", "+OK\r\n", "1")]
    [InlineData("SET a 1 IFEQ old GET", "$3\r\nold\r\n", "1")]
    [InlineData("SET a 1 GET IFEQ other", "$3\r\nold\r\n", "old")]
    [InlineData("SET a 1 IFEQ old EX 10", "+OK\r\n", "1")]
    [InlineData("SET a 1 IFEQ", "-ERR syntax error\r\n", "old")]
    [InlineData("SET a 1 IFEQ old NX", "-ERR syntax error\r\n", "old")]
    [InlineData("SET a 1 XX IFEQ old", "-ERR syntax error\r\n", "old")]
    [InlineData("SET a 1 IFEQ old IFEQ old", "-ERR syntax error\r\n", "old")]
    [InlineData("SET a 1 IFREV 0", "$-1\r\n", "old")]
    [InlineData("SET a 1 IFREV x", NotInteger, "old")]
    [InlineData("SET a 1 IFREV -1", NotInteger, "old")]
    [InlineData("DELEX a", ":1\r\n", null)]
    [InlineData("DELEX a IFEQ old", ":1\r\n", null)]
    [InlineData("DELEX a IFEQ other", ":0\r\n", "old")]
    [InlineData("DELEX a IFNE other", ":1\r\n", null)]
    [InlineData("DELEX a IFREV 0", ":0\r\n", "old")]
    [InlineData("DELEX a IFEQ", "-ERR wrong number of arguments for 'delex' command\r\n", "old")]
    [InlineData("DELEX a NX 1", "-ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE\r\n", "old")]
    [InlineData("DELEX a IFEQ old x", "-ERR wrong number of arguments for 'delex' command\r\n", "old")]
    public void AKeyIsChangedOnlyIfTheConditionHolds(string line, string reply, string? stored)
    {
        using var runner = new CommandRunner();
        runner.Store.Put("a", "old");
        Assert.Equal(reply, runner.Run(line));
        Assert.Equal(stored, runner.Store.Find("a"));
    }

    [Theory]
    [InlineData("SET a 1 IFEQ old", "$-1\r\n", null)]
    [InlineData("SET a 1 IFNE old", "+OK\r\n", "1")]
    [InlineData("SET a 1 IFREV 0", "+OK\r\n", "1")]
    [InlineData("SET a 1 IFREV 7", "$-1\r\n", null)]
    [InlineData("DELEX a", ":0\r\n", null)]
    [InlineData("DELEX a IFNE old", ":0\r\n", null)]
    [InlineData("DELEX a IFREV 0", ":0\r\n", null)]
    public void AMissingKeyHasNoValueAndRevisionZero(string line, string reply, string? stored)
    {
        using var runner = new CommandRunner();
        Assert.Equal(reply, runner.Run(line));
        Assert.Equal(stored, runner.Store.Find("a"));
    }

    [Fact]
    public void OnlyStringsHaveAValueToCompare()
    {
        using var runner = new CommandRunner();
        runner.Store.PutHash("h");
        Assert.Equal(WrongType, runner.Run("SET h 1 IFNE x"));
        Assert.Equal("-ERR Key should be of string type if conditions are specified\r\n", runner.Run("DELEX h IFEQ x"));
        Assert.Equal("*2\r\n$-1\r\n", runner.Run("GETREV h")[..9]);
        Assert.Equal(":1\r\n", runner.Run($"DELEX h IFREV {Revision(runner, "h")}"));
    }

    /// <summary>Each change, and be it of the expiry alone, takes a write by its revision away from those who read the key before.</summary>
    [Theory]
    [InlineData("SET a old")]
    [InlineData("EXPIRE a 100")]
    [InlineData("APPEND a x")]
    [InlineData("SETBIT a 7 0")]
    [InlineData("DEL a")]
    public void EveryChangeGivesAKeyAnotherRevision(string change)
    {
        using var runner = new CommandRunner(3);
        Assert.Equal("*2\r\n_\r\n:0\r\n", runner.Run("GETREV a"));
        _ = runner.Run("SET a old");
        var revision = Revision(runner, "a");
        Assert.Equal($"*2\r\n$3\r\nold\r\n:{revision}\r\n", runner.Run("GETREV a"));
        _ = runner.Run("SET b other");
        Assert.Equal(revision, Revision(runner, "a"));
        _ = runner.Run(change);
        Assert.NotEqual(revision, Revision(runner, "a"));
        Assert.Equal("_\r\n", runner.Run($"SET a mine IFREV {revision}"));
        Assert.Equal(":0\r\n", runner.Run($"DELEX a IFREV {revision}"));
        Assert.Equal("+OK\r\n", runner.Run($"SET a mine IFREV {Revision(runner, "a")}"));
    }

    private static string Revision(CommandRunner runner, string key) => runner.Run($"GETREV {key}").Split(':')[^1].TrimEnd();
}
