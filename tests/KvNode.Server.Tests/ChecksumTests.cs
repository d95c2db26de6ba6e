using Xunit;

namespace KvNode.Server.Tests;

public sealed class ChecksumTests
{
    [Fact]
    public void EachLengthHasTheChecksumOfTheLibrary()
    {
        var bytes = new byte[1100];
        new Random(1).NextBytes(bytes);
        for (var length = 0; length <= bytes.Length; length++)
        {
            var whole = bytes.AsSpan(0, length);
            var library = Crc32C.Begin();
            library.Append(whole);
            var cut = Math.Min(length, 19);
            Assert.Equal(library.GetCurrentHashAsUInt32(), Crc32C.Of(whole));
            Assert.Equal(library.GetCurrentHashAsUInt32(), Crc32C.Of(whole[..cut], whole[cut..]));
        }
    }
}
