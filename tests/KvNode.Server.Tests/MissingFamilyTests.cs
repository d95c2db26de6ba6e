using Xunit;

namespace KvNode.Server.Tests;

public sealed class MissingFamilyTests
{
    [Theory]
    [InlineData("ARSET", "KvNode lacks the commands of arrays")]
    [InlineData("vadd", "KvNode lacks the commands of vector sets")]
    [InlineData("JSON.RESP", "KvNode lacks this command of JSON")]
    [InlineData("FT.SUGADD", "KvNode lacks this command of search")]
    [InlineData("cf.add", "KvNode lacks the commands of cuckoo filters")]
    [InlineData("TIMESERIES.REFRESHCLUSTER", "KvNode lacks this command of time series")]
    [InlineData("JSON.", "with args beginning with: 'k' ")]
    [InlineData("JSON", "with args beginning with: 'k' ")]
    [InlineData("VADD.X", "with args beginning with: 'k' ")]
    [InlineData("", "with args beginning with: 'k' ")]
    public void TheErrorNamesTheFamilyBehindTheUsualBeginning(string name, string rest)
    {
        using var runner = new CommandRunner();
        Assert.Equal($"-ERR unknown command '{name}', {rest}\r\n", runner.Run(Wire.Bytes(name), Wire.Bytes("k")));
    }
}
