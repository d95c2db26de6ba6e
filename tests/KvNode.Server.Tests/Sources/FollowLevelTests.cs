using KvNode.Commands;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Testing;
using KvNode.Transfer.ReplicaOf;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The entry by which a Sentinel names the source's new master.</summary>
public sealed class FollowLevelTests
{
    [Theory]
    [InlineData(ClusterLevel.First, "RAFT FOLLOW old 1", "old:1")]
    [InlineData(ClusterLevel.Second, "RAFT FOLLOW old 1", "new:2")]
    [InlineData(ClusterLevel.Second, "RAFT UNFOLLOW", null)]
    public void ItChangesASourceFromTheSecondLevelOnAndNeverBeginsOne(int level, string before, string? address)
    {
        using var directory = new TempDirectory("follow");
        using var node = new MachineNode(directory.Path);
        var header = new byte[EntryHeader.Bytes];
        new EntryHeader(2, IsLong: false).Write(header);
        byte[] payload = [.. header, .. Encode(before), .. Encode("RAFT FOLLOW new 2 XX")];
        node.Machine.Apply([new CommittedEntry(new EntryId(1, 1), EntryKind.Normal, payload, null, new EntryStamp(level, 1000))], "x"u8);
        Assert.Equal(address, node.State.Source.Current?.Address);

        static byte[] Encode(string command) => [.. Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]).Raw];
    }
}
