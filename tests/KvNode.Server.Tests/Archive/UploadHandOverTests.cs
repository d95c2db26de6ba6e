using KvNode.Archive.Writing;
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
        Assert.Equal(sizeof(ulong), Archiver.Answer(node.Archiver, UploadHandOver.Question)?.Length);

        var stop = node.DisposeAsync();
        var answer = Archiver.Answer(node.Archiver, UploadHandOver.Question);
        await stop;
        Assert.Equal(0, answer?.Length);
    }

    [Fact]
    public void ANodeWithoutAnArchiveTakesNoneAndLeavesOtherQuestionsAlone()
    {
        Assert.Equal(0, Archiver.Answer(own: null, UploadHandOver.Question)?.Length);
        Assert.Null(Archiver.Answer(own: null, "disk"u8));
    }
}
