using System.Text;
using KvNode.Native;
using KvNode.Raft.Identity;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>The files of a repair. A repair takes two restarts of the node, and a crash may come between any two steps, so its stage is on disk. The old
/// store stays in its place until the new one is durable beside it, and the next start then swaps them by a rename.</summary>
/// <remarks>
/// <code>
/// DIR/repair                      the RepairMark
/// DIR/lmdb/repair/                the store of a repairing node, which receives the snapshot
/// DIR/lmdb/differing-TIME/        a store that differed from the majority, and differences.txt
/// </code>
/// The folders are inside LMDB's, so that they are on the same file system whatever is mounted or linked there. Any thread.
/// </remarks>
internal sealed class RepairFiles(string dataDirectory)
{
    private const string MarkName = DataFiles.Repair;

    // The node and its runner each have an instance. A fatal error may order a repair while the node's own order is being written.
    private static readonly PerNode<Lock> Marking = new();

    public string MarkPath => Path.Combine(dataDirectory, MarkName);

    public string NewStoreDirectory => Path.Combine(Store.FolderIn(dataDirectory), "repair");

    /// <returns>Null: the node has never repaired its store.</returns>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    public RepairMark? ReadMark() => File.Exists(MarkPath)
        ? RepairMark.Parse(File.ReadAllText(MarkPath)) ?? throw new InvalidDataException(
            $"{MarkPath} is damaged. To go on, delete '{Path.GetFullPath(MarkPath)}', and the scrub checks the store again")
        : null;

    /// <summary>From the next start on the node repairs its store, and does not serve from it.</summary>
    /// <exception cref="IOException">The disk is full, for example.</exception>
    public RepairMark Order(RepairCause cause, string finding)
    {
        using var marking = Marking.Value.EnterScope();
        var last = ReadMark();
        if (last is { Stage: RepairStage.Due })
        {
            return last;
        }

        var mark = new RepairMark(RepairStage.Due, cause, IsRepeated: last is { Stage: RepairStage.Done }, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), finding);
        Write(mark);
        return mark;
    }

    /// <summary>Moves the last repair to a later stage, unless another one has been ordered since.</summary>
    public void Advance(RepairStage from, RepairStage to)
    {
        using var marking = Marking.Value.EnterScope();
        if (ReadMark() is { } mark && mark.Stage == from)
        {
            Write(mark with { Stage = to });
        }
    }

    /// <summary>The folder that keeps a store which only differs.</summary>
    public string KeptFolderOf(RepairMark mark) => Path.Combine(
        Store.FolderIn(dataDirectory), "differing-" + DataFiles.TimeInName(DateTimeOffset.FromUnixTimeMilliseconds(mark.UnixMs)));

    public void WriteDifferences(RepairMark mark, List<string> keys)
    {
        var folder = PrivateFiles.CreateDirectory(KeptFolderOf(mark)).FullName;
        DurableFile.Replace(folder, "differences.txt", Encoding.UTF8.GetBytes(string.Join('\n', [mark.Finding, .. keys, ""])));
    }

    /// <summary>Before the store opens. It puts a received store in the place of the old one, and deletes the remains of any other.</summary>
    /// <returns>True: the store is a new one.</returns>
    public bool FinishRepair()
    {
        if (!Directory.Exists(NewStoreDirectory))
        {
            return false;
        }

        using var held = DirectoryLock.Acquire(dataDirectory);
        var place = Store.DataFileIn(dataDirectory);
        var mark = ReadMark();
        var received = mark is { Stage: RepairStage.Done } ? FindReceived() : null;
        if (received is not null)
        {
            KeepIfDiffering(mark!, place);
            Rename.File(received, place, overwrite: true);
            Libc.SyncDirectory(Store.FolderIn(dataDirectory));
        }

        Store.Delete(NewStoreDirectory);
        Directory.Delete(NewStoreDirectory, recursive: true);
        return received is not null;
    }

    /// <summary>The node starts on its own store again.</summary>
    public void GiveUp() => File.Delete(MarkPath);

    /// <summary>For a node that no other member can repair any more.</summary>
    public void Delete() => DataFiles.Delete(dataDirectory, static file => file.Repair == FileEffect.Needs);

    /// <returns>The data file of the new store; null: it has already taken the old one's place.</returns>
    private string? FindReceived()
    {
        // A deletion that was cut short may have left a file "current" without its folder, for which the store's own search throws.
        var name = Path.GetFileName(Store.DataFileIn(dataDirectory));
        return Directory.GetFiles(NewStoreDirectory, name, SearchOption.AllDirectories).Length > 0 && Store.DataFileIn(NewStoreDirectory) is var file && File.Exists(file)
            ? file
            : null;
    }

    private void Write(RepairMark mark) => DurableFile.Replace(dataDirectory, MarkName, Encoding.UTF8.GetBytes(mark.ToString()));

    /// <summary>A store that differs again at once was a copy of another member's a moment ago. Keeping each of those would fill the disk.</summary>
    private void KeepIfDiffering(RepairMark mark, string file)
    {
        if (mark is not { Cause: RepairCause.Difference, IsRepeated: false } || !File.Exists(file))
        {
            return;
        }

        var kept = KeptFolderOf(mark);
        _ = PrivateFiles.CreateDirectory(Store.FolderIn(kept));
        Rename.File(file, Store.DataFileIn(kept));
        Libc.SyncDirectory(Store.FolderIn(kept));
        Libc.SyncDirectory(kept);
    }
}
