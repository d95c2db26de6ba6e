using KvNode.Archive.Writing;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Replies;
using KvNode.Search.Aggregates;
using KvNode.Server.Admin;
using KvNode.Server.Configuration;
using KvNode.Server.Execution;
using KvNode.Server.Health;
using KvNode.Server.Hosting;
using KvNode.Shards.Moves.Room;
using KvNode.Shards.Records;
using KvNode.Shards.Startup;
using KvNode.Testing;
using KvNode.Transfer.Mirrors;
using KvNode.Transfer.Sync;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class MemberQuestionsTests : IAsyncDisposable
{
    private const int Any = -1;

    /// <summary>ON THE WIRE: members of all releases send these. A line never changes once its release is out.</summary>
    private static readonly Frozen[] Questions =
    [
        new(Archiver.Question, "archive", "1.1.0", 0, 0),
        new(ReadLog.Report, "u", "1.1.0", 0, Any, Step: 8),
        new(MemberDisk.Question, "d", "1.1.0", 0, 0),
        new(MemberSurvey.Question, "archive.own", "1.2.0", 0, 0),
        new(UploadHandOver.Question, "archive.applied", "1.2.0", 0, 0),
        new(MemberAddresses.Question, "client-addresses", "1.2.0", 0, 0),
        new(MemberSize.Question, "s", "1.2.0", 0, 0),
        new(MemberRoom.Question, "move", "1.2.0", 8, 8),
        new(MemberProgress.Question, "applied", "1.2.0", 0, 0),
        new(UploadRequest.Question, "archive.upload", "1.3.0", 8, 8),
        new(ScanCursors.Question, "scan progress", "1.3.0", 8, 8),
        new(LeaderLinks.Question, "unlinked", "1.3.0", 8, 8),
        new(MemberClients.Question, "connections", "1.3.0", 17, Any),
        new(MemberCopies.Question, "copies", "1.3.0", 16, 16),
        new(ReportSender.Question, "subscribers ", "1.3.0", 0, Any),
        new(StartupWatch.Question, "first-writes", "1.3.0", 0, 0),
        new(StartCheck.Question, "confirmed", "1.3.0", 0, 0),
        new(MemberStanding.Question, "home", "1.4.0", 0, 0),
        new(MirrorCalls.Question, "mirror.called ", "1.4.0", 0, Any),
        new(MemberCompaction.Question, "compaction", "1.4.0", 0, 0),
        new(CursorPages.Question, "ft.cursor", "1.4.0", 22, Any),
        new(EventExchange.Question, "cluster-events ", "1.4.0", 0, Any),
        new(MemberHealth.Question, "store health", "1.4.0", 0, 0),
        new(MemberHealth.SnapshotQuestion, "repair", "1.4.0", 8, 8),
        new(HashedRanges.KeysQuestion, "scrub keys", "1.4.0", 16, 16),
        new(Scrubber.Question, "scrub pass", "1.4.0", 16, 16),
        new(SyncControl.Question, "sync job", "1.5.0", 16, 16),
        new(UsersNote.Question, "copy of users", "1.5.0", 8, 8),
        new(StoreSource.Question, "store source", "1.5.0", 8, 8),
        new(StepAnswer.VoteQuestion, "scrub vote", "1.5.0", 8, 8),
        new(MemberLoads.Question, "load by user", "1.6.0", 8, 8),
        new(MemberSize.NamespaceQuestion, "namespace", "1.6.0", 1, Any),
        new(HotKeyMessages.Question, "hotkeys", "1.6.0", 10, Any),
        new(PauseState.Question, "client pause", "1.6.0", 24, 24),
        new(ReplicationWatch.Question, "good replicas", "1.6.0", 8, 8),
        new(LineSurvey.Question, "access-lines", "1.6.0", 16, 16),
    ];

    private readonly TempDirectory _directory = new("questions");
    private RigNode? _node;

    public async ValueTask DisposeAsync()
    {
        await (_node?.DisposeAsync() ?? ValueTask.CompletedTask);
        _directory.Dispose();
    }

    /// <summary>A question of the coming release needs no line above until that release is made.</summary>
    [Fact]
    public async Task TheTableHasEachFrozenQuestionAndNoOtherOfAnEarlierRelease()
    {
        var listed = (await StartAsync()).Rows.Select(static row => row.Question).ToList();
        var frozen = Questions.Select(static line => line.Question).ToList();
        Assert.Empty(frozen.Except(listed));
        Assert.All(listed.Except(frozen), static question => Assert.Equal(typeof(Limits).Assembly.GetName().Version!.ToString(3), question.FirstRelease));
    }

    [Fact]
    public void EachQuestionKeepsItsBytes()
    {
        foreach (var line in Questions)
        {
            Assert.Equal(line.Release, line.Question.FirstRelease);
            for (var length = 0; length < 50; length++)
            {
                byte[] argument = [.. Enumerable.Range(1, length).Select(static i => (byte)i)];
                byte[] bytes = [.. Wire.Bytes(line.Name), .. argument];
                Assert.True(line.Allows(length) == line.Question.Matches(bytes), $"{line.Question} with {length} bytes");
                if (line.Allows(length))
                {
                    Assert.Equal(bytes, line.Question.Encode(argument));
                }
            }
        }
    }

    [Fact]
    public void NumbersAreLittleEndianAndInOrder() =>
        Assert.Equal([.. "copies"u8, 2, 1, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0], MemberCopies.Question.EncodeNumbers(0x0102, 3));

    [Theory]
    [InlineData("")]
    [InlineData("disk")]
    [InlineData("ss")]
    [InlineData("copies without two numbers")]
    [InlineData("archive")]
    [InlineData("archive.own")]
    [InlineData("archive.applied")]
    public async Task AnUnknownQuestionAndOneAboutAMissingArchiveGetTheEmptyAnswer(string question) => Assert.Empty((await StartAsync()).Answer(Wire.Bytes(question)));

    [Theory]
    [InlineData("home", 0, 0, "'home' of 1.4.0")]
    [InlineData("uptime-ms", 0, 0, "'u' of 1.1.0")]
    [InlineData("used-space", 2, 3, "'u' of 1.1.0")]
    [InlineData("subscribers of", 0, 0, "'subscribers ' of 1.3.0")]
    [InlineData("client-add", 0, 1, "'client-addresses' of 1.2.0")]
    public async Task TheTableRefusesARowThatCanMatchTheBytesOfAnother(string name, int bytesMin, int stepBytes, string other)
    {
        var rows = (await StartAsync()).Rows;
        var added = new QuestionRow(new MemberQuestion(name, new ArgumentShape(bytesMin, stepBytes), "9.0.0"), static _ => []);
        Assert.Contains(other, Assert.Throws<ArgumentException>(() => new QuestionTable([.. rows, added])).Message, StringComparison.Ordinal);
        _ = Assert.Throws<ArgumentException>(() => new QuestionTable([added, .. rows]));
    }

    [Fact]
    public async Task ANameMayBeginWithAnotherIfTheLengthsDiffer()
    {
        var added = new QuestionRow(new MemberQuestion("used-space", ArgumentShape.NumberList, "9.0.0"), static argument => [(byte)argument.Length]);
        var table = new QuestionTable([.. (await StartAsync()).Rows, added]);
        Assert.Equal([16], table.Answer(added.Question.EncodeNumbers(1, 2)));
    }

    private async Task<QuestionTable> StartAsync()
    {
        _node = await new RigNode(_directory.Path).StartAsync();
        return _node.Questions;
    }

    private sealed record Frozen(MemberQuestion Question, string Name, string Release, int BytesMin, int BytesMax, int Step = 1)
    {
        public bool Allows(int bytes) => bytes >= BytesMin && (BytesMax == Any || bytes <= BytesMax) && bytes % Step == 0;
    }
}
