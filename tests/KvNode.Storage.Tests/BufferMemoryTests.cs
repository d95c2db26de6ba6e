using Xunit;

namespace KvNode.Storage.Tests;

public sealed class BufferMemoryTests
{
    [Fact]
    public void TheListOfExpiringKeysCountsTowardsTheSizeOfTheBuffer()
    {
        const int Keys = 1000;
        var buffer = new WriteBuffer { Expiring = new ExpiringKeys() };
        var (due, before) = (new DueKeys(), buffer.Bytes);
        for (var i = 0; i < 2 * Keys; i++)
        {
            due.Add(buffer, expireAtMs: 1 + (i % Keys), table: 0, new byte[100]);
        }

        Assert.InRange(buffer.Bytes - before, Keys * 170, Keys * 200);
        buffer.Pins.Retire();
    }
}
