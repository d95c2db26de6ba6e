using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class CommandTwinTests
{
    [Theory]
    [InlineData("flushall=", "PDEL **", true)]
    [InlineData("flushdb=secret", "pdel *?", true)]
    [InlineData("flushall=", "PDEL a*", false)]
    [InlineData("flushall=", "PDEL *:tmp", false)]
    [InlineData("flushall=", "PDEL ?", false)]
    [InlineData("flushall=", "PDEL", false)]
    [InlineData("flushall=flushall", "PDEL *", false)]
    [InlineData("flushall= pdel=pdel", "PDEL *", false)]
    [InlineData("del=", "PDEL a*", true)]
    [InlineData("del=", "DELIF x k", true)]
    [InlineData("get=", "GETREV k", true)]
    [InlineData("get=", "KEYS * WITHVALUES", true)]
    [InlineData("get=", "KEYS *", false)]
    [InlineData("replicaof=", "RAFT follow h 1", true)]
    [InlineData("replicaof=", "RAFT INFO", false)]
    [InlineData("replicaof=", "RAFT", false)]
    [InlineData("failover=", "RAFT TRANSFER", true)]
    [InlineData("bgsave=", "RAFT SNAPSHOT NOW", true)]
    [InlineData("bgsave=", "RAFT SNAPSHOT LIST", false)]
    [InlineData("psync=", "RAFTBACKUP", true)]
    [InlineData("migrate=", "SLOTSMGRTONE h 1 1 k", true)]
    [InlineData("migrate=", "RAFT MIRROR LIST", false)]
    public void ATwinIsDisabledAsFarAsItDoesTheSame(string setting, string line, bool isDisabled)
    {
        Assert.True(CommandRenames.TryParse(setting, out var renames));
        Assert.Equal(isDisabled, renames!.RefusalOfTwin(CommandReader.Parse(CopyNode.Encode(line.Split(' ')))) is not null);
    }

    [Fact]
    public void EachTwinAndEachOriginalIsACommand() => Assert.All(
        CommandTwin.All.SelectMany(static twin => twin.Originals.Append(twin.Name)), static name => Assert.True(CommandTable.Default.TryFind(Wire.Bytes(name), out _), name));

    [Theory]
    [InlineData(ClusterLevel.Sixth, ":0\r\n")]
    [InlineData(ClusterLevel.Seventh, ":1\r\n")]
    public void AScriptLosesTheTwinFromLevel7On(int level, string keysLeft)
    {
        using var directory = new TempDirectory("twins");
        using var node = new CopyNode(directory.Path) { Level = level };
        _ = node.Run("CONFIG SET rename-command flushall=", "SET k 1", "EVAL return(redis.call('PDEL','*')) 0");
        Assert.Equal(keysLeft, node.Run("DEL k"));
    }
}
