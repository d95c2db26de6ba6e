using KvNode.Commands;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Replicas;

/// <summary>Brings into the log what only the replicas of the nodes need: the beginning of their stream, a sign of life, and deletions of keys
/// that have expired.</summary>
internal sealed class ReplicaHeartbeat(IFeatureHost host, ReplicaStream stream)
{
    private long _askedAtMs = -TransferLimits.ReplicaLingerMilliseconds;
    private long _grewAtMs;
    private long _end;
    private Task _deleting = Task.CompletedTask;

    /// <summary>Lets the stream begin, if there is none, and completes when this node has applied that.</summary>
    /// <returns>False when the log has not taken it.</returns>
    public async Task<bool> BeginAsync()
    {
        _askedAtMs = Environment.TickCount64;
        return await host.ProposeAsync("*1\r\n$8\r\nREPLICAS\r\n"u8) is [(byte)':', ..];
    }

    /// <summary>Once a second.</summary>
    public void Poll()
    {
        if (stream.Backlog is not { } backlog)
        {
            return;
        }

        var now = Environment.TickCount64;
        if (backlog.End != _end)
        {
            (_end, _grewAtMs) = (backlog.End, now);
        }

        var hasReplicas = host.Replicas.All.Count > 0;
        var isSilent = now - _grewAtMs >= TransferLimits.ReplicaSilenceMilliseconds && now - _askedAtMs >= TransferLimits.ReplicaSilenceMilliseconds / 2;
        if ((hasReplicas && isSilent) || ((hasReplicas || !stream.Taps.IsEmpty) && now - _askedAtMs >= TransferLimits.ReplicaLingerMilliseconds / 4))
        {
            _ = BeginAsync();
        }

        if (host.IsLeader && _deleting.IsCompleted)
        {
            _deleting = DeleteExpiredAsync();
        }
    }

    /// <summary>Tells the replicas of the expired keys, some at a time, until the log refuses.</summary>
    private async Task DeleteExpiredAsync()
    {
        while (stream.Expired.Some(CommandLimits.ExpiredKeysMax) is [_, ..] keys)
        {
            var writes = keys.ConvertAll(static key => (key.Database, CommandArgs.Encode("EXPIRED"u8.ToArray(), key.Key)));
            if (await host.ProposeAsync(writes) is not [(byte)':', ..])
            {
                return;
            }
        }
    }
}
