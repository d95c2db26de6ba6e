using KvNode.Native;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class LongBufferPoolTests
{
    private readonly LongBufferPool _pool = new();

    [Theory]
    [InlineData(65_536, 65_536, false)]
    [InlineData(65_537, 81_920, true)]
    [InlineData(270_000, 327_680, true)]
    [InlineData(1_048_577, 1_310_720, true)]
    [InlineData(4_194_304, 4_194_304, true)]
    [InlineData(4_194_305, 4_194_305, false)]
    public void AnArrayIsAtMostAQuarterLongerThanAsked(int asked, int length, bool isKept)
    {
        var array = _pool.Rent(asked);
        Assert.Equal(length, array.Length);
        _pool.Return(array);
        Assert.Equal(isKept, ReferenceEquals(array, _pool.Rent(asked)));
    }

    [Fact]
    public void OnlyAnIdlePoolGivesItsPagesBack()
    {
        var array = _pool.Rent(1 << 20);
        array.AsSpan().Fill(1);
        for (var i = 0; i < 3 * LongBufferPool.IdleTicksMax; i++)
        {
            _pool.Return(array);
            _pool.Tick();
            Assert.Same(array, _pool.Rent(array.Length));
        }

        _pool.Return(array);
        for (var i = 0; i <= LongBufferPool.IdleTicksMax; i++)
        {
            _pool.Tick();
        }

        Assert.NotSame(array, _pool.Rent(array.Length));
        Assert.Equal(Platform.IsPortable ? 1 : 0, array[array.Length / 2]);
    }
}
