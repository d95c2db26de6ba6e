using System.Net;
using System.Net.Sockets;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using KvNode.Transfer.ReplicaOf;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A source's JSON reaches the log from the third cluster level on. An older node could not apply it.</summary>
public sealed class FollowJsonTests
{
    [Theory]
    [InlineData(ClusterLevel.Second, "it has written with JSON.SET, which KvNode cannot repeat")]
    [InlineData(ClusterLevel.Third, null)]
    public void AWriteNeedsTheThirdLevel(int level, string? problem)
    {
        var node = new FakeNode { Status = FakeNode.OfLeader with { Level = level } };
        using var keyspace = node.Keyspace;
        using var log = new SourceLog(node) { Position = new Source("source", 1) };
        using var writes = new SourceWrites(log, skipped: null, new SkippedSearch(Assert.Fail), node);
        Assert.True(CommandTable.Default.TryFind("JSON.SET"u8, out var spec));
        Assert.Equal(problem, Record.Exception(() => writes.Add(spec, CommandReader.Parse(Wire.Encode([.. "JSON.SET k $ 1".Split(' ').Select(Wire.Bytes)]).Raw), 0, 0))?.Message);
        Assert.Equal(problem is null, log.Bytes > 0);
    }

    [Theory]
    [InlineData(ClusterLevel.Second, "its key 'k' has a type that KvNode lacks: value of the module type ReJSON-RL")]
    [InlineData(ClusterLevel.Third, null)]
    public void AValueOfAFullSyncNeedsTheThirdLevel(int level, string? problem)
    {
        byte[] dump = [.. "REDIS0009"u8, .. Convert.FromHexString("07016b8145e25238df912c0305027b7d00ff0000000000000000")];
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var directory = new TempDirectory("follow");
        using var connection = new PsyncConnection(new ServerAddress("127.0.0.1", ((IPEndPoint)listener.LocalEndpoint).Port), directory.Path);
        using var source = listener.AcceptSocket();
        _ = source.Send((byte[])[.. Wire.Bytes($"+FULLRESYNC id 0\r\n${dump.Length}\r\n"), .. dump]);
        _ = connection.Follow(id: null, 0);

        var node = new FakeNode { Status = FakeNode.OfLeader with { Level = level }, ProposalReply = "*1\r\n:1\r\n" };
        using var keyspace = node.Keyspace;
        using var log = new SourceLog(node) { Position = new Source("source", 1) };
        var copy = new FullSyncLoader(connection, log, skipped: null, level, valueBytesMax: 1 << 20, directory.Path);
        Assert.Equal(problem, Record.Exception(() => copy.Run("id", 0))?.Message);
        Assert.Equal(problem is null ? 1 : 0, copy.Keys);
    }
}
