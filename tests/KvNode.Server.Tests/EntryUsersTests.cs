using KvNode.Server.Execution;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class EntryUsersTests
{
    /// <summary>The slow log asks for the user of any write that the kernel has interrupted. Memory for that would make each count of an entry's allocations random.</summary>
    [Fact]
    public void TheUserOfOneWriteCostsNoMemoryForTheOthers()
    {
        var payload = new byte[EntryHeader.Bytes];
        new EntryHeader(500, IsLong: false).Write(payload);
        var users = new EntryUsers();
        Assert.Equal(0, Allocations.WhenWarm(() =>
        {
            users.Begin(payload, EntryHeader.Read(payload), storedRevision: 0);
            users.Advance();
            _ = users.Current;
        }));
    }
}
