using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>The stream of one master of a Redis Cluster, without the writes to keys that another master has by now.</summary>
/// <remarks>
/// <para>When a key moves, the old master's stream deletes it and the new master's stream restores it. Two syncs carry these, in no fixed
/// order. So the cluster is asked about the keys of each batch, and only the sync of a key's present master writes it.</para>
/// <para>A key may move after this question. Its deletion is still to come then. So each write that is left out makes the other sync read the key
/// anew, and that undoes whatever the two syncs have mixed.</para>
/// <para>An atomic migration (<see cref="SlotMigration"/>) makes the keys by commands that would add to what the target has, so these keys are
/// read anew too. Redis then deletes whole slots without naming their keys, and their present master is asked for them.
/// That one may have deleted some already, so its sync names the imported keys too.</para>
/// <para>A shard of KvNode names its hidden slots (<see cref="SlotNote"/>), and no write to these reaches the target. The keys of an import are read
/// when it has ended.</para>
/// </remarks>
internal sealed class MovedKeys(SyncWrites writes, SourceKeys source, SyncRepairs repairs, SyncKeys wanted, SyncedSlots synced) : IStreamTarget, IDisposable
{
    private readonly RespWriter _bytes = new() { BytesMax = int.MaxValue };
    private readonly List<Command> _commands = [];

    // The number of each key, in the order in which they came.
    private readonly OrderedDictionary<SourceKey, int> _keys = [];

    private readonly List<SlotRange> _trimmed = [];

    // Behind the last command that was added here.
    private SlotImports _imports = writes.Imports;

    public bool IsFull => _bytes.Length >= TransferLimits.SyncBatchBytes || _commands.Count >= TransferLimits.SyncBatchCommands;

    public void Dispose() => _bytes.Dispose();

    public void Add(SlotNote note) => _commands.Add(new Command(Spec: null, default, Database: 0, Offset: 0, []) { Imports = _imports = _imports.With(note) });

    public void Add(CommandSpec? spec, CommandArgs args, int database, long offset)
    {
        if (SlotMigration.IsTrim(args))
        {
            _trimmed.AddRange(SlotMigration.SlotsOfTrim(args));
            return;
        }

        if (SlotMigration.IsNote(args))
        {
            if (SlotMigration.ImportOf(args) is var (name, slots))
            {
                _imports = SlotMigration.OldMasterOf(args) is { } oldMaster ? _imports.WithOldMaster(oldMaster, slots) : _imports;
                _commands.Add(new Command(spec, default, database, offset, []) { Imports = _imports = _imports.With(name, slots) });
            }

            return;
        }

        var (numbers, isImported, arriving) = (new List<int>(), false, default(List<SourceKey>));
        string? exporter = null;
        foreach (var named in spec is null ? [] : CommandKeys.Of(spec, args))
        {
            if (wanted.Has(args[named.At]))
            {
                var key = new SourceKey(database, Encoding.Latin1.GetString(args[named.At]));
                var slot = _imports.IsEmpty ? -1 : ClusterSlots.Of(args[named.At]);
                isImported |= slot >= 0 && _imports.Contains(slot);
                exporter = isImported ? _imports.OldMasterOf(slot) : null;
                if (slot >= 0 && _imports.IsImportedByShard(slot))
                {
                    (arriving ??= []).Add(key);
                    continue;
                }

                _ = _keys.TryAdd(key, _keys.Count);
                numbers.Add(_keys[key]);
            }
        }

        _commands.Add(new Command(spec, _bytes.Length..(_bytes.Length + args.Raw.Length), database, offset, numbers)
        {
            IsImported = isImported,
            OldMaster = exporter,
            Arriving = arriving,
        });
        _bytes.Raw(args.Raw);
    }

    public bool Commit(long offset, int database, bool waits)
    {
        RequestTrimmed();
        repairs.Deletions.TakeMoved(willConfirm: waits || _commands.Count > 0).ForEach(repairs.NoteWrong);
        if (_commands.Count > 0)
        {
            // Otherwise no batch may follow, and the repairs take them.
            _ = repairs.RequestWrong();
        }

        var homes = source.Locate(_keys.Keys);
        foreach (var (key, number) in _keys)
        {
            if (homes[number] is { Stranger: null, HasKey: false })
            {
                repairs.Deletions.Add(key);
            }
        }

        var (requested, putOff) = (new HashSet<int>(), new HashSet<SourceKey>());
        foreach (var command in _commands)
        {
            if (command.Imports is { } imports)
            {
                (writes.Imports, repairs.IsImporting) = (imports, imports.IsShardImporting);
                continue;
            }

            foreach (var key in command.Arriving?.Where(putOff.Add) ?? [])
            {
                synced.Add(key);
                repairs.RequestAfterImport(key, command.Offset);
            }

            NoteKeys(command);
            if (!command.IsImported && command.Keys.TrueForAll(number => homes[number].Stranger is null))
            {
                writes.Add(command.Spec, CommandReader.Parse(_bytes.Written[command.Bytes]), command.Database, command.Offset);
                continue;
            }

            // The own sync gets each request, because a value that it has read may be older than this command.
            foreach (var number in command.Keys.Where(number => requested.Add(number) || homes[number].Stranger is null))
            {
                HandOver(_keys.GetAt(number).Key, homes[number], command.Offset);
            }
        }

        _bytes.Reset();
        _commands.Clear();
        _keys.Clear();
        return writes.Commit(offset, database, waits);
    }

    private void NoteKeys(Command command)
    {
        foreach (var number in command.Keys)
        {
            var key = _keys.GetAt(number).Key;
            synced.Add(key);
            if (command.OldMaster is { } oldMaster)
            {
                repairs.NoteExport(key, oldMaster, command.Offset);
            }
        }
    }

    /// <summary>The writes of this batch to these keys are left out anyway, so the requests may come before them.</summary>
    private void RequestTrimmed()
    {
        foreach (var key in _trimmed.Count == 0 ? [] : source.KeysIn(_trimmed))
        {
            if (wanted.Has(Encoding.Latin1.GetBytes(key.Name)))
            {
                repairs.Request(key, stranger: null, long.MaxValue);
                writes.SendIfFull();
            }
        }

        _trimmed.Clear();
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

    private sealed record Command(CommandSpec? Spec, Range Bytes, int Database, long Offset, List<int> Keys)
    {
        /// <summary>It makes a key that is on its way to the source.</summary>
        public bool IsImported { get; init; }

        /// <summary>The master from which Redis 8 imports that key.</summary>
        public string? OldMaster { get; init; }

        /// <summary>Its keys that a shard of KvNode is importing. Nobody asks where they are.</summary>
        public List<SourceKey>? Arriving { get; init; }

        /// <summary>Not null: it only begins or ends an import, and these remain.</summary>
        public SlotImports? Imports { get; init; }
    }
}
