using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>A producer fills a queue until the disk reserve refuses it, and keeps trying. Then a worker starts at each node, and each tenth job fails
/// once. A program ends when the producer has added a quarter more, and all jobs have run.</summary>
public sealed class FullDiskQueueTests
{
    [Theory]
    [InlineData(1, "ruby", "sidekiq_jobs.rb", "drain")]
    [InlineData(3, "ruby", "sidekiq_jobs.rb", "drain")]
    [InlineData(1, "/usr/bin/python3", "celery_jobs.py", "drain")]
    [InlineData(3, "/usr/bin/python3", "celery_jobs.py", "drain")]
    [InlineData(1, "node", "bullmq-drain.js")]
    [InlineData(3, "node", "bullmq-drain.js")]
    public void WorkersDrainTheQueueAndLoseNoJob(int members, string interpreter, string script, params string[] arguments)
    {
        Libraries.RequireInstalled();
        using var disks = new SmallDisks();
        disks.Start(members);
        using var program = Libraries.Run(0, interpreter, script, [.. arguments, .. disks.Nodes.Select(static node => $"{node.Port}")]);
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
        Assert.Matches(@"\d{3} queued, \d+ ran", program.OutputText);
    }

    [Fact]
    public void AWorkerOfRqGoesOnWhenTheDiskFillsDuringItsJob()
    {
        Libraries.RequireInstalled();
        using var disks = new SmallDisks();
        disks.Start(members: 1);
        using var program = Libraries.Run(0, "/usr/bin/python3", "rq_jobs.py", ["drain", $"{disks.Nodes[0].Port}"]);
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
    }
}
