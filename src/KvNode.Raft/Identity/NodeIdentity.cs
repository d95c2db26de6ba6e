using System.Buffers.Binary;
using System.Security.Cryptography;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Identity;

/// <summary>
/// This node's identity, kept in the file <c>identity</c> of its data directory.
/// </summary>
/// <remarks>
/// A node that forgot who it is could vote twice in one term, so a damaged file is an error unless its <see cref="IdentityCopy"/> restores it. A missing
/// one means a new node, with an id that nobody knows yet. Each change is written to a file aside, synced and renamed, so
/// that a crash leaves the old file or the new one. Properties may be read from any thread; one thread changes. The
/// directory's lock is the host's business.
/// </remarks>
internal sealed class NodeIdentity
{
    /// <summary>The file's name.</summary>
    public const string FileName = DataFiles.Identity;

    public const string DraftName = FileName + DataFiles.DraftSuffix;

    private readonly IDisk _disk;
    private volatile IdentityRecord _record;

    private NodeIdentity(IDisk disk, IdentityRecord record)
    {
        _disk = disk;
        _record = record;
    }

    /// <summary>Random, never 0. The same for as long as the directory lives.</summary>
    public ulong NodeId => _record.NodeId;

    /// <summary>0: not yet in a cluster.</summary>
    public ulong ClusterId => _record.ClusterId;

    /// <summary>Larger with each start of this node: it tells its lives apart.</summary>
    public ulong Incarnation => _record.Incarnation;

    /// <summary>The cluster has removed this node. It must not take part again; to come back it starts empty.</summary>
    public bool IsRemoved => _record.IsRemoved;

    /// <summary>The node wants to be a voter and has not been one yet.</summary>
    public bool IsJoining => _record.IsJoining;

    /// <summary>The node was in the cluster's configuration, as it has seen itself or as a leader has told it.</summary>
    public bool IsMember => _record.IsMember;

    /// <summary>The node is a first voter of a cluster that a list has begun, and its host has not made the first writes yet.</summary>
    public bool IsBootstrapping => _record.IsBootstrapping;

    /// <summary>Names the damage of the file, if the values were read from its copy. <see cref="OpenOrCreate"/> writes both anew.</summary>
    public string? Damage { get; private init; }

    /// <summary>As it was left by the last start; changes nothing. Null: there is none.</summary>
    /// <exception cref="InvalidDataException">The file is not one that this program wrote.</exception>
    public static NodeIdentity? TryRead(string directory) => TryRead(FileDisk.OpenExisting(directory));

    /// <inheritdoc cref="TryRead(string)"/>
    public static NodeIdentity? TryRead(IDisk disk) => IdentityCopy.TryReadBytes(disk, FileName) is { } bytes ? Load(disk, bytes) : null;

    /// <summary>
    /// Begins a new life of the node in this directory: makes its identity if there is none yet, and raises the
    /// incarnation, durably, before it returns.
    /// </summary>
    /// <param name="newId">The id of a new node; not 0.</param>
    /// <param name="nowMs">Milliseconds since 1970, the least incarnation. An older copy of the file may have been put back, and the
    /// cluster takes the proposals of an incarnation that it has seen before for copies.</param>
    /// <exception cref="InvalidDataException">The file is not one that this program wrote.</exception>
    /// <exception cref="IOException">The file cannot be read or written.</exception>
    public static NodeIdentity OpenOrCreate(IDisk disk, ulong newId, ulong nowMs)
    {
        // An earlier process may have been killed between the rename and its sync.
        disk.SyncDirectory();
        var record = TryRead(disk)?._record ?? new IdentityRecord(newId, 0, 0, false);
        Invariant.Check(record.NodeId != 0);
        Invariant.Check(record.Incarnation < ulong.MaxValue);
        var identity = new NodeIdentity(disk, record);
        identity.Save(record with { Incarnation = Math.Max(record.Incarnation + 1, nowMs) }, mustExist: false);
        return identity;
    }

    /// <summary>The node belongs to this cluster from now on. No effect when it does already.</summary>
    /// <exception cref="InvalidOperationException">It belongs to another one.</exception>
    /// <exception cref="IOException">As before the call, but for a failed sync, after which the process must end.</exception>
    public void SetCluster(ulong id)
    {
        Invariant.Check(id != 0);
        if (ClusterId != 0 && ClusterId != id)
        {
            throw new InvalidOperationException(
                $"this node belongs to cluster {ClusterId:x16} and cannot become a member of {id:x16}");
        }

        if (ClusterId != id)
        {
            Save(_record with { ClusterId = id });
        }
    }

    /// <summary>The node is one of the first voters of this cluster.</summary>
    /// <exception cref="IOException">As for <see cref="SetCluster"/>.</exception>
    public void BeginBootstrap(ulong cluster)
    {
        Invariant.Check(cluster != 0 && ClusterId == 0);
        Save(_record with { ClusterId = cluster, IsMember = true, IsBootstrapping = true });
    }

    /// <exception cref="IOException">As for <see cref="SetCluster"/>.</exception>
    public void EndBootstrap()
    {
        if (IsBootstrapping)
        {
            Save(_record with { IsBootstrapping = false });
        }
    }

    /// <summary>Notes where the node is on its way into the cluster.</summary>
    /// <exception cref="IOException">As for <see cref="SetCluster"/>.</exception>
    public void Note(bool isJoining, bool isMember)
    {
        if (IsJoining != isJoining || IsMember != isMember)
        {
            Save(_record with { IsJoining = isJoining, IsMember = isMember });
        }
    }

    /// <summary>The next start gets a higher incarnation than this one.</summary>
    /// <exception cref="IOException">As for <see cref="SetCluster"/>.</exception>
    public void NoteUsed(ulong incarnation) => Save(_record with { Incarnation = Math.Max(Incarnation, incarnation) });

    /// <summary>As a member of a cluster that begins with this node alone: for a forced recovery.</summary>
    /// <exception cref="IOException">As for <see cref="SetCluster"/>.</exception>
    public void BeginAnew(ulong cluster)
    {
        Invariant.Check(cluster != 0);
        Save(_record with { ClusterId = cluster, IsRemoved = false, IsJoining = false, IsMember = true, IsBootstrapping = false });
    }

    /// <summary>Notes for good that the cluster has removed this node.</summary>
    /// <exception cref="IOException">As for <see cref="SetCluster"/>.</exception>
    public void MarkRemoved()
    {
        if (!IsRemoved)
        {
            Save(_record with { IsRemoved = true });
        }
    }

    /// <summary>The file's path, if it is not there any more. Any thread.</summary>
    public string? FindLostFile() => _disk.IsLost(FileName) ? Path.Combine(_disk.Location, FileName) : null;

    /// <summary>The node forgets who it is. Only for one that has never promised anything to others.</summary>
    public static void Delete(IDisk disk)
    {
        foreach (var name in disk.List())
        {
            if (name is FileName or DraftName or IdentityCopy.FileName or IdentityCopy.FileName + DataFiles.DraftSuffix)
            {
                disk.Delete(name);
            }
        }

        disk.SyncDirectory();
    }

    private static NodeIdentity Load(IDisk disk, byte[] bytes)
    {
        if (IdentityRecord.TryDecode(bytes, out var record, out var reason))
        {
            return new NodeIdentity(disk, record);
        }

        var damage = $"{Path.Combine(disk.Location, FileName)}: {reason}";
        return IdentityCopy.TryRestore(disk, bytes, out var obstacle) is { } restored
            ? new NodeIdentity(disk, restored) { Damage = damage }
            : throw new InvalidDataException(
                $"{damage}, and '{IdentityCopy.FileName}' {obstacle}. This file says who the node is, and without it the node must not vote. "
                + "Remove this node from its cluster, and let it join again with a new directory. "
                + "A single node goes on after you delete the file and run 'kvnode recover --force-new-cluster'");
    }

    /// <param name="mustExist">The node looks for a deleted file only once a second. A change in that second must not hide the deletion.</param>
    private void Save(IdentityRecord record, bool mustExist = true)
    {
        Span<byte> bytes = stackalloc byte[IdentityRecord.Bytes];
        record.Encode(bytes);
        DurableFile.Replace(_disk, FileName, bytes, mustExist);
        _record = record;
        KeepRoom(bytes);
        IdentityCopy.Write(_disk, bytes);
    }

    /// <summary>A node whose disk is full must be able to start, and that writes this file: the next draft has its room
    /// already, that of the file just replaced.</summary>
    private void KeepRoom(ReadOnlySpan<byte> bytes)
    {
        try
        {
            using var draft = _disk.Create(DraftName);
            draft.Write(0, bytes);
        }
        catch (IOException)
        {
            // Then a start on a full disk fails, and says why.
        }
    }

    /// <summary>For a node or a cluster: random, never 0.</summary>
    public static ulong RandomId()
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        while (true)
        {
            RandomNumberGenerator.Fill(bytes);
            if (BinaryPrimitives.ReadUInt64LittleEndian(bytes) is var id and not 0)
            {
                return id;
            }
        }
    }
}
