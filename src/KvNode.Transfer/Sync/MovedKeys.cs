using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>The stream of one master of a Redis Cluster, without the writes to keys that another master has by now.</summary>
/// <remarks>
/// <para>When a key moves, the old master's stream deletes it and the new master's stream restores it. Two syncs carry these, in no fixed
/// order. So the cluster is asked about the keys of each batch, and only the sync of a key's present master writes it.</para>
/// <para>A key may move after this question. Its deletion is still to come then. So each write that is left out makes the other sync read the key
/// anew, and that undoes whatever the two syncs have mixed.</para>
/// </remarks>
internal sealed class MovedKeys(SyncWrites writes, SourceKeys source, SyncRepairs repairs, SyncKeys wanted) : IStreamTarget, IDisposable
{
    private readonly RespWriter _bytes = new() { BytesMax = int.MaxValue };
    private readonly List<Command> _commands = [];

    // The number of each key, in the order in which they came.
    private readonly OrderedDictionary<SourceKey, int> _keys = [];

    public bool IsFull => _bytes.Length >= TransferLimits.SyncBatchBytes || _commands.Count >= TransferLimits.SyncBatchCommands;

    public void Dispose() => _bytes.Dispose();

    public void Add(CommandSpec? spec, CommandArgs args, int database, long offset)
    {
        var numbers = new List<int>();
        foreach (var named in spec is null ? [] : CommandKeys.Of(spec, args))
        {
            if (wanted.Has(args[named.At]))
            {
                var key = new SourceKey(database, Encoding.Latin1.GetString(args[named.At]));
                _ = _keys.TryAdd(key, _keys.Count);
                numbers.Add(_keys[key]);
            }
        }

        _commands.Add(new Command(spec, _bytes.Length..(_bytes.Length + args.Raw.Length), database, offset, numbers));
        _bytes.Raw(args.Raw);
    }

    public bool Commit(long offset, int database, bool waits)
    {
        var homes = source.Locate(_keys.Keys);
        var requested = new HashSet<int>();
        foreach (var command in _commands)
        {
            if (command.Keys.TrueForAll(number => homes[number].Stranger is null))
            {
                writes.Add(command.Spec, CommandReader.Parse(_bytes.Written[command.Bytes]), command.Database, command.Offset);
                continue;
            }

            foreach (var number in command.Keys.Where(requested.Add))
            {
                HandOver(_keys.GetAt(number).Key, homes[number], command.Offset);
            }
        }

        _bytes.Reset();
        _commands.Clear();
        _keys.Clear();
        return writes.Commit(offset, database, waits);
    }

    private void HandOver(SourceKey key, KeyHome home, long offset)
    {
        if (home is { Stranger: not null, HasKey: false })
        {
            // No master has it, and the other sync may have ended.
            var deletion = CommandReader.Parse(CommandArgs.Encode("DEL"u8.ToArray(), Encoding.Latin1.GetBytes(key.Name)));
            _ = CommandTable.Default.TryFindForClients(deletion, out var spec);
            writes.Add(spec, deletion, key.Database, offset);
        }

        repairs.Request(key, home.Stranger, offset);
    }

    private sealed record Command(CommandSpec? Spec, Range Bytes, int Database, long Offset, List<int> Keys);
}
