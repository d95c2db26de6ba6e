using System.Net;
using KvNode.Server.Hosting;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvNode.Server.Tests;

/// <summary>A node in this process that starts as the library's does, on a directory of its own.</summary>
internal sealed class WholeNode : IAsyncDisposable
{
    private readonly TempDirectory _directory = new("whole");
    private LibraryNode? _node;

    public IPEndPoint EndPoint => _node!.EndPoint;

    public async ValueTask StartAsync(params string[] flags) => _node = await LibraryNode.StartAsync(
        ["--addr", "127.0.0.1:0", "--data", _directory.Path, "--threads", "3", .. flags], NullLogger.Instance, CancellationToken.None);

    public async ValueTask DisposeAsync()
    {
        await (_node?.DisposeAsync() ?? ValueTask.CompletedTask);
        _directory.Dispose();
    }
}
