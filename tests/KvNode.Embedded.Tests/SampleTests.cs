using System.Diagnostics;
using KvNode.Testing;
using Xunit;

namespace KvNode.Embedded.Tests;

public sealed class SampleTests : IDisposable
{
    private readonly TempDirectory _directory = new("sample");
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly string[] _members = [.. Enumerable.Range(0, 3).Select(static _ => $"127.0.0.1:{Ports.Free()}")];
    private readonly string[] _urls = [.. Enumerable.Range(0, 3).Select(static _ => $"http://127.0.0.1:{Ports.Free()}")];

    public void Dispose()
    {
        _http.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task ThreeInstancesShareTheirOrdersAndOutliveOne()
    {
        using ChildProcess first = Start(0), second = Start(1), third = Start(2);
        await Task.WhenAll(WhenHealthyAsync(0, first), WhenHealthyAsync(1, second), WhenHealthyAsync(2, third));
        Assert.Equal("1 tea", await PostAsync(0, "orders/tea"));
        Assert.Equal("2 milk", await PostAsync(1, "orders/milk"));
        first.Kill9();
        Assert.Equal("1 tea", await PostAsync(2, "next"));
        Assert.Equal("2 milk", await PostAsync(1, "next"));
        Assert.Equal("", await PostAsync(2, "next"));
        second.Signal(Posix.SignalTerminate);
        Assert.Equal(0, second.WaitForExit(Nodes.Patience));
        Assert.Contains($"Listening on {_members[1]}", second.OutputText);
    }

    private ChildProcess Start(int instance) => new(new ChildStart
    {
        Program = Repository.SampleBinary,
        Arguments =
        [
            "--urls", _urls[instance], "--KvNode:Address", _members[instance], "--KvNode:DataDirectory", _directory.Sub($"{instance}"),
            "--KvNode:Join", string.Join(',', _members), "--KvNode:Flags:leader-wait", "60000",
        ],
    });

    private async Task<string> PostAsync(int instance, string path)
    {
        using var response = await _http.PostAsync($"{_urls[instance]}/{path}", content: null);
        return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
    }

    private async Task WhenHealthyAsync(int instance, ChildProcess process)
    {
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < Nodes.Patience && !process.HasExited;)
        {
            try
            {
                Assert.Equal("Healthy", await _http.GetStringAsync($"{_urls[instance]}/health"));
                return;
            }
            catch (HttpRequestException)
            {
                await Task.Delay(200);
            }
        }

        Assert.Fail($"instance {instance} is not healthy:\n{process.OutputText}{process.ErrorText}");
    }
}
