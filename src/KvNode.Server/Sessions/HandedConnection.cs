using System.IO.Pipelines;
using KvNode.Commands.Clients;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Both directions of a connection whose session has answered its last command.</summary>
internal sealed class HandedConnection(ClientInfo info, PipeReader input, CommandReader parser, SessionOutput output, ChunkedReplies chunkedReplies)
    : IHandedConnection
{
    private ChunkedReply? _chunked;

    public ClientInfo Info => info;

    public bool IsClosed => output.Closed;

    public Task SendAsync(ReadOnlySpan<byte> bytes)
    {
        if (info is { Replica: not null, Stats: { } stats })
        {
            _ = Interlocked.Add(ref stats.ReplicationOutputBytes, bytes.Length);
        }

        _chunked?.Sent(bytes.Length);
        output.Send(bytes);
        return WhenTakenAsync(_chunked);
    }

    public async Task<T> RunChunkedAsync<T>(Func<T> work, CancellationToken gone)
    {
        _chunked = await chunkedReplies.BeginAsync(info.RemoteAddress, CutOff, gone);
        try
        {
            return await Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        finally
        {
            chunkedReplies.End(_chunked);
            _chunked = null;
        }
    }

    public async Task ListenAsync(Action received, Action<CommandArgs> command, CancellationToken stop)
    {
        await using var stopping = stop.UnsafeRegister(static input => ((PipeReader)input!).CancelPendingRead(), input);
        while (true)
        {
            var result = await input.ReadAsync(CancellationToken.None);
            var bytes = result.Buffer;
            if (!bytes.IsEmpty)
            {
                info.LastActiveMs = Environment.TickCount64;
                received();
            }

            ReadStatus status;
            while ((status = parser.TryRead(ref bytes, out var args)) == ReadStatus.Command)
            {
                command(args);
            }

            input.AdvanceTo(bytes.Start, bytes.End);
            if (status != ReadStatus.NeedMore || result.IsCompleted || result.IsCanceled || output.Closed)
            {
                return;
            }
        }
    }

    public void CutOff(string reason) => output.Abort(reason);

    private async Task WhenTakenAsync(ChunkedReply? chunked)
    {
        await output.WhenFlushedAsync();
        chunked?.Taken();
    }
}
