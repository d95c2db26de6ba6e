using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A data directory with a part on another file system, where no hard link reaches.</summary>
public sealed class OtherDiskTests : IDisposable
{
    private readonly TempDirectory _directory = new("other-disk");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void TheDumpFileIsACopyOfABackupOnAnotherDisk()
    {
        var elsewhere = Directory.CreateDirectory($"/dev/shm/kvnode-{Guid.NewGuid():N}");
        try
        {
            _ = Directory.CreateSymbolicLink(Path.Combine(Directory.CreateDirectory(_directory.Sub("data")).FullName, "snapshots"), elsewhere.FullName);
            using var node = NodeProcess.Start(_directory.Sub("data"));
            using var client = node.Connect();
            Assert.Equal("+OK", client.Text("SET", "key", "value"));
            Assert.Equal("+OK", client.Text("SAVE"));
            var state = Assert.Single(elsewhere.GetFiles("state.bin", SearchOption.AllDirectories));
            Assert.Equal(File.ReadAllBytes(state.FullName), File.ReadAllBytes(_directory.Sub("data/dump.kvnode")));
        }
        finally
        {
            elsewhere.Delete(recursive: true);
        }
    }
}
