using System.IO.Compression;
using System.IO.Pipelines;
using System.Security.Cryptography;
using KvNode.Testing;
using Xunit;
using static KvNode.Embedded.Tests.Nodes;

namespace KvNode.Embedded.Tests;

public sealed class SnapshotTests : IDisposable
{
    private readonly Nodes _nodes = new();

    public void Dispose() => _nodes.Dispose();

    [Fact]
    public async Task TheCommandsAreThoseOfTheProgram()
    {
        var file = await WriteSnapshotAsync();
        using var output = new MemoryStream();
        await KvNodeSnapshot.WriteRedisCommandsAsync(file, output);
        Assert.InRange(output.Length, 1 << 20, 2 << 20);
        Assert.Equal(Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", file]).Output, output.ToArray());
    }

    [Fact]
    public async Task ADamagedOrMissingFileGivesNoOutput()
    {
        var file = await WriteSnapshotAsync();
        var sound = await File.ReadAllBytesAsync(file);
        var flipped = sound.ToArray();
        flipped[^1000] ^= 1;
        using var output = new MemoryStream();
        foreach (var damaged in (byte[][])[flipped, sound[..^1], []])
        {
            await File.WriteAllBytesAsync(file, damaged);
            Assert.Contains(file, (await Assert.ThrowsAsync<InvalidDataException>(() => KvNodeSnapshot.WriteRedisCommandsAsync(file, output))).Message);
        }

        _ = await Assert.ThrowsAsync<FileNotFoundException>(() => KvNodeSnapshot.WriteRedisCommandsAsync(file + ".missing", output));
        Assert.Equal(0, output.Length);
    }

    /// <summary>The host's own gzip streams go on accepting a cut file, as .NET's default is.</summary>
    [Fact]
    public async Task ACutGzipSnapshotIsRefusedAndTheHostsGzipStaysAsItIs()
    {
        var cut = LegacySnapshotFile.Gzip([("ka"u8.ToArray(), "1"u8.ToArray())])[..^8];
        using var directory = new TempDirectory("gzip");
        var file = directory.Sub("state.bin");
        await File.WriteAllBytesAsync(file, cut);
        using var output = new MemoryStream();
        Assert.Contains("truncated", (await Assert.ThrowsAsync<InvalidDataException>(() => KvNodeSnapshot.WriteRedisCommandsAsync(file, output))).Message);
        Assert.Equal(0, output.Length);

        await using var own = new GZipStream(new MemoryStream(cut), CompressionMode.Decompress);
        await own.CopyToAsync(output);
        Assert.Equal(19, output.Length);
    }

    [Fact]
    public async Task AnOutputThatStallsOrFailsEndsTheWork()
    {
        var file = await WriteSnapshotAsync();
        using var cancellation = new CancellationTokenSource();
        var pipe = new Pipe();
        var writing = KvNodeSnapshot.WriteRedisCommandsAsync(file, pipe.Writer.AsStream(), cancellation.Token);
        _ = await pipe.Reader.ReadAsync();
        await cancellation.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => writing.WaitAsync(Patience));

        using var small = new MemoryStream(new byte[100]);
        _ = await Assert.ThrowsAsync<NotSupportedException>(() => KvNodeSnapshot.WriteRedisCommandsAsync(file, small).WaitAsync(Patience));
    }

    private async Task<string> WriteSnapshotAsync()
    {
        await using var node = await _nodes.StartAsync();
        Assert.Equal("OK", Ask(node, "SET", "long", RandomNumberGenerator.GetHexString(1 << 20)));
        Assert.Equal("1", Ask(node, "ZADD", "z", "-1.5", "m"));
        Assert.Equal("OK", Ask(node, "RAFTSNAPSHOT"));
        return Assert.Single(Directory.GetFiles(_nodes.Path("a/snapshots"), "state.bin", SearchOption.AllDirectories));
    }
}
