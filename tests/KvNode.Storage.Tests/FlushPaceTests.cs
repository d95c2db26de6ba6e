using KvNode.Native;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Flushes of 15 s on a fake clock. At an even pace, a batch would begin every 62 ms.</summary>
public sealed class FlushPaceTests
{
    private const long BufferBytes = 128 << 20;
    private const long BatchBytes = 800 << 10;
    private const int FlushMs = 15_000;

    private readonly Clock _clock = new();
    private readonly BufferSize _size = new("", new StoreOptions { Layouts = TestLayouts.All, WriteBufferBytes = BufferBytes, Fatal = static _ => { } }, new SpareMemory(0));
    private readonly FlushPace _pace;

    public FlushPaceTests() => _pace = new FlushPace(_size, _clock);

    /// <param name="firstHalf">The share of the writing time that the first half of the records takes.</param>
    [Theory]
    [InlineData(0, 0, 0.5)]
    [InlineData(1000, 700, 0.5)]
    [InlineData(300, 5000, 0.5)]
    [InlineData(300, 500, 0.1)]
    [InlineData(300, 500, 0.9)]
    public void UnderOverloadWaitsAreEvenAndTheBufferFills(int sortMs, int commitMs, double firstHalf)
    {
        _pace.IsOverloaded = true;
        _ = Flush(sortMs, commitMs, firstHalf);
        _ = Flush(sortMs, commitMs, firstHalf);
        var (silenceMs, bytes) = Flush(sortMs, commitMs, firstHalf);
        Assert.InRange(silenceMs, 60, 150);
        Assert.InRange(bytes, 1.4 * BufferBytes, _size.BytesMax);
    }

    [Fact]
    public void TheFirstFlushHasNoLongSilenceEither() => Assert.InRange(Flush().SilenceMs, 60, 150);

    [Theory]
    [InlineData(400, 150)]
    [InlineData(2000, 700)]
    public void TheReserveTapersWhileACommitIsLate(int lateMs, int silenceMsMax)
    {
        Overload();
        var (silenceMs, bytes) = Flush(lateMs: lateMs);
        Assert.InRange(silenceMs, 60, silenceMsMax);
        Assert.InRange(bytes, BufferBytes, _size.BytesMax);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void WritersThatDoNotOverfillTheBufferNeverWait(bool wasOverloaded)
    {
        Overload();
        _pace.IsOverloaded = wasOverloaded;
        Assert.Equal(75, Flush(pauseMs: 75).SilenceMs);
    }

    [Fact]
    public void AFlushLeavesRoomForTheWorkBehindIt()
    {
        Overload();
        Assert.InRange(Flush(roomShare: 0.5).Bytes, 0.45 * _size.BytesMax, 0.55 * _size.BytesMax);
    }

    [Fact]
    public void AFlushHurriesAsTheNextBufferFills()
    {
        _pace.Begin(BufferBytes);
        _pace.Report(0.25);
        Assert.Equal([0, 0, 0.25, 1], [.. new[] { 0, BufferBytes / 10, BufferBytes / 4, BufferBytes / 2 }.Select(_pace.UrgencyAt)]);
    }

    [Theory]
    [InlineData(15, 12, 10, true)]
    [InlineData(15, 12, 1, false)]
    [InlineData(30, 5, 20, false)]
    [InlineData(3, 2, 2, false)]
    public void TheDiskIsTheLimitIfItIsSlowAndWritersWait(int seconds, int blocked, int waited, bool isLimit) => Assert.Equal(
        isLimit, new FlushTimes(TimeSpan.FromSeconds(seconds), TimeSpan.FromSeconds(blocked), TimeSpan.FromSeconds(waited)).IsDiskTheLimit(BufferBytes));

    private void Overload()
    {
        _ = Flush();
        _pace.IsOverloaded = true;
        _ = Flush();
    }

    private (int SilenceMs, long Bytes) Flush(int sortMs = 300, int commitMs = 500, double firstHalf = 0.5, int lateMs = 0, int pauseMs = 8, double roomShare = 1)
    {
        var (silenceMs, bytes, lastMs) = (0, 0L, 0);
        _pace.Begin(_size.BytesMax, roomShare);
        for (var ms = 0; ms <= FlushMs + lateMs; ms++, _clock.Ms++)
        {
            if (ms % 10 == 0 && (double)(ms - sortMs) / (FlushMs - sortMs - commitMs) is >= 0 and <= 1 and var part)
            {
                _pace.Report(part < firstHalf ? part / firstHalf / 2 : 1 - ((1 - part) / (1 - firstHalf) / 2));
            }

            silenceMs = Math.Max(silenceMs, ms - lastMs);
            if (ms - lastMs >= pauseMs && bytes < _size.BytesMax && _pace.WaitMilliseconds(bytes) == 0)
            {
                lastMs = ms;
                bytes += BatchBytes;
                _pace.Charge(BatchBytes, bytes);
            }
        }

        _pace.End(hasCommitted: true);
        return (silenceMs, bytes);
    }

    private sealed class Clock : TimeProvider
    {
        public long Ms { get; set; }

        public override long TimestampFrequency => 1000;

        public override long GetTimestamp() => Ms;
    }
}
