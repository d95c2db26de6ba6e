using KvNode.Testing;
using static KvNode.Crash.Tests.RecordedRelease;

namespace KvNode.Crash.Tests;

/// <summary>Today's program on the archive of a release. Its last write is a FLUSHALL.</summary>
public sealed class RecordedArchiveTests
{
    [Theory]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void ArchiveIsRestoredWhole(string version)
    {
        using var release = new RecordedRelease(version);
        using var node = Restore(release, "new", "--before-entry", LastFlushIn(release));
        release.AssertHasAll(node);
    }

    [Theory]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void UpgradedNodeGoesOnInItsHistoryAndEarlierMomentsStay(string version)
    {
        using var release = new RecordedRelease(version);
        var flush = LastFlushIn(release);
        using (var upgraded = release.Start("archived", "--backup-to", release["archive"], "--backup-keep-days", "0"))
        {
            using var writer = upgraded.Connect(TimeSpan.FromSeconds(60));
            Assert.Equal("+OK", writer.Text("SET", "upgraded", "1"));
            Waiting.Until(() => Log(release, "--key", "upgraded").Contains("\tSET", StringComparison.Ordinal), "the write is not archived");
            Assert.Equal(ExitCodes.Success, upgraded.Terminate());
        }

        _ = Assert.Single(Directory.GetDirectories(release["archive"]));
        using var earlier = Restore(release, "earlier", "--before-entry", flush);
        release.AssertHasAll(earlier);
        using var newest = Restore(release, "newest");
        using var client = newest.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal("1", client.Call("GET", "upgraded").Text);

        // A feed outlasts a flush.
        Assert.Equal(version == Third ? "upgraded" : "changes upgraded", string.Join(' ', client.Call("KEYS", "*").Texts()));
    }

    [Theory]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void EncryptedArchiveIsRestoredWhole(string version)
    {
        using var release = new RecordedRelease(version);
        Directory.Delete(release["archive"], recursive: true);
        Directory.Move(release["encrypted"], release["archive"]);
        string[] key = ["--backup-key-file", release["backup.key"]];
        using var node = Restore(release, "new", ["--before-entry", LastFlushIn(release, key), .. key]);
        release.AssertHasAll(node);
    }

    [Theory]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    [InlineData(Seventh)]
    [InlineData(Eighth)]
    public void ArchiveEndsWithACleanShutdown(string version)
    {
        using var release = new RecordedRelease(version);
        Assert.Contains(" ends with a clean shutdown ", release.Check("archive").Text, StringComparison.Ordinal);
    }

    private static string LastFlushIn(RecordedRelease release, params string[] flags) =>
        Log(release, ["--command", "FLUSHALL", .. flags]).TrimEnd().Split('\n')[^1].Split('\t')[0];

    internal static string Log(RecordedRelease release, params string[] flags) => Tool.RunOk(Repository.NodeBinary, ["log", release["archive"], .. flags]).Text;

    internal static NodeProcess Restore(RecordedRelease release, string name, params string[] flags)
    {
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", release["archive"], "--data", release[name], .. flags]);
        release.AssertSound(name);
        return release.Start(name);
    }
}
