using System.Net;
using System.Net.Sockets;
using System.Text;

namespace KvNode.Testing;

/// <summary>Stands before a server, and holds the first request back that has a word.</summary>
public sealed class HoldingRelay : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly TaskCompletionSource _held = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _toSkip;

    /// <param name="skipped">So many requests with the word pass first.</param>
    public HoldingRelay(int serverPort, string word, int skipped = 0)
    {
        _toSkip = skipped;
        _listener.Start();
        _ = Task.Run(async () =>
        {
            while (true)
            {
                _ = RelayAsync(await _listener.AcceptTcpClientAsync(), serverPort, Encoding.ASCII.GetBytes(word));
            }
        });
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public void Dispose() => _listener.Dispose();

    public void WhileHeld(Action action)
    {
        _held.Task.WaitAsync(TimeSpan.FromMinutes(3)).GetAwaiter().GetResult();
        action();
        _released.SetResult();
    }

    /// <summary>The client also learns that the server has closed the connection.</summary>
    private static async Task PassRepliesAsync(TcpClient server, TcpClient client)
    {
        try
        {
            await server.GetStream().CopyToAsync(client.GetStream());
        }
        finally
        {
            client.Close();
        }
    }

    private async Task RelayAsync(TcpClient accepted, int serverPort, byte[] word)
    {
        using var client = accepted;
        using var server = new TcpClient();
        await server.ConnectAsync(IPAddress.Loopback, serverPort);
        _ = PassRepliesAsync(server, client);
        var buffer = new byte[64 * 1024];
        while (await client.GetStream().ReadAsync(buffer) is > 0 and var count)
        {
            if (buffer.AsSpan(0, count).IndexOf(word) >= 0 && Interlocked.Decrement(ref _toSkip) < 0 && _held.TrySetResult())
            {
                await _released.Task;
            }

            await server.GetStream().WriteAsync(buffer.AsMemory(0, count));
        }
    }
}
