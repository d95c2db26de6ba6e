using System.Buffers.Binary;
using KvNode.Commands;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>Keeps a copy of the store's log position and of the engine's state beside the store. The engine cannot start without them, because the
/// list of members is in that state. A member whose store does not open any more could otherwise neither vote nor find the members that can repair it.
/// The copy is written before the log is given up to a new position, so the log always continues it. A single node has none.</summary>
/// <remarks>PERSISTED in the file <c>position</c>, little-endian: u32 CRC-32C of the rest, u8 version 1, and u64 each: the cluster id, the term and
/// the index, and those of the last installed snapshot. The engine's state follows. Any thread.</remarks>
internal sealed class StateNote(string dataDirectory)
{
    private const string FileName = DataFiles.Position;
    private const byte Version = 1;
    private const int NumbersAt = sizeof(uint) + 1;
    private const int Numbers = 5;
    private const int HeadBytes = NumbersAt + (Numbers * sizeof(ulong));

    private readonly string _path = Path.Combine(dataDirectory, FileName);
    private readonly Lock _lock = new();

    // 0: the node keeps no note.
    private ulong _cluster;

    // The index in the file; null: it must be written.
    private ulong? _index;
    private bool _isAbsent;

    /// <summary>The node has other members, and this program knows their cluster level. The store of a higher level is not damaged, only too new.</summary>
    public bool AllowsRepair => Read() is { } noted && ClusterRestore.LevelIn(noted.EngineState.Span, int.MaxValue) <= ClusterLevel.OfThisProgram;

    /// <returns>Null: there is no sound note of this node's cluster.</returns>
    public NotedState? Read()
    {
        var bytes = File.Exists(_path) ? File.ReadAllBytes(_path) : [];
        if (bytes.Length < HeadBytes || bytes[sizeof(uint)] != Version || BinaryPrimitives.ReadUInt32LittleEndian(bytes) != Crc32C.Of(bytes.AsSpan(sizeof(uint))))
        {
            return null;
        }

        return Number(0) == ClusterRecovery.ClusterOf(dataDirectory)
            ? new NotedState(Number(0), new EntryId(Number(1), Number(2)), new EntryId(Number(3), Number(4)), bytes.AsMemory(HeadBytes))
            : null;

        ulong Number(int position) => BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(NumbersAt + (position * sizeof(ulong))));
    }

    /// <summary>Before the store opens, so that the flushes of the replay are noted too.</summary>
    public void Resume() => _cluster = Read()?.Cluster ?? 0;

    /// <summary>Once a second: begins or ends the notes as the members change, and makes up for one that a full disk has refused.</summary>
    public void Follow(NodeStatus status, DurableState state)
    {
        lock (_lock)
        {
            _cluster = status.Members.Count > 1 ? status.ClusterId : 0;
            if (_cluster != 0)
            {
                Write(state);
            }
            else if (!_isAbsent)
            {
                Delete();
            }
        }
    }

    /// <inheritdoc cref="StoreOptions.MadeDurable"/>
    /// <exception cref="SyncFailedException">The node must end.</exception>
    public void Write(DurableState state)
    {
        lock (_lock)
        {
            if (_cluster == 0 || _index >= state.Index)
            {
                return;
            }

            try
            {
                DurableFile.Replace(dataDirectory, FileName, Encode(state));
                (_index, _isAbsent) = (state.Index, false);
            }
            catch (Exception e) when (e is (IOException and not SyncFailedException) or UnauthorizedAccessException)
            {
                // The old note stays true, and serves for as long as the log reaches it.
            }
        }
    }

    private void Delete()
    {
        if (File.Exists(_path))
        {
            File.Delete(_path);
        }

        (_index, _isAbsent) = (null, true);
    }

    private byte[] Encode(DurableState state)
    {
        byte[] bytes = [.. new byte[HeadBytes], .. state.EngineState.Span];
        bytes[sizeof(uint)] = Version;
        ReadOnlySpan<ulong> numbers = [_cluster, state.Term, state.Index, state.InstalledTerm, state.InstalledIndex];
        for (var i = 0; i < Numbers; i++)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(NumbersAt + (i * sizeof(ulong))), numbers[i]);
        }

        BinaryPrimitives.WriteUInt32LittleEndian(bytes, Crc32C.Of(bytes.AsSpan(sizeof(uint))));
        return bytes;
    }
}

/// <summary>The members of <see cref="IReplicatedStateMachine"/> that an engine needs for its start.</summary>
internal sealed record NotedState(ulong Cluster, EntryId Durable, EntryId InstalledAt, ReadOnlyMemory<byte> EngineState);
