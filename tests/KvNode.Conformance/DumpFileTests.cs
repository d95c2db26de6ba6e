using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A backup script for Redis: SAVE, and then the file that <c>dir</c> and <c>dbfilename</c> name.</summary>
public sealed class DumpFileTests : IDisposable
{
    private readonly TempDirectory _directory = new("dump-file");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void TheFileIsTheNewestBackupAndOutlivesItsFolder()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"), "--snapshots-keep", "1");
        using var client = node.Connect();
        var path = Path.Combine(client.Call("CONFIG", "GET", "dir")[1].Text, client.Call("CONFIG", "GET", "dbfilename")[1].Text);
        foreach (var value in (string[])["first", "second"])
        {
            Assert.Equal("+OK", client.Text("SET", "key", value));
            Assert.Equal("+OK", client.Text("SAVE"));
        }

        // A script may move the file away, and SAVE brings it back also if nothing has changed.
        File.Move(path, _directory.Sub("moved"));
        Assert.Equal("+OK", client.Text("SAVE"));
        File.SetLastWriteTimeUtc(path, DateTime.UnixEpoch);
        Assert.Equal("+OK", client.Text("SAVE"));
        Assert.NotEqual(DateTime.UnixEpoch, File.GetLastWriteTimeUtc(path));
        Assert.Equal([path], Directory.GetFiles(_directory.Sub("data"), "dump.*"));
        Assert.Equal("+OK", client.Text("SET", "key", "third"));
        Assert.Equal("+OK", client.Text("SAVE"));

        _ = Tool.RunOk(Repository.NodeBinary, ["restore", _directory.Sub("moved"), "--data", _directory.Sub("restored")]);
        using var restored = NodeProcess.Start(_directory.Sub("restored"));
        using var reader = restored.Connect();
        Assert.Equal("second", reader.Call("GET", "key").Text);
    }

    [Fact]
    public void ANewNodeDoesNotStartEmptyBesideACopyOfTheFile()
    {
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(_directory.Sub("data")).FullName, "dump.kvnode"), "a backup");
        var refusal = Assert.Throws<NodeStartException>(() => NodeProcess.Start(_directory.Sub("data")));
        Assert.Contains("kvnode restore FILE", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void SaveFailsIfTheFileCannotBeReplaced()
    {
        _ = Directory.CreateDirectory(_directory.Sub("data/dump.kvnode"));
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SET", "key", "value"));
        Assert.Contains("dump.kvnode' was not replaced", client.Text("SAVE"), StringComparison.Ordinal);
    }
}
