using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Types;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;
using KvNode.Transfer.Replicas;

namespace KvNode.Server.Tests;

/// <summary>The state machine of one node with its store, without an engine.</summary>
internal sealed class MachineNode : IDisposable
{
    public MachineNode(string directory, StoreOptions? options = null, EntryId skippedEntry = default, CommandTable? table = null)
    {
        Executor = new Executor(table ?? CommandTable.Default, new ServerStats());
        Store = Store.Open(directory, options ?? new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            WriteBufferBytes = 1 << 20,
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
        Machine = new KvStateMachine(
            Store,
            Executor,
            static engineState => [$"members {Encoding.ASCII.GetString(engineState.Span)}"])
        {
            SkippedEntry = skippedEntry,
        };
        Machine.LoadState();
    }

    public Store Store { get; }

    public KvStateMachine Machine { get; }

    public Executor Executor { get; }

    public ClusterState State => Executor.State;

    /// <summary>Its meter has the counts of the last transaction.</summary>
    public WriteView Writer => WriterOf(Store);

    /// <summary>The bytes for replicas from an offset on.</summary>
    public static byte[] Read(ReplicaBacklog stream, long first)
    {
        using var cursor = stream.Open(first);
        var bytes = new byte[stream.End - first];
        for (var count = 0; count < bytes.Length;)
        {
            count += stream.Read(cursor!, bytes.AsSpan(count));
        }

        return bytes;
    }

    /// <summary>Takes another node's state in place of its own, as a snapshot brings it.</summary>
    public void Install(MachineNode source)
    {
        using var snapshot = source.Machine.OpenSnapshot();
        using var restore = Machine.CreateRestore(snapshot.Meta);
        var chunk = new byte[4000];
        for (int count; (count = snapshot.Read(chunk)) > 0;)
        {
            restore.Write(chunk.AsSpan(0, count));
        }

        restore.Commit();
    }

    /// <summary>Applies the entry of a step of the clocks.</summary>
    /// <param name="wallMs">What the clocks say after it.</param>
    public void StepClock(EntryId id, long wallMs, long offsetMs) => Machine.Apply(
        [new CommittedEntry(id, EntryKind.Empty, default, Proposal: null, new EntryStamp(ClusterLevel.Fifth, wallMs + offsetMs) { OffsetMs = offsetMs })], "x"u8);

    /// <summary>The state as a <c>state.bin</c>.</summary>
    /// <param name="open">Null: the whole state, as the archive and earlier releases save it.</param>
    public byte[] Backup(Func<ISnapshotReader>? open = null)
    {
        using var file = new MemoryStream();
        using var snapshot = (open ?? Machine.OpenSnapshot)();
        var chunk = new byte[64 * 1024];
        for (int count; (count = snapshot.Read(chunk)) > 0;)
        {
            file.Write(chunk, 0, count);
        }

        return file.ToArray();
    }

    public string Text()
    {
        using var view = Store.OpenView();
        using var cursor = view.Scan(default);
        var text = new StringBuilder();
        while (cursor.MoveNext())
        {
            _ = text.Append(text.Length > 0 ? " " : "").Append(Wire.Text(cursor.Key)).Append('=').Append(Wire.Text(cursor.Value.Join()));
        }

        return text.ToString();
    }

    public void Dispose()
    {
        Machine.Dispose();
        Store.Dispose();
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_writer")]
    private static extern ref WriteView WriterOf(Store store);
}
