using KvNode.Raft;
using KvNode.Server.Admin;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class FailureToleranceTests
{
    /// <summary>Each digit is a member. Member 9 is a learner that is up.</summary>
    [Theory]
    [InlineData("", "", "", -1)]
    [InlineData("1", "", "", 0)]
    [InlineData("12", "", "", 0)]
    [InlineData("123", "", "", 1)]
    [InlineData("123", "3", "", 0)]
    [InlineData("123", "", "3", 0)]
    [InlineData("123", "2", "3", -1)]
    [InlineData("1234", "", "", 1)]
    [InlineData("12345", "", "", 2)]
    [InlineData("12345", "45", "", 0)]
    [InlineData("124 123", "", "", 1)]
    [InlineData("124 123", "3", "", 0)]
    [InlineData("124 123", "4", "", 0)]
    [InlineData("124 123", "3", "4", 0)]
    public void ItIsWhatTheWeakestSetOfVotersHasBeyondItsMajority(string sets, string cutOff, string frozen, int tolerance)
    {
        var status = new NodeStatus
        {
            NodeId = '1',
            Role = RaftRole.Follower,
            Term = 1,
            LeaderAddress = null,
            CommitIndex = 0,
            AppliedIndex = 0,
            DurableIndex = 0,
            LastLog = default,
            FirstLogIndex = 1,
            LastSnapshot = default,
            LogBytes = 0,
            WriteRefusal = null,
            Members = [.. "123459".Select(id => new RaftMember(id, $"{id}:1", sets.Contains(id), cutOff.Contains(id) ? null : RaftRole.Follower))],
            VoterSets = [.. sets.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(static set => set.Select(static id => (ulong)id).ToList())],
        };
        Assert.Equal(tolerance, MemberProbes.FailureTolerance(status, id => frozen.Contains((char)id)));
    }
}
