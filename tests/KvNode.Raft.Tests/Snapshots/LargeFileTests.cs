using KvNode.Testing;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>Large files are written and deleted in steps, and nobody else loses a byte by it.</summary>
public sealed class LargeFileTests : IDisposable
{
    private const long Bytes = 300 << 20;

    private readonly TempDirectory _directory = new();
    private readonly string _path;
    private int _steps;

    public LargeFileTests()
    {
        _path = Path.Combine(_directory.Path, "large");
        using var file = File.OpenHandle(_path, FileMode.CreateNew, FileAccess.Write);
        RandomAccess.SetLength(file, Bytes);
    }

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AFileThatNobodyElseHasShrinksInSteps()
    {
        LargeFile.Delete(_path, CountStep);
        Assert.False(File.Exists(_path));

        // A step has 128 MiB, or 4 MiB while the log of another test is active.
        Assert.InRange(_steps, 3, 75);
    }

    [Theory]
    [InlineData("cp", true)]
    [InlineData("ln", false)]
    public void AReplacedFileShrinksInStepsUnlessItReplacesItself(string tool, bool shrinks)
    {
        _ = Tool.RunOk(tool, [_path, _path + ".new"]);
        LargeFile.Replace(_path + ".new", _path, CountStep);
        Assert.Equal(Bytes, new FileInfo(_path).Length);
        Assert.Equal(shrinks, _steps > 0);
    }

    [Fact]
    public void AReaderKeepsAllOfTheFile()
    {
        using var reader = File.OpenHandle(_path, share: FileShare.ReadWrite | FileShare.Delete);
        LargeFile.Delete(_path, CountStep);
        Assert.False(File.Exists(_path));
        Assert.Equal(Bytes, RandomAccess.GetLength(reader));
    }

    [Theory]
    [InlineData("--physical")]
    [InlineData("--symbolic")]
    public void AnotherNameKeepsAllOfTheFile(string kind)
    {
        var folder = Directory.CreateDirectory(Path.Combine(_directory.Path, "backup")).FullName;
        _ = Tool.RunOk("ln", [kind, _path, Path.Combine(folder, "link")]);
        LargeFile.DeleteDirectory(folder, CountStep);
        Assert.False(Directory.Exists(folder));
        Assert.Equal(Bytes, new FileInfo(_path).Length);
    }

    [Fact]
    public void ABulkFileHoldsWhatWasAppendedAcrossItsSteps()
    {
        var content = SnapshotSupport.RandomBytes(seed: 1, 20_000_000);
        using (var file = File.OpenHandle(_path, FileMode.Create, FileAccess.Write))
        {
            var writer = new BulkWriter(file);
            writer.Append(content.AsSpan(0, 777));
            writer.Append(content.AsSpan(777));
            Assert.Equal(content.Length, writer.Length);
        }

        Assert.True(File.ReadAllBytes(_path).AsSpan().SequenceEqual(content));
    }

    private bool CountStep()
    {
        _steps++;
        return false;
    }
}
