using KvNode.Raft.Tests.Transport;
using KvNode.Server.Admin;
using KvNode.Server.Health;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The rules of the scrub. <c>RepairTests</c> of the cluster's tests runs them on real nodes.</summary>
public sealed class ScrubTests
{
    private static readonly byte[] Middle = [1];
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    private readonly ManualTime _time = new();
    private readonly StoreHealth _health = new();

    /// <param name="digests">A letter for each member from 1 on; a dash: it has not answered. Member 1 judges itself.</param>
    /// <param name="voters">The digits of each set of voters.</param>
    [Theory]
    [InlineData("aaa", "123", "Agreed")]
    [InlineData("aab", "123", "Agreed")]
    [InlineData("aa-", "123", "Agreed")]
    [InlineData("abb", "123", "Outvoted")]
    [InlineData("ab-", "123", "Disputed")]
    [InlineData("abc", "123", "Disputed")]
    [InlineData("a--", "123", "Uncompared")]
    [InlineData("ab", "12", "Disputed")]
    [InlineData("abb--", "12345", "Disputed")]
    [InlineData("aabbb", "12345", "Outvoted")]
    [InlineData("abb", "12", "Disputed")]
    [InlineData("abb", "1", "Agreed")]
    [InlineData("ab", "2", "Outvoted")]
    [InlineData("abba-", "123 145", "Disputed")]
    public void OnlyAMajorityOfAllVotersOverrulesAMember(string digests, string voters, string verdict) => Assert.Equal(verdict, Vote(digests, "12345", voters));

    /// <param name="sources">A digit for each member; 0: unknown.</param>
    [Theory]
    [InlineData("abb", "122", "123", "Disputed")]
    [InlineData("aab", "113", "123", "Disputed")]
    [InlineData("abb", "199", "123", "Disputed")]
    [InlineData("abb", "120", "123", "Disputed")]
    [InlineData("abb", "223", "123", "Outvoted")]
    [InlineData("abb", "121", "123", "Outvoted")]
    [InlineData("aaa", "000", "123", "Agreed")]
    [InlineData("aa-", "111", "123", "Agreed")]
    [InlineData("aabbb", "12335", "12345", "Disputed")]
    [InlineData("abbbb", "12335", "12345", "Outvoted")]
    [InlineData("abb", "100", "23", "Outvoted")]
    public void StoresOfOneSourceHaveOneVote(string digests, string sources, string voters, string verdict) => Assert.Equal(verdict, Vote(digests, sources, voters));

    [Fact]
    public void TheSourceOfAStoreIsUnknownUnlessItsFileIsSoundAndOfThatStore()
    {
        using var directory = new TempDirectory("source");
        Assert.Equal((1UL, StoreSource.Unknown), (SourceAt(installed: 0), SourceAt(installed: 7)));
        new StoreSource(directory.Path).Confirm(installed: 7, self: 1);
        Assert.Equal((1UL, StoreSource.Unknown), (SourceAt(installed: 7), SourceAt(installed: 8)));

        var bytes = File.ReadAllBytes(directory.Sub("source"));
        bytes[^1] ^= 1;
        File.WriteAllBytes(directory.Sub("source"), bytes);
        Assert.Equal(StoreSource.Unknown, SourceAt(installed: 7));

        ulong SourceAt(ulong installed) => new StoreSource(directory.Path).Of(installed, self: 1);
    }

    [Fact]
    public void ADisputeLastsUntilALaterStepHasComparedItsKeys()
    {
        var disputes = new DisputedRanges();
        disputes.Note(At("b"), At("f", "item"), agreeing: [1, 2]);
        Assert.Equal(("bcdef", ""), (Differing(leader: 3), Differing(leader: 2)));
        Assert.False(disputes.DiffersFrom(3, database: 1, "c"u8));

        // The rest of the collection says nothing about its first items.
        disputes.Note(At("f", "item"), [], agreeing: null);
        disputes.Note(At("c"), At("e"), agreeing: null);
        Assert.Equal("bef", Differing(leader: 3));

        disputes.Note([], At("c"), agreeing: null);
        disputes.Note(At("e"), [], agreeing: [1, 3]);
        Assert.Equal(("", "efg"), (Differing(leader: 3), Differing(leader: 2)));
        disputes.Note([], [], agreeing: null);
        Assert.True(disputes.IsEmpty);

        string Differing(ulong leader) => string.Concat("abcdefg".Where(key => disputes.DiffersFrom(leader, database: 0, [(byte)key])));

        static byte[] At(string key, string item = "") => [0, 0, 0, 0, 0, 0, 0, (byte)key.Length, .. Wire.Bytes(key + item)];
    }

    /// <param name="up">The other members that answer. Member 1 is damaged.</param>
    /// <param name="voters">The digits of each set of voters.</param>
    [Theory]
    [InlineData("2", "12", false)]
    [InlineData("23", "123", false)]
    [InlineData("2", "123", true)]
    [InlineData("24", "123", true)]
    [InlineData("23", "1234", true)]
    [InlineData("234", "12345", false)]
    [InlineData("23", "12345", true)]
    [InlineData("23", "234", false)]
    [InlineData("234", "123 145", true)]
    public void ARepairWaitsOnlyForAVoterWithoutWhichTheQuorumNeedsTheMember(string up, string voters, bool waits) =>
        Assert.Equal(waits, DamageWatch.FindMissedVoter(1, SetsOf(voters), [.. SetsOf(up)[0]]) is not null);

    [Fact]
    public void APassFollowsTheStartAndThenEachInterval()
    {
        var passes = new ScrubPasses(_health, Day, _time);
        Assert.False(passes.IsDue);
        _time.Advance(Limits.ScrubFirstDelay);
        Assert.True(passes.IsDue);
        Assert.Null(passes.NoteStep([], Middle, records: 5, findings: 0, members: 3));
        Assert.False(passes.IsDue);
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal((12, 2, true), passes.NoteStep(Middle, [], records: 7, findings: 0, members: 2) is { } pass ? (pass.Records, pass.Members, pass.IsClean) : default);
        _time.Advance(Day - TimeSpan.FromSeconds(61));
        Assert.False(passes.IsDue);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(passes.IsDue);
    }

    [Fact]
    public void APassWithAMissedOrUncomparedStepIsNotWhole()
    {
        var passes = new ScrubPasses(_health, Day, _time);
        _time.Advance(Limits.ScrubFirstDelay);
        Assert.Null(passes.NoteStep(Middle, [], records: 1, findings: 0, members: 3));
        Assert.Null(passes.NoteStep([], Middle, records: 1, findings: 0, members: 3));
        Assert.Null(passes.NoteStep([2], [], records: 1, findings: 0, members: 3));
        Assert.Null(passes.NoteStep([], Middle, records: 1, findings: 0, members: 0));
        Assert.Equal(Middle, passes.Next);
        Assert.Null(passes.NoteStep(Middle, [], records: 1, findings: 0, members: 3));
        _time.Advance(Limits.ScrubFirstDelay);
        Assert.Equal((0, true), (passes.Count, passes.IsDue));
    }

    [Fact]
    public void AFindingStaysUntilAWholePassHasMetNone()
    {
        var passes = new ScrubPasses(_health, Day, _time);
        _ = passes.NoteStep([], Middle, records: 1, _health.Findings, members: 1);
        _health.Note(HealthState.Damaged, "a read");
        Assert.False(passes.NoteStep(Middle, [], records: 1, _health.Findings, members: 1)!.IsClean);
        Assert.Equal((HealthState.Damaged, false), (_health.State, passes.IsDue));
        _time.Advance(Limits.ScrubPauseAfterFinding);
        Assert.True(passes.IsDue);
        Assert.True(passes.NoteStep([], [], records: 1, _health.Findings, members: 1)!.IsClean);
        Assert.Equal((HealthState.Ok, ""), (_health.State, _health.Finding));
    }

    /// <summary>A fatal error orders a repair while the node does.</summary>
    [Fact]
    public void OrdersAtTheSameMomentGiveOneRepair()
    {
        using var directory = new Testing.TempDirectory("orders");
        for (var round = 0; round < 20; round++)
        {
            var marks = new RepairMark[4];
            _ = Parallel.For(0, marks.Length, i => marks[i] = new RepairFiles(directory.Path).Order(RepairCause.Damage, $"finding {i}"));
            Assert.Equal((RepairStage.Due, round > 0), (Assert.Single(marks.Distinct()).Stage, marks[0].IsRepeated));
            new RepairFiles(directory.Path).Advance(RepairStage.Due, RepairStage.Done);
        }
    }

    /// <summary>On Windows and macOS, a crash during the deletion of the repair's folder may leave this file without its store.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void TheRemainsOfARepairDoNotStopTheStart(bool isDone)
    {
        using var directory = new Testing.TempDirectory("remains");
        var files = new RepairFiles(directory.Path);
        _ = files.Order(RepairCause.Damage, "finding");
        files.Advance(RepairStage.Due, isDone ? RepairStage.Done : RepairStage.Due);
        var folder = Directory.CreateDirectory(Storage.Store.FolderIn(files.NewStoreDirectory)).FullName;
        File.WriteAllText(Path.Combine(folder, "current"), "store-00000000\n");
        Assert.False(files.FinishRepair());
        Assert.False(Directory.Exists(files.NewStoreDirectory));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void WithoutAnIntervalOnlyARepairMakesAPassDue(bool isRepaired)
    {
        var passes = new ScrubPasses(_health, TimeSpan.Zero, _time) { IsOnProbation = isRepaired };
        _time.Advance(Day);
        Assert.Equal(isRepaired, passes.IsDue);
    }

    private static List<ulong>[] SetsOf(string digits) => [.. digits.Split(' ').Select(static set => set.Select(static digit => (ulong)(digit - '0')).ToList())];

    private static string Vote(string digests, string sources, string voters)
    {
        var hashed = digests.Index().Where(static pair => pair.Item != '-')
            .ToDictionary(static pair => (ulong)pair.Index + 1, pair => new StepAnswer(StepState.Hashed, pair.Item, Source: SetsOf(sources)[0][pair.Index]));
        return RangeVote.Of(1, hashed, SetsOf(voters)).Verdict.ToString();
    }
}
