using KvNode.Commands;
using KvNode.Server.RedisFiles;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The choice among the files of a Redis in the data directory.</summary>
public sealed class RedisVolumeTests : IDisposable
{
    private const string Manifest = "appendonlydir/appendonly.aof.manifest";
    private const string All = $"dump.rdb appendonly.aof {Manifest}";

    private readonly ConfigFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    /// <summary>A file with only flags of KvNode does not say how Redis ran.</summary>
    [Theory]
    [InlineData("timeout 1", "dump.rdb", "dump.rdb")]
    [InlineData("timeout 1", Manifest, Manifest)]
    [InlineData("hz 10", All, "dump.rdb")]
    [InlineData("hz 10", Manifest, null)]
    [InlineData("dbfilename keys.rdb", "dump.rdb keys.rdb", "keys.rdb")]
    [InlineData("appendonly yes", All, Manifest)]
    [InlineData("appendonly yes", "dump.rdb appendonly.aof", "appendonly.aof")]
    [InlineData("appendonly yes", "dump.rdb", null)]
    [InlineData("appendonly yes\nappendfilename a\nappenddirname d", $"{All} d/a.manifest", "d/a.manifest")]
    [InlineData("replicaof a 1", All, null)]
    [InlineData("join a:1", All, null)]
    [InlineData("timeout 1", $"{All} identity", null)]
    [InlineData("join 127.0.0.1:4920,127.0.0.1:4921,127.0.0.1:4922", $"{All} identity", null)]
    public void ANewSingleNodeLoadsWhatRedisWould(string settings, string files, string? loaded) =>
        Assert.Equal(loaded is null ? null : _folder.Sub(loaded), Choose(settings, files));

    [Theory]
    [InlineData("timeout 1", All, "--appendonly yes or")]
    [InlineData("appendonly yes", "appendonlydir/other.aof.manifest", "--appendfilename")]
    [InlineData("join 127.0.0.1:4920,127.0.0.1:4921,127.0.0.1:4922", "dump.rdb", "Start one node alone")]
    public void AnUnclearCaseIsRefusedWithItsRemedy(string settings, string files, string remedy) =>
        Assert.Contains(remedy, Assert.Throws<TextFileException>(() => Choose(settings, files)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("dump.rdb", "dump.rdb", true)]
    [InlineData("dump.rdb", "appendonlydir", false)]
    [InlineData(Manifest, "appendonlydir", true)]
    [InlineData(Manifest, "appendonly", false)]
    public void ANodeKnowsWhichFilesItHasNotLoaded(string loaded, string found, bool isCovered)
    {
        _folder.Write(loaded, "REDIS");
        var files = new LoadedFiles(_folder.Path);
        Assert.Equal(isCovered, files.Covers([files.Describe(_folder.Sub(loaded))], _folder.Sub(found)));
    }

    private string? Choose(string settings, string files)
    {
        Array.ForEach(files.Split(' '), file => _folder.Write(file, "REDIS"));
        return new RedisVolume(_folder.Options(settings, "--data", _folder.Path), NullLogger.Instance).Choose()?.Path;
    }
}
