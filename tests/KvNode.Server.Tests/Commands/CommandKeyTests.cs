using KvNode.Commands;
using Xunit;

namespace KvNode.Server.Tests;

public class CommandKeyTests
{
    [Fact]
    public void DelCountsEachKeyItDeletedOnce()
    {
        using var runner = new CommandRunner();
        runner.Store.Put("a", "1");
        runner.Store.PutHash("h");
        Assert.Equal(":2\r\n", runner.Run("DEL a a nope h"));
        Assert.Equal(0, runner.Store.Count);
    }

    [Fact]
    public void ExistsCountsAKeyAsOftenAsItIsNamed()
    {
        using var runner = new CommandRunner();
        runner.Store.Put("a", "1");
        Assert.Equal(":3\r\n", runner.Run("EXISTS a a nope a"));
    }

    [Theory]
    [InlineData("DELIF ell a b c", ":2\r\n", "c,d,h")]
    [InlineData("DELIF ell a a a", ":1\r\n", "b,c,d,h")]
    [InlineData("DELIF \"\" a c nope h", ":2\r\n", "b,d,h")]
    [InlineData("DELIF zzz a b c d", ":0\r\n", "a,b,c,d,h")]
    [InlineData("DELIF hello-and-longer a", ":0\r\n", "a,b,c,d,h")]
    [InlineData("DELIF ell", "-ERR wrong number of arguments for 'delif' command\r\n", "a,b,c,d,h")]
    public void DelifDeletesStringsThatContainTheNeedle(string line, string reply, string left)
    {
        using var runner = new CommandRunner();
        runner.Store.Put("a", "hello");
        runner.Store.Put("b", "bell");
        runner.Store.Put("c", "");
        runner.Store.Put("d", "well");
        runner.Store.PutHash("h");
        Assert.Equal(reply, runner.Run(line));
        Assert.Equal(left, string.Join(',', runner.Store.Keys.Select(key => Wire.Text(key))));
    }

    /// <summary>The store would end each node that has such a key.</summary>
    [Theory]
    [InlineData("SET * 1")]
    [InlineData("SORT l STORE *")]
    [InlineData("SORT l BY store store *")]
    [InlineData("GEORADIUS g 13 38 500 km STORE *")]
    [InlineData("GEORADIUSBYMEMBER g p 500 km STORE a STOREDIST *")]
    [InlineData("ZUNIONSTORE * 1 z")]
    [InlineData("XREADGROUP GROUP g c STREAMS * >")]
    public void AKeyThatIsTooLongIsRefusedWhereverItStands(string line)
    {
        using var runner = new CommandRunner();
        Assert.StartsWith("-ERR key is longer than", runner.Run(line.Replace("*", new string('k', CommandLimits.KeyBytesMax + 1), StringComparison.Ordinal)), StringComparison.Ordinal);
    }

    [Fact]
    public void TypeNamesWhatTheKeyHolds()
    {
        using var runner = new CommandRunner();
        runner.Store.Put("a", "1");
        runner.Store.PutHash("h");
        Assert.Equal("+string\r\n", runner.Run("TYPE a"));
        Assert.Equal("+hash\r\n", runner.Run("TYPE h"));
        Assert.Equal("+none\r\n", runner.Run("TYPE b"));
    }

    [Theory]
    [InlineData("FLUSHDB", true)]
    [InlineData("flushall async", true)]
    [InlineData("FLUSHDB SYNC", true)]
    [InlineData("FLUSHDB FOO", false)]
    [InlineData("FLUSHALL ASYNC SYNC", false)]
    public void FlushEmptiesTheKeyspaceOrRefusesItsOptions(string line, bool flushed)
    {
        using var runner = new CommandRunner();
        runner.Store.Put("a", "1");
        Assert.Equal(flushed ? "+OK\r\n" : "-ERR syntax error\r\n", runner.Run(line));
        Assert.Equal(flushed ? ":0\r\n" : ":1\r\n", runner.Run("DBSIZE"));
    }
}
