using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace KvNode.Testing;

/// <summary>What a <see cref="SlowProxy"/> does to the bytes of each direction. A message is what one read returns.</summary>
public sealed record NetworkShape
{
    /// <summary>Added in each direction, so a request and its reply take twice this. Messages in flight do not wait for each other.</summary>
    public TimeSpan Delay { get; init; } = TimeSpan.FromMilliseconds(20);

    /// <summary>The time between two pieces of a message.</summary>
    public TimeSpan Gap { get; init; } = TimeSpan.FromMilliseconds(2);

    /// <summary>One message in so many stalls before its last byte; 0 for none.</summary>
    public int StallOneIn { get; init; } = 100;

    public TimeSpan Stall { get; init; } = TimeSpan.FromMilliseconds(150);
}

/// <summary>
/// A TCP proxy on loopback that behaves as a real network: bytes come late, in pieces, and now and then with a stall inside a message.
/// It loses and changes nothing. The last byte of a message is always a piece of its own, so an HTTP body ends after its headers came.
/// </summary>
/// <remarks>It has its own threads, because a test that blocks the thread pool must not stop the network.</remarks>
public sealed class SlowProxy : IDisposable
{
    private const int MessageBytesMax = 64 * 1024;

    /// <summary>Pieces in flight in one direction. Then the sender's socket fills up, as a network's buffers do.</summary>
    private const int PiecesMax = 1024;

    private readonly Socket _listener = NewSocket();
    private readonly ConcurrentDictionary<Socket, bool> _sockets = new();
    private readonly NetworkShape _shape;
    private volatile int _targetPort;
    private volatile bool _isDisposed;
    private long _messages;
    private long _stalls;

    public SlowProxy(int targetPort, NetworkShape? shape = null)
    {
        _targetPort = targetPort;
        _shape = shape ?? new NetworkShape();
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _listener.Listen(512);
        Port = ((IPEndPoint)_listener.LocalEndPoint!).Port;
        _ = Run(Accept);
    }

    public int Port { get; }

    /// <summary>The port on loopback that new connections go to.</summary>
    public int TargetPort
    {
        get => _targetPort;
        set => _targetPort = value;
    }

    /// <summary>Gives each new connection its port, in place of <see cref="TargetPort"/>.</summary>
    public Func<int>? ChooseTarget { get; init; }

    /// <summary>The messages of both directions so far. A test can see by it that the traffic went through here.</summary>
    public long Messages => Interlocked.Read(ref _messages);

    public long Stalls => Interlocked.Read(ref _stalls);

    public void Dispose()
    {
        _isDisposed = true;
        _listener.Dispose();
        foreach (var socket in _sockets.Keys)
        {
            socket.Dispose();
        }
    }

    private static Socket NewSocket() => new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };

    private static Thread Run(Action work)
    {
        var thread = new Thread(() => work(), maxStackSize: 256 * 1024) { IsBackground = true, Name = nameof(SlowProxy) };
        thread.Start();
        return thread;
    }

    private static bool Try(Action use)
    {
        try
        {
            use();
            return true;
        }
        catch (Exception failure) when (failure is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }

    private void Accept()
    {
        while (!_isDisposed)
        {
            _ = Try(() =>
            {
                var caller = _listener.Accept();
                _ = Run(() => Serve(caller));
            });
        }
    }

    private void Serve(Socket caller)
    {
        using var near = caller;
        using var far = NewSocket();
        _sockets[near] = _sockets[far] = true;
        if (!_isDisposed && Try(() => near.NoDelay = true) && Try(() => far.Connect(IPAddress.Loopback, ChooseTarget?.Invoke() ?? _targetPort)))
        {
            var back = Run(() => Carry(far, near));
            Carry(near, far);
            back.Join();
        }

        _ = _sockets.TryRemove(near, out _);
        _ = _sockets.TryRemove(far, out _);
    }

    /// <summary>Carries one direction until its source ends. The bytes that the source has sent still arrive.</summary>
    private void Carry(Socket source, Socket target)
    {
        using var pieces = new BlockingCollection<Piece>(PiecesMax);
        var sender = Run(() => Deliver(pieces, source, target));
        var buffer = new byte[MessageBytesMax];
        var isOrderly = Try(() =>
        {
            while (source.Receive(buffer) is > 0 and var count)
            {
                Cut(buffer[..count], pieces);
            }
        });
        pieces.CompleteAdding();
        sender.Join();
        _ = Try(() => target.Shutdown(isOrderly ? SocketShutdown.Send : SocketShutdown.Both));
    }

    private void Cut(byte[] message, BlockingCollection<Piece> pieces)
    {
        var now = Stopwatch.GetTimestamp();
        var last = message.Length - 1;
        var middle = Random.Shared.Next(Math.Min(1, last), last);
        var stalls = _shape.StallOneIn > 0 && Random.Shared.Next(_shape.StallOneIn) == 0;
        _ = Interlocked.Increment(ref _messages);
        _ = Interlocked.Add(ref _stalls, stalls ? 1 : 0);
        pieces.Add(new Piece(message.AsMemory(0, middle), now, _shape.Delay));
        pieces.Add(new Piece(message.AsMemory(middle, last - middle), now, _shape.Delay + _shape.Gap));
        pieces.Add(new Piece(message.AsMemory(last), now, _shape.Delay + _shape.Gap + (stalls ? _shape.Stall : _shape.Gap)));
    }

    private static void Deliver(BlockingCollection<Piece> pieces, Socket source, Socket target)
    {
        var isOpen = true;
        foreach (var piece in pieces.GetConsumingEnumerable())
        {
            if (!isOpen || piece.Bytes.IsEmpty)
            {
                continue;
            }

            var wait = piece.Delay - Stopwatch.GetElapsedTime(piece.Received);
            Thread.Sleep(Math.Max(0, (int)Math.Ceiling(wait.TotalMilliseconds)));
            isOpen = Try(() => target.Send(piece.Bytes.Span));
            if (!isOpen)
            {
                // The target is gone, so the source's next bytes get a reset.
                source.Dispose();
            }
        }
    }

    private readonly record struct Piece(ReadOnlyMemory<byte> Bytes, long Received, TimeSpan Delay);
}
