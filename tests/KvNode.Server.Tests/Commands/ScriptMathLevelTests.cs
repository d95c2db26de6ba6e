using KvNode.Commands;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Scripts of level 1 calculate as release 1.0.0 does, also where that is wrong.</summary>
public sealed class ScriptMathLevelTests
{
    [Theory]
    [InlineData("math.atan2(2^1000,3)", "nan", "1.5707963267949")]
    [InlineData("math.atan(-1e305)", "nan", "-1.5707963267949")]
    [InlineData("math.asin(5e-324)", "0", "4.9406564584125e-324")]
    [InlineData("math.pow(0.5,1e305)", "nan", "0")]
    [InlineData("2^1e305", "nan", "inf")]
    [InlineData("'2'^1e305", "nan", "inf")]
    [InlineData("(#KEYS-1)^1e305", "nan", "1")]
    public void ExtremeNumbersAreRightFromTheSecondLevelOn(string expression, string first, string second)
    {
        foreach (var (level, expected) in ((int, string)[])[(ClusterLevel.First, first), (ClusterLevel.Second, second)])
        {
            using var runner = new CommandRunner { Level = level };
            var reply = runner.Run($"EVAL return(tostring({expression})) 0").Replace("-nan", "nan", StringComparison.Ordinal);
            Assert.Equal(expected, reply.Split("\r\n")[1]);
        }
    }
}
