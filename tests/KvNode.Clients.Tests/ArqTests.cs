using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>A worker of arq claims a job by WATCH of a key that exists only while another worker runs that job.</summary>
public sealed class ArqTests
{
    [Fact]
    public void EachJobRunsOnceWithWorkersAtAllNodes()
    {
        var python = Tool.OfVariable("ARQ_PYTHON", "Python with arq");
        using var directory = new TempDirectory("arq");
        using var cluster = new ClusterOfThree(directory.Path, "--election-timeout", "10000", "--leader-wait", "60000");
        using var program = Libraries.Run(0, python, "arq_jobs.py", [Soak.IsOn ? "10000" : "1000", .. cluster.Ports.Select(static port => $"{port}")]);
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
    }
}
