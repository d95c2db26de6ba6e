using KvNode.Raft.Tests.Transport;
using KvNode.Server.Health;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Both sides of each threshold of the automatic compaction. A step of these tests is one second of a node.</summary>
public sealed class CompactionPolicyTests
{
    private const long MiB = 1 << 20;
    private const int Quiet = 10;
    private const int Watch = 600;
    private const int Hour = 3600;
    private const int Day = 24 * Hour;

    private readonly ManualTime _time = new();
    private CompactionPolicy _policy;
    private StoreSpace _space = new();

    public CompactionPolicyTests() => _policy = new CompactionPolicy(slackPercent: 100, _time);

    [Theory]
    [InlineData(200 * MiB, 0, Quiet)]
    [InlineData(200 * MiB, (100 * MiB) - 1, Quiet)]
    [InlineData(200 * MiB, 100 * MiB, null)]
    [InlineData(65 * MiB, MiB, Quiet)]
    [InlineData(65 * MiB, MiB + 1, null)]
    public void AfterADeletionItMustFreeMostOfTheFileAnd64MiB(long file, long data, int? seconds)
    {
        Write(file, data: file);
        Write(file, data);
        Assert.Equal(seconds, SecondsUntilDue());
    }

    [Theory]
    [InlineData(0, Watch)]
    [InlineData(80 * MiB, Quiet)]
    public void DataThatCameAndWentBetweenTwoLooksCountsAsLost(long peak, int seconds)
    {
        _space = _space with { PeakDataBytes = peak };
        Write(file: 80 * MiB, data: 8 * MiB);
        _space = _space with { PeakDataBytes = 0 };
        Assert.Equal(seconds, SecondsUntilDue());
    }

    [Theory]
    [InlineData(800 * MiB, Watch)]
    [InlineData((800 * MiB) + 1, Quiet)]
    public void APauseOfTheWritesCostsOnlySpaceThatNoWritesNeed(long file, int seconds)
    {
        Write(file, data: 100 * MiB);
        Assert.Equal(seconds, SecondsUntilDue());
    }

    [Theory]
    [InlineData(100, 800 * MiB, null)]
    [InlineData(100, (800 * MiB) + 1, Watch)]
    [InlineData(0, 600 * MiB, null)]
    [InlineData(0, (600 * MiB) + 1, Watch)]
    public void HeavyWritesKeepTheirSlackAndThePagesOfTwoFlushes(int slackPercent, long file, int? seconds)
    {
        _policy = new CompactionPolicy(slackPercent, _time);
        Write(file, data: 100 * MiB);
        Assert.Equal(seconds, SecondsUntilDue(replacedPerSecond: 50 * MiB));
    }

    [Theory]
    [InlineData(MiB - 1, Watch)]
    [InlineData(MiB, null)]
    public void LightWritesKeepOnlyWhatTheyReplace(long replacedPerSecond, int? seconds)
    {
        Write(file: 3200 * MiB, data: 1000 * MiB);
        Assert.Equal(seconds, SecondsUntilDue(replacedPerSecond));
    }

    [Fact]
    public void AQueueThatFillsAndEmptiesKeepsItsFile()
    {
        for (var round = 0; round < 10; round++)
        {
            Write(file: 500 * MiB, data: 400 * MiB);
            Write(file: 500 * MiB, data: MiB);
            Assert.Null(SecondsUntilDue(replacedPerSecond: MiB, secondsMax: Watch - 2));
        }
    }

    [Theory]
    [InlineData(CompactionOutcome.Done)]
    [InlineData(CompactionOutcome.Failed)]
    [InlineData(CompactionOutcome.Cancelled)]
    public void TheSameCompactionIsRepeatedAfterHoursOnly(CompactionOutcome outcome)
    {
        Write(file: 900 * MiB, data: 100 * MiB);
        var pauses = new List<int?>();
        for (var i = 0; i < 7; i++)
        {
            End(outcome, newFile: 100 * MiB);
            _space = _space with { FileBytes = 900 * MiB };
            pauses.Add(SecondsUntilDue());
        }

        Assert.Equal([Hour, Hour, Hour, Hour, 128 * 60, 6 * Hour, 6 * Hour], pauses);
    }

    [Theory]
    [InlineData((1800 * MiB) - 1, Hour)]
    [InlineData(1800 * MiB, 30)]
    public void AFileOfTwiceTheLastSizeIsNoRepeat(long file, int seconds)
    {
        Write(file: 900 * MiB, data: 100 * MiB);
        End(CompactionOutcome.Done, newFile: 100 * MiB);
        _space = _space with { FileBytes = file };
        Assert.Equal(seconds, SecondsUntilDue());
    }

    [Theory]
    [InlineData((12 * Hour) - 10, 32 * 60)]
    [InlineData(12 * Hour, 30)]
    public void DeletionsInASeriesWaitLongerEachTimeUntilTheSeriesEnds(int idleSeconds, int lastPause)
    {
        Write(file: 0, data: 0);
        Assert.Equal([30, 120, 480], (int?[])[PauseOfNextDeletion(), PauseOfNextDeletion(), PauseOfNextDeletion()]);
        _time.Advance(TimeSpan.FromSeconds(idleSeconds - 480));
        Assert.Equal(lastPause, PauseOfNextDeletion());

        int? PauseOfNextDeletion()
        {
            End(CompactionOutcome.Done, newFile: 0);
            Write(file: 200 * MiB, data: 200 * MiB);
            Write(file: 200 * MiB, data: 0);
            return SecondsUntilDue() + 2;
        }
    }

    [Fact]
    public void ACompactionThatFreedLessThanPredictedIsNotRepeatedUntilTheDataHalves()
    {
        Write(file: 900 * MiB, data: 100 * MiB);
        End(CompactionOutcome.Done, newFile: 800 * MiB);
        Write(file: 900 * MiB, data: 50 * MiB);
        Assert.Null(SecondsUntilDue());
        Write(file: 900 * MiB, data: (50 * MiB) - 1);
        Assert.Equal(Quiet, SecondsUntilDue());
    }

    [Fact]
    public void NoneIsDueWhileOneRunsOrTheLastWritesAreNotFlushed()
    {
        Write(file: 200 * MiB, data: 0);
        _space = _space with { DurableIndex = 0 };
        Assert.Null(SecondsUntilDue(secondsMax: Watch - 2));
        _space = _space with { DurableIndex = _space.AppliedIndex, Compaction = new CompactionStatus { Phase = CompactionPhase.Freeing } };
        Assert.Null(SecondsUntilDue());
    }

    [Theory]
    [InlineData((64 * MiB) - 1, "")]
    [InlineData(64 * MiB, "5 20 35")]
    public void AQuietStoreIsFlushedAfterFiveSecondsAndAtMostEveryFifteen(long file, string seconds)
    {
        _space = new StoreSpace { FileBytes = file, DataBytes = file, KeyChanges = 1, AppliedIndex = 1 };
        _policy.Observe(_space);
        var asked = new List<int>();
        for (var second = 1; second < 100; second++)
        {
            Step(_space with { DurableIndex = second < 40 ? 0UL : 1 });
            if (_policy.TryAskForFlush())
            {
                asked.Add(second);
            }
        }

        Assert.Equal(seconds, string.Join(' ', asked));
    }

    [Fact]
    public void FreePagesThatHoldUpWritesGoAtOnceUnlessACompactionHasJustFailed()
    {
        Write(file: 40 * MiB, data: MiB);
        End(CompactionOutcome.Done, newFile: MiB);
        Write(file: 40 * MiB, data: MiB);
        _space = _space with { HoldsUpWrites = true };
        Assert.Equal(1, SecondsUntilDue());
        End(CompactionOutcome.Failed, newFile: 0);
        Assert.Null(SecondsUntilDue(secondsMax: 10));
    }

    private void Step(StoreSpace space)
    {
        _space = space;
        _time.Advance(TimeSpan.FromSeconds(1));
        _policy.Observe(space);
    }

    /// <summary>A flushed write leaves these sizes.</summary>
    private void Write(long file, long data)
    {
        var index = _space.AppliedIndex + 1;
        _space = _space with { FileBytes = file, DataBytes = data, KeyChanges = (long)index, AppliedIndex = index, DurableIndex = index };
        if (index == 1)
        {
            _policy.Observe(_space);
            return;
        }

        Step(_space);
    }

    private void End(CompactionOutcome outcome, long newFile)
    {
        var isDone = outcome == CompactionOutcome.Done;
        var status = new CompactionStatus
        {
            LastOutcome = outcome,
            OldFileBytes = _space.FileBytes,
            NewFileBytes = isDone ? newFile : 0,
            LastDuration = _space.Compaction.LastDuration + TimeSpan.FromSeconds(1),
        };
        Step(_space with { Compaction = status, FileBytes = isDone ? newFile : _space.FileBytes });
    }

    /// <returns>Null: none is due in that time.</returns>
    private int? SecondsUntilDue(long replacedPerSecond = 0, int secondsMax = Day)
    {
        for (var second = 1; second <= secondsMax; second++)
        {
            Step(_space with { ReplacedBytes = _space.ReplacedBytes + replacedPerSecond, KeyChanges = _space.KeyChanges + Math.Sign(replacedPerSecond) });
            if (_policy.FindReason() is not null)
            {
                return second;
            }
        }

        return null;
    }
}
