using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;
using Xunit;
using static KvNode.Server.Tests.Shorthand;

namespace KvNode.Server.Tests;

/// <summary>One long time among many short ones may be a pause of the thread. Any other long run counts.</summary>
public sealed class ShortScriptsTests
{
    [Theory]
    [InlineData(64, 1, true, true)]
    [InlineData(63, 1, true, false)]
    [InlineData(1000, 2, true, false)]
    [InlineData(1000, 1, false, false)]
    public void OnlyASingleLongTimeIsForgiven(int shortRuns, int longRuns, bool mayBePause, bool staysShort)
    {
        var scripts = new ShortScripts();
        var call = CommandReader.Parse(Pipeline("EVAL_RO return 0")[0]);
        for (var run = 0; run < shortRuns + longRuns; run++)
        {
            scripts.Note(call, isLong: run >= shortRuns, mayBePause);
        }

        Assert.Equal(staysShort, scripts.AreShort(call));
    }
}
