using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Testing;
using KvNode.Transfer.ReplicaOf;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Entries about the source that need a cluster level. With XX, a Sentinel names the source's new master.</summary>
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
        Apply(node, level, before, "RAFT FOLLOW new 2 XX");
        Assert.Equal(address, node.State.Source.Current?.Address);
    }

    /// <summary>A node of 1.0.0 would stop at a stored setting that it does not know.</summary>
    [Theory]
    [InlineData(ClusterLevel.First, false)]
    [InlineData(ClusterLevel.Second, true)]
    public void TlsNeedsTheSecondLevel(int level, bool isSet)
    {
        using var directory = new TempDirectory("follow");
        using var node = new MachineNode(directory.Path);
        Apply(node, level, "CONFIG SET tls-replication yes", "CONFIG SET masteruser ann replicaof-tls sni=x");
        var settings = ClusterSettings.Of(node.Store);
        Assert.Equal((isSet, isSet), (settings.FollowsByTls, settings.ForeignUser == "ann"));
    }

    private static void Apply(MachineNode node, int level, string first, string second)
    {
        var header = new byte[EntryHeader.Bytes];
        new EntryHeader(2, IsLong: false).Write(header);
        byte[] payload = [.. header, .. Encode(first), .. Encode(second)];
        node.Machine.Apply([new CommittedEntry(new EntryId(1, 1), EntryKind.Normal, payload, null, new EntryStamp(level, 1000))], "x"u8);

        static byte[] Encode(string command) => [.. Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]).Raw];
    }
}
