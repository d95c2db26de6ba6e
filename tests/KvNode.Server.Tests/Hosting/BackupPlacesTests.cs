using KvNode.Server.Backups;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class BackupPlacesTests : IDisposable
{
    private readonly TempDirectory _directory = new("places");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", "log")]
    [InlineData("data", "log")]
    [InlineData("log", "data")]
    [InlineData("data log", "log")]
    public void BothPlacesLeadToAllBackups(string withBackups, string linked)
    {
        var places = withBackups.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        foreach (var place in places)
        {
            Save($"{place}/snapshots/of-{place}");
        }

        Assert.Equal(_directory.Sub($"{linked}/snapshots"), Places("data", "log").Join()?.Link);
        Assert.Null(Places("data", "log").Join());
        string[] all = [.. places.Select(static place => $"of-{place}")];
        Assert.Equal(all, BackupsIn("data"));
        Assert.Equal(all, BackupsIn("log"));
    }

    [Fact]
    public void OneDirectoryUnderTwoNamesNeedsNoLink()
    {
        Save("data/snapshots/one");
        _ = Directory.CreateSymbolicLink(_directory.Sub("log"), "data");
        Assert.Null(Places("data", "log").Join());
        Assert.Equal(["one"], BackupsIn("data"));
    }

    [Fact]
    public void LinkFollowsADirectoryThatWasMoved()
    {
        Save("log/snapshots/one");
        _ = Places("data", "log").Join();
        Directory.Move(_directory.Sub("log"), _directory.Sub("moved"));
        _ = Places("data", "moved").Join();
        Assert.Equal(["one"], BackupsIn("data"));
    }

    [Fact]
    public void LinkOfTheOperatorToAThirdDiskStays()
    {
        Save("third/snapshots/one");
        var places = Places("data", "log");
        _ = Directory.CreateSymbolicLink(_directory.Sub("log/snapshots"), _directory.Sub("third/snapshots"));
        _ = places.Join();
        Assert.Equal(["one"], BackupsIn("data"));
        Assert.Equal(["one"], BackupsIn("third"));
    }

    [Fact]
    public void DifferentBackupsOfOneNameBothStay()
    {
        Save("data/snapshots/one");
        Save("log/snapshots/one");
        File.WriteAllText(_directory.Sub("log/snapshots/one/state.bin"), "another");
        _ = Assert.Throws<IOException>(() => Places("data", "log").Join());
        Assert.Equal("another", File.ReadAllText(_directory.Sub("log/snapshots/one/state.bin")));
        Assert.Equal(["one"], BackupsIn("data"));
    }

    private BackupPlaces Places(string data, string log) =>
        new(Directory.CreateDirectory(_directory.Sub(data)).FullName, Directory.CreateDirectory(_directory.Sub(log)).FullName);

    private void Save(string backup) =>
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(_directory.Sub(backup)).FullName, "state.bin"), Path.GetFileName(backup));

    private string[] BackupsIn(string place) =>
    [
        .. Directory.GetDirectories(_directory.Sub($"{place}/snapshots"))
            .Select(static backup => File.ReadAllText(Path.Combine(backup, "state.bin"))).Order(StringComparer.Ordinal),
    ];
}
