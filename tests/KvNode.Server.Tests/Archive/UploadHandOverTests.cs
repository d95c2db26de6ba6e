using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests.Archive;

public sealed class UploadHandOverTests
{
    [Fact]
    public async Task AStoppingLeaderTakesNoEntriesOfOthers()
    {
        using var directory = new TempDirectory("hand-over");
        await using var node = new RigNode(directory.Sub("node"), archive: Directory.CreateDirectory(directory.Sub("archive")).FullName);
        _ = await node.StartAsync();
        await node.UntilAsync(() => node.Archiver!.Status.Index > 0, static () => "nothing is archived");
        Assert.Equal(sizeof(ulong), node.Archiver!.AnswerHandOver().Length);

        var stop = node.DisposeAsync();
        var answer = node.Archiver.AnswerHandOver();
        await stop;
        Assert.Empty(answer);
    }
}
