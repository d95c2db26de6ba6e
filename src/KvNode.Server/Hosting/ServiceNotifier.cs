using System.Net.Sockets;
using System.Text;

namespace KvNode.Server.Hosting;

/// <summary>Tells systemd how far the node is, by the datagrams of sd_notify(3). Without <c>NOTIFY_SOCKET</c> it does nothing. Any thread.</summary>
/// <remarks>It extends the timeout for as long as the start takes: a node that is killed in a long replay would only begin it again.</remarks>
internal sealed class ServiceNotifier : IDisposable
{
    private static readonly TimeSpan ExtensionInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Extension = TimeSpan.FromSeconds(90);

    private readonly string _address = Environment.GetEnvironmentVariable("NOTIFY_SOCKET") ?? "";
    private readonly Lock _lock = new();
    private readonly ILogger _log;
    private readonly Timer? _timer;
    private bool _isStarting;

    public ServiceNotifier(ILogger log)
    {
        _log = log;
        if (_address.Length > 0)
        {
            _isStarting = true;
            ExtendTimeout();
            _timer = new Timer(_ => ExtendTimeout(), state: null, ExtensionInterval, ExtensionInterval);
        }
    }

    /// <summary>The node has read its files and listens. It may lack a quorum, because members start one after the other.</summary>
    public void Ready() => EndStart("READY=1");

    public void Stopping() => EndStart("STOPPING=1");

    public void Dispose() => _timer?.Dispose();

    private void ExtendTimeout()
    {
        lock (_lock)
        {
            if (_isStarting)
            {
                Send($"EXTEND_TIMEOUT_USEC={(long)Extension.TotalMicroseconds}");
            }
        }
    }

    private void EndStart(string message)
    {
        if (_timer is null)
        {
            return;
        }

        lock (_lock)
        {
            _isStarting = false;
            _timer.Dispose();
            Send(message);
        }
    }

    private void Send(string message)
    {
        try
        {
            // An at sign stands for the abstract namespace.
            var target = new UnixDomainSocketEndPoint(_address is ['@', .. var name] ? '\0' + name : _address);
            using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            socket.SendTimeout = (int)ExtensionInterval.TotalMilliseconds;
            _ = socket.SendTo(Encoding.ASCII.GetBytes(message), target);
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            Log.NotifyFailed(_log, message, _address, e.Message);
        }
    }
}
