using KvNode.Archive;
using KvNode.Shards.Overview;

namespace KvNode.Server.Admin;

/// <summary>Takes the <see cref="NodeFigures"/> from the sources of INFO.</summary>
internal static class NodeMeasures
{
    public static NodeFigures Of(INodeControl node)
    {
        var (status, probes, archive) = (node.Status, node.Probes, node.Archive?.Status);
        var backupAgeMs = archive is { } archived ? (long?)archived.Age(node.TimeMs)?.TotalMilliseconds
            : node.Snapshots is [var newest, ..] ? Math.Max(0, node.WallMs - newest.UnixMs) : null;
        var problem = status.Refusal is { } refusal ? $"writes are refused: {refusal}"
            : archive?.Error is { } error and not ArchiveStatus.Suspended ? $"the backup fails: {error}" : "";
        var disks = status.Members.Where(member => member.Id == status.NodeId || (member.Role is not null && probes?.Of(member.Id) is not { RoundTrip: null }))
            .ToDictionary(static member => member.Id, member => (member.Id == status.NodeId ? probes?.OwnDisk : probes?.Of(member.Id)?.Disk)?.FreeBytes ?? -1);
        return new NodeFigures(node.DatasetBytes, backupAgeMs ?? -1, problem, disks);
    }
}
