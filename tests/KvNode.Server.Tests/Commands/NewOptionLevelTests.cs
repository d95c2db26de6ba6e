using System.Globalization;
using KvNode.Commands;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A node of release 1.0.0 knows no command and no option of Redis 8 or Valkey 9. So entries of cluster level 1 do not either.</summary>
public sealed class NewOptionLevelTests
{
    private const string Unknown = "ERR Unknown Redis command called from script";
    private const string Syntax = "ERR syntax error";

    [Theory]
    [InlineData("MSETEX 1 a 2", Unknown)]
    [InlineData("INCREX a", Unknown)]
    [InlineData("DELIFEQ a 1", Unknown)]
    [InlineData("DIGEST a", Unknown)]
    [InlineData("SET a 2 IFDNE 0123456789abcdef", Syntax)]
    [InlineData("DELEX a IFDNE 0123456789abcdef", Syntax)]
    [InlineData("BITOP ONE d a", Syntax)]
    [InlineData("ZUNION 1 z AGGREGATE COUNT", Syntax)]
    [InlineData("ZINTERSTORE d 1 z AGGREGATE COUNT", Syntax)]
    [InlineData("GEOSEARCH z BYPOLYGON 3 0 0 4 0 4 4", Syntax)]
    [InlineData("GEOSEARCHSTORE d z BYPOLYGON 3 0 0 4 0 4 4", Syntax)]
    public void AScriptKnowsItFromTheSecondLevelOn(string command, string error)
    {
        var script = $"EVAL return(redis.pcall(unpack(ARGV))) 0 {command}";
        Assert.Equal($"-{error}\r\n", Run(ClusterLevel.First, script));
        Assert.NotEqual('-', Run(ClusterLevel.Second, script)[0]);
    }

    /// <summary>A command that runs takes a revision, and one that its check refuses does not.</summary>
    [Theory]
    [InlineData("SET a 2 IFDEQ 0123456789abcdef")]
    [InlineData("DELEX a IFDEQ 0123456789abcdef")]
    public void TheFirstLevelRefusesADigestAsAnyUnknownWord(string command)
    {
        const string Script = "EVAL redis.call('SET','b',1);redis.pcall(unpack(ARGV));redis.call('SET','b',1)return(redis.call('GETREV','b')) 0 ";
        Assert.Equal(Run(ClusterLevel.First, Script + "SET a 2 FOO 1"), Run(ClusterLevel.First, Script + command));
    }

    [Fact]
    public void TheWrapperOfCodisKnowsTheCommandsOfItsLevel()
    {
        Assert.Contains("invalid command", Run(ClusterLevel.First, "SLOTSMGRT-EXEC-WRAPPER a INCREX a"), StringComparison.Ordinal);
        Assert.Equal("*2\r\n:2\r\n*2\r\n:2\r\n:1\r\n", Run(ClusterLevel.Second, "SLOTSMGRT-EXEC-WRAPPER a INCREX a"));
    }

    /// <summary>The mean of these vertices is far from the middle of the map, or beyond its edge.</summary>
    [Theory]
    [InlineData("4 -179 -80 179 -80 179 80 -179 80", 35 * 15)]
    [InlineData("4 -175 65 175 65 175 85 -175 85", 35)]
    [InlineData("6 -175 65 0 65 175 65 175 85 0 85 -175 85", 35)]
    public void AWidePolygonFindsAllItsMembers(string polygon, int count)
    {
        using var runner = new CommandRunner();
        var places = from longitude in Enumerable.Range(-17, 35) from latitude in Enumerable.Range(-7, 15) select $"{longitude * 10} {latitude * 10} {longitude}/{latitude}";
        _ = runner.Run($"GEOADD g {string.Join(' ', places)}");
        Assert.Equal(count.ToString(CultureInfo.InvariantCulture), runner.Run($"GEOSEARCHSTORE d g BYPOLYGON {polygon} STOREDIST")[1..^2]);
    }

    [Fact]
    public void EachVertexCostsWorkForEachMember()
    {
        using var runner = new CommandRunner();
        _ = runner.Run($"GEOADD g {string.Join(' ', Enumerable.Range(0, 500).Select(static i => $"3 1 {i}"))}");
        Assert.Equal("+OK\r\n", runner.Run("CONFIG SET work-budget 1"));
        Assert.Equal(":1\r\n", runner.Run("GEOSEARCHSTORE d g BYPOLYGON 3 0 0 4 0 4 4 COUNT 1"));
        var vertices = string.Concat(Enumerable.Repeat("0 0 ", 500));
        Assert.Contains("work-budget", runner.Run($"GEOSEARCHSTORE d g BYPOLYGON 502 {vertices}4 0 4 4 COUNT 1"), StringComparison.Ordinal);
    }

    private static string Run(int level, string command)
    {
        using var runner = new CommandRunner { Level = level };
        _ = runner.Run("SET a 1");
        _ = runner.Run("GEOADD z 3 1 m");
        return runner.Run(command);
    }
}
