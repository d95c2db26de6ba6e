using System.Net.Sockets;
using KvNode.Testing;
using StackExchange.Redis;
using Xunit;
using static KvNode.Embedded.Tests.Nodes;

namespace KvNode.Embedded.Tests;

/// <summary>Each test gives the process an empty folder for its temporary files.</summary>
public sealed class TemporaryTests : IDisposable
{
    private const string Slow = ",connectTimeout=120000,asyncTimeout=120000";

    private readonly TempDirectory _files = new("files");
    private readonly TempDirectory _temporary = new("temporary");
    private readonly string? _before = Environment.GetEnvironmentVariable("TMPDIR");

    public TemporaryTests() => Environment.SetEnvironmentVariable("TMPDIR", _temporary.Path);

    private string[] Left => Directory.GetFileSystemEntries(_temporary.Path);

    public void Dispose()
    {
        Environment.SetEnvironmentVariable("TMPDIR", _before);
        _temporary.Dispose();
        _files.Dispose();
    }

    [Fact]
    public async Task EachNodeHasItsOwnDataAndLeavesNeitherFileNorPort()
    {
        await using var first = await KvNodeServer.StartTemporaryAsync();
        await using (var second = await KvNodeServer.StartTemporaryAsync())
        {
            await using var redis = await ConnectionMultiplexer.ConnectAsync(first.ConnectionString + Slow);
            Assert.True(await redis.GetDatabase().StringSetAsync("city", "Berlin"));
            Assert.Equal("OK", Ask(first, "SAVE"));
            Assert.Equal("0", Ask(second, "EXISTS", "city"));
            Assert.Equal(2, Left.Length);
        }

        Assert.Equal("Berlin", Ask(first, "GET", "city"));
        await first.DisposeAsync();
        Assert.Empty(Left);
        Assert.True(first.Completion.IsCompletedSuccessfully);
        _ = Assert.ThrowsAny<SocketException>(() => Ask(first, "PING"));
    }

    [Fact]
    public async Task AShutdownDeletesTheDirectoryToo()
    {
        await using var node = await KvNodeServer.StartTemporaryAsync();
        using var client = new RespClient(node.EndPoint, Patience);
        client.Send("SHUTDOWN");
        client.Flush();
        await node.Completion.WaitAsync(Patience);
        Assert.Empty(Left);
    }

    [Fact]
    public async Task AFailedStartLeavesNothing()
    {
        await using (var other = await KvNodeServer.StartTemporaryAsync())
        {
            _ = await Assert.ThrowsAnyAsync<IOException>(() => KvNodeServer.StartTemporaryAsync(options => options.Address = $"{other.EndPoint}"));
        }

        _ = await Assert.ThrowsAsync<ArgumentException>(() => KvNodeServer.StartTemporaryAsync(static options => options.Durability = "total"));
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => KvNodeServer.StartTemporaryAsync(cancellationToken: new CancellationToken(canceled: true)));
        Assert.Empty(Left);
    }

    [Fact]
    public async Task ADirectoryOfTheCallerIsRefusedAndStays()
    {
        _ = await Assert.ThrowsAsync<ArgumentException>(() => KvNodeServer.StartTemporaryAsync(options => options.DataDirectory = _files.Path));
        _ = await Assert.ThrowsAsync<ArgumentException>(() => KvNodeServer.StartTemporaryAsync(options => options.Flags["log-dir"] = _files.Path));
        Assert.Empty(Directory.GetFileSystemEntries(_files.Path));
    }

    [Fact]
    public async Task TheConnectionStringHasThePasswordAndTls()
    {
        var authority = IssuedCertificate.Authority("authority");
        var certificate = IssuedCertificate.Leaf(authority);
        await File.WriteAllTextAsync(_files.Sub("ca.pem"), authority.Pem);
        await File.WriteAllTextAsync(_files.Sub("node.pem"), certificate.Pem);
        await File.WriteAllTextAsync(_files.Sub("node.key"), certificate.Key);
        await using var node = await KvNodeServer.StartTemporaryAsync(options =>
        {
            options.Flags["requirepass"] = "a=b c";
            options.Flags["tls-cert"] = _files.Sub("node.pem");
            options.Flags["tls-key"] = _files.Sub("node.key");
        });
        var settings = ConfigurationOptions.Parse(node.ConnectionString + Slow + ",checkCertificateRevocation=false");
        settings.TrustIssuer(_files.Sub("ca.pem"));
        await using var redis = await ConnectionMultiplexer.ConnectAsync(settings);
        Assert.Equal(1, await redis.GetDatabase().StringIncrementAsync("n"));
    }

    [Fact]
    public async Task APasswordWithACommaSetsNoOptionOfTheClient()
    {
        await using var node = await KvNodeServer.StartTemporaryAsync(static options => options.Flags["requirepass"] = "a,allowAdmin=true");
        Assert.Equal($"{node.EndPoint},abortConnect=false", node.ConnectionString);
    }
}
