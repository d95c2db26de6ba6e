using System.Text;

namespace KvNode.Server.Sessions;

// After PSYNC the connection is a plain Redis replica's. It gets keys and writes, and an answer to nothing.
internal sealed partial class RespSession
{
    private ReplicaRequest? _replica;

    public void BecomeReplica(ReplicaRequest request)
    {
        _replica = request;
        Info.Replica ??= new ReplicaInfo(Info.RemoteAddress);
        _closeAfterReply = true;
    }

    /// <summary>Ends the connection of a replica that says nothing any more. Once a second.</summary>
    public void CheckReplica()
    {
        if (Info.Replica is { IsOnline: true } replica && Environment.TickCount64 - replica.HeardAtMs > Limits.ReplicaTimeoutMilliseconds)
        {
            CutOff("the replica is silent");
        }
    }

    private async Task ServeReplicaAsync(ReplicaRequest request)
    {
        var replica = Info.Replica!;
        replica.IsReplica = true;
        using var end = CancellationTokenSource.CreateLinkedTokenSource(_ended.Token);
        var feed = new ReplicaFeed(_services.Replicas, _output, replica, end.Token) { CutOff = CutOff, Address = Info.RemoteAddress };
        _services.Node.Replicas.Replicas.Add(replica);
        var feeding = Task.Run(() => feed.RunAsync(request));
        var hearing = HearReplicaAsync(replica);
        try
        {
            _ = await Task.WhenAny(feeding, hearing);
        }
        finally
        {
            await end.CancelAsync();
            _services.Node.Replicas.Replicas.Remove(replica);
            _input.CancelPendingRead();
            await Task.WhenAll(feeding, hearing);
        }
    }

    /// <summary>Reads how far the replica is. Its other words have no meaning.</summary>
    private async Task HearReplicaAsync(ReplicaInfo replica)
    {
        while (true)
        {
            var result = await _input.ReadAsync();
            var received = result.Buffer;
            if (!received.IsEmpty)
            {
                replica.HeardAtMs = Environment.TickCount64;
                Info.LastActiveMs = replica.HeardAtMs;
            }

            ReadStatus status;
            while ((status = _reader.TryRead(ref received, out var args)) == ReadStatus.Command)
            {
                if (args.Count >= 3 && Ascii.EqualsIgnoreCase(args[0], "REPLCONF"u8) && Ascii.EqualsIgnoreCase(args[1], "ACK"u8)
                    && CommandNumbers.TryParse(args[2], out var offset))
                {
                    replica.Offset = offset;
                }
            }

            _input.AdvanceTo(received.Start, received.End);
            if (status != ReadStatus.NeedMore || result.IsCompleted || result.IsCanceled || _stopping || _output.Closed)
            {
                return;
            }
        }
    }
}
