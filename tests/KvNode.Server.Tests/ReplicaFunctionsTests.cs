using KvNode.Commands;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Testing;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Changes of functions in the stream for plain replicas.</summary>
public sealed class ReplicaFunctionsTests
{
    private const string Load = "FUNCTION|LOAD|REPLACE|#!lua name=lib\nredis.register_function('one', function() return 1 end)";

    [Fact]
    public void TheFirstLevelKeepsItsBytes() => Assert.Equal("", Stream(ClusterLevel.First, [Load], ["FUNCTION|FLUSH"]));

    [Fact]
    public void AChangeStandsBehindTheTransactionOfItsEntryAndOnlyOnce() => Assert.Matches(
        @"(?s)^\*1\r\n\$5\r\nMULTI.*EXEC\r\n\*4\r\n\$8\r\nFUNCTION\r\n\$7\r\nRESTORE[^*]*name=lib[^F]*(?!.*FUNCTION).*REPLACE\r\n$",
        Stream(ClusterLevel.Second, ["SET|a|1", Load, "SET|b|1"], [Load], ["FUNCTION|DELETE|none"]));

    private static string Stream(int level, params string[][] entries)
    {
        using var directory = new TempDirectory("functions");
        using var node = new MachineNode(directory.Path);
        var index = 0UL;
        foreach (var commands in entries.Prepend(["REPLICAS"]))
        {
            var header = new byte[EntryHeader.Bytes];
            new EntryHeader(commands.Length, IsLong: false).Write(header);
            byte[] payload = [.. header, .. commands.SelectMany(static command => Wire.Encode([.. command.Split('|').Select(Wire.Bytes)]).Raw)];
            node.Machine.Apply([new CommittedEntry(new EntryId(1, ++index), EntryKind.Normal, payload, null, new EntryStamp(level, 1000))], "x"u8);
        }

        var backlog = node.State.Replicas.Backlog!;
        using var cursor = backlog.Open(backlog.First);
        var bytes = new byte[backlog.End - backlog.First];
        Assert.Equal(bytes.Length, bytes.Length == 0 ? 0 : backlog.Read(cursor!, bytes));
        return Wire.Text(bytes);
    }
}
