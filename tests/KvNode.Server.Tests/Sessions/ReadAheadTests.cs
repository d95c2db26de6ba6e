using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ReadAheadTests
{
    private const string Get = "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n";

    [Theory]
    [InlineData(100, 5, "", 0)]
    [InlineData(5000, 0, "", 0)]
    [InlineData(5000, 5, "", 5)]
    [InlineData(5000, 100, "", 31)]
    [InlineData(5000, 5, "*2\r\n$3\r\nGET\r\n$1\r\n", 5)]
    [InlineData(5000, 5, "GET k\r\n" + Get, 5)]
    [InlineData(5000, 5, "*1\r\n$4\r\nPING\r\n" + Get, 6)]
    public void ItLooksAtWholeCommandsOfALargeStore(int keys, int gets, string rest, int looked)
    {
        using var store = new TestKeyspace();
        store.PutMany(Enumerable.Range(0, keys).Select(static key => ($"{key}", "v")));
        using var view = store.Store.OpenView();
        var following = Wire.Bytes(string.Concat(Enumerable.Repeat(Get, gets)) + rest);
        Assert.Equal(looked, ReadAhead.Fetch(CommandReader.Parse(Wire.Bytes(Get)), following, view));
    }
}
