using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The bound that an entry carries for the member with the least memory.</summary>
public sealed class WriteMemoryTests : IDisposable
{
    private const int Elements = 200_000;
    private const string Bound = "the 4194304 bytes that the member with the least memory allows, so nothing was changed";

    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public WriteMemoryTests() => _client = _node.Connect();

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData(300, true)]
    [InlineData(500, false)]
    public void AScriptMayWriteUpToTheBound(int pushes, bool fits)
    {
        string[] script = ["EVAL", $"local v = string.rep('x', 10000) for i = 1, {pushes} do redis.call('RPUSH', 'l', v) end return 1", "0"];
        _node.WriteMiB = 4;
        Assert.StartsWith(fits ? ":1" : $"-ERR 'eval' needs more than {Bound}", _client.Ask(script), StringComparison.Ordinal);
        Assert.Equal(fits ? $":{pushes}\r\n" : ":0\r\n", Ask("LLEN l"));
        _node.WriteMiB = 0;
        Assert.Equal(":1\r\n", _client.Ask(script));
    }

    [Fact]
    public void AShortCommandCannotMakeALongString()
    {
        _node.WriteMiB = 4;
        Assert.Equal(":0\r\n", Ask("SETBIT a 4294967295 1"));
        Assert.StartsWith($"-ERR 'bitop' needs more than {Bound}", Ask("BITOP NOT b a"), StringComparison.Ordinal);
        Assert.Equal(":0\r\n", Ask("EXISTS b"));
    }

    [Fact]
    public void TheValuesOfAScriptHaveHalfOfIt()
    {
        _node.WriteMiB = 4;
        Assert.Equal(":1500000\r\n", _client.Ask("EVAL", "return #string.rep('x', 1500000)", "0"));
        Assert.StartsWith(
            "-ERR script used more than the 2097152 bytes that the member with the least memory allows",
            _client.Ask("EVAL", "return #string.rep('x', 2500000)", "0"), StringComparison.Ordinal);
    }

    [Fact]
    public void TheLoadOfALibraryHasHalfOfItToo()
    {
        _node.WriteMiB = 4;
        Assert.Contains(
            "more than the 2097152 bytes", _client.Ask("FUNCTION", "LOAD", "#!lua name=l\nlocal s = 'x' for i = 1, 22 do s = s .. s end"), StringComparison.Ordinal);
    }

    [Fact]
    public void ALongCommandDoesNotEnterTheLog()
    {
        _node.WriteMiB = 8;
        Assert.Equal("+OK\r\n", _client.Ask("SET", "k", new string('x', 2_000_000)));
        var index = _node.Store.AppliedIndex;
        Assert.StartsWith("-ERR a write of 2200032 bytes is longer than the 2097152 bytes", _client.Ask("SET", "k", new string('x', 2_200_000)), StringComparison.Ordinal);
        Assert.Equal(index, _node.Store.AppliedIndex);
        Assert.Equal(":2000000\r\n", Ask("STRLEN k"));
    }

    [Fact]
    public void ALongTransactionIsRefusedWhileItIsQueued()
    {
        _node.WriteMiB = 8;
        var set = Wire.Encode(Wire.Bytes("SET"), Wire.Bytes("k"), new byte[1_500_000]).Raw;
        Assert.Matches(
            @"^\+OK\s+\+QUEUED\s+-ERR the transaction is longer than the 2097152 bytes.*\s+-EXECABORT",
            _client.Ask(Wire.Encode(Wire.Bytes("MULTI")).Raw, set, set, Wire.Encode(Wire.Bytes("EXEC")).Raw));
    }

    [Theory]
    [InlineData("GETDEL k")]
    [InlineData("GETEX k EX 1000")]
    [InlineData("GETSET k v")]
    [InlineData("SET k v GET")]
    public void AWriteWhoseOldValueHasNoRoomChangesNothing(string write)
    {
        _node.WriteMiB = 4;
        Assert.Equal(":6000001\r\n", Ask("SETRANGE k 6000000 x"));
        Assert.StartsWith($"-ERR the old value is longer than {Bound}", Ask(write), StringComparison.Ordinal);
        Assert.Equal(":6000001\r\n:-1\r\n", Ask("STRLEN k") + Ask("TTL k"));
    }

    [Fact]
    public void APopWhoseReplyHasNoRoomRemovesNothing()
    {
        Fill("RPUSH k #");
        _node.WriteMiB = 4;
        Assert.StartsWith($"-ERR 'lpop' needs more than {Bound}", Ask($"LPOP k {Elements}"), StringComparison.Ordinal);
        Assert.Equal($":{Elements}\r\n", Ask("LLEN k"));
    }

    /// <summary>One tombstone for each element would take far more than the bound, and so would a copy of those that stay.</summary>
    [Theory]
    [InlineData("RPUSH k #", "LTRIM k 100000 -1", "LLEN k", 100_000, "LINDEX k 0", "100001")]
    [InlineData("RPUSH k #", "LTRIM k 60000 -80001", "LLEN k", 60_000, "LINDEX k -1", "120000")]
    [InlineData("ZADD k # #", "ZREMRANGEBYSCORE k 11 199990", "ZCARD k", 20, "ZRANGE k 10 10", "199991")]
    [InlineData("ZADD k # #", "ZREMRANGEBYRANK k 0 149999", "ZCARD k", 50_000, "ZMSCORE k 150001 150000", "150001\r\n$-1")]
    [InlineData("ZADD k 0 #", "ZREMRANGEBYLEX k - (9", "ZCARD k", 11_111, "ZRANGE k 1 1", "90")]
    [InlineData("XADD k #-1 f v", "XTRIM k MAXLEN 70000", "XLEN k", 70_000, "XRANGE k - + COUNT 1", "130001-1")]
    public void RemovingManyElementsTakesNoMemoryForEach(string add, string remove, string count, int left, string probe, string found)
    {
        Fill(add);
        _node.WriteMiB = 4;
        Assert.NotEqual('-', Ask(remove)[0]);
        Assert.InRange(_node.Store.Status.BufferBytes, 0, 7 << 20);
        for (var flushes = 0; flushes < 2; flushes++)
        {
            Assert.Equal($":{left}\r\n", Ask(count));
            Assert.Contains($"\r\n{found}\r\n", Ask(probe), StringComparison.Ordinal);
            _node.Store.Checkpoint();
        }
    }

    private string Ask(string line) => _client.Ask(line.Split(' '));

    private void Fill(string command)
    {
        var words = string.Join(", ", command.Split(' ').Select(static word => $"'{word.Replace("#", "' .. i .. '", StringComparison.Ordinal)}'"));
        for (var first = 1; first <= Elements; first += Elements / 4)
        {
            Assert.Equal("$-1\r\n", _client.Ask("EVAL", $"for i = {first}, {first + (Elements / 4) - 1} do redis.call({words}) end", "0"));
        }

        _node.Store.Checkpoint();
    }
}
