using System.Diagnostics;
using KvNode.Commands.Stats;
using KvNode.Protocol.Client;
using KvNode.Shards;
using KvNode.Shards.Copy;
using KvNode.Shards.Moves;
using KvNode.Shards.Moves.Core;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class WalkPaceTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void TheAnswerToAPieceSaysWhetherTheTargetIsBusy(bool isBusy)
    {
        var answer = new TargetAnswer(ImportStatus.Open, Offset: 5) { IsBusy = isBusy };
        Assert.Equal(answer, MoveWords.AnswerOf(ServerReply.Parse(MoveWords.Encode(answer))));

        var refusal = new TargetAnswer(ImportStatus.Error, Message: "the target is full");
        Assert.Equal(refusal, MoveWords.AnswerOf(ServerReply.Parse(MoveWords.Encode(refusal with { IsBusy = isBusy }))));
    }

    /// <summary>A slow machine only makes the rest longer.</summary>
    [Fact]
    public void AnIdleSourceRestsForABusyTarget()
    {
        var pace = new WalkPace(new ServerStats(), ShardLimits.CopyRestsPerStep) { IsTargetBusy = true };
        pace.BeginStep();
        Thread.Sleep(2);
        var clock = Stopwatch.StartNew();
        pace.Rest();
        Assert.True(clock.ElapsedMilliseconds >= ShardLimits.WalkRestMillisecondsMax / 2);
    }
}
