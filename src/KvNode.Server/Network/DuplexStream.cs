using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using KvNode.Sockets;

namespace KvNode.Server.Network;

/// <summary>Both directions of a connection as one stream, for the one that encrypts.</summary>
/// <remarks>A pipe's own stream would allocate a task for each request.</remarks>
internal sealed class DuplexStream(IDuplexPipe pipe) : LoopStream
{
    private readonly PipeReader _input = pipe.Input;
    private readonly PipeWriter _output = pipe.Output;

    protected override ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation)
    {
        var reading = _input.ReadAsync(cancellation);
        return reading.IsCompletedSuccessfully ? new(Take(reading.Result, buffer.Span)) : TakeLaterAsync(reading, buffer);
    }

    protected override ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        bytes.Span.CopyTo(_output.GetSpan(bytes.Length));
        _output.Advance(bytes.Length);
        var flushing = _output.FlushAsync(cancellation);
        if (!flushing.IsCompletedSuccessfully)
        {
            return new ValueTask(flushing.AsTask());
        }

        _ = flushing.Result;
        return default;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<int> TakeLaterAsync(ValueTask<ReadResult> reading, Memory<byte> buffer) => Take(await reading, buffer.Span);

    /// <summary>TLS waits with an empty buffer. That takes no bytes, and leaves them for the next call.</summary>
    private int Take(in ReadResult result, Span<byte> buffer)
    {
        if (result.IsCanceled)
        {
            throw new OperationCanceledException("the read was cancelled");
        }

        var taken = result.Buffer.Slice(0, Math.Min(result.Buffer.Length, buffer.Length));
        var bytes = (int)taken.Length;
        taken.CopyTo(buffer);
        _input.AdvanceTo(taken.End);
        return bytes;
    }
}
