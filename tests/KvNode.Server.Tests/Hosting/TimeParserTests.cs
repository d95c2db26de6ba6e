using KvNode.Server.Options;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class TimeParserTests
{
    // 2026-12-25T10:00:00Z
    private const long TenMs = 1_798_192_800_000;

    [Theory]
    [InlineData(0, "2026-12-25T10:00:00Z", "2026-12-25t10:00z", "2026-12-25T10:00:00.Z", "20261225T100000Z", "20261225T1100+01", " \"2026-12-25T10:00:00Z\"\n")]
    [InlineData(0, "2026-12-25T11:00:00+01:00", "2026-12-25T15:30:00+0530", "2026-12-25T06:30:00-03:30", "2026-12-26T00:00:00+14:00", "2026-12-24 23:00:00-11")]
    [InlineData(123, "2026-12-25T10:00:00.123Z", "2026-12-25T11:00:00,123999999+01:00", "2026-12-25 10:00:00.123456+00:00", "2026-12-25 11:00:00.123456+01")]
    [InlineData(0, "Fri Dec 25 10:00:00 UTC 2026", "Fri Dec 25 11:00:00 CET 2026", "Fri Dec 25 02:00:00 AM PST 2026", "Fri Dec 25 07:00:00 -03 2026")]
    [InlineData(0, "Fri 25 Dec 2026 07:00:00 PM JST", "Fri 25 Dec 10:00:00 GMT 2026", "Fri Dec 25 12:00:00 AM HST 2026", "Fri Dec 25 12:00:00 PM EET 2026")]
    [InlineData(0, "Fri, 25 Dec 2026 11:00:00 +0100", "Fri, 25 Dec 2026 10:00:00 GMT", "Fri Dec 25 05:00:00 2026 -0500", "25/Dec/2026:10:00:00 +0000")]
    [InlineData(500, "2026-12-25 11:00:00.5 +0100 CET m=+0.000012", "2026-12-25 10:00:00.5 +0000 UTC", "2026-12-25 07:00:00.5 -0300 -03", "2026-12-25 15:45:00.5 +0545 +0545")]
    [InlineData(0, "2026-12-25 15:30:00 +0530 IST", "Fri Dec 25 2026 11:00:00 GMT+0100 (Central European Standard Time)", "2026-12-25T11:00+01:00[Europe/Berlin]")]
    [InlineData(0, "2026-12-25 10:00:00 UTC", "Fri 2026-12-25 11:00:00 CET", "2026/12/25 10:00 utc", "25.12.2026 11:00 CET", "Friday, December 25, 2026 5:00 am EST")]
    [InlineData(0, "December 25, 2026, 11:00:00 (UTC+01:00)", "2026-12-25 11:00 UTC+1", "10:00 UTC 2026-12-25")]
    [InlineData(0, "1798192800", "@1798192800", "1798192800000")]
    [InlineData(123, "1798192800.1239", "1798192800123", "1798192800123999", "1798192800123999999")]
    public void EachFormGivesItsMoment(int milliseconds, params string[] texts) => Assert.All(texts, text =>
    {
        Assert.Null(TimeParser.Parse(text, TimeZoneInfo.Utc, out var value));
        Assert.Equal(TenMs + milliseconds, value);
    });

    [Theory]
    [InlineData("90s", 90)]
    [InlineData("15m", 900)]
    [InlineData("2h", 7200)]
    [InlineData("7d", 604_800)]
    [InlineData("2026-12-25T09:59:00Z", 60)]
    public void AnAgeCountsBackFromNow(string text, long seconds)
    {
        Assert.Null(TimeParser.ParseTimeOrAge(text, TenMs, out var value));
        Assert.Equal(TenMs - (seconds * 1000), value);
    }

    [Theory]
    [InlineData("it has no zone", "2026-12-25T10:00:00", "2026-12-25 10:00:00.123456", "25 Dec 2026 10:00:00.123", "Fri Dec 25 10:00:00 2026", "2026-12-25 10:00 PM")]
    [InlineData("no time of day", "2026-12-25", "yesterday", "", "2026-12-25+01:00")]
    [InlineData("no date", "10:00:00Z", "01/02/2026 10:00 UTC", "2026-02-30T10:00:00Z", "Dec 25 10:00:00 UTC", "2026-12-25 10:00 +01:00 +02:00")]
    [InlineData("not the name of one zone", "Fri Dec 25 10:00:00 CST 2026", "2026-12-25 10:00 IST")]
    [InlineData("that day is a Friday", "Thu Dec 25 10:00:00 UTC 2026")]
    [InlineData("10 digits", "20261225", "20261225100000", "120")]
    [InlineData("out of range", "2026-12-25T25:00:00Z", "2026-12-25T10:61:00Z", "2026-12-25T10:00:00+15:00", "2026-12-25T10:00:00+01:60")]
    [InlineData("does not know the zone", "2026-12-25 10:00 Europe/Atlantis")]
    public void ATextThatIsNotOneMomentIsRefusedWithTheReason(string reason, params string[] texts) =>
        Assert.All(texts, text => Assert.Contains(reason, TimeParser.Parse(text, TimeZoneInfo.Utc, out _), StringComparison.Ordinal));

    [Fact]
    public void TheMachinesOwnAbbreviationMeansItsZone()
    {
        Assert.Null(TimeParser.Parse("Fri Dec 25 18:00:00 CST 2026", TimeZoneInfo.CreateCustomTimeZone("x", TimeSpan.FromHours(8), "x", "CST"), out var value));
        Assert.Equal(TenMs, value);
    }
}
