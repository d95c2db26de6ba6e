using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;
using KvNode.Protocol.Resp;

namespace KvNode.Bench.DotNextPeer;

/// <summary>The keys and values that the log's entries make: each entry is a row of SET commands.</summary>
/// <remarks>It lives in memory and makes no snapshots, which costs less than a store on disk. A restart replays the log.</remarks>
internal sealed class KeyValueState : IStateMachine
{
    private readonly ConcurrentDictionary<string, byte[]> _values = new(StringComparer.Ordinal);
    private ArgRange[] _scratch = new ArgRange[8];

    public ISnapshot? Snapshot => null;

    public static string NameOf(ReadOnlySpan<byte> key) => Encoding.Latin1.GetString(key);

    public byte[]? Find(string name) => _values.GetValueOrDefault(name);

    public ValueTask<long> ApplyAsync(LogEntry entry, CancellationToken token)
    {
        // Entries of DotNext's own, such as a new leader's first, hold no command.
        if (entry.TryGetPayload(out var payload))
        {
            var rest = payload.IsSingleSegment ? payload.FirstSpan : payload.ToArray();
            while (CommandReader.TryParse(rest, ref _scratch, out var args, out var length))
            {
                _values[NameOf(args[1])] = args[2].ToArray();
                rest = rest[length..];
            }
        }

        return new(entry.Index);
    }

    public ValueTask ReclaimGarbageAsync(long watermark, CancellationToken token) => ValueTask.CompletedTask;
}
