using System.Buffers;
using System.Globalization;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Text;
using KvNode.Sockets;

namespace KvNode.Protocol.Client;

/// <summary>Another server to which keys move, as a client gives it.</summary>
internal sealed record MoveTarget(string Host, int Port, int TimeoutMs)
{
    /// <summary>Host and port as typed: connections are kept by it.</summary>
    public string Name => string.Create(CultureInfo.InvariantCulture, $"{Host}:{Port}");
}

/// <summary>A connection to such a server. One user at a time; reading and writing may happen together.</summary>
internal sealed class TargetConnection(string name, Socket socket) : IDisposable
{
    // Answers are short: only an error's text has any length.
    private const int LineBytesMax = 64 * 1024;
    private const int LineEndBytes = 2;
    private const string NotTheProtocol = "the target does not speak the protocol";

    private readonly NetworkStream _stream = new(socket, ownsSocket: true);
    private readonly PipeReader _replies = PipeReader.Create(new NetworkStream(socket, ownsSocket: false));

    public string Name { get; } = name;

    /// <summary>The database that the other side has selected; -1: nobody has said.</summary>
    public int Database { get; set; } = -1;

    /// <summary>When it was last used, in milliseconds of the monotonic clock.</summary>
    public long LastUsedMs { get; set; } = Environment.TickCount64;

    /// <summary>The other side has not closed the idle connection, and owes no answer.</summary>
    public bool IsReady => !socket.Poll(0, SelectMode.SelectRead);

    /// <exception cref="SocketException">The name does not resolve, or nobody listens there.</exception>
    /// <exception cref="OperationCanceledException">It took too long, or nobody waits any more.</exception>
    public static async Task<TargetConnection> OpenAsync(string name, IPAddress[] addresses, int port, CancellationToken cancellation)
    {
        var socket = await Dialer.ConnectAsync(addresses, port, isUnseen: false, cancellation);

        // This may be the thread that serves the clients. The caller has much to do.
        await Task.Yield();
        return new TargetConnection(name, socket);
    }

    public ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation) => _stream.WriteAsync(bytes, cancellation);

    /// <summary>Reads one line without its end.</summary>
    /// <exception cref="IOException">The other side has closed the connection.</exception>
    /// <exception cref="InvalidDataException">The other side does not speak the protocol.</exception>
    public async ValueTask<string> ReadLineAsync(CancellationToken cancellation)
    {
        while (true)
        {
            var read = await _replies.ReadAsync(cancellation);
            if (read.Buffer.PositionOf((byte)'\n') is { } end)
            {
                var line = Encoding.Latin1.GetString(read.Buffer.Slice(0, end)).TrimEnd('\r');
                _replies.AdvanceTo(read.Buffer.GetPosition(1, end));
                return line;
            }

            ThrowIfOver(read);
            _replies.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }
    }

    /// <summary>Ends a <see cref="ReadConfirmationsAsync"/> that waits, or the next one. Any thread.</summary>
    public void EndRead() => _replies.CancelPendingRead();

    /// <summary>Reads the answers that have come to asynchronous messages.</summary>
    /// <returns>Their number; 0 after <see cref="EndRead"/>.</returns>
    /// <exception cref="TargetRefusedException">An answer says why a message was refused.</exception>
    /// <inheritdoc cref="ReadLineAsync"/>
    public async ValueTask<int> ReadConfirmationsAsync(CancellationToken cancellation)
    {
        while (true)
        {
            var read = await _replies.ReadAsync(cancellation);
            var consumed = TakeConfirmations(read.Buffer, out var count);
            if (count == 0)
            {
                ThrowIfOver(read);
            }

            _replies.AdvanceTo(consumed, read.Buffer.End);
            if (count > 0 || read.IsCanceled)
            {
                return count;
            }
        }
    }

    public void Dispose()
    {
        // Bytes that are still on their way must not arrive after a later batch.
        socket.LingerState = new LingerOption(enable: true, seconds: 0);
        _replies.Complete();
        _stream.Dispose();
    }

    private static SequencePosition TakeConfirmations(ReadOnlySequence<byte> received, out int count)
    {
        var reader = new SequenceReader<byte>(received);
        for (count = 0; ; count++)
        {
            var begin = reader.Position;
            if (!TryPass(ref reader, "*3\r\n$22\r\nSLOTSRESTORE-ASYNC-ACK\r\n"u8) || !TryReadText(ref reader, out var error) || !TryReadText(ref reader, out var text))
            {
                return begin;
            }

            if (error.Length != 1 || error.FirstSpan[0] != (byte)'0')
            {
                throw new TargetRefusedException(Encoding.Latin1.GetString(text));
            }
        }
    }

    /// <returns>False when bytes are missing.</returns>
    private static bool TryPass(ref SequenceReader<byte> reader, ReadOnlySpan<byte> expected)
    {
        var there = (int)Math.Min(expected.Length, reader.Remaining);
        return reader.IsNext(expected[..there], advancePast: true)
            ? there == expected.Length
            : throw new InvalidDataException(reader.TryReadTo(out ReadOnlySequence<byte> line, "\r\n"u8) && line.FirstSpan is [(byte)'-', ..]
                ? Encoding.Latin1.GetString(line)[1..]
                : NotTheProtocol);
    }

    private static bool TryReadText(ref SequenceReader<byte> reader, out ReadOnlySequence<byte> text)
    {
        text = default;
        if (!reader.TryReadTo(out ReadOnlySequence<byte> head, "\r\n"u8))
        {
            return false;
        }

        if (!int.TryParse(Encoding.Latin1.GetString(head).AsSpan(1), NumberStyles.None, CultureInfo.InvariantCulture, out var length) || length > LineBytesMax)
        {
            throw new InvalidDataException(NotTheProtocol);
        }

        return reader.TryReadExact(length, out text) && reader.Remaining >= LineEndBytes && TryPass(ref reader, "\r\n"u8);
    }

    private static void ThrowIfOver(ReadResult read)
    {
        if (read.IsCompleted)
        {
            throw new IOException("the target has closed the connection");
        }

        if (read.Buffer.Length > LineBytesMax)
        {
            throw new InvalidDataException(NotTheProtocol);
        }
    }
}

/// <summary>The other server has refused a message. The text is its own.</summary>
internal sealed class TargetRefusedException(string message) : IOException(message);
