using KvNode.Server.Backups;
using KvNode.Transfer.Sync.Tools;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class StatusWriterTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void TheStatusStaysBelowTheOutputAndLeavesNoTrace()
    {
        using var terminal = new StringWriter();
        using (var status = new StatusWriter(terminal, terminal, _time) { SharesTerminal = true })
        {
            new RestoreProgress(status, "replaying", 4000, "entries").Note(1000);
            _time.Advance(TimeSpan.FromSeconds(2));
            Assert.Equal("replaying: 25 % of 4,000 entries, about 6 s left", Screen(terminal));
            status.WriteLine("a fact");
            status.Begin("fetching", "bytes");
            status.Note(7);
            Assert.Equal("a fact\n", Screen(terminal));
            _time.Advance(TimeSpan.FromSeconds(1));
            Assert.Equal("a fact\nfetching: 7 bytes, 1 s", Screen(terminal));
        }

        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal("a fact\n", Screen(terminal));
    }

    [Fact]
    public void AJobThatMovesToTheBackgroundLeavesThePromptAlone()
    {
        var isInBackground = false;
        using var terminal = new StringWriter();
        using (var status = new StatusWriter(TextWriter.Null, terminal, _time) { IsInBackground = () => isInBackground })
        {
            status.Begin("fetching");
            isInBackground = true;
            terminal.Write("\n$ ls");
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal("fetching: 0 s\n$ ls", Screen(terminal));
    }

    [Theory]
    [InlineData(0, 100L << 30, "")]
    [InlineData(1, 100L << 30, ", 596523:14:07 left")]
    [InlineData(100, 150, ", 00:01:30 left")]
    [InlineData(1, 25 * 60, ", 25:00:00 left")]
    public void ASyncEstimatesAStalledOrLongCopy(long copied, long remaining, string text) =>
        Assert.Equal(text, SyncTool.TimeLeftText(TimeSpan.FromMinutes(1), copied, remaining));

    private static string Screen(StringWriter terminal) => string.Join('\n', terminal.ToString().Split('\n').Select(static line => line.Split("\r\e[K")[^1]))
        .Replace("\e[?7l", "", StringComparison.Ordinal).Replace("\e[?7h", "", StringComparison.Ordinal);
}
